//! What only the kernel datapath does: it goes on without a process, and follows a server's choice.

use std::net::UdpSocket;
use std::time::Duration;

use twinrail_datapath::{Recorded, read_flight_records};
use twinrail_proto::domain::Epoch;

use super::lab::{Machine, eventually, is_emulated};
use super::{KERNEL, MAC_1, Site, number_after};

impl Site {
    pub(super) fn pings(&self, from: &str, to: &str) -> bool {
        self.lab.try_run(from, &format!("ping -c 1 -W 1 {to}")).status.success()
    }

    pub(super) fn wait_for_carried(&mut self, wanted: &str) {
        eventually(wanted, || self.servers[0].tell("carried").contains(wanted));
    }

    /// A second director on the LAN, which stands by for adapter 1.
    pub(super) fn add_successor(&mut self) -> Machine {
        self.lab.add_machine("d2", 2, 65_535);
        self.lab.plug("d2", "lan0", "d2-lan", "lan", 1500);
        let mut director = self.lab.machine("director", "d2", 2, KERNEL);
        let adapter = format!("adapter 1 1 {MAC_1} prod native s1 standby");
        director.obey(&format!("peer server s1 10.1.0.11,10.2.0.11\nlan prod lan0\n{adapter}\npublish"));
        self.servers[0]
            .obey(&format!("peer director d2 10.1.0.2,10.2.0.2\nadapter 1 1 {MAC_1} 1500 eth0 d1+d2\npublish"));
        director
    }

    /// Where the LAN's switch has learnt adapter 1.
    pub(super) fn port_of_the_mac(&self) -> String {
        let table = self.lab.run("fabric", "bridge fdb show br lan");
        table.lines().find(|it| it.starts_with(MAC_1)).unwrap_or_default().to_owned()
    }

    fn set_cables_of_d1(&self, state: &str) {
        for port in ["d1-a", "d1-b", "d1-lan"] {
            self.lab.run("fabric", &format!("ip link set {port} {state}"));
        }
    }
}

#[test]
fn programs_go_on_without_their_processes_until_the_lease_ends_and_are_recorded() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("flight");
    let director = ["--carrier", "kernel", "--recorder", path.to_str().unwrap(), "--lease-ms", "5000"];
    let mut site = Site::with_options(65_535, [&director, KERNEL]);
    site.wait_until_tunnelled();
    site.servers.iter_mut().for_each(Machine::kill);
    site.director.kill();
    let killed = twinrail_datapath::monotonic_ns();
    site.lab.run("s1", "ip neigh flush all");
    assert!(site.pings("s1", "10.9.0.1") && site.pings("s1", "10.9.0.12"));
    eventually("the lease ends", || !site.pings("s1", "10.9.0.1"));
    assert!(!site.pings("s1", "10.9.0.1"));
    let records = read_flight_records(&path).unwrap();
    let last = records.iter().filter(|it| it.what == Recorded::ToLan).map(|it| it.last_ns).max().unwrap();
    assert!(killed < last && last < killed + 5_000_000_000, "the last frame went {} ns after the kill", last - killed);
}

#[test]
fn a_server_that_only_receives_switches_to_a_successor_and_back_without_a_new_table() {
    let mut site = Site::with_options(65_535, [KERNEL; 2]);
    let _successor = site.add_successor();
    site.wait_until_tunnelled();
    site.set_cables_of_d1("down");
    site.wait_for_carried("Kernel by d2");
    eventually("the successor announces it", || site.port_of_the_mac().contains("d2-lan"));
    assert!(site.pings("host", "10.9.0.11"));
    site.set_cables_of_d1("up");
    eventually("it is at home", || site.servers[0].tell("carried") == "1: Kernel");
    eventually("the home announces it", || site.port_of_the_mac().contains("d1-lan"));
    eventually("its neighbour reaches it", || site.pings("s2", "10.9.0.11"));
}

