//! One set of frames goes through the engine in user space, through the kernel's programs, and through mixtures of both.
//! The same frames must arrive everywhere, and the same drops must be counted.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use twinrail_datapath_sys::{PacketSocket, ReceiveQueue};

use super::lab::{Lab, Machine, eventually, is_emulated};

/// An adapter's server, its VLANs, and its state with its further MACs. Its number is its place, from 1.
pub(super) type Adapter = (usize, &'static str, &'static str);

/// The datapaths of the director and of both servers.
pub(super) const MIXTURES: [[&str; 3]; 4] =
    [["user"; 3], ["kernel"; 3], ["kernel", "kernel", "user"], ["user", "kernel", "kernel"]];

const ADAPTERS: [Adapter; 8] = [
    (0, "native", "carry"),
    (0, "access-10", "carry"),
    (0, "trunk-10-20", "carry"),
    (1, "native", "carry"),
    (1, "access-10", "carry"),
    (1, "trunk-20-30", "carry"),
    (1, "access-20", "carry"),
    (1, "native", "hold"),
];

const TAGS: [[u8; 4]; 7] = [
    [0x81, 0, 0, 10],
    [0x81, 0, 0x60, 10],
    [0x81, 0, 0, 20],
    [0x81, 0, 0, 40],
    [0x81, 0, 0xa0, 0],
    [0x88, 0xa8, 0, 10],
    [0x91, 0, 0, 10],
];

pub(super) const MARK: &[u8] = b"\x88\xb5case";

/// The source MAC of the director's multicast queries.
const QUERIER: &[u8] = b"\x06twrqy";

/// What each place has received, the LAN at 0; and the director's counters.
type Outcome = (Vec<Vec<Vec<u8>>>, BTreeMap<String, u64>);

/// The machines stand first, so that they end while their network is still there.
pub(super) struct Site {
    pub director: Machine,
    pub servers: Vec<Machine>,
    /// The LAN's, then those of the adapters.
    pub sockets: Vec<PacketSocket>,
    pub received: Vec<Vec<Vec<u8>>>,
    /// The share of multicast queries in the director's counters. Their number depends on timing.
    queries: BTreeMap<String, u64>,
    _lab: Lab,
}

#[test]
fn the_same_frames_arrive_and_the_same_drops_are_counted() {
    let mut site = Site::new(MIXTURES[0], &ADAPTERS);
    let mut expected = site.carry(frames());
    while site.settled() != expected {
        expected = site.settled();
    }
    for cause in ["wrong_mac", "wrong_vlan", "bridge_local", "released", "unknown_unicast", "looped"] {
        assert!(expected.1.contains_key(cause), "no frame is dropped as {cause}: {:?}", expected.1);
    }
    assert!(expected.0[..8].iter().all(|it| it.len() > usize::from(load().0) / 150), "too few frames pass");
    for &datapaths in &MIXTURES[1..] {
        let mut site = Site::new(datapaths, &ADAPTERS);
        let mut outcome = site.carry(frames());
        for _ in 0..20 {
            if outcome != expected {
                outcome = site.settled();
            }
        }
        assert_eq!(outcome.1, expected.1, "{datapaths:?}");
        for (place, (got, wanted)) in outcome.0.iter().zip(&expected.0).enumerate() {
            let odd: Vec<_> = got.iter().filter(|it| !wanted.contains(it)).take(3).collect();
            assert!(
                got == wanted,
                "{datapaths:?}: {} of {} at {place}; not wanted: {odd:02x?}",
                got.len(),
                wanted.len()
            );
        }
    }
}

/// How many frames are sent, and the rest after each: the kernel's queues must not overflow.
fn load() -> (u16, Duration) {
    if is_emulated() { (500, Duration::from_millis(20)) } else { (3_000, Duration::from_micros(50)) }
}

pub(super) fn mac(adapter: usize) -> [u8; 6] {
    [2, 0x54, 0x57, 0, 0, adapter as u8]
}

/// Each with the place that sends it.
fn frames() -> impl Iterator<Item = (usize, Vec<u8>)> {
    let mut rng = SmallRng::seed_from_u64(16);
    let groups = [[0xff; 6], [1, 0, 0x5e, 0, 0, 9], [1, 0x80, 0xc2, 0, 0, 0x0e], [1, 0x80, 0xc2, 0, 0, 0x10]];
    (0..load().0).map(move |number| {
        let from = if rng.random_ratio(1, 3) { 0 } else { rng.random_range(1..=ADAPTERS.len()) };
        let any = |rng: &mut SmallRng| mac(rng.random_range(0..=ADAPTERS.len()));
        let to = if rng.random() { any(&mut rng) } else { *groups.choose(&mut rng).unwrap() };
        let source = if rng.random_ratio(1, 6) { any(&mut rng) } else { mac(from) };
        let tags = [0, 0, 1, 1, 1, 2].choose(&mut rng).copied().unwrap();
        let tags: Vec<u8> = (0..tags).flat_map(|_| *TAGS.choose(&mut rng).unwrap()).collect();
        let padding = vec![0; rng.random_range(40..1400)];
        (from, [&[0; 10][..], &to, &source, &tags, MARK, &number.to_be_bytes(), &padding].concat())
    })
}

