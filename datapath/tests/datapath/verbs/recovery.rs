//! Recovery of a rail after its device is removed, its GID changes, or its address comes late.

use std::net::{Ipv6Addr, UdpSocket};
use std::process::Command;
use std::time::Duration;

use twinrail_datapath::Cause;
use twinrail_datapath::auth::Keyring;
use twinrail_proto::rail::{Connection, Offer, QueuePairOffer};

use super::machine::{Machine, PORT, address, connect, connection, devices, message, until};

/// Two Soft-RoCE devices on a veth pair, `<name>1` and `<name>2`, which no other test uses. Each has a qdisc, because
/// Soft-RoCE can otherwise stop the guest by resending in a loop when the other end goes down.
struct Devices(&'static str);

impl Devices {
    fn add(name: &'static str) -> Self {
        run(&format!(
            "ip link add {name}1 type veth peer name {name}2
            for nic in {name}1 {name}2; do
                echo 0 > /proc/sys/net/ipv6/conf/$nic/accept_dad
                tc qdisc add dev $nic root pfifo limit 10000
                ip link set $nic up
                rdma link add $nic type rxe netdev $nic
            done"
        ));
        Self(name)
    }

    fn connect(&self) -> [Machine; 2] {
        let [mut one, mut other] = [1, 2].map(|it| Machine::new(it, &format!("{}{it}", self.0), 64));
        connect(&mut one, &mut other);
        [one, other]
    }
}

impl Drop for Devices {
    fn drop(&mut self) {
        run(&format!("rdma link delete {0}1 || true; rdma link delete {0}2; ip link delete {0}1", self.0));
    }
}

fn run(script: &str) {
    assert!(Command::new("sh").args(["-ec", script]).status().unwrap().success(), "{script}");
}

/// User and system CPU time of this process, in units of 10 ms.
fn cpu_ticks() -> u64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
    stat.split(' ').skip(13).take(2).map(|it| it.parse::<u64>().unwrap()).sum()
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_rail_releases_a_removed_device_and_reopens_when_it_returns() {
    let devices = Devices::add("unplug");
    let [mut one, mut other] = devices.connect();
    let descriptors = || std::fs::read_dir("/proc/self/fd").unwrap().count();
    let before = descriptors();
    for _ in 0..2 {
        one.causes.clear();
        // The sender then stays idle and holds the message's slot.
        assert!(one.send(1, other.address, &message(1, 4000), 0));
        // Soft-RoCE blocks the removal until every process has closed the device.
        let removal = std::thread::spawn(|| run("rdma link delete unplug1"));
        until("the removal", || removal.is_finished());
        let ticks = cpu_ticks();
        std::thread::sleep(Duration::from_secs(2));
        assert!(cpu_ticks() - ticks < 50, "a thread spins while the device is missing");
        one.receive();
        other.receive();
        assert_eq!(one.count_of(Cause::RailBroken), 1, "{:?}", one.causes);
        assert!(!one.send(1, other.address, &message(2, 4000), 0));
        assert_eq!(one.arenas.each_ref().map(|it| it.free_slots()), [128; 2]);
        run("rdma link add unplug1 type rxe netdev unplug1");
        connect(&mut one, &mut other);
    }
    until("the original number of descriptors", || descriptors() == before);
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_rail_reopens_with_its_new_gid() {
    let devices = Devices::add("regid");
    let [mut one, mut other] = devices.connect();
    // The link-local address, and with it the GID, is derived from the MAC address.
    run("ip link set regid1 down; ip link set regid1 address 02:00:00:00:47:01; ip link set regid1 up");
    connect(&mut one, &mut other);
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_rail_that_starts_without_its_address_opens_later() {
    let mut one = Machine::open([192, 0, 2, 1].into(), "late1", (64, 128), Keyring::default());
    one.receive();
    assert!(!one.send(1, address(2), &message(1, 4000), 0));
    let _devices = Devices::add("late");
    run("ip address add 192.0.2.1/32 dev lo");
    connect(&mut one, &mut Machine::new(2, "late2", 64));
    drop(one);
    run("ip address delete 192.0.2.1/32 dev lo");
}

/// A peer repeats its offer with every hello until it notices that its GID has changed.
#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn repeated_offers_of_a_stale_gid_do_not_block_the_next_path() {
    let [first, second] = devices();
    let mut other = Machine::new(2, &second, 64);
    let socket = UdpSocket::bind((address(1), PORT)).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    other.greet(&[address(1)]);
    socket.recv(&mut [0; 256]).expect("a call");
    let gid = Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0xdead).octets();
    let queue_pairs = [17, 18].map(|number| QueuePairOffer { number, first_packet: 0 });
    let offer = connection(Connection::Connect(Offer { number: 1, gid, lid: 0, mtu: 3, window: 32, queue_pairs }));
    for _ in 0..60 {
        socket.send_to(&offer, (other.address, PORT)).unwrap();
    }
    drop(socket);
    connect(&mut Machine::new(1, &first, 64), &mut other);
    assert!(other.count_of(Cause::RailBroken) > 0, "{:?}", other.causes);
}