#[test]
fn a_home_that_missed_a_switch_announces_the_vnic_for_the_next_agent() {
    let mut site = Site::with_options(65_535, [&["--carrier", "kernel", "--patient", "yes"], KERNEL]);
    let _successor = site.add_successor();
    site.wait_until_tunnelled();
    // Its own announcements are over.
    std::thread::sleep(Duration::from_secs(3));
    site.set_cables_of_d1("down");
    eventually("the successor announces it", || site.port_of_the_mac().contains("d2-lan"));
    // And so are the successor's, of which the home would learn.
    std::thread::sleep(Duration::from_secs(3));
    site.servers[0].kill();
    site.set_cables_of_d1("up");
    site.servers[0] = site.lab.machine("server", "s1", 11, KERNEL);
    site.servers[0].obey(&format!("peer director d1 10.1.0.1,10.2.0.1\nadapter 1 1 {MAC_1} 1500 eth0 d1\npublish"));
    eventually("the home announces it", || site.port_of_the_mac().contains("d1-lan"));
}

#[test]
fn a_director_follows_its_server_into_the_next_epoch_and_takes_no_other() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("flight");
    let director = ["--carrier", "kernel", "--recorder", path.to_str().unwrap(), "--patient", "yes"];
    let mut site = Site::with_options(65_535, [&director, KERNEL]);
    site.wait_until_tunnelled();
    site.lab.run("s1", "ping -c 1 10.9.0.1");
    let mut change = |director: u64, server: u64, name: &str, refused: Option<&str>| {
        site.director.obey(&format!("adapter 1 {director} {MAC_1} prod native {name} carry\npublish"));
        site.servers[0].obey(&format!("adapter 1 {server} {MAC_1} 1500 eth0 d1\npublish"));
        match refused {
            None => eventually("frames pass", || site.pings("s1", "10.9.0.1")),
            Some(cause) => {
                let before = site.director.counter(cause);
                assert!(!site.pings("s1", "10.9.0.1") && site.director.counter(cause) > before, "{director}, {server}");
            }
        }
    };
    change(2, 1, "s1", None);
    change(2, 3, "s1", None);
    change(2, 2, "s1", Some("1:stale_epoch"));
    change(2, 4, "s1", Some("1:future_epoch"));
    // The tunnel has 16 bits of it.
    change(65_535, 65_535, "s1", None);
    change(65_535, 65_536, "s1", None);
    change(65_537, 65_536, "s2", Some("1:wrong_server"));
    change(65_538, 65_536, "s1", Some("1:stale_epoch"));
    let mut epochs: Vec<Epoch> =
        read_flight_records(&path).unwrap().iter().filter(|it| it.what == Recorded::ToLan).map(|it| it.epoch).collect();
    epochs.sort();
    epochs.dedup();
    assert_eq!(epochs, [1, 3, 65_535, 65_536].map(Epoch));
}

/// At a planned move the server's first frames are answered before the director's process has read the server's word.
#[test]
fn answers_have_the_epoch_of_the_server_s_last_frame() {
    let mut site = Site::with_options(65_535, [&["--carrier", "kernel", "--lease-ms", "60000"], KERNEL]);
    site.wait_until_tunnelled();
    site.director.kill();
    site.servers[0].obey(&format!("adapter 1 2 {MAC_1} 1500 eth0 d1\npublish"));
    assert!(site.pings("s1", "10.9.0.1"));
}

/// The director's process is dead, so it goes on with epoch 1 until the server sends a frame.
#[test]
fn frames_that_are_under_way_at_a_change_of_the_epoch_arrive_for_a_moment() {
    let server = ["--carrier", "kernel", "--patient", "yes", "--overlap-ms", "3000"];
    let mut site = Site::with_options(65_535, [&["--carrier", "kernel", "--lease-ms", "60000"], &server]);
    site.wait_until_tunnelled();
    site.lab.run("host", &format!("ip neigh replace 10.9.0.11 lladdr {MAC_1} dev eth0"));
    let [sender, receiver] = ["host", "s1"].map(|it| site.lab.within(it, || UdpSocket::bind("0.0.0.0:9").unwrap()));
    receiver.set_read_timeout(Some(Duration::from_millis(300))).unwrap();
    let arrives = || sender.send_to(&[0], "10.9.0.11:9").and_then(|_| receiver.recv(&mut [0])).is_ok();
    site.director.kill();
    assert!(arrives());
    site.servers[0].obey(&format!("adapter 1 2 {MAC_1} 1500 eth0 d1\npublish"));
    assert!(arrives(), "a frame of the former epoch");
    eventually("the former epoch ends", || !arrives());
    assert!(site.servers[0].counter("1:stale_epoch") > 0);
}