impl Site {
    pub fn new(datapaths: [&str; 3], adapters: &[Adapter]) -> Self {
        let mut lab = Lab::new();
        for (name, number) in [("d1", 1), ("s1", 11), ("s2", 12)] {
            lab.add_machine(name, number, 9000);
        }
        // No switch: it would drop and learn.
        lab.run("d1", &format!("ip link add lan0 up type veth peer name far netns {}", lab.namespace("fabric")));
        lab.run("fabric", "ip link set far up");
        let start = |role, name, number, datapath| {
            lab.machine(role, name, number, &["--carrier", datapath, "--patient", "yes"])
        };
        let mut director = start("director", "d1", 1, datapaths[0]);
        let mut servers = vec![start("server", "s1", 11, datapaths[1]), start("server", "s2", 12, datapaths[2])];
        director.obey("peer server s1 10.1.0.11,10.2.0.11\npeer server s2 10.1.0.12,10.2.0.12\nlan prod lan0");
        // A multicast query that is sent before its path is up would count as a drop.
        director.obey("publish");
        servers.iter_mut().for_each(|it| it.obey("peer director d1 10.1.0.1,10.2.0.1\npublish"));
        eventually("all paths up", || director.tell("paths") == "s1/A=up s1/B=up s2/A=up s2/B=up");
        for (id, &(server, vlan, state)) in (1..).zip(adapters) {
            director.obey(&format!("adapter {id} 70000 02:54:57:00:00:0{id} prod {vlan} s{} {state}", server + 1));
            let further = if state.contains(' ') { "further" } else { "" };
            servers[server].obey(&format!("adapter {id} 70000 02:54:57:00:00:0{id} 1500 eth{id} d1 {further}"));
        }
        director.obey("publish");
        for (server, datapath) in servers.iter_mut().zip(&datapaths[1..]) {
            server.obey("publish");
            eventually("both paths up", || server.tell("paths") == "d1/A=up d1/B=up");
            let by_kernel = [datapaths[0], datapath] == ["kernel"; 2];
            eventually("the carrier", || server.tell("carried").contains("UserSpace") != by_kernel);
        }
        let mut events = String::new();
        eventually("all are ready", || {
            events += &director.tell("events");
            events.matches("ServerReady").count() >= adapters.iter().filter(|it| it.2 != "hold").count()
        });
        std::thread::sleep(Duration::from_millis(200));
        let devices = (1..).zip(adapters).map(|(id, it)| (format!("s{}", it.0 + 1), format!("eth{id}")));
        let devices = [("fabric".to_owned(), "far".to_owned())].into_iter().chain(devices);
        let sockets: Vec<_> =
            devices.map(|(machine, it)| lab.within(&machine, || PacketSocket::open(&it).unwrap())).collect();
        let received = vec![Vec::new(); sockets.len()];
        Self { director, servers, received, queries: BTreeMap::new(), sockets, _lab: lab }
    }

    fn carry(&mut self, frames: impl Iterator<Item = (usize, Vec<u8>)>) -> Outcome {
        self.discount_earlier_queries();
        for (from, frame) in frames {
            self.sockets[from].send(&frame).unwrap();
            std::thread::sleep(load().1);
        }
        self.settled()
    }

    /// The sockets have missed the first queries. Nothing else has been sent to the vNICs yet.
    fn discount_earlier_queries(&mut self) {
        let mut counted = BTreeMap::new();
        loop {
            std::thread::sleep(Duration::from_millis(500));
            self.receive();
            let former = std::mem::replace(&mut counted, self.counters());
            if former == counted {
                break;
            }
        }
        counted.retain(|name, _| name.ends_with(":to") || name.ends_with(":to-octets"));
        self.queries = counted;
    }

    /// Adds the frames with the mark that have come, and counts the queries.
    pub fn receive(&mut self) {
        let (mut queue, mut buffer) = (ReceiveQueue::default(), [0; 2000]);
        for (place, (socket, frames)) in self.sockets.iter().zip(&mut self.received).enumerate() {
            while queue.receive(socket, std::iter::once(&mut buffer[..])).is_ok() {
                let message = queue.message(0);
                let tag = message.tag.map(|it| [it.protocol, it.control].map(u16::to_be_bytes).concat());
                let frame = [&buffer[10..22], &tag.unwrap_or_default(), &buffer[22..message.length]].concat();
                if frame[6..12] == *QUERIER {
                    *self.queries.entry(format!("{place}:to")).or_default() += 1;
                    *self.queries.entry(format!("{place}:to-octets")).or_default() += frame.len() as u64;
                }
                frames.extend(frame.windows(MARK.len()).any(|it| it == MARK).then_some(frame));
            }
            frames.sort();
        }
    }

    fn settled(&mut self) -> Outcome {
        std::thread::sleep(Duration::from_millis(500));
        self.receive();
        let mut counters = self.counters();
        for (name, count) in &mut counters {
            *count -= self.queries.get(name).unwrap_or(&0);
        }
        (self.received.clone(), counters)
    }

    fn counters(&mut self) -> BTreeMap<String, u64> {
        let counters = self.director.tell("counters");
        let counters = counters.split_whitespace().filter_map(|it| it.split_once('='));
        // These count by the clock.
        let is_timed =
            |name: &str| ["sent", "received", "unknown_peer"].contains(&name) || name.ends_with("hold_expired");
        let of_frames = counters.filter(|(name, _)| !is_timed(name));
        of_frames.map(|(name, count)| (name.to_owned(), count.parse().unwrap())).collect()
    }
}
