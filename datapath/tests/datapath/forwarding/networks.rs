//! Real switches and hosts: congestion, multicast snooping, spanning tree, bonds, firewalls, and peers that are off.

use std::net::{Ipv4Addr, UdpSocket};
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::lab::eventually;
use super::{KERNEL, MAC_1, PATIENT_KERNEL, PATIENT_USER, Site, number_after};

/// A home announces a vNIC for two seconds.
const ANNOUNCEMENTS_END: Duration = Duration::from_secs(3);

impl Site {
    /// Starts a counter of the packets that match. `table` is a family and a name.
    fn count(&self, machine: &str, table: &str, hook: &str, matches: &str) {
        self.lab.run(
            machine,
            &format!(
                "nft add table {table} {{ chain counted {{ type filter hook {hook} priority 0 ; {matches} counter ; }} ; }}"
            ),
        );
    }

    fn counted(&self, machine: &str, table: &str) -> f64 {
        number_after(&self.lab.run(machine, &format!("nft list table {table}")), "counter", "packets")
    }
}

#[test]
fn hellos_and_beacons_pass_a_queue_that_a_flood_has_filled() {
    let mut site = Site::with_options(1600, [PATIENT_KERNEL; 2]);
    site.wait_until_tunnelled();
    eventually("frames pass", || site.pings("host", "10.9.0.11"));
    site.lab.run("d1", "tc qdisc add dev raila root handle 1: tbf rate 2mbit burst 8kb limit 1mb");
    site.lab.run("d1", "tc qdisc add dev raila parent 1:1 pfifo_fast");
    let open = || (0..64).map(|_| UdpSocket::bind("0.0.0.0:0").unwrap()).collect::<Vec<_>>();
    let flows = site.lab.within("host", open);
    flows.iter().for_each(|it| it.set_nonblocking(true).unwrap());
    let flood = || flows.iter().for_each(|it| _ = it.send_to(&[0; 1400], "10.9.0.11:9"));
    eventually("the queue overflows", || {
        (0..10).for_each(|_| flood());
        number_after(&site.lab.run("d1", "tc -s qdisc show dev raila"), "tbf", "dropped") > 0.0
    });
    for (table, matches) in [("ip hellos", "ip daddr 10.1.0.12 udp dport 7403"), ("ip beacons", "ip daddr 239.0.0.0/8")]
    {
        site.count("s2", table, "input", &format!("iif raila ip dscp cs6 {matches}"));
        site.count("d1", table, "output", &format!("oif raila {matches}"));
        eventually("100 packets are sent", || {
            flood();
            site.counted("d1", table) >= 100.0
        });
        let (sent, received) = (site.counted("d1", table), site.counted("s2", table));
        assert!(received > 0.8 * sent, "{table}: {received} of {sent}");
    }
}

#[test]
fn a_snooping_switch_learns_the_groups_of_a_vnic_at_its_next_director() {
    let mut site = Site::with_options(9216, [KERNEL; 2]);
    // Without a querier, only the director's query can make the vNIC report again.
    site.lab.run("fabric", "ip link set lan type bridge mcast_snooping 1");
    site.add_ipv6();
    let member = site.lab.within("s1", || UdpSocket::bind("0.0.0.0:9").unwrap());
    member.join_multicast_v4(&Ipv4Addr::new(239, 1, 2, 3), &Ipv4Addr::new(10, 9, 0, 11)).unwrap();
    sleep(ANNOUNCEMENTS_END);
    let _successor = site.add_successor();
    site.wait_until_tunnelled();
    for port in ["d1-a", "d1-b"] {
        site.lab.run("fabric", &format!("ip link set {port} down"));
    }
    for group in ["239.1.2.3", "ff02::1:ff00:11"] {
        eventually(group, || site.lab.run("fabric", "bridge mdb show").contains(&format!("d2-lan grp {group} ")));
    }
}

