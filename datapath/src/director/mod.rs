//! A director's datapath: rails ⇄ LAN ports.
//!
//! ```text
//!    servers ══ rail A ══╗                                     ╔══ port of LAN 1
//!            ══ rail B ══╬▶ thread "from rails"  ─ check, switch ─▶╬══ port of LAN 2
//!                        ╚◀ thread "from uplinks" ◀ look up ─────╝     announcements
//!                                   ▲ table, swapped ▲
//!                              publish │ extend_lease   (control plane)
//! ```
//!
//! Guarantees:
//! * A frame goes out only if its adapter is in the table, its sender is the bound server, and it has the adapter's
//!   epoch, a MAC that it may use, and one of its VLANs. In both directions, it must pass the adapter's [`Filter`].
//!   Other frames are dropped and counted by cause.
//! * A successor forwards for a server that has chosen it, and epochs change as `following` describes.
//! * Nothing is carried without a live lease. A process that was stopped must request a new lease before it carries
//!   again. The kernel's programs queue nothing, so they go on until the lease ends.
//! * When [`DirectorDatapath::publish`] returns, no thread forwards by an older table, and the QoS queues of ended
//!   bindings are gone.
//! * Each new epoch of an adapter is announced on its LAN. The announcements start when there is a lease, and outlast
//!   the lease of any former home.

mod announce;
mod announcer;
mod beacons;
mod claims;
mod delivery;
mod following;
mod forwarding;
mod from_rails;
mod from_uplinks;
mod hold;
mod kernel_tables;
mod lease_gate;
mod pace;
mod port_watch;
mod publisher;
mod queries;
mod readers;
mod stations;
#[cfg(feature = "testing")]
mod stepped;
mod switch;
mod table;
mod uplinks;
mod workers;

use std::sync::Arc;
use std::time::Duration;

use twinrail_datapath_sys::{Epoll, monotonic_ns};
use twinrail_proto::domain::AdapterId;

pub use announcer::{Announced, Announcer, Arrival};
pub use claims::RefusedClaim;
pub use following::Following;
pub use hold::LONGEST_HOLD;
pub(crate) use pace::Pace;
pub use port_watch::PortCondition;
#[cfg(feature = "testing")]
pub use stepped::SteppedDirector;
pub use table::{Carry, DirectorAdapter, DirectorTable, LanPort, OwnedAddress};

use crate::PeerPaths;
use crate::config::{DirectorConfig, Role};
use crate::counters::Counters;
use crate::driver::{Threads, watch};
use crate::edge::Ports;
use crate::edge::kernel::KernelPorts;
use crate::error::{EdgeError, Problem, PublishReport, StartError};
use crate::event::Events;
use crate::exchange::{Adopted, Exchange};
use crate::filter::{Filter, RuleMatches};
use crate::kernel::lock;
use crate::kernel::{BeaconSockets, Cell, DatapathKind, beacon_interval};
use crate::lease::{Grant, Lease};
use crate::parts::Parts;
use crate::peer::PathState;
use crate::periodic::Periodic;
use crate::qos::{QosClass, QosStatus, Shaper};
use crate::tempo::Tempo;
use beacons::Beacons;
use forwarding::Forwarding;
use from_rails::FromRails;
use from_uplinks::FromUplinks;
use kernel_tables::KernelTables;
use publisher::Publisher;
use readers::lane_token;
use workers::Workers;

/// After the last beacon, the kernel keeps forwarding for this time plus three beacon intervals. The servers have
/// switched to other directors by then.
const LAST_FRAMES: Duration = Duration::from_millis(20);

/// A running datapath. Dropping it says goodbye to the peers, stops and joins the threads, and removes the kernel's programs.
pub struct DirectorDatapath {
    /// First, so that the threads end before what they use goes.
    threads: Threads<Forwarding>,
    _port_watch: Periodic,
    /// With the machine's cell; None: the kernel does not carry.
    beacons: Option<(Beacons, Cell)>,
    publisher: Publisher,
    lease: Arc<Lease>,
    edges: Arc<Epoll>,
    lanes: usize,
    shaper: Shaper,
}

