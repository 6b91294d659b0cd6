//! ARP and neighbour discovery for a vNIC's IP addresses: probes for other owners, questions to gateways, and
//! announcements that update the caches of the hosts on its LAN.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::{Duration, Instant};

use twinrail_datapath_sys::{Interest, PacketSocket, interface_index, link_facts, wait_ready};
use twinrail_proto::rail::{MacBytes, OffloadHeader};

use crate::announcement::BROADCAST;
use crate::checksum::{checksum, put_word};
use crate::head::Head;

const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
const ICMPV6: u8 = 58;
const ARP: u16 = 0x0806;
const IPV6: u16 = 0x86dd;
const SOLICITATION: u8 = 135;
const ADVERTISEMENT: u8 = 136;
/// An address counts as free after this number of unanswered probes. Together they outlast a failover of the vNIC.
const PROBES: u32 = 4;
/// The questions to a neighbour in one call.
const QUESTIONS: u32 = 2;
const PROBE_INTERVAL: Duration = Duration::from_millis(250);

/// Sends one announcement of each address from the device. Closing the socket blocks for some milliseconds.
pub fn announce_addresses(device: &str, addresses: impl IntoIterator<Item = IpAddr>) -> io::Result<()> {
    let index = interface_index(device)?;
    let (mac, socket) = (link_facts(index)?.mac, PacketSocket::open_for_control(index)?);
    addresses.into_iter().try_for_each(|address| {
        let frame = match address {
            IpAddr::V4(address) => arp_request(BROADCAST, mac, address, address),
            IpAddr::V6(address) => advertisement(mac, address),
        };
        socket.send(frame.bytes()).map(drop)
    })
}

/// Returns the MAC of another host on the device's LAN that has the address. Blocks for up to a second, and changes
/// no host's cache.
pub fn probe_address(device: &str, address: IpAddr) -> io::Result<Option<MacBytes>> {
    let index = interface_index(device)?;
    let mac = link_facts(index)?.mac;
    let probe = match address {
        IpAddr::V4(address) => arp_request(BROADCAST, mac, Ipv4Addr::UNSPECIFIED, address),
        IpAddr::V6(address) => duplicate_probe(mac, address),
    };
    await_owner(index, mac, &probe, PROBES, address)
}

/// Asks for the MAC of a neighbour, as the kernel would from the address `source`. With its `known` MAC, no other host
/// gets the question. Blocks for up to half a second.
pub fn ask_neighbour(
    device: &str,
    source: IpAddr,
    neighbour: IpAddr,
    known: Option<MacBytes>,
) -> io::Result<Option<MacBytes>> {
    let index = interface_index(device)?;
    let mac = link_facts(index)?.mac;
    let question = match (source, neighbour) {
        (IpAddr::V4(source), IpAddr::V4(neighbour)) => arp_request(known.unwrap_or(BROADCAST), mac, source, neighbour),
        (IpAddr::V6(source), IpAddr::V6(neighbour)) => solicitation(known, mac, source, neighbour),
        _ => return Err(io::ErrorKind::InvalidInput.into()),
    };
    await_owner(index, mac, &question, QUESTIONS, neighbour)
}

fn await_owner(index: i32, mac: MacBytes, probe: &Head, times: u32, address: IpAddr) -> io::Result<Option<MacBytes>> {
    let socket = PacketSocket::open_for_protocol(index, if address.is_ipv4() { ARP } else { IPV6 })?;
    let mut buffer = [0; 128];
    for _ in 0..times {
        socket.send(probe.bytes())?;
        let deadline = Instant::now() + PROBE_INTERVAL;
        while let Some(left) = deadline.checked_duration_since(Instant::now()) {
            let [ready] = wait_ready([(&socket, Interest::READ)], Some(left))?;
            let length = if ready.any() { socket.receive(&mut buffer)? } else { 0 };
            let frame = buffer.get(OffloadHeader::PLAIN.encode().len()..length).unwrap_or_default();
            if let Some(owner) = owner_in(frame, address).filter(|owner| *owner != mac) {
                return Ok(Some(owner));
            }
        }
    }
    Ok(None)
}

/// The frame's source, if the frame claims the address. Another host's probe is also a claim (RFC 5227, 2.1.1, and
/// RFC 4862, 5.4.3).
fn owner_in(frame: &[u8], address: IpAddr) -> Option<MacBytes> {
    let (header, packet) = frame.split_at_checked(14)?;
    let is_owner = match address {
        IpAddr::V4(address) => {
            let sender = packet.get(14..18)?;
            let claimed = if *sender == [0; 4] { packet.get(24..28)? } else { sender };
            header[12..] == ARP.to_be_bytes() && *claimed == address.octets()
        }
        IpAddr::V6(address) => {
            let target = packet.get(48..64)?;
            let is_probe = packet[40] == SOLICITATION && packet[8..24] == [0; 16];
            *target == address.octets() && packet[6] == ICMPV6 && (packet[40] == ADVERTISEMENT || is_probe)
        }
    };
    header[6..12].try_into().ok().filter(|_| is_owner)
}

