//! Cells: memory that the programs and the engines share. Each has a few control words and counters, so a lease, a
//! choice or a count passes between them without a system call. `struct cell` in `bpf/common.h` is the layout.
//! Without the kernel datapath, only the engines share them.

use std::collections::VecDeque;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use aya::maps::MapData;
use twinrail_datapath_sys::MappedWords;
use twinrail_proto::domain::Rail;

use super::beacon::Beacon;
use super::lock;
use crate::Cause;
use crate::counters::{AdapterCounters, Traffic};
use crate::error::KernelError;
use crate::rail::Nanos;

/// As `CELLS` in `bpf/director.c`. Further vNICs wait for the commit.
const PRIVATE_CELLS: u32 = 32_768;
const WORDS: usize = 40;
const FRAMES: usize = 8;
const BYTES: usize = 10;
const FRAGMENTED: usize = 12;
const DROPS: usize = 16;

/// The control words of the machine's cell.
const LEASE_END: usize = 0;
const BYPASS: usize = 1;
const QUORUM_LEASE_END: usize = 2;
/// The control word of a vNIC's cell that follows those of `director::following`.
const SERVER_LEASE_END: usize = 3;
/// The control word of a peer's cell that follows the times of its beacons.
const ROOM: usize = 4;
/// The control word with the QoS class of a peer or a vNIC.
const QOS: usize = 5;

/// In the order of `enum cause`.
pub(crate) const CAUSES: [Cause; 22] = [
    Cause::UplinkRefused,
    Cause::UnknownPeer,
    Cause::UnknownAdapter,
    Cause::WrongServer,
    Cause::WrongHome,
    Cause::StaleEpoch,
    Cause::FutureEpoch,
    Cause::WrongMac,
    Cause::WrongVlan,
    Cause::BridgeLocal,
    Cause::Released,
    Cause::LeaseExpired,
    Cause::UnknownUnicast,
    Cause::Looped,
    Cause::NoUplink,
    Cause::RailRefused,
    Cause::WrongAddress,
    Cause::RouterMessage,
    Cause::NotAPeer,
    Cause::AccessList,
    Cause::Unparsable,
    Cause::ForeignAddress,
];

#[derive(Debug)]
pub(crate) struct Cells {
    memory: MappedWords,
    in_kernel: bool,
    /// The one that has been free for longest comes first: no frame that is under way still names it.
    free: Mutex<VecDeque<u32>>,
}

/// The cell of a peer, of a vNIC or of the machine. It is free again when its last clone is dropped.
#[derive(Clone, Debug)]
pub(crate) struct Cell(Arc<Taken>);

#[derive(Debug)]
struct Taken {
    cells: Arc<Cells>,
    slot: u32,
}

impl Cells {
    pub(super) fn map(map: &MapData) -> Result<Arc<Self>, KernelError> {
        let count = map.info().map_err(KernelError::refused)?.max_entries();
        let memory = MappedWords::of(map.fd().as_fd(), count as usize * WORDS).map_err(KernelError::refused)?;
        Ok(Arc::new(Self { memory, in_kernel: true, free: Mutex::new((1..count).collect()) }))
    }

    pub fn private() -> Arc<Self> {
        let memory = MappedWords::private(PRIVATE_CELLS as usize * WORDS).expect("cannot allocate the cells");
        Arc::new(Self { memory, in_kernel: false, free: Mutex::new((1..PRIVATE_CELLS).collect()) })
    }

    pub fn machine(self: &Arc<Self>) -> Cell {
        Cell(Arc::new(Taken { cells: Arc::clone(self), slot: 0 }))
    }

    /// A cell of zeros; None: all are taken.
    pub fn take(self: &Arc<Self>) -> Option<Cell> {
        let slot = lock(&self.free).pop_front()?;
        let cell = Cell(Arc::new(Taken { cells: Arc::clone(self), slot }));
        (0..WORDS).for_each(|at| cell.word(at).store(0, Ordering::Relaxed));
        Some(cell)
    }
}

impl Drop for Taken {
    fn drop(&mut self) {
        if self.slot != 0 {
            lock(&self.cells.free).push_back(self.slot);
        }
    }
}

impl Cell {
    /// By which the programs name it. Never 0, but for the machine's.
    pub fn slot(&self) -> u32 {
        self.0.slot
    }

    /// Whether eBPF programs read it.
    pub fn is_in_kernel(&self) -> bool {
        self.0.cells.in_kernel
    }

    /// The first eight are control words.
    pub fn word(&self, at: usize) -> &AtomicU64 {
        &self.0.cells.memory.words()[self.0.slot as usize * WORDS + at]
    }

    /// What the programs counted: of this vNIC, or the drops of the whole machine.
    pub fn counters(&self) -> AdapterCounters {
        let traffic = |way| Traffic { frames: self.read(FRAMES + way), bytes: self.read(BYTES + way) };
        let drops = CAUSES.into_iter().zip(DROPS..).map(|(cause, at)| (cause, self.read(at)));
        AdapterCounters { from_server: traffic(0), to_server: traffic(1), drops: drops.filter(|it| it.1 > 0).collect() }
    }

    /// Frames that were longer than a packet of the rail, and went to the user-space datapath.
    pub fn fragmented(&self) -> u64 {
        self.read(FRAGMENTED)
    }

    /// Of a peer: when its last beacon of this kind came on this rail; 0: never.
    pub fn heard(&self, rail: Rail, kind: Beacon) -> Nanos {
        self.read(rail.index() * 2 + kind as usize)
    }

    /// Only for a cell that no program writes.
    pub fn set_heard(&self, rail: Rail, kind: Beacon, at: Nanos) {
        self.word(rail.index() * 2 + kind as usize).store(at, Ordering::Release);
    }

    /// Like [`Self::heard`], for any kind.
    pub fn heard_any(&self, rail: Rail) -> Nanos {
        self.heard(rail, Beacon::Multicast).max(self.heard(rail, Beacon::Unicast))
    }

    /// Of the machine. A grant never shortens the lease.
    pub fn extend_lease(&self, until: Nanos) {
        self.word(QUORUM_LEASE_END).fetch_max(until, Ordering::Release);
        self.extend_lease_for_some(until);
    }

    /// Of the machine: some vNICs have a server lease until then.
    pub fn extend_lease_for_some(&self, until: Nanos) {
        self.word(LEASE_END).fetch_max(until, Ordering::Release);
    }

    /// Of a vNIC.
    pub fn extend_server_lease(&self, until: Nanos) {
        self.word(SERVER_LEASE_END).fetch_max(until, Ordering::Release);
    }

    pub fn server_lease_end(&self) -> Nanos {
        self.read(SERVER_LEASE_END)
    }

    pub fn lease_end(&self) -> Nanos {
        self.read(LEASE_END)
    }

    /// Of the machine: the engine is to carry everything.
    pub(super) fn set_bypass(&self, bypass: bool) {
        self.word(BYPASS).store(bypass.into(), Ordering::Release);
    }

    pub fn is_bypassed(&self) -> bool {
        self.read(BYPASS) != 0
    }

    /// Of a peer: the longest frame that fits one tunnel packet.
    pub fn room(&self) -> usize {
        self.read(ROOM) as usize
    }

    pub fn set_room(&self, bytes: u32) {
        self.word(ROOM).store(bytes.into(), Ordering::Relaxed);
    }

    pub fn set_qos(&self, word: u64) {
        self.word(QOS).store(word, Ordering::Relaxed);
    }

    fn read(&self, at: usize) -> u64 {
        self.word(at).load(Ordering::Acquire)
    }
}
