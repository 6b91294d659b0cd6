//! The frame path's twin, which carries no frames. It sends hellos on both simulated rails and uses the product's rule
//! for when a path is up. It records which adapters it should carry, and under which lease.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::mpsc;
use turmoil::net::UdpSocket;
use twinrail_datapath::liveness::{Change, Liveness};
use twinrail_datapath::{
    Carry, Counters, DatapathKind, DirectorTable, Event, Grant, Machine, PathState, PublishReport, Tempo,
};
use twinrail_director::FramePath;
use twinrail_proto::domain::{Name, Rail, UplinkState};
use twinrail_proto::rail::{Hello, Incarnation};

use super::bugs::Bug;
use super::clock;
use super::invariants::{self, Carried};
use super::record::Record;
use super::wire::{host, rail_port};

pub const HELLO_PORT: u16 = 7403;
const HELLO_EVERY: Duration = Duration::from_millis(10);
/// After so long without a word a path is down.
const PATIENCE_NS: u64 = 30_000_000;
const SERVER_PATIENCE_NS: u64 = 200_000_000;
/// Before the number of a server that says hello. Directors begin with 1.
const SERVER: u8 = 0;
/// As long as a hello is, with who says it.
const ROOM: usize = 128;

pub struct Frames {
    director: u8,
    own: Incarnation,
    bug: Option<Bug>,
    record: Record,
    news: mpsc::Sender<Event>,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    paths: BTreeMap<(u8, Rail), Path>,
    /// When servers were heard.
    servers: BTreeMap<(u8, Rail), Spoken>,
    /// Which process of each director spoke last.
    processes: BTreeMap<u8, Incarnation>,
    lease_until: u64,
    carried: BTreeMap<u32, Carried>,
}

struct Path {
    liveness: Liveness,
    since: u64,
    sequence: u32,
}

struct Spoken {
    since: u64,
    last: u64,
}

/// What a server says on each rail.
pub fn server_hello(server: u8) -> [u8; 2] {
    [SERVER, server]
}

fn now() -> u64 {
    twinrail_common::clock::now().as_nanos()
}

fn name(director: u8) -> Name {
    Name::new(host(director)).expect("a letter and a number are a name")
}

fn server_named(server: u8) -> Machine {
    Machine::Server(Name::new(format!("s{server}")).expect("a letter and a number are a name"))
}

/// The number in a director's name.
fn number(name: &Name) -> Option<u8> {
    name.as_str().strip_prefix('d')?.parse().ok()
}

impl Frames {
    pub fn new(
        director: u8,
        incarnation: u64,
        bug: Option<Bug>,
        record: Record,
        news: mpsc::Sender<Event>,
    ) -> Arc<Self> {
        let own = Incarnation::from_random(incarnation);
        Arc::new(Self { director, own, bug, record, news, inner: Mutex::default() })
    }

    /// Says hello and listens, on one rail, for as long as the task runs.
    pub(crate) async fn run(self: Arc<Self>, rail: Rail) -> std::io::Result<()> {
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, rail_port(HELLO_PORT, rail))).await?;
        let mut every = tokio::time::interval(HELLO_EVERY);
        let mut datagram = [0; ROOM];
        loop {
            tokio::select! {
                biased;
                heard = socket.recv_from(&mut datagram) => {
                    let (length, _) = heard?;
                    self.hear(rail, &datagram[..length]);
                }
                _ = every.tick() => {
                    self.tick(rail);
                    for (peer, message) in self.hellos(rail) {
                        socket.send_to(&message, (host(peer).as_str(), rail_port(HELLO_PORT, rail))).await?;
                    }
                }
            }
        }
    }

    fn hellos(&self, rail: Rail) -> Vec<(u8, Vec<u8>)> {
        let (mut inner, now) = (self.inner.lock(), now());
        let paths = inner.paths.iter_mut().filter(|((_, on), _)| *on == rail);
        let hello = |((peer, _), path): (&(u8, Rail), &mut Path)| {
            path.sequence += 1;
            let (echo, held_us) = path.liveness.echo(now);
            let hello = Hello {
                sequence: path.sequence,
                interval_us: HELLO_EVERY.as_micros() as u32,
                hears: path.liveness.hears(),
                going: false,
                director: true,
                tunnel: Default::default(),
                sent: now,
                echo,
                held_us,
                receives: 1500,
                ..Hello::default()
            };
            let message = [&[self.director][..], &self.own.get().to_be_bytes(), &hello.encode()].concat();
            (*peer, message)
        };
        paths.map(hello).collect()
    }

    fn hear_server(&self, server: u8, rail: Rail) {
        if self.bug == Some(Bug::Deaf) {
            return;
        }
        let (mut inner, now) = (self.inner.lock(), now());
        let spoken = inner.servers.entry((server, rail)).or_insert(Spoken { since: 0, last: 0 });
        let is_news = now - spoken.last >= SERVER_PATIENCE_NS;
        *spoken = Spoken { since: if is_news { now } else { spoken.since }, last: now };
        if is_news {
            _ = self.news.try_send(Event::PathUp { peer: server_named(server), rail });
        }
    }

    fn hear(&self, rail: Rail, message: &[u8]) {
        if let &[SERVER, server] = message {
            return self.hear_server(server, rail);
        }
        let Some((&[peer], rest)) = message.split_first_chunk::<1>() else { return };
        let Some((incarnation, body)) = rest.split_first_chunk::<8>() else { return };
        let Ok(hello) = Hello::parse(body) else { return };
        let (incarnation, now) = (Incarnation::from_random(u64::from_be_bytes(*incarnation)), now());
        let mut inner = self.inner.lock();
        let Inner { paths, processes, .. } = &mut *inner;
        let Some(path) = paths.get_mut(&(peer, rail)) else { return };
        if processes.insert(peer, incarnation).is_some_and(|it| it != incarnation) {
            _ = self.news.try_send(Event::Restarted { peer: Machine::Director(name(peer)) });
        }
        for change in [path.liveness.on_message(incarnation, now), path.liveness.on_hello(&hello, now)] {
            path.since = if change.is_some() { now } else { path.since };
            self.tell(peer, rail, change);
        }
    }

    fn tick(&self, rail: Rail) {
        let (mut inner, now) = (self.inner.lock(), now());
        for ((peer, _), path) in inner.paths.iter_mut().filter(|((_, on), _)| *on == rail) {
            let change = path.liveness.on_tick(now);
            path.since = if change.is_some() { now } else { path.since };
            self.tell(*peer, rail, change);
        }
    }

    fn tell(&self, peer: u8, rail: Rail, change: Option<Change>) {
        let Some(change) = change else { return };
        self.record.note(|| format!("d{} rail {rail}: d{peer} {change:?}", self.director));
        let peer = Machine::Director(name(peer));
        // A full queue drops the news, and the next one brings the whole picture: as in the product.
        _ = self.news.try_send(match change {
            Change::Up => Event::PathUp { peer, rail },
            Change::Down(cause) => Event::PathDown { peer, rail, cause },
        });
    }
}

