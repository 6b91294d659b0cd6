//! The simulated networks: two rails between directors and servers, which can be cut in one or both directions, and a
//! network for API clients. Datagrams may be lost, delayed, duplicated or reordered; streams deliver in order or break.
//!
//! Only [`Paths`] simulates single hellos. Without it, a path's change becomes known after the time that hellos would
//! need. As in the product, a path is up only while both directions work and both programs run.

use std::collections::{BTreeMap, VecDeque};

use twinrail_failover::quality::TcpPort;
use twinrail_proto::domain::{Rail, Timing};

use super::message::Message;
use super::paths::{Paths, RETRANSMIT_AFTER};
use super::queue::{MICRO, MILLI, Nanos};
use super::rng::Rng;

pub const MAX_NODES: usize = 16;
const FIRST_SERVER: usize = 5;
const FIRST_CLIENT: usize = 10;

const HELLO: Nanos = Timing::DEFAULT.hello_interval_ms * MILLI;
/// After so much silence a path is down: the missed hellos, and on average half an interval until the next look.
const DOWN_AFTER: Nanos = HELLO * Timing::DEFAULT.missed_hellos as u64 + HELLO / 2;
/// After so long it is up: a hello each way.
const UP_AFTER: Nanos = HELLO * 3 / 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, derive_more::Display)]
pub enum Node {
    #[display("d{}", _0 + 1)]
    Director(u8),
    #[display("s{}", _0 + 1)]
    Server(u8),
    #[display("c{}", _0 + 1)]
    Client(u8),
}

impl Node {
    pub fn slot(self) -> usize {
        match self {
            Self::Director(it) => usize::from(it),
            // A replacement in a world that has all its servers. Slots seed random numbers, so the others must stay.
            Self::Server(number) if FIRST_SERVER + usize::from(number) == FIRST_CLIENT => MAX_NODES - 1,
            Self::Server(it) => FIRST_SERVER + usize::from(it),
            Self::Client(it) => FIRST_CLIENT + usize::from(it),
        }
    }
}

/// What it does to datagrams.
#[derive(Clone, Copy, Debug, Default)]
pub struct Weather {
    pub lost: u64,
    pub doubled: u64,
    /// How much later than usual, at most.
    pub delay: Nanos,
}

#[derive(Clone, Copy, Debug, Default)]
struct Path {
    works: bool,
    since: Nanos,
}

#[derive(Debug, Default)]
struct Stream {
    session: u64,
    waiting: VecDeque<Message>,
    pumping: bool,
    /// Until when the connection to each [`TcpPort`] waits for a retransmission.
    stalled_until: [Nanos; 2],
    last: Nanos,
}

#[derive(Debug)]
pub struct Network {
    pub rng: Rng,
    pub weather: Weather,
    /// Set while paths are simulated in detail.
    pub paths: Option<Paths>,
    runs: [bool; MAX_NODES],
    /// How many faults cut each direction.
    cuts: [[[u8; 2]; MAX_NODES]; MAX_NODES],
    links: [[[Path; 2]; MAX_NODES]; MAX_NODES],
    streams: BTreeMap<(usize, usize), Stream>,
}

impl Network {
    pub fn new(rng: Rng) -> Self {
        Self {
            rng,
            weather: Weather::default(),
            runs: [false; MAX_NODES],
            cuts: [[[0; 2]; MAX_NODES]; MAX_NODES],
            paths: None,
            links: [[[Path::default(); 2]; MAX_NODES]; MAX_NODES],
            streams: BTreeMap::new(),
        }
    }

    pub fn set_running(&mut self, node: Node, runs: bool, now: Nanos) {
        self.runs[node.slot()] = runs;
        self.paths.iter_mut().for_each(|paths| paths.set_running(node, runs));
        self.refresh(now);
    }

    /// Cuts one direction of one rail once more, or once less.
    pub fn cut(&mut self, from: Node, to: Node, rail: Rail, cut: bool, now: Nanos) {
        let count = &mut self.cuts[from.slot()][to.slot()][rail.index()];
        *count = if cut { *count + 1 } else { count.saturating_sub(1) };
        self.refresh(now);
    }

    fn refresh(&mut self, now: Nanos) {
        for one in 0..MAX_NODES {
            for other in 0..MAX_NODES {
                for rail in 0..2 {
                    let open = self.cuts[one][other][rail] == 0 && self.cuts[other][one][rail] == 0;
                    let works = open && self.runs[one] && self.runs[other];
                    let path = &mut self.links[one][other][rail];
                    if path.works != works {
                        *path = Path { works, since: now };
                    }
                }
            }
        }
    }

    /// Whether `at` believes that its path to `peer` is up, and since when it works or does not.
    pub fn perceives(&self, at: Node, peer: Node, rail: Rail, now: Nanos) -> (bool, Nanos) {
        if let Some(paths) = &self.paths {
            return paths.rails.state(at, peer, rail);
        }
        let Path { works, since } = self.links[at.slot()][peer.slot()][rail.index()];
        let up = if works { now >= since + UP_AFTER } else { since > 0 && now < since + DOWN_AFTER };
        (up, since)
    }

