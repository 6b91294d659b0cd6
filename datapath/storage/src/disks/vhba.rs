use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::JoinHandle;

use twinrail_datapath::QosClass;
use twinrail_proto::domain::{DirectorId, LunRules, Rail, RailAddresses};

use super::inbound::{Inbound, Order};
use super::label::Label;
use super::passthrough::ScsiDevice;
use super::reservation_memory::ReservationMemory;
use super::status::{Counts, DiskState, Path};
use super::thread::Thread;
use super::unit::Unit;
use crate::block::{BlockDevice, Request, Ticket};
use crate::commands::initiator::{Home, InitiatorConfig, Timeouts};
use crate::commands::rdma::DataPorts;
use crate::commands::tcp::AgentAddresses;
use crate::lock;
use crate::nbd::Loan;
use crate::polling::PollPermit;

/// What a vHBA begins with.
#[derive(Clone, Debug)]
pub struct VhbaConfig {
    pub initiator: InitiatorConfig,
    pub addresses: AgentAddresses,
    /// The LUNs that are served; empty: all that the SAN shows.
    pub mask: BTreeSet<u16>,
    /// What was served before.
    pub remembered: BTreeMap<u16, Unit>,
    /// What remembered units must contain, if their clients are still the same.
    pub labels: BTreeMap<u16, Label>,
    pub poll_permit: PollPermit,
    /// Applications use [`Vhba::scsi_device`], so the vHBA manages its persistent reservations.
    pub scsi_disks: bool,
}

/// Told by the vHBA's thread that disks or path are others now. Must not wait.
pub type Changed = Box<dyn Fn() + Send>;

/// A vHBA with its thread. Dropping it ends both; requests that were not answered are answered with errors.
pub struct Vhba {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

pub(super) struct Shared {
    pub inbound: Inbound,
    told: Mutex<Told>,
    quiet: Condvar,
}

/// What the thread has to tell.
#[derive(Default)]
struct Told {
    disks: BTreeMap<u16, DiskState>,
    path: Path,
    counts: Counts,
    /// Nothing is under way, and nothing begins any more.
    quiet: bool,
}

impl Vhba {
    pub fn start(config: VhbaConfig, changed: Changed) -> io::Result<Self> {
        let shared = Arc::new(Shared { inbound: Inbound::new()?, told: Mutex::default(), quiet: Condvar::new() });
        let thread = Thread::new(config, Arc::clone(&shared), changed)?;
        let thread = std::thread::Builder::new().name("vhba".into()).spawn(move || thread.run())?;
        Ok(Self { shared, thread: Some(thread) })
    }

    /// Who carries the vHBA now. What is older than what is known is passed over.
    pub fn set_home(&self, home: Option<Home>) {
        self.shared.inbound.put(Order::Home(home));
    }

    /// A path to the home came up or went down.
    pub fn set_path(&self, rail: Rail, up: bool) {
        self.shared.inbound.put(Order::Path(rail, up));
    }

    pub fn set_directors(&self, directors: BTreeMap<DirectorId, RailAddresses>) {
        self.shared.inbound.put(Order::Directors(directors));
    }

    /// Changes this server's rail addresses, and the RDMA ports that belong to them.
    pub fn set_own(&self, own: RailAddresses, data: DataPorts) {
        self.shared.inbound.put(Order::Own(own, data));
    }

    pub fn set_class(&self, class: QosClass) {
        self.shared.inbound.put(Order::Class(class));
    }

    /// Whether this server is the target of a live move, and the guest has not resumed yet.
    pub fn set_prepared(&self, prepared: bool) {
        self.shared.inbound.put(Order::Prepared(prepared));
    }

    /// Also applies to the requests that are already waiting.
    pub fn set_timeouts(&self, timeouts: Timeouts) {
        self.shared.inbound.put(Order::Timeouts(timeouts));
    }

    pub fn set_mask(&self, mask: BTreeSet<u16>) {
        self.shared.inbound.put(Order::Mask(mask));
    }