impl FramePath for Frames {
    fn publish(&self, table: DirectorTable) -> PublishReport {
        let peers: Vec<u8> = table.directors.iter().filter_map(|it| number(&it.name)).collect();
        let mut inner = self.inner.lock();
        inner.paths.retain(|(peer, _), _| peers.contains(peer));
        for path in peers.into_iter().flat_map(|peer| Rail::ALL.map(|rail| (peer, rail))) {
            let fresh = || Path { liveness: Liveness::new(self.own, PATIENCE_NS), since: 0, sequence: 0 };
            inner.paths.entry(path).or_insert_with(fresh);
        }
        if self.bug != Some(Bug::TablesOnlyAdd) {
            inner.carried.clear();
        }
        let carried = table.adapters.iter().filter(|it| it.state == Carry::Carry);
        let carried = carried.map(|it| (it.id.0, Carried { epoch: it.epoch.0, server: it.server.to_string() }));
        inner.carried.extend(carried);
        let carried = inner.carried.clone();
        drop(inner);
        self.record.note(|| format!("d{} carries {}", self.director, words(&carried)));
        self.record.observe(invariants::ONE_HOME, |seen| seen.homes.published(self.director, carried, now()));
        PublishReport::default()
    }

    fn extend_lease(&self, grant: Grant) {
        let mut inner = self.inner.lock();
        inner.lease_until = inner.lease_until.max(grant.until);
        drop(inner);
        self.record.observe(invariants::ONE_HOME, |seen| seen.homes.leased(self.director, grant.until, now()));
    }

    /// These say hello at their own pace, whatever the cluster's is.
    fn set_tempo(&self, _: Tempo) {}

    fn datapath_kind(&self) -> DatapathKind {
        DatapathKind::UserSpace("it is simulated".into())
    }

    fn stands_by(&self) -> bool {
        false
    }

    fn is_serving(&self) -> bool {
        now() < self.inner.lock().lease_until
    }

    fn paths(&self) -> Vec<PathState> {
        let inner = self.inner.lock();
        let state = |((peer, rail), path): (&(u8, Rail), &Path)| PathState {
            peer: Machine::Director(name(*peer)),
            rail: *rail,
            up: path.liveness.is_up(),
            since_ns: path.since,
            last_heard_ns: path.liveness.last_heard(),
            round_trip_ns: path.liveness.round_trip(),
            slow_interval_ns: 0,
            low_mtu: None,
            quality: None,
            goodbye: false,
            refused_ns: None,
        };
        let now = now();
        let of_server = |(&(server, rail), it): (&(u8, Rail), &Spoken)| PathState {
            peer: server_named(server),
            rail,
            up: now - it.last < SERVER_PATIENCE_NS,
            since_ns: it.since,
            last_heard_ns: it.last,
            round_trip_ns: None,
            slow_interval_ns: 0,
            low_mtu: None,
            quality: None,
            goodbye: false,
            refused_ns: None,
        };
        inner.paths.iter().map(state).chain(inner.servers.iter().map(of_server)).collect()
    }

    fn counters(&self) -> Counters {
        Counters::default()
    }

    fn port_state(&self, _: &str) -> Option<UplinkState> {
        Some(UplinkState::Up)
    }
}

fn words(carried: &BTreeMap<u32, Carried>) -> String {
    let words = carried.iter().map(|(adapter, it)| format!("{adapter}@{} for {}", it.epoch, it.server));
    words.collect::<Vec<_>>().join(", ")
}

/// A director's process is gone.
pub fn stopped(record: &Record, director: u8) {
    record.with(|seen| {
        seen.homes.stopped(director);
        seen.one_leader.stopped(director, clock::now());
    });
    record.note(|| format!("d{director} is gone at {}", clock::now()));
}
