//! Commands of vHBAs on rails over verbs: their data go by RDMA.

use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::time::Duration;

use twinrail_datapath::auth::{Demands, Policy};
use twinrail_datapath::monotonic_ns;
use twinrail_datapath::rail::RailKind;
use twinrail_datapath::rail::verbs::VerbsConfig;
use twinrail_datapath_sys::verbs::{
    CompletionQueue, Context, Domain, Endpoint, LinkLayer, QueuePair, QueuePairSize, Route, SharedReceives,
    device_names,
};
use twinrail_datapath_sys::{Epoll, Events};
use twinrail_proto::domain::Rail;
use twinrail_proto::rail::command::{Body, COMMAND_PORT, CommandNumber, Head, Meeting, Place, TaskAttribute};
use twinrail_storage::commands::Parcel;
use twinrail_storage::commands::rdma::DataPorts;
use twinrail_storage::commands::stream::Inbox;
use twinrail_storage::scsi::{Cdb, Command, Lun};

use crate::streams::world::{BLOCK, BLOCKS, World, addresses};
use crate::support::is_closed;

/// Both RDMA devices of the guest.
fn devices() -> [String; 2] {
    let names =
        std::env::var("TWINRAIL_TEST_RDMA").expect("TWINRAIL_TEST_RDMA names two RDMA devices, as in rxe_1,rxe_2");
    let (one, other) = names.split_once(',').expect("two devices, with a comma between");
    [one.into(), other.into()]
}

/// The agent's end is on the first device, the directors' on the second; the first director is the home.
fn world(test: u8) -> World {
    World::with_home(test, ports(test))
}

fn ports(test: u8) -> [DataPorts; 2] {
    ports_of(test, RailKind::Verbs, devices())
}

fn ports_of(test: u8, kind: fn(VerbsConfig) -> RailKind, [agent, director]: [String; 2]) -> [DataPorts; 2] {
    [(agent, 9), (director, 1)].map(|(device, machine)| {
        let kind = kind(VerbsConfig { device: Some(device), ..VerbsConfig::default() });
        DataPorts::open(addresses(test, machine), &[kind.clone(), kind]).expect("ports")
    })
}