/// Both engines and what the control plane holds of them.
struct Assembly {
    from_rails: FromRails,
    from_uplinks: FromUplinks,
    publisher: Publisher,
    lease: Arc<Lease>,
}

impl DirectorDatapath {
    /// Opens the rails and starts the threads, with an empty table and no lease. `events` is called by the threads.
    pub fn start(config: DirectorConfig, events: Events) -> Result<Self, StartError> {
        let parts = Parts::open(Role::Director, &config.rails, config.recorder.as_deref(), None, events)?;
        let tempo = Arc::clone(&parts.shared.tempo);
        let datapath = parts.shared.kernel.clone().ok();
        let kernel = datapath.clone().map(KernelTables::new).transpose()?;
        let sockets = BeaconSockets::new(Role::Director, config.rails.addresses, parts.shared.header.cluster);
        let multicast = config.rails.keyring.demands() != crate::auth::Demands::Frames;
        let beacons = kernel.as_ref().map(|it| {
            let machine = it.datapath.cells.machine();
            let beacons =
                Beacons::start(sockets, machine.clone(), Arc::clone(&it.peers), Arc::clone(&tempo), multicast);
            beacons.map(|beacons| (beacons, machine))
        });
        let beacons = beacons.transpose()?;
        // The kernel datapath runs on the CPUs that handle the NICs' queues.
        let workers = Workers::start(if datapath.is_some() { 1 } else { config.threads })?;
        let lanes = workers.threads();
        let Assembly { from_rails, from_uplinks, publisher, lease } =
            assemble(parts, Box::new(KernelPorts { kernel: datapath, lanes: lanes as u32 }), kernel, workers)?;
        let rails = from_rails.side.epoll().map_err(StartError::wait)?;
        let edges = Arc::new(Epoll::new().map_err(StartError::wait)?);
        let mut threads = Threads::new(Arc::clone(&publisher.exchange), tempo);
        threads.spawn("from-rails", rails, from_rails)?;
        threads.spawn("from-uplinks", Arc::clone(&edges), from_uplinks)?;
        let port_watch = port_watch::start(Arc::clone(&publisher.exchange)).map_err(StartError::wait)?;
        let shaper = Shaper::new(&config.rails, &publisher.shared, Some(Arc::clone(&lease)));
        Ok(Self { threads, _port_watch: port_watch, beacons, publisher, lease, edges, lanes, shaper })
    }

    /// Puts a table in force: opens and closes ports, swaps, and waits until both threads use it (normally below 1 ms).
    /// What cannot be done of it is reported; the rest is in force.
    pub fn publish(&self, table: DirectorTable) -> PublishReport {
        let mut problems = Vec::new();
        let former = self.publisher.exchange.current();
        let new_ports = self.publisher.publish(table, Some(&self.shaper), &mut problems);
        if let Err(time) = self.publisher.exchange.wait_adopted() {
            problems.push(Problem::NotAdopted(time));
        }
        self.shaper.settle();
        for port in new_ports {
            let watch_lane = |lane| watch(&self.edges, port.uplink.fd(lane), lane_token(port.token, lane));
            if let Err(source) = (0..self.lanes).try_for_each(watch_lane) {
                let source = EdgeError::Watch { what: port.device, source };
                problems.push(Problem::Port { lan: port.lan, source });
            }
        }
        // Closing a port waits for the kernel once for each lane, which must not delay frames or the next table.
        let current = self.publisher.exchange.current();
        if former.ports().iter().any(|it| it.uplink.is_some() && current.port_of_token(it.token).is_none()) {
            _ = std::thread::Builder::new().name("close-ports".into()).spawn(move || drop(former));
        }
        PublishReport { problems }
    }

    /// A lease was granted. Call it only when the state that the leader had when it granted is published: a lease says
    /// that this director may carry what its table says.
    pub fn extend_lease(&self, grant: Grant) {
        self.lease.extend(grant);
        if let Some((_, machine)) = &self.beacons {
            machine.extend_lease(grant.until);
        }
        self.publisher.exchange.wake();
    }

