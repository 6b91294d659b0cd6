//! The peer machines and the paths to them, shared by all threads.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU32, AtomicU64, Ordering};

use twinrail_proto::domain::{Name, Rail, RailAddresses};

use crate::Cause;
use crate::error::Problem;
use crate::fast_map::FastMap;
use crate::kernel::{Cell, Cells};
use crate::liveness::{Change, DownCause};
use crate::rail::Nanos;

/// What VXLAN puts between UDP and a frame.
pub(crate) const TUNNEL_HEADER: u32 = 8;

/// A machine that hellos are exchanged with.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Machine {
    Director(Name),
    Server(Name),
}

/// Where a machine is found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    pub name: Name,
    pub rails: RailAddresses,
}

/// A path at one moment. Times are of the monotonic clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PathState {
    pub peer: Machine,
    pub rail: Rail,
    pub up: bool,
    /// Since when it is up or down; 0: it was never up.
    pub since_ns: Nanos,
    /// 0: nothing was ever heard.
    pub last_heard_ns: Nanos,
    pub round_trip_ns: Option<Nanos>,
}

/// The tunnel on one path, as the peer's last hello tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TunnelState {
    Absent,
    /// The sender's kernel would make packets that the other end's device drops.
    OtherMtu,
    /// The peer gets no beacons of ours.
    Deaf,
    Hears,
}

/// One path, written by the thread that hears it.
#[derive(Debug, Default)]
pub(crate) struct PathCell {
    up: AtomicBool,
    /// It is down because the peer's process has ended.
    ended: AtomicBool,
    since: AtomicU64,
    last_heard: AtomicU64,
    /// 0: not known.
    round_trip: AtomicU64,
    /// The largest datagram that both ends take whole.
    limit: AtomicU32,
    tunnel: AtomicU8,
}

#[derive(Debug)]
pub(crate) struct PeerEntry {
    pub machine: Machine,
    pub addresses: RailAddresses,
    /// A server that is called otherwise from now on has them too.
    pub paths: Arc<[PathCell; 2]>,
    /// Where the kernel notes its beacons; None: the kernel does not carry, or has no cell left.
    pub cell: Option<Cell>,
}

/// The peers of one table. Those that stay keep their paths.
#[derive(Debug, Default)]
pub(crate) struct PeerTable {
    entries: Vec<Arc<PeerEntry>>,
    by_address: [FastMap<IpAddr, u32>; 2],
    by_machine: BTreeMap<Machine, u32>,
}

impl Machine {
    pub fn name(&self) -> &Name {
        match self {
            Self::Director(name) | Self::Server(name) => name,
        }
    }
}

impl std::fmt::Display for Machine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Director(name) => write!(f, "director {name}"),
            Self::Server(name) => write!(f, "server {name}"),
        }
    }
}

impl PathCell {
    pub fn is_up(&self) -> bool {
        self.up.load(Ordering::Relaxed)
    }

    pub fn limit(&self) -> u32 {
        self.limit.load(Ordering::Relaxed)
    }

    pub fn set_limit(&self, limit: u32) {
        self.limit.store(limit, Ordering::Relaxed);
    }

    pub fn tunnel(&self) -> TunnelState {
        use TunnelState::{Absent, Deaf, Hears, OtherMtu};
        [Absent, OtherMtu, Deaf, Hears][usize::from(self.tunnel.load(Ordering::Relaxed))]
    }

    pub fn set_tunnel(&self, state: TunnelState) {
        self.tunnel.store(state as u8, Ordering::Relaxed);
    }

    pub fn change(&self, change: Change, now: Nanos) {
        let ended = matches!(change, Change::Down(DownCause::Refused | DownCause::Going | DownCause::Restarted));
        self.ended.store(ended, Ordering::Relaxed);
        self.up.store(change == Change::Up, Ordering::Relaxed);
        self.since.store(now, Ordering::Relaxed);
    }

    pub fn note(&self, last_heard: Nanos, round_trip: Option<Nanos>) {
        self.last_heard.store(last_heard, Ordering::Relaxed);
        self.round_trip.store(round_trip.unwrap_or(0), Ordering::Relaxed);
    }
}

