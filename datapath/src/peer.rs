//! The peer machines and the paths to them, shared by all threads.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use twinrail_proto::domain::{Name, PathQuality, PathReading, Rail, RailAddresses};

use crate::Cause;
use crate::error::Problem;
use crate::fast_map::FastMap;
use crate::kernel::{Cell, Cells};
use crate::liveness::{Change, DownCause};
use crate::path_mtu::LowMtu;
use crate::rail::{Nanos, udp};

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
    /// The interval of its hellos, if the size of the cluster has made that longer than the configured one; otherwise 0.
    pub slow_interval_ns: Nanos,
    /// The path is up, but drops full-size packets.
    pub low_mtu: Option<LowMtu>,
    /// The peer's last hello, on either path, announced an orderly stop.
    pub goodbye: bool,
    /// When the peer's kernel last reported that no process listens for hellos.
    pub refused_ns: Option<Nanos>,
    /// See [`PeerPaths::set_quality`].
    pub quality: Option<PathQuality>,
}

/// The two paths to a peer, for the task that grades them.
pub struct PeerPaths(Arc<PeerEntry>);

impl PeerPaths {
    pub fn machine(&self) -> &Machine {
        &self.0.machine
    }

    pub fn addresses(&self) -> RailAddresses {
        self.0.addresses
    }

    /// See [`PathState::slow_interval_ns`].
    pub fn slow_interval(&self) -> Duration {
        Duration::from_nanos(self.0.slow_interval())
    }

    pub fn readings(&self) -> [PathReading; 2] {
        self.0.paths.each_ref().map(|path| PathReading { up: path.is_up(), ..*lock(&path.reading) })
    }