/// RFC 5227: a probe has no sender address (2.1.1), and an announcement asks for the sender's own (2.3).
fn arp_request(to: MacBytes, mac: MacBytes, sender: Ipv4Addr, target: Ipv4Addr) -> Head {
    let arp = ethernet(to, mac, ARP).with(&[0, 1, 8, 0, 6, 4, 0, 1]);
    arp.with(&mac).with(&sender.octets()).with(&[0; 6]).with(&target.octets())
}

/// RFC 4862, 5.4.2: a neighbour solicitation from the unspecified address to the solicited-node group.
fn duplicate_probe(mac: MacBytes, address: Ipv6Addr) -> Head {
    let icmp = [&[SOLICITATION, 0, 0, 0, 0, 0, 0, 0], &address.octets()[..]].concat();
    multicast_icmp(mac, Ipv6Addr::UNSPECIFIED, solicited_group(address), icmp)
}

/// RFC 4861, 7.2.2: a neighbour solicitation with the link-layer address.
fn solicitation(to: Option<MacBytes>, mac: MacBytes, source: Ipv6Addr, target: Ipv6Addr) -> Head {
    let icmp = [&[SOLICITATION, 0, 0, 0, 0, 0, 0, 0], &target.octets()[..], &[1, 1], &mac].concat();
    match to {
        Some(to) => icmp_frame(to, mac, source, target, icmp),
        None => multicast_icmp(mac, source, solicited_group(target), icmp),
    }
}

fn solicited_group(address: Ipv6Addr) -> Ipv6Addr {
    let [.., a, b, c] = address.octets();
    Ipv6Addr::from([0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, a, b, c])
}

/// RFC 4861, 7.2.6: an unsolicited neighbour advertisement with the Override flag and the link-layer address.
fn advertisement(mac: MacBytes, address: Ipv6Addr) -> Head {
    let icmp = [&[ADVERTISEMENT, 0, 0, 0, 0x20, 0, 0, 0], &address.octets()[..], &[2, 1], &mac].concat();
    multicast_icmp(mac, address, ALL_NODES, icmp)
}

fn multicast_icmp(mac: MacBytes, source: Ipv6Addr, group: Ipv6Addr, icmp: Vec<u8>) -> Head {
    let [.., a, b, c, d] = group.octets();
    icmp_frame([0x33, 0x33, a, b, c, d], mac, source, group, icmp)
}

fn icmp_frame(to: MacBytes, mac: MacBytes, source: Ipv6Addr, destination: Ipv6Addr, mut icmp: Vec<u8>) -> Head {
    let length = icmp.len() as u8;
    let sum = checksum(&[&source.octets(), &destination.octets(), &[0, length, 0, ICMPV6], &icmp]);
    put_word(&mut icmp, 2, sum);
    let ip = ethernet(to, mac, IPV6).with(&[0x60, 0, 0, 0, 0, length, ICMPV6, 255]);
    ip.with(&source.octets()).with(&destination.octets()).with(&icmp)
}

fn ethernet(to: MacBytes, from: MacBytes, ether_type: u16) -> Head {
    Head::EMPTY.with(&OffloadHeader::PLAIN.encode()).with(&to).with(&from).with(&ether_type.to_be_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn announcements_and_probes_claim_an_address_but_questions_do_not() {
        let mac = [2, 0, 0, 0, 0, 1];
        let ipv4 = Ipv4Addr::new(10, 0, 0, 5);
        let ipv6 = Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 5);
        for (frame, address, is_claimed) in [
            (arp_request(BROADCAST, mac, ipv4, ipv4), ipv4.into(), true),
            (arp_request(BROADCAST, mac, Ipv4Addr::UNSPECIFIED, ipv4), ipv4.into(), true),
            (arp_request(BROADCAST, mac, Ipv4Addr::new(10, 0, 0, 6), ipv4), ipv4.into(), false),
            (solicitation(None, mac, Ipv6Addr::LOCALHOST, ipv6), ipv6.into(), false),
            (advertisement(mac, ipv6), ipv6.into(), true),
            (duplicate_probe(mac, ipv6), ipv6.into(), true),
            (duplicate_probe(mac, ipv6), Ipv6Addr::LOCALHOST.into(), false),
        ] {
            let frame = &frame.bytes()[OffloadHeader::PLAIN.encode().len()..];
            assert_eq!(owner_in(frame, address), is_claimed.then_some(mac), "{frame:02x?}");
        }
    }
}