    /// Sets the LUNs that mounts need. The vHBA keeps looking for those that it lacks.
    pub fn set_awaited(&self, luns: BTreeSet<u16>) {
        self.shared.inbound.put(Order::Awaited(luns));
    }

    /// Sets the disks with an outage that are removed or replaced, instead of waiting for their volumes. Each entry is a
    /// LUN and the generation of its disk.
    pub fn set_expendable(&self, disks: BTreeSet<(u16, u64)>) {
        self.shared.inbound.put(Order::Expendable(disks));
    }

    /// Sets the disks that are expendable even in an outage that begins later.
    pub fn set_fresh(&self, disks: BTreeSet<(u16, u64)>) {
        self.shared.inbound.put(Order::Fresh(disks));
    }

    /// `None`: every LUN may be any volume, and may be written.
    pub fn set_rules(&self, rules: Option<LunRules>) {
        self.shared.inbound.put(Order::Rules(rules));
    }

    /// Asks the SAN anew which LUNs it shows, as soon as a home is attached.
    pub fn rescan(&self) {
        self.shared.inbound.put(Order::Rescan);
    }

    /// What clients of this generation of a LUN's disk talk to. When that is gone, requests fail.
    pub fn disk(&self, lun: u16, generation: u64) -> Arc<dyn BlockDevice> {
        Arc::new(DiskHandle { shared: Arc::clone(&self.shared), lun, generation })
    }

    /// Like [`Self::disk`], for SCSI commands.
    pub fn scsi_device(&self, lun: u16, generation: u64) -> ScsiDevice {
        let shared = Arc::clone(&self.shared);
        Box::new(move |command, completion| shared.inbound.put(Order::Command { lun, generation, command, completion }))
    }

    /// Keeps the disk's reservation key in `memory`. A predecessor's memory must come before the first home.
    pub fn remember_key(&self, lun: u16, generation: u64, memory: ReservationMemory) {
        self.shared.inbound.put(Order::RememberKey { lun, generation, memory });
    }

    pub fn disks(&self) -> BTreeMap<u16, DiskState> {
        lock(&self.shared.told).disks.clone()
    }

    pub fn path(&self) -> Path {
        lock(&self.shared.told).path.clone()
    }

    pub fn counts(&self) -> Counts {
        lock(&self.shared.told).counts
    }

    /// Every request fails from now on, also those that wait.
    pub fn abandon(&self) {
        self.shared.inbound.put(Order::Stop);
    }

    /// Lets no further request begin, and waits until what has begun is answered. While no home is attached that is not
    /// waited for beyond [`super::limits::FAREWELL`]: whatever a former home still has, the fence of the next one ends.
    pub fn quiesce(&self) {
        self.shared.inbound.put(Order::Close);
        let mut told = lock(&self.shared.told);
        while !told.quiet {
            told = self.shared.quiet.wait(told).unwrap_or_else(PoisonError::into_inner);
        }
    }
}

impl Drop for Vhba {
    fn drop(&mut self) {
        self.abandon();
        if self.thread.take().is_some_and(|it| it.join().is_err()) {
            tracing::error!("a vHBA thread panicked");
        }
    }
}

impl Shared {
    pub fn tell_counts(&self, counts: Counts) {
        lock(&self.told).counts = counts;
    }

    /// Returns whether anything has changed.
    pub fn tell(&self, disks: BTreeMap<u16, DiskState>, path: Path) -> bool {
        let mut told = lock(&self.told);
        let has_changed = told.disks != disks || told.path != path;
        (told.disks, told.path) = (disks, path);
        has_changed
    }

    pub fn tell_quiet(&self) {
        lock(&self.told).quiet = true;
        self.quiet.notify_all();
    }
}

struct DiskHandle {
    shared: Arc<Shared>,
    lun: u16,
    generation: u64,
}

impl BlockDevice for DiskHandle {
    fn submit(&self, request: Request, ticket: Ticket) {
        let Self { shared, lun, generation } = self;
        shared.inbound.put(Order::Request { lun: *lun, generation: *generation, request, ticket });
    }

    fn offer(&self, loan: Loan) {
        self.shared.inbound.put(Order::Client(loan));
    }
}