    /// Frames use the rails whose links have the best grade.
    pub fn set_quality(&self, qualities: [Option<PathQuality>; 2]) {
        for (path, quality) in self.0.paths.iter().zip(qualities) {
            *lock(&path.quality) = quality;
            let quality = quality.unwrap_or_default();
            path.grade.store(quality.grades.link as u8, Ordering::Relaxed);
            path.patience_factor.store(quality.patience_factor(), Ordering::Relaxed);
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The tunnel on one path, as the peer's last hello tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TunnelState {
    Absent,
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
    pub last_heard: AtomicU64,
    /// 0: not known.
    round_trip: AtomicU64,
    /// The largest datagram that both ends take whole.
    limit: AtomicU32,
    /// The largest datagram that passes between them, if that is less; otherwise 0.
    reduced: AtomicU32,
    /// The peer is silent, and hellos have backed off.
    pub dormant: AtomicBool,
    /// See [`PathState::goodbye`].
    pub goodbye: AtomicBool,
    /// See [`PathState::refused_ns`]. 0: never.
    pub refused: AtomicU64,
    pub accepts_udp_super_frames: AtomicBool,
    /// From the peer's last hello; 0 for none.
    pub grant_kbps: AtomicU32,
    /// The peer's user-space datapath follows this server's choices.
    pub stands_by: AtomicBool,
    /// It also has a lease, and its next hello is not overdue.
    pub prompt: AtomicBool,
    /// The beacon interval that follows from the peer's last hello.
    pub beacon_interval: AtomicU64,
    /// What the director's last hello has promised. See [`PathState::slow_interval_ns`].
    pub slow_interval: AtomicU64,
    /// From the peer's last hello.
    pub lacks_lease: AtomicBool,
    tunnel: AtomicU8,
    reading: Mutex<PathReading>,
    quality: Mutex<Option<PathQuality>>,
    /// These copies from `quality` are read for each frame or hello.
    grade: AtomicU8,
    patience_factor: AtomicU64,
}

#[derive(Debug)]
pub(crate) struct PeerEntry {
    pub machine: Machine,
    pub addresses: RailAddresses,
    /// A server that is called otherwise from now on has them too.
    pub paths: Arc<[PathCell; 2]>,
    /// Where the kernel notes its beacons; None: no cell was left.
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

    pub fn slow_interval(&self) -> Nanos {
        self.slow_interval.load(Ordering::Relaxed)
    }

    /// Never waits: a reading that is skipped is part of the next one.
    pub fn offer_reading(&self, reading: PathReading) {
        if let Ok(mut current) = self.reading.try_lock() {
            *current = reading;
        }
    }

    /// See [`PathQuality::patience_factor`].
    pub fn patience_factor(&self) -> Nanos {
        self.patience_factor.load(Ordering::Relaxed).max(1)
    }

    pub fn limit(&self) -> u32 {
        self.reduced().unwrap_or_else(|| self.limit.load(Ordering::Relaxed))
    }

    pub fn reduced(&self) -> Option<u32> {
        Some(self.reduced.load(Ordering::Relaxed)).filter(|&it| it != 0)
    }

    pub fn set_limit(&self, limit: u32, reduced: Option<u32>) {
        self.reduced.store(reduced.filter(|&it| it < limit).unwrap_or(0), Ordering::Relaxed);
        self.limit.store(limit, Ordering::Relaxed);
    }

    /// The peer's grant in bytes per second. It lasts until its process ends, since a silent path may be congested.
    pub fn grant(&self) -> Option<u64> {
        Some(u64::from(self.grant_kbps.load(Ordering::Relaxed)) * 125)
            .filter(|&it| it != 0 && !self.ended.load(Ordering::Relaxed))
    }

    pub fn tunnel(&self) -> TunnelState {
        use TunnelState::{Absent, Deaf, Hears};
        [Absent, Deaf, Hears][usize::from(self.tunnel.load(Ordering::Relaxed))]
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
    /// The rail for a flow. `heard` has a bit for each rail on which beacons arrive, or is 0 without a tunnel: beacons
    /// reveal a cut rail before hellos do.
    pub fn rail_for(&self, flow: u32, heard: u8) -> Result<Rail, Cause> {
        match prefer(prefer(self.usable_rails(), heard), self.best_rails()) {
            0 => Err(Cause::PathDown),
            1 => Ok(Rail::A),
            2 => Ok(Rail::B),
            _ => Ok(Rail::ALL[(flow & 1) as usize]),
        }
    }

    /// A bit for each rail that frames may use. A path with a low MTU is the last resort.
    pub fn usable_rails(&self) -> u8 {
        let rails =
            |holds: fn(&PathCell) -> bool| u8::from(holds(&self.paths[0])) | u8::from(holds(&self.paths[1])) << 1;
        prefer(rails(PathCell::is_up), rails(|it| it.reduced().is_none()))
    }

    /// A bit for each rail whose grade is no worse than the other's. The other remains the fallback.
    pub fn best_rails(&self) -> u8 {
        let [a, b] = self.paths.each_ref().map(|path| path.grade.load(Ordering::Relaxed));
        u8::from(a <= b) | u8::from(b <= a) << 1
    }

    /// A bit for each of the best usable rails that are [`PathCell::prompt`]. None: the peer does not stand by in user
    /// space.
    pub fn prompt_rails(&self) -> Option<u8> {
        let [a, b] = self.paths.each_ref().map(|it| u8::from(it.prompt.load(Ordering::Relaxed)));
        let stands_by = self.paths.iter().any(|it| it.is_up() && it.stands_by.load(Ordering::Relaxed));
        stands_by.then(|| prefer((a | b << 1) & self.usable_rails(), self.best_rails()))
    }

    /// The longer one of the two paths.
    pub fn slow_interval(&self) -> Nanos {
        self.paths[0].slow_interval().max(self.paths[1].slow_interval())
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
            let (cell, headers) = (&self.paths[rail.index()], udp::headers(self.addresses.on(rail)));
            let configured = cell.limit.load(Ordering::Relaxed) + headers;
            PathState {
                peer: self.machine.clone(),
                rail,
                up: cell.is_up(),
                since_ns: cell.since.load(Ordering::Relaxed),
                last_heard_ns: cell.last_heard.load(Ordering::Relaxed),
                round_trip_ns: Some(cell.round_trip.load(Ordering::Relaxed)).filter(|&it| it > 0),
                slow_interval_ns: cell.slow_interval(),
                low_mtu: cell.reduced().filter(|_| cell.is_up()).map(|it| LowMtu { configured, passes: it + headers }),
                goodbye: cell.goodbye.load(Ordering::Relaxed),
                refused_ns: Some(cell.refused.load(Ordering::Relaxed)).filter(|&it| it > 0),
                quality: *lock(&cell.quality),
            }
        })
    }
}

/// The `rails` that are also `preferred`, or all of them if none is.
pub(crate) fn prefer(rails: u8, preferred: u8) -> u8 {
    if rails & preferred == 0 { rails } else { rails & preferred }
}

impl PeerTable {
    pub fn build(
        machines: impl Iterator<Item = (Machine, RailAddresses)>,
        previous: &Self,
        cells: &Arc<Cells>,
        problems: &mut Vec<Problem>,
    ) -> Self {
        let mut table = Self::default();
        for (machine, addresses) in machines {
            let known = previous.find(&machine).filter(|it| it.addresses == addresses);
            let entry = match known.or_else(|| previous.renamed(&machine, addresses)) {
                Some(it) if it.machine == machine && it.cell.is_some() => Arc::clone(it),
                known => {
                    let paths = known.map(|it| Arc::clone(&it.paths)).unwrap_or_default();
                    let cell = known.and_then(|it| it.cell.clone()).or_else(|| cells.take());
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

    /// The longest of all peers; 0 if no path is slow.
    pub fn slow_interval(&self) -> Nanos {
        self.entries.iter().map(|entry| entry.slow_interval()).max().unwrap_or(0)
    }

    pub fn have_cells(&self) -> bool {
        self.entries.iter().all(|it| it.cell.is_some())
    }

    pub fn peer_paths(&self) -> Vec<PeerPaths> {
        self.entries.iter().cloned().map(PeerPaths).collect()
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
