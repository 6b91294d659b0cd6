//! The kernel's traffic classes under both datapaths. `make bench-qos` measures the rates.

use super::lab::{eventually, text};
use super::{MAC_1, PATIENT_KERNEL, PATIENT_USER, Site, number_after};

/// The class of adapter 1.
const CLASS: &str = "7405:10";

impl Site {
    /// Runs the test with each datapath, on links of 100 Mb/s, with this policy for adapter 1.
    fn with_policy(policy: &str, test: impl Fn(&mut Self)) {
        for options in [PATIENT_USER, PATIENT_KERNEL] {
            let mut site = Self::with_options(9216, [&[options, &["--lease-ms", "2000"]].concat(), options]);
            if options == PATIENT_KERNEL {
                site.wait_until_tunnelled();
            }
            site.publish_both(&format!("qos 100\npolicy 1 {policy}"));
            eventually("frames pass", || site.pings("s1", "10.9.0.1"));
            test(&mut site);
        }
    }

    fn publish_both(&mut self, lines: &str) {
        [&mut self.director, &mut self.servers[0]].into_iter().for_each(|it| it.obey(&format!("{lines}\npublish")));
    }

    fn class(&self, machine: &str, device: &str) -> String {
        self.lab.run(machine, &format!("tc -s class show dev {device} classid {CLASS}"))
    }

    fn root_qdisc(&self, machine: &str, device: &str) -> String {
        self.lab.run(machine, &format!("tc qdisc show dev {device} root"))
    }

    /// Sends 10 kB in each of 20 flows.
    fn send_flows(&self, from: &str, to: &str) {
        self.lab.within(from, || {
            let socket = std::net::UdpSocket::bind("0.0.0.0:0").unwrap();
            socket.set_broadcast(true).unwrap();
            (0..200).for_each(|number| _ = socket.send_to(&[0; 1000], (to, 2000 + number % 20)).unwrap());
        });
    }
}

#[test]
fn a_limited_vnic_uses_its_class_on_one_rail_but_not_for_broadcasts() {
    Site::with_policy("10 50 0", |site| {
        let sent = |machine, device| number_after(&site.class(machine, device), CLASS, "Sent");
        site.send_flows("host", "10.9.0.255");
        let received = || site.lab.run("s1", "cat /sys/class/net/eth0/statistics/rx_bytes").trim().parse::<u32>();
        eventually("the broadcasts arrive", || received().unwrap() > 100_000);
        assert!(sent("d1", "railb") < 10_000.0);
        site.send_flows("s1", "10.9.0.1");
        site.send_flows("host", "10.9.0.11");
        for (machine, device) in [("s1", "railb"), ("d1", "railb"), ("d1", "lan0")] {
            eventually("the class counts the frames", || sent(machine, device) > 150_000.0);
            assert!(site.class(machine, device).contains("rate 10Mbit"), "{}", site.class(machine, device));
            assert_eq!(sent(machine, "raila"), 0.0);
        }
    });
}

#[test]
fn a_sender_obeys_the_grant_of_a_slower_receiver() {
    Site::with_policy("2 0 0", |site| {
        site.servers[0].obey("qos 10\npublish");
        eventually("the guarantee plus the grant", || site.class("d1", "raila").contains("ceil 11Mbit"));
    });
}

#[test]
fn a_lan_port_has_an_htb_only_while_a_vnic_on_it_has_rates() {
    let mut site = Site::with_options(9216, [PATIENT_KERNEL; 2]);
    for (policy, is_shaped) in [("0 0 5", false), ("0 50 5", true), ("0 0 5", false)] {
        site.publish_both(&format!("qos 100\npolicy 1 {policy}"));
        assert!(site.root_qdisc("d1", "raila").contains("htb"), "{policy}");
        assert_eq!(site.root_qdisc("d1", "lan0").contains("htb"), is_shaped, "{policy}");
    }
}

