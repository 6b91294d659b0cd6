//! Announcements of a vNIC's IP addresses, which update the ARP and neighbour caches of the hosts on its LAN.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use twinrail_datapath_sys::{PacketSocket, interface_index, link_facts};
use twinrail_proto::rail::{MacOctets, OffloadHeader};

use crate::announcement::BROADCAST;
use crate::checksum::{checksum, put_word};
use crate::head::Head;

const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
const ICMPV6: u8 = 58;

/// Sends one announcement of each address from the device. Closing the socket blocks for some milliseconds.
pub fn announce_addresses(device: &str, addresses: impl IntoIterator<Item = IpAddr>) -> io::Result<()> {
    let index = interface_index(device)?;
    let (mac, socket) = (link_facts(index)?.mac, PacketSocket::open_for_control(index)?);
    addresses.into_iter().try_for_each(|address| {
        let frame = match address {
            IpAddr::V4(address) => gratuitous_arp(mac, address),
            IpAddr::V6(address) => advertisement(mac, address),
        };
        socket.send(frame.bytes()).map(drop)
    })
}

/// RFC 5227, 2.3: a request for the sender's own address.
fn gratuitous_arp(mac: MacOctets, address: Ipv4Addr) -> Head {
    let arp = ethernet(BROADCAST, mac, 0x0806).with(&[0, 1, 8, 0, 6, 4, 0, 1]);
    arp.with(&mac).with(&address.octets()).with(&[0; 6]).with(&address.octets())
}

/// RFC 4861, 7.2.6: an unsolicited neighbour advertisement with the Override flag and the link-layer address.
fn advertisement(mac: MacOctets, address: Ipv6Addr) -> Head {
    let mut icmp = [&[136, 0, 0, 0, 0x20, 0, 0, 0], &address.octets()[..], &[2, 1], &mac].concat();
    let sum = checksum(&[&address.octets(), &ALL_NODES.octets(), &[0, 32, 0, ICMPV6], &icmp]);
    put_word(&mut icmp, 2, sum);
    let ip = ethernet([0x33, 0x33, 0, 0, 0, 1], mac, 0x86dd).with(&[0x60, 0, 0, 0, 0, 32, ICMPV6, 255]);
    ip.with(&address.octets()).with(&ALL_NODES.octets()).with(&icmp)
}

fn ethernet(to: MacOctets, from: MacOctets, ether_type: u16) -> Head {
    Head::EMPTY.with(&OffloadHeader::PLAIN.encode()).with(&to).with(&from).with(&ether_type.to_be_bytes())
}