    /// Like [`Self::extend_lease`], for a server lease that covers only these vNICs.
    pub fn extend_server_lease(&self, grant: Grant, vnics: &[AdapterId]) {
        self.publisher.exchange.current().extend_server_leases(vnics, grant.until);
        self.lease.extend_for_some(grant);
        if let Some((_, machine)) = &self.beacons {
            machine.extend_lease_for_some(grant.until);
        }
        self.publisher.exchange.wake();
    }

    /// Whether frames are carried at this moment.
    pub fn is_serving(&self) -> bool {
        self.lease.check(monotonic_ns()).is_ok()
    }

    /// In force from the next turn of each thread.
    pub fn set_tempo(&self, tempo: Tempo) {
        self.threads.set_tempo(tempo);
        self.beacons.iter().for_each(|(beacons, _)| beacons.wake());
    }

    pub fn paths(&self) -> Vec<PathState> {
        self.publisher.exchange.current().peers.states()
    }

    pub fn peer_paths(&self) -> Vec<PeerPaths> {
        self.publisher.exchange.current().peers.peer_paths()
    }

    /// The LAN ports that are open. It may wait for the kernel's network configuration lock.
    pub fn ports(&self) -> Vec<PortCondition> {
        port_watch::conditions(&self.publisher.exchange.current())
    }

    /// Whether this LAN port was found to pass only its own MAC.
    pub fn filters_macs(&self, device: &str) -> bool {
        let table = self.publisher.exchange.current();
        table.ports().iter().any(|it| it.device == device && it.monitor().is_some_and(|it| it.filters_macs()))
    }

    /// The class of a vNIC or vHBA in the last published table.
    pub fn qos_class(&self, adapter: AdapterId) -> QosClass {
        self.publisher.exchange.current().classes.describe(adapter)
    }

    pub fn qos_status(&self) -> QosStatus {
        self.shaper.status()
    }

    pub fn counters(&self) -> Counters {
        self.publisher.counters()
    }

    /// The vNIC's filter, if it has one, and what its rules have matched.
    pub fn rule_matches(&self, adapter: AdapterId) -> Option<(Filter, RuleMatches)> {
        self.publisher.rule_matches(adapter)
    }

    /// Of each vNIC that has claimed the IP address of another one.
    pub fn refused_claims(&self) -> Vec<RefusedClaim> {
        self.publisher.refused_claims()
    }

    /// Whether it can stand by for the adapters of other homes.
    pub fn stands_by(&self) -> bool {
        self.beacons.is_some() || self.publisher.shared.stands_by
    }

    pub fn datapath_kind(&self) -> DatapathKind {
        self.publisher.shared.datapath_kind()
    }
}

impl Drop for DirectorDatapath {
    fn drop(&mut self) {
        let Ok(kernel) = &self.publisher.shared.kernel else { return };
        self.beacons = None;
        let interval = beacon_interval(self.publisher.shared.tempo.hello_interval());
        std::thread::sleep(LAST_FRAMES + Duration::from_nanos(3 * interval));
        if let Some(recorder) = &self.publisher.shared.recorder {
            recorder.keep_kernel_flights(None);
        }
        // It would restore its table.
        drop(lock(&self.publisher.shared.firewall).take());
        if let Err(error) = kernel.remove() {
            tracing::warn!(%error, "cannot remove the eBPF programs; they stop forwarding when the lease expires");
        }
    }
}

fn assemble(
    Parts { side, arena, outbox, shared }: Parts,
    ports: Box<dyn Ports>,
    kernel: Option<KernelTables>,
    workers: Workers,
) -> Result<Assembly, StartError> {
    let table = Forwarding::default();
    let lease = Arc::clone(&table.lease);
    let exchange = Exchange::new(table).map_err(StartError::wait)?;
    let adopted = |lane| Adopted::new(Arc::clone(&exchange), lane);
    let from_uplinks = FromUplinks::new(adopted(1), arena, outbox, &lease, workers.clone(), &shared);
    let from_rails =
        FromRails::new(adopted(0), side, &lease, from_uplinks.announcer.arrivals.clone(), workers, &shared);
    Ok(Assembly { from_rails, from_uplinks, publisher: Publisher::new(exchange, ports, kernel, shared), lease })
}
