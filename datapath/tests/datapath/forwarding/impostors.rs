//! Programs and vNICs that pose as another vNIC.

use std::net::UdpSocket;

use twinrail_datapath_sys::mark_control;

use super::lab::eventually;
use super::{MAC_1, MAC_2, PATIENT_KERNEL, PATIENT_USER, Site};

/// A VXLAN packet for adapter 1 in epoch 1. The director counts its frame, which has a wrong source, as `wrong_mac`.
fn tunnel_packet() -> Vec<u8> {
    [&[0x88, 0, 0, 1, 0, 0, 1, 0][..], &[0xff; 6], &[2; 6], &[0x88, 0xb5], &[0; 50]].concat()
}

impl Site {
    /// Sends [`tunnel_packet`] from s1's address on rail A. `is_privileged`: the sender acts as the agent does.
    fn inject(&self, machine: &str, is_privileged: bool) -> std::io::Result<usize> {
        self.lab.within(machine, || {
            let socket = UdpSocket::bind("10.1.0.11:0")?;
            if is_privileged {
                mark_control(&socket)?;
            }
            socket.send_to(&tunnel_packet(), "10.1.0.1:7405")
        })
    }

    fn wait_for_firewall(&self, machine: &str) {
        eventually("the table", || self.lab.run(machine, "nft list ruleset").contains("drop"));
    }
}

#[test]
fn the_tunnel_takes_nothing_from_a_local_socket_or_from_outside_the_rails() {
    for server in [PATIENT_KERNEL, PATIENT_USER] {
        let mut site = Site::with_options(9216, [PATIENT_KERNEL, server]);
        site.assert_reaches("s1", "10.9.0.1");
        site.lab.run("s1", "nft flush ruleset");
        ["d1", "s1"].iter().for_each(|machine| site.wait_for_firewall(machine));
        assert_eq!(site.inject("s1", false).unwrap_err().kind(), std::io::ErrorKind::PermissionDenied);

        // A host on the LAN uses the server's address.
        site.lab.run("d1", "sysctl -q net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.lan0.rp_filter=0");
        site.lab.run("host", "ip address add 10.1.0.11/32 dev eth0");
        site.lab.run("host", "ip route add 10.1.0.1 dev eth0 src 10.9.0.1");
        let port = site.lab.run("d1", "cat /sys/class/net/lan0/address");
        site.lab.run("host", &format!("ip neighbour add 10.1.0.1 lladdr {} dev eth0", port.trim()));
        site.inject("host", false).unwrap();

        site.inject("s1", true).unwrap();
        eventually("the genuine packet arrives", || site.director.counter("wrong_mac") > 0);
        site.assert_reaches("s1", "10.9.0.1");
        assert_eq!(site.director.counter("wrong_mac"), 1);
    }
}

#[test]
fn a_vnic_cannot_claim_the_address_of_another() {
    Site::with_each_datapath(|mut site| {
        site.add_ipv6();
        site.director
            .obey("address 1 prod 0 10.9.0.11\naddress 1 prod 0 fd09::11\naddress 1 prod 7 10.9.0.12\npublish");
        site.lab.run("s2", "sysctl -q net.ipv6.conf.eth0.accept_dad=0 net.ipv6.conf.eth0.disable_ipv6=0");
        for (address, prefix, host) in [("10.9.0.11", 24, "10.9.0.1"), ("fd09::11", 64, "fd09::1")] {
            site.assert_reaches("host", address);
            site.lab.run("s2", &format!("ip address add {address}/{prefix} dev eth0 nodad"));
            eventually("the claim is refused", || {
                site.lab.run("s2", "ip neighbour flush all");
                site.lab.try_run("s2", &format!("ping -c 1 -W 0.2 -I {address} {host}"));
                site.director.tell("claims") == format!("2:{address}:1")
            });
            assert!(site.lab.run("host", &format!("ip neighbour show {address}")).contains(MAC_1));

            // The owner is silent, and the host asks.
            site.lab.run("s1", &format!("ip address delete {address}/{prefix} dev eth0"));
            site.lab.run("host", "ip neighbour flush all");
            assert!(!site.pings("host", address));
            assert!(!site.lab.run("host", &format!("ip neighbour show {address}")).contains(MAC_2));
        }
        // Its address has an owner only on another VLAN.
        site.assert_reaches("host", "10.9.0.12");
        site.director.obey("address 2 prod 0 fd09::11\npublish");
        assert_eq!(site.director.tell("claims"), "");
        site.assert_reaches("host", "fd09::11");
    });
}