#[test]
fn no_frame_of_the_former_home_arrives_after_one_of_the_next() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("flight");
    let director = ["--carrier", "kernel", "--lease-ms", "60000"];
    let mut site = Site::with_options(65_535, [&director, KERNEL]);
    site.servers[0].kill();
    site.servers[0] =
        site.lab.machine("server", "s1", 11, &["--carrier", "kernel", "--recorder", path.to_str().unwrap()]);
    site.servers[0].obey("peer director d1 10.1.0.1,10.2.0.1");
    let _successor = site.add_successor();
    site.wait_until_tunnelled();
    // The former home does not hear the next one's announcement, so it goes on with broadcasts.
    site.lab.run("fabric", "bridge link set dev d1-lan isolated on");
    site.lab.run("fabric", "bridge link set dev d2-lan isolated on");
    let mut broadcasts = site.lab.start("host", "ping -q -b -i 0.002 -w 60 10.9.0.255");
    let seen = |epoch| {
        let mut records = read_flight_records(&path).unwrap().into_iter();
        records.find(|it| it.what == Recorded::ToDevice && it.epoch == Epoch(epoch))
    };
    eventually("frames of epoch 1", || seen(1).is_some());
    site.servers[0].obey(&format!("adapter 1 2 {MAC_1} 1500 eth0 d2\npublish"));
    eventually("frames of epoch 2", || seen(2).is_some());
    std::thread::sleep(Duration::from_millis(200));
    broadcasts.kill().and_then(|()| broadcasts.wait()).unwrap();
    let (last, first) = (seen(1).unwrap().last_ns, seen(2).unwrap().first_ns);
    assert!(last < first, "a frame of epoch 1 came {} ns after the first of epoch 2", last - first);
}

#[test]
fn a_broadcast_reaches_more_vnics_than_one_batch_has() {
    let mut site = Site::with_options(65_535, [&["--carrier", "kernel", "--patient", "yes"]; 2]);
    // Numbers as they are after a recovery: beyond those that the tunnel has.
    let ids = 900_000_000..900_000_000 + if is_emulated() { 66 } else { 150 };
    for (number, id) in ids.clone().enumerate() {
        site.director.obey(&format!("adapter {id} 1 02:54:57:00:01:{number:02x} prod native s2 carry"));
        site.servers[1].obey(&format!("adapter {id} 1 02:54:57:00:01:{number:02x} 1500 many{number} d1"));
    }
    site.director.obey("publish");
    site.servers[1].obey("publish");
    site.wait_until_tunnelled();
    site.servers[1].kill();
    let received = |site: &Site| -> Vec<u64> {
        let devices = site.lab.run("s2", "cat /proc/net/dev");
        let ours = devices.lines().filter(|it| it.trim_start().starts_with("many"));
        ours.map(|it| it.split_whitespace().nth(2).unwrap().parse().unwrap()).collect()
    };
    let before = received(&site);
    assert_eq!(before.len(), ids.len());
    for from in ["host", "s1"] {
        site.lab.try_run(from, "ping -b -c 1 -W 0.1 10.9.0.255");
    }
    eventually("each has both", || received(&site).iter().zip(&before).all(|(now, before)| *now == before + 2));
}