    pub fn perceives_any(&self, at: Node, peer: Node, now: Nanos) -> bool {
        Rail::ALL.into_iter().any(|rail| self.perceives(at, peer, rail, now).0)
    }

    pub fn reaches(&self, from: Node, to: Node) -> bool {
        let cuts = &self.cuts[from.slot()][to.slot()];
        cuts.contains(&0)
    }

    fn works(&self, one: Node, other: Node) -> bool {
        self.links[one.slot()][other.slot()].iter().any(|it| it.works)
    }

    /// Whether the server receives the beacons that the director sends.
    pub fn passes_beacons(&self, director: Node, server: Node, now: Nanos) -> bool {
        let is_heard = |paths: &Paths| !paths.rails.best_for_frames(server, director, now).is_empty();
        self.reaches(director, server) && self.paths.as_ref().is_none_or(is_heard)
    }

    /// When a datagram arrives: never, once, or twice.
    pub fn datagram(&mut self, from: Node, to: Node, now: Nanos) -> [Option<Nanos>; 2] {
        let added = match (&mut self.paths, from, to) {
            (Some(paths), Node::Director(_), Node::Director(_)) => paths.call(from, to, now),
            (Some(paths), Node::Server(_), Node::Director(_)) => paths.frame(from, to, now),
            _ => Some(0),
        };
        let Some(now) = added.map(|added| now + added) else { return [None, None] };
        let Weather { lost, doubled, delay } = self.weather;
        if !self.reaches(from, to) || self.rng.permille(lost) {
            return [None, None];
        }
        let first = now + self.usual_delay() + if delay > 0 { self.rng.below(delay) } else { 0 };
        let second = self.rng.permille(doubled).then(|| first + self.rng.between(1, 20) * MILLI);
        [Some(first), second]
    }

    /// Frames between a server and a director: lost with the weather, and never late. Their order is kept on a path.
    pub fn frame(&mut self, from: Node, to: Node, now: Nanos) -> Option<Nanos> {
        let lost = !self.reaches(from, to) || self.rng.permille(self.weather.lost);
        let delay = self.usual_delay();
        let added = self.paths.as_mut().map_or(Some(0), |paths| paths.frame(from, to, now))?;
        (!lost).then_some(now + delay + added)
    }

    pub fn session(&self, from: Node, to: Node) -> u64 {
        self.streams.get(&pair(from, to)).map_or(0, |it| it.session)
    }

    /// A new stream between these two; what was under way in the former one is lost.
    pub fn open(&mut self, one: Node, other: Node) -> u64 {
        self.close(one, other);
        self.session(one, other)
    }

    pub fn close(&mut self, one: Node, other: Node) {
        for direction in [pair(one, other), pair(other, one)] {
            let stream = self.streams.entry(direction).or_default();
            stream.session += 1;
            stream.waiting.clear();
        }
    }

    pub fn close_all(&mut self, of: Node) {
        let slot = of.slot();
        for ((from, to), stream) in &mut self.streams {
            if *from == slot || *to == slot {
                stream.session += 1;
                stream.waiting.clear();
            }
        }
    }

    /// Returns whether somebody must pump.
    pub fn enqueue(&mut self, from: Node, to: Node, message: Message) -> bool {
        let stream = self.streams.entry(pair(from, to)).or_default();
        stream.waiting.push_back(message);
        !std::mem::replace(&mut stream.pumping, true)
    }

    /// Returns the messages of a stream that set out now, as (when, session, message), and whether others still wait.
    pub fn pump(&mut self, from: Node, to: Node, now: Nanos) -> (Vec<(Nanos, u64, Message)>, bool) {
        let works = self.works(from, to);
        let delay = self.usual_delay();
        let stream = self.streams.entry(pair(from, to)).or_default();
        let mut sent = Vec::new();
        for message in if works { std::mem::take(&mut stream.waiting) } else { VecDeque::new() } {
            let port = if matches!(message, Message::Disk(_)) { TcpPort::Disks } else { TcpPort::Control };
            let stalled_until = &mut stream.stalled_until[port as usize];
            if now >= *stalled_until {
                if let Some(added) = self.paths.as_mut().map_or(Some(0), |paths| paths.segment(from, to, port, now)) {
                    stream.last = (now + delay + added).max(stream.last + 1);
                    sent.push((stream.last, stream.session, message));
                    continue;
                }
                *stalled_until = now + RETRANSMIT_AFTER;
            }
            stream.waiting.push_back(message);
        }
        stream.pumping = !stream.waiting.is_empty();
        (sent, stream.pumping)
    }

    fn usual_delay(&mut self) -> Nanos {
        self.rng.between(40, 400) * MICRO
    }
}

fn pair(from: Node, to: Node) -> (usize, usize) {
    (from.slot(), to.slot())
}