#[test]
fn queued_frames_never_reach_the_lan_after_the_lease_or_the_binding() {
    Site::with_policy("10 0 0", |site| {
        let bind = |epoch, rest| format!("adapter 1 {epoch} {MAC_1} prod native {rest}\npublish");
        for (epoch, end) in [(2, "lease off".into()), (4, bind(4, "s1 hold")), (6, bind(7, "s2 carry"))] {
            site.director.obey(&format!("lease on\n{}", bind(epoch, "s1 carry")));
            site.servers[0].obey(&format!("adapter 1 {epoch} {MAC_1} 1500 eth0 d1\npublish"));
            eventually("frames pass", || site.pings("s1", "10.9.0.1"));
            // At this rate, the queue takes several minutes to drain.
            site.lab.run("d1", &format!("tc qdisc replace dev lan0 parent {CLASS} tbf rate 1kbit burst 2k limit 1m"));
            site.send_flows("s1", "10.9.0.1");
            let queued = |site: &Site| {
                number_after(&site.lab.run("d1", "tc -s -j qdisc show dev lan0 root"), "kind", "\"backlog\":")
            };
            eventually("frames are queued", || queued(site) > 100_000.0);
            site.director.obey(&end);
            if end == "lease off" {
                eventually("the queue is flushed", || queued(site) == 0.0);
            }
            assert!(queued(site) < 1000.0, "{end}");
        }
    });
}

#[test]
fn only_a_default_qdisc_is_replaced_and_it_is_restored_afterwards() {
    let mut site = Site::with_options(9216, [PATIENT_KERNEL; 2]);
    site.lab.run("s1", "tc qdisc add dev raila root pfifo");
    site.publish_both("qos 100\npolicy 1 10 0 0");
    eventually("it is reported", || site.servers[0].tell("qos-status").contains("ForeignQdisc(\"pfifo\")"));
    assert!(site.root_qdisc("s1", "raila").contains("pfifo"));
    for device in ["raila", "railb"] {
        site.lab.run("s1", &format!("tc qdisc del dev {device} root"));
        eventually("the class is installed", || site.class("s1", device).contains("rate 10Mbit"));
    }
    eventually("no problem remains", || site.servers[0].tell("qos-status").contains("problems: []"));
    site.servers[0].kill();
    site.servers[0] = site.lab.machine("server", "s1", 11, PATIENT_KERNEL);
    site.lab.run("d1", "tc qdisc replace dev lan0 root handle 1: pfifo");
    site.publish_both("qos off");
    for (machine, device, kind) in [("s1", "raila", "noqueue"), ("d1", "railb", "noqueue"), ("d1", "lan0", "pfifo")] {
        assert!(site.root_qdisc(machine, device).contains(kind), "{machine} {device}");
    }
}

#[test]
fn a_policy_sets_the_priority_of_tagged_frames() {
    Site::with_policy("0 0 5", |site| {
        let socket = site.lab.within("s1", || twinrail_datapath_sys::PacketSocket::open("eth0").unwrap());
        for (mode, vlan) in [("access-10", 0), ("trunk-10-20", 10)] {
            site.director.obey(&format!("adapter 1 1 {MAC_1} prod {mode} s1 carry\npublish"));
            let tagged = [0x81, 0, 0x40, vlan, 0x88, 0xb5];
            let frame = [&[0; 10][..], &[0xff; 6], &super::both_datapaths::mac(1), &tagged, &[0; 50]].concat();
            let line = "timeout 60 tcpdump --immediate-mode -nei eth0 -c 1 vlan and ether proto 0x88b5";
            let mut dump = site.lab.start("host", line);
            eventually("the frame is captured", || socket.send(&frame).is_ok() && dump.try_wait().unwrap().is_some());
            let captured = text(&dump.wait_with_output().unwrap().stdout);
            assert!(captured.contains("vlan 10, p 5"), "{mode}: {captured}");
        }
    });
}
