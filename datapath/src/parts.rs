//! The parts that the engines of directors and servers are both made of, whether threads or a simulation run them.

use std::path::Path;
use std::sync::{Arc, Mutex};

use twinrail_proto::rail::{ClusterTag, Header, Incarnation, Kind};

use crate::arena::Arena;
use crate::auth::{Demands, Keyring};
use crate::beacon_watch::BeaconSource;
use crate::clock::Clock;
use crate::config::{DatapathChoice, RailsConfig, Role};
use crate::counters::MachineTally;
use crate::error::StartError;
use crate::event::Events;
use crate::kernel::{Cells, DatapathKind, KernelDatapath, keep_firewall};
use crate::learned::Learned;
use crate::outbox::Outbox;
use crate::periodic::Periodic;
use crate::qos::OwnGrants;
use crate::rail::{RailEnds, RailKind, Rails, neighbour_retry};
use crate::rail_side::RailSide;
use crate::recorder::{Pen, Recorded, Recorder};
use crate::tempo::SharedTempo;

pub(crate) struct Parts {
    /// For the thread that receives from the rails.
    pub side: RailSide,
    /// For the thread that receives from the edges.
    pub arena: Arena,
    pub outbox: Outbox,
    pub shared: Shared,
}

/// What both threads of a machine and its control plane use.
pub(crate) struct Shared {
    /// The start of each message of this machine; the kind is set for each.
    pub header: Header,
    pub clock: Clock,
    pub recorder: Option<Arc<Recorder>>,
    /// Err: why the kernel does not carry.
    pub kernel: Result<Arc<KernelDatapath>, String>,
    pub cells: Arc<Cells>,
    pub beacon_source: Option<Arc<dyn BeaconSource>>,
    pub assumed_servers: usize,
    pub stands_by: bool,
    pub learned: Arc<Learned>,
    pub events: Arc<Events>,
    pub tally: Arc<MachineTally>,
    pub tempo: Arc<SharedTempo>,
    pub keyring: Keyring,
    pub accepts_udp_super_frames: bool,
    /// Which rails send frames by RDMA.
    pub rdma: [bool; 2],
    pub grants: Arc<OwnGrants>,
    /// None: the machine is simulated, or shares its rails' devices with others.
    _neighbour_retry: Option<Periodic>,
    /// None: the same, or its rails are on loopback addresses.
    pub firewall: Mutex<Option<Periodic>>,
}

impl Parts {
    /// Opens the rails and the flight recorder, and starts the kernel datapath.
    pub fn open(
        role: Role,
        config: &RailsConfig,
        recorder: Option<&Path>,
        beacon_source: Option<Arc<dyn BeaconSource>>,
        events: Events,
    ) -> Result<Self, StartError> {
        let mut shared = Shared { beacon_source, ..Shared::new(config, Clock::Monotonic, events) };
        let rails = Rails::open(config, shared.header)?;
        if shared.beacon_source.is_none() {
            shared._neighbour_retry = Some(neighbour_retry::keep_short(config).map_err(StartError::wait)?);
        }
        shared.recorder = recorder.map(Recorder::open).transpose()?.map(Arc::new);
        shared.kernel = start_kernel(role, config, shared.recorder.as_deref())?;
        if shared.beacon_source.is_none() && !config.addresses.a.is_loopback() {
            let firewall = keep_firewall(role, config.addresses, shared.kernel.is_ok()).map_err(StartError::wait)?;
            shared.firewall = Mutex::new(Some(firewall));
        }
        // The eBPF loader has parsed and freed the kernel's type information, some 20 MB.
        twinrail_datapath_sys::release_free_memory();
        if let Ok(kernel) = &shared.kernel {
            shared.cells = Arc::clone(&kernel.cells);
            shared.learned = Arc::clone(&kernel.learned);
        }
        Ok(Self::new(role, rails, shared))
    }

    #[cfg(feature = "testing")]
    pub fn simulated(role: Role, config: &RailsConfig, rails: [RailEnds; 2], clock: Clock, events: Events) -> Self {
        Self::new(role, Rails::of(rails), Shared::new(config, clock, events))
    }

    fn new(role: Role, Rails { ends, arenas: [arena0, arena1] }: Rails, shared: Shared) -> Self {
        let [RailEnds { receiver: a, senders: [a0, a1] }, RailEnds { receiver: b, senders: [b0, b1] }] = ends;
        let outbox = |senders| Outbox::new(senders, &shared);
        let side = RailSide::new(role, arena0, outbox([a0, b0]), [a, b], &shared);
        Self { side, arena: arena1, outbox: outbox([a1, b1]), shared }
    }
}

fn start_kernel(
    role: Role,
    config: &RailsConfig,
    recorder: Option<&Recorder>,
) -> Result<Result<Arc<KernelDatapath>, String>, StartError> {
    if let Some(recorder) = recorder.filter(|_| role == Role::Director || config.datapath == DatapathChoice::User) {
        recorder.keep_kernel_flights(None);
    }
    match KernelDatapath::start(role, config, recorder.is_some()) {
        Ok(datapath) => {
            recorder.zip(datapath.flights).inspect(|(recorder, map)| recorder.watch_kernel_flights(*map));
            tracing::info!("using the kernel (eBPF) datapath");
            Ok(Ok(Arc::new(datapath)))
        }
        Err(error) if config.datapath == DatapathChoice::Kernel => Err(error.into()),
        Err(reason) => {
            tracing::info!(%reason, "using the user-space datapath");
            Ok(Err(reason.to_string()))
        }
    }
}

impl Shared {
    /// None: nothing is recorded.
    pub fn pen(&self, what: Recorded) -> Option<Pen> {
        self.recorder.clone().map(|it| Pen::new(it, what))
    }

    pub fn uses_esp(&self) -> bool {
        self.kernel.is_ok() && self.keyring.demands() == Demands::Frames
    }

    pub fn datapath_kind(&self) -> DatapathKind {
        self.kernel.as_ref().map_or_else(|reason| DatapathKind::UserSpace(reason.clone()), |it| it.datapath_kind())
    }

    fn new(config: &RailsConfig, clock: Clock, events: Events) -> Self {
        let incarnation = Incarnation::from_random(rand::random());
        Self {
            header: Header { kind: Kind::Hello, cluster: ClusterTag::of(&config.cluster), incarnation },
            clock,
            recorder: None,
            kernel: Err("the machine is simulated".into()),
            cells: Cells::private(),
            beacon_source: None,
            assumed_servers: config.assumed_servers,
            stands_by: config.stands_by,
            learned: Arc::default(),
            events: Arc::new(events),
            tally: Arc::default(),
            tempo: Arc::new(SharedTempo::new(config.tempo)),
            keyring: config.keyring.clone(),
            accepts_udp_super_frames: config.accepts_udp_super_frames,
            rdma: config.kinds.each_ref().map(RailKind::sends_frames_by_rdma),
            grants: Arc::default(),
            _neighbour_retry: None,
            firewall: Mutex::default(),
        }
    }
}