#[test]
fn a_tunnel_device_that_is_deleted_or_set_down_is_restored() {
    let mut site = Site::with_options(9216, [PATIENT_KERNEL; 2]);
    for (machine, device) in [("d1", "twr_director"), ("s1", "twr_server")] {
        for damage in [format!("ip link del {device}"), format!("ip link set {device} down")] {
            site.wait_until_tunnelled();
            site.lab.run(machine, &damage);
            eventually(&damage, || site.lab.run(machine, "ip link show up").contains(device));
            site.lab.run("host", "ip neigh flush all");
            eventually("broadcasts pass", || site.pings("host", "10.9.0.11"));
        }
    }
    site.director.signal("STOP");
    site.lab.run("d1", "ip link del twr_director");
    site.lab.run("d1", "ip link add squatter up type vxlan id 7 dstport 7405");
    site.director.signal("CONT");
    site.wait_for_carried("director d1 uses the user-space datapath");
    site.lab.run("host", "ip neigh flush all");
    eventually("broadcasts pass without a tunnel", || site.pings("host", "10.9.0.11"));
    site.lab.run("d1", "ip link del squatter");
    site.wait_until_tunnelled();
}

#[test]
fn vnics_are_announced_when_spanning_tree_unblocks_the_port() {
    let site = Site::with_options(9216, [PATIENT_USER; 2]);
    sleep(ANNOUNCEMENTS_END);
    site.lab.run("fabric", "ip link set d1-lan down");
    site.lab.run("fabric", "ip link set lan type bridge stp_state 1 forward_delay 200");
    assert_eq!(site.port_of_the_mac(), "");
    site.lab.run("fabric", "ip link set d1-lan up");
    eventually("the switch learns the MAC", || site.port_of_the_mac().contains("d1-lan"));
}

#[test]
#[ignore = "needs the bonding driver: `make test-guest` runs it"]
fn a_bond_loses_its_lro_and_announces_vnics_on_its_next_member() {
    let mut site = Site::with_options(9216, [PATIENT_USER; 2]);
    site.lab.run("d1", "ip link add bond0 up type bond mode active-backup miimon 100");
    for member in ["first", "second"] {
        site.lab.plug("d1", member, &format!("d1-{member}"), "lan", 1500);
        site.lab.run("d1", &format!("ip link set {member} down"));
        site.lab.run("d1", &format!("ip link set {member} master bond0"));
    }
    site.lab.try_run("d1", "ethtool -K bond0 lro on");
    let wants_lro = |site: &Site| !site.lab.run("d1", "ethtool -k bond0").contains("large-receive-offload: off\n");
    assert!(wants_lro(&site));
    site.director.obey(&format!("lan bonded bond0\nadapter 1 2 {MAC_1} bonded native s1 carry\npublish"));
    site.servers[0].obey(&format!("adapter 1 2 {MAC_1} 1500 eth0 d1\npublish"));
    assert!(!wants_lro(&site));
    eventually("the first member is used", || site.port_of_the_mac().contains("d1-first"));
    sleep(2 * ANNOUNCEMENTS_END);
    site.lab.run("d1", "ip link set bond0 type bond active_slave second");
    eventually("the switch learns the MAC", || site.port_of_the_mac().contains("d1-second"));
}

#[test]
fn hellos_and_beacons_to_a_peer_that_is_off_back_off() {
    let mut site = Site::with_options(9216, [KERNEL; 2]);
    site.lab.run("fabric", "ip link set d1-a down");
    site.count("s1", "ip sent", "output", "ip daddr 10.1.0.1");
    let rate = |site: &Site| {
        let (start, before) = (Instant::now(), site.counted("s1", "ip sent"));
        sleep(Duration::from_secs(2));
        (site.counted("s1", "ip sent") - before) / start.elapsed().as_secs_f64()
    };
    eventually("one packet a second", || rate(&site) < 1.5);
    site.lab.run("fabric", "ip link set d1-a up");
    eventually("the path returns", || site.servers[0].tell("paths") == "d1/A=up d1/B=up");
    assert!(rate(&site) > 5.0);
}

#[test]
fn the_tunnel_is_not_tracked_even_after_a_firewall_reload() {
    let mut site = Site::with_options(9216, [PATIENT_KERNEL; 2]);
    site.wait_until_tunnelled();
    site.lab.run("d1", "nft flush ruleset");
    eventually("the exemption is back", || site.lab.run("d1", "nft list ruleset").contains("notrack"));
    for (table, hook) in [("ip received", "input"), ("ip sent", "output")] {
        site.count("d1", table, hook, "ip daddr 10.0.0.0/8 udp dport 7405 ct state != untracked");
    }
    site.assert_reaches("s1", "10.9.0.1");
    assert_eq!(["ip received", "ip sent"].map(|it| site.counted("d1", it)), [0.0; 2]);
    drop(site.director);
    assert!(!site.lab.run("d1", "nft list ruleset").contains("notrack"));
}