/// Transfers data in both directions, and returns why that did not use RDMA.
fn rdma_failure(world: &mut World) -> Option<String> {
    world.write(100, 1);
    world.holds(100, 1);
    world.agent.rdma_failure().map(str::to_owned)
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn disks_fall_back_to_tcp_only_if_rdma_fails() {
    let world = |test, devices| World::with_home(test, ports_of(test, RailKind::RdmaDisks, devices));
    let [first, second] = devices();
    assert_eq!(rdma_failure(&mut world(10, devices())), None);
    assert!(rdma_failure(&mut world(11, ["absent".into(), second.clone()])).is_some());
    assert!(rdma_failure(&mut world(12, [first.clone(), "absent".into()])).is_some());

    // Both ports are active, but the switch drops RoCE.
    let qdisc = |change: &str| {
        let command = format!("tc qdisc {change}");
        assert!(std::process::Command::new("sh").args(["-c", &command]).status().unwrap().success());
    };
    qdisc(&format!("add dev {second} root netem loss 100%"));
    let failure = std::panic::catch_unwind(|| rdma_failure(&mut world(13, devices())));
    qdisc(&format!("del dev {second} root"));
    assert!(failure.unwrap().is_some());
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn data_go_by_the_sealed_stream_where_frames_are_protected() {
    let counter = format!("/sys/class/infiniband/{}/ports/1/hw_counters", devices()[0]);
    std::fs::write(format!("{counter}/lifespan"), "0").expect("counters that are not cached");
    let packets = || std::fs::read_to_string(format!("{counter}/sent_pkts")).expect("a counter");
    for (test, demands) in [(6, Demands::Control), (7, Demands::Frames)] {
        let mut world = World::authenticated(test, ports(test), [Policy { demands, ..Policy::default() }; 2]);
        let before = packets();
        world.write(1000, 1);
        world.holds(1000, 1);
        assert_eq!(packets() == before, demands == Demands::Frames, "{demands:?}");
    }
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn data_of_every_size_come_through_and_the_other_rail_takes_over() {
    let mut world = world(1);
    for (byte, blocks) in (1..).zip([1, 7, 8, 9, 100, 128, 1000, BLOCKS]) {
        world.write(blocks, byte);
        world.holds(blocks, byte);
    }
    assert_eq!(world.attached_by(), Some(Rail::A));
    let under_way = world.submit(Command::reading(Lun::ZERO, Cdb::read_16(0, 1000), 1000 * BLOCK as u32));
    world.agent.initiator().set_path(Rail::A, false, monotonic_ns());
    world.until(|it| it.completed.contains_key(&under_way));
    assert_eq!(world.attached_by(), Some(Rail::B));
    world.write(100, 77);
    world.holds(100, 77);
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn commands_resume_after_a_device_is_removed_and_added() {
    let mut world = world(8);
    let set_paths = |world: &mut World, up| {
        Rail::ALL.into_iter().for_each(|rail| world.agent.initiator().set_path(rail, up, monotonic_ns()));
    };
    for (byte, device) in (1..).zip(devices()) {
        world.write(100, byte);
        // Soft-RoCE blocks the removal until every process has closed the device.
        let script = format!("rdma link delete {device} && rdma link add {device} type rxe netdev {device}");
        let replug = std::thread::spawn(|| std::process::Command::new("sh").arg("-c").arg(script).status());
        world.until(|_| !device_names().unwrap().contains(&device));
        // The datapath reports this when it closes its rails.
        set_paths(&mut world, false);
        world.until(|_| replug.is_finished());
        assert!(replug.join().unwrap().unwrap().success());
        set_paths(&mut world, true);
        world.holds(100, byte);
    }
}

/// Many at a time, in both directions: more than may be read at once.
#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_queue_of_commands_is_answered_whole() {
    let mut world = world(2);
    let command = |at: u64| {
        let write = Cdb::write_16(16 * at, 16, false);
        Command::sending(Lun::ZERO, write, vec![at as u8; 16 * BLOCK])
    };
    let writes: Vec<u64> = (0..100).map(|at| world.submit(command(at))).collect();
    world.until(|it| writes.iter().all(|number| it.completed.contains_key(number)));
    let read = |at: u64| Command::reading(Lun::ZERO, Cdb::read_16(16 * at, 16), 16 * BLOCK as u32);
    let reads: Vec<u64> = (0..100).map(|at| world.submit(read(at))).collect();
    world.until(|it| reads.iter().all(|number| it.completed.contains_key(number)));
    for (at, number) in reads.iter().enumerate() {
        let data = &world.completed[number].data_in;
        assert!(data.len() == 16 * BLOCK && data.iter().all(|&it| it == at as u8), "read {at}");
    }
}

/// Nothing is left that wakes an end again and again.
#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn who_has_nothing_to_do_sleeps() {
    let mut world = world(5);
    for byte in 0..100 {
        world.write(8, byte);
        world.holds(8, byte);
        world.until(|it| {
            !is_readable(it.agent.fd()) && it.directors.values().all(|director| !is_readable(director.fd()))
        });
    }
}

fn is_readable(fd: BorrowedFd<'_>) -> bool {
    let (epoll, mut events) = (Epoll::new().unwrap(), Events::with_room_for(1));
    epoll.add(&fd, 0).unwrap();
    epoll.wait(&mut events, Some(Duration::from_millis(1))).unwrap();
    events.iter().next().is_some()
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn commands_wait_for_a_home_that_dies_and_go_on_at_the_next() {
    let mut world = world(3);
    world.write(1000, 1);
    let waiting = world.submit(Command::sending(Lun::ZERO, Cdb::write_16(0, 1000, false), vec![2; 1000 * BLOCK]));
    // The data are lent, and nobody comes for them.
    world.agent.turn(monotonic_ns(), &mut Vec::new()).expect("a turn");
    drop(world.directors.remove(&1));
    world.start_director(2);
    world.move_home(2);
    world.until(|it| it.completed.contains_key(&waiting));
    world.holds(1000, 2);
}

/// A server that names memory which is not to be read: its connection ends, and the good one's does not.
#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_stale_key_ends_the_connection_of_who_names_it() {
    let mut world = world(4);
    world.write(100, 1);
    let link = world.agent.initiator().attachment();
    let mut liar = Liar::connect(&mut world, SocketAddr::new(addresses(4, 1).a, COMMAND_PORT), addresses(4, 9));
    let command = twinrail_proto::rail::command::Command {
        number: CommandNumber(1),
        lun: [0; 8],
        cdb: [0; 16],
        cdb_length: 16,
        attribute: TaskAttribute::Simple,
        data_in_length: 0,
        data_out_length: 65_536,
    };
    liar.say(Body::Place(Place { address: 0x1000, key: 0x7ead }));
    liar.say(Body::Command(command));
    world.until(|_| is_closed(&liar.stream));
    world.holds(100, 1);
    assert_eq!(world.agent.initiator().attachment(), link, "the good connection is the same one");
    assert!(world.refused.is_empty(), "{:?}", world.refused);
}

/// Speaks the protocol by itself.
struct Liar {
    stream: TcpStream,
    _queue_pair: Arc<QueuePair>,
}

impl Liar {
    /// Connects, and has its queue pair connected.
    fn connect(world: &mut World, to: SocketAddr, own: twinrail_proto::domain::RailAddresses) -> Self {
        let stream = twinrail_datapath_sys::begin_connection(Some(own.a), to).expect("begun");
        world.until(|_| stream.peer_addr().is_ok());
        let [device, _] = devices();
        let context = Context::open(&device).unwrap();
        let (port, gid) = (context.port(1).unwrap(), *context.gids().unwrap().first().expect("a GID"));
        let domain = Domain::new(&context).unwrap();
        let completions = CompletionQueue::new(&context, 16).unwrap();
        let receives = SharedReceives::new(&domain, 1).unwrap();
        let size = QueuePairSize { requests: 1, segments: 1, inline: 0 };
        let queue_pair = QueuePair::new([&completions, &completions], &receives, size).unwrap();
        let number = queue_pair.number();
        let mut liar = Self { stream, _queue_pair: queue_pair };
        liar.say(Body::Meeting(Meeting { gid: gid.gid, lid: 0, mtu: port.mtu, queue_pair: number, first_packet: 3 }));
        let peer = liar.meet(world);
        let route = Route {
            port: 1,
            link_layer: LinkLayer::Ethernet,
            gid_index: Some(gid.index),
            hop_limit: 64,
            pkey_index: 0,
            service_level: 0,
            traffic_class: 0,
            mtu: port.mtu.min(peer.mtu),
            timeout: 14,
            retries: 7,
            receiver_retries: 7,
            receiver_pause: 12,
            reads: 4,
            remote_reads: true,
        };
        let Meeting { gid, lid, queue_pair, first_packet, .. } = peer;
        liar._queue_pair.connect(3, &Endpoint { queue_pair, first_packet, gid, lid }, &route).unwrap();
        liar
    }

    fn say(&mut self, body: Body) {
        self.stream.write_all(&Head::of_connection(body).encode()).expect("written");
    }

    fn meet(&mut self, world: &mut World) -> Meeting {
        let (mut inbox, mut met) = (Inbox::default(), None);
        world.until(|_| {
            let _ = inbox.fill(&mut self.stream);
            if let Ok(Some(Parcel { head: Head { body: Body::Meeting(meeting), .. }, .. })) = inbox.take() {
                met = Some(meeting);
            }
            met.is_some()
        });
        met.expect("it was just met")
    }
}