impl PeerEntry {
    /// The rail for a flow: spread over those that are up.
    pub fn rail_for(&self, flow: u32) -> Result<Rail, Cause> {
        match (self.paths[0].is_up(), self.paths[1].is_up()) {
            (true, true) => Ok(Rail::ALL[(flow & 1) as usize]),
            (true, false) => Ok(Rail::A),
            (false, true) => Ok(Rail::B),
            (false, false) => Err(Cause::PathDown),
        }
    }

    pub fn is_reachable(&self) -> bool {
        self.paths.iter().any(PathCell::is_up)
    }

    /// Its process has ended, and no path to the next one is up yet.
    pub fn is_between_processes(&self) -> bool {
        !self.is_reachable() && self.paths.iter().any(|it| it.ended.load(Ordering::Relaxed))
    }

    pub fn was_ever_reachable(&self) -> bool {
        self.paths.iter().any(|it| it.since.load(Ordering::Relaxed) != 0)
    }

    fn states(&self) -> impl Iterator<Item = PathState> + '_ {
        Rail::ALL.into_iter().map(|rail| {
            let cell = &self.paths[rail.index()];
            PathState {
                peer: self.machine.clone(),
                rail,
                up: cell.is_up(),
                since_ns: cell.since.load(Ordering::Relaxed),
                last_heard_ns: cell.last_heard.load(Ordering::Relaxed),
                round_trip_ns: Some(cell.round_trip.load(Ordering::Relaxed)).filter(|&it| it > 0),
            }
        })
    }
}

impl PeerTable {
    pub fn build(
        machines: impl Iterator<Item = (Machine, RailAddresses)>,
        previous: &Self,
        cells: Option<&Arc<Cells>>,
        problems: &mut Vec<Problem>,
    ) -> Self {
        let mut table = Self::default();
        for (machine, addresses) in machines {
            let known = previous.find(&machine).filter(|it| it.addresses == addresses);
            let entry = match known.or_else(|| previous.renamed(&machine, addresses)) {
                Some(it) if it.machine == machine && it.cell.is_some() == cells.is_some() => Arc::clone(it),
                known => {
                    let paths = known.map(|it| Arc::clone(&it.paths)).unwrap_or_default();
                    let cell = known.and_then(|it| it.cell.clone()).or_else(|| cells?.take());
                    Arc::new(PeerEntry { machine, addresses, paths, cell })
                }
            };
            table.add(entry, problems);
        }
        table
    }

    fn add(&mut self, entry: Arc<PeerEntry>, problems: &mut Vec<Problem>) {
        let at = self.entries.len() as u32;
        for rail in Rail::ALL {
            let address = entry.addresses.on(rail);
            let known = *self.by_address[rail.index()].entry(address).or_insert(at);
            if known != at {
                let first = self.entry(known).machine.name().clone();
                problems.push(Problem::SameAddress { first, second: entry.machine.name().clone(), rail, address });
            }
        }
        self.by_machine.insert(entry.machine.clone(), at);
        self.entries.push(entry);
    }

    /// Who has this address on this rail.
    pub fn at(&self, rail: Rail, address: IpAddr) -> Option<u32> {
        self.by_address[rail.index()].get(&address).copied()
    }

    pub fn index_of(&self, machine: &Machine) -> Option<u32> {
        self.by_machine.get(machine).copied()
    }

    pub fn entry(&self, index: u32) -> &Arc<PeerEntry> {
        &self.entries[index as usize]
    }

    pub fn entries(&self) -> &[Arc<PeerEntry>] {
        &self.entries
    }

    pub fn cells(&self) -> impl Iterator<Item = (&Cell, RailAddresses)> {
        self.entries.iter().filter_map(|it| Some((it.cell.as_ref()?, it.addresses)))
    }

    pub fn have_cells(&self) -> bool {
        self.entries.iter().all(|it| it.cell.is_some())
    }

    pub fn states(&self) -> Vec<PathState> {
        self.entries.iter().flat_map(|it| it.states()).collect()
    }

    fn find(&self, machine: &Machine) -> Option<&Arc<PeerEntry>> {
        self.index_of(machine).map(|it| self.entry(it))
    }

    /// Servers can have other names: what was at these addresses is what is there now.
    fn renamed(&self, machine: &Machine, addresses: RailAddresses) -> Option<&Arc<PeerEntry>> {
        let known = self.entry(self.at(Rail::A, addresses.a)?);
        let servers = matches!((machine, &known.machine), (Machine::Server(_), Machine::Server(_)));
        (servers && known.addresses == addresses).then_some(known)
    }
}