#[test]
fn beacons_come_by_unicast_where_multicast_fails_and_a_closed_port_means_user_space() {
    let mut site = Site::with_options(65_535, [KERNEL; 2]);
    let filter = |site: &Site, machine, rule: &str| {
        site.lab.run(machine, "nft add table ip test");
        site.lab.run(machine, "nft add chain ip test input { type filter hook input priority 0 ; }");
        site.lab.run(machine, &format!("nft add rule ip test input {rule} drop"));
    };
    site.wait_until_tunnelled();
    filter(&site, "s1", "ip daddr 224.0.0.0/4");
    std::thread::sleep(Duration::from_millis(1500));
    site.wait_for_carried("Kernel");
    filter(&site, "d1", "udp dport 7405");
    site.wait_for_carried("UDP port 7405 is open");
    eventually("frames pass", || site.pings("s1", "10.9.0.1") && site.pings("s1", "10.9.0.12"));
}

#[test]
fn the_next_agent_keeps_a_card_that_is_in_a_container() {
    let mut site = Site::with_options(65_535, [KERNEL; 2]);
    site.lab.add_namespace("container");
    site.lab.run("s1", &format!("ip link set eth0 netns {} name card up", site.lab.namespace("container")));
    site.lab.run("container", "ip address add 10.9.0.11/24 dev card");
    site.servers[0].kill();
    site.servers[0] = site.lab.machine("server", "s1", 11, KERNEL);
    site.servers[0].obey(&format!("peer director d1 10.1.0.1,10.2.0.1\nadapter 1 1 {MAC_1} 1500 eth0 d1\npublish"));
    assert!(!site.lab.try_run("s1", "ip link show eth0").status.success(), "a second card was made");
    eventually("frames pass", || site.pings("container", "10.9.0.1"));
}

#[test]
fn programs_that_others_remove_are_attached_again() {
    let mut site = Site::with_options(65_535, [KERNEL; 2]);
    site.wait_until_tunnelled();
    for (machine, device) in [("d1", "lan0"), ("d1", "twr_director"), ("s1", "twr_1"), ("s1", "twr_server")] {
        site.lab.run(machine, &format!("tc qdisc del dev {device} clsact"));
    }
    eventually("frames pass", || site.pings("s1", "10.9.0.1"));
    site.wait_for_carried("Kernel");
}

/// A veth leaves more undone than a TAP device, and the director here has no tunnel.
#[test]
fn a_tunnel_over_a_card_passes_through_the_engine_in_user_space() {
    let mut site = Site::with_options(65_535, [&["--patient", "yes"], KERNEL]);
    for (machine, own, other) in [("s1", 11, 1), ("host", 1, 11)] {
        let ends = format!("local 10.9.0.{own} remote 10.9.0.{other}");
        site.lab.run(machine, &format!("ip link add inner up type vxlan id 7 dstport 4789 dev eth0 {ends}"));
        site.lab.run(machine, &format!("ip address add 10.8.0.{own}/24 dev inner"));
    }
    let iperf = site.lab.start("host", "iperf3 -s -1");
    eventually("iperf3 listens", || site.lab.run("host", "ss -ltn").contains(":5201"));
    let sent_again = number_after(
        &site.lab.run("s1", "timeout 60 iperf3 -c 10.8.0.1 -n 2M --json"),
        "\"sum_sent\"",
        "\"retransmits\":",
    );
    iperf.wait_with_output().unwrap();
    assert!(sent_again < 200.0, "{sent_again} of 1,500 segments were sent again");
    assert_eq!(site.director.counter("uplink_refused") + site.director.counter("bad_offload"), 0);
}

#[test]
fn a_frame_that_is_too_long_for_the_port_is_refused_by_both_carriers() {
    Site::with_each_datapath(|mut site| {
        site.servers[0].obey(&format!("adapter 1 1 {MAC_1} 9000 eth0 d1\npublish"));
        eventually("short frames pass", || site.pings("s1", "10.9.0.1"));
        site.lab.try_run("s1", "ping -c 2 -i 0.2 -W 0.2 -s 4000 10.9.0.1");
        assert!(site.director.counter("1:uplink_refused") > 0);
    });
}
