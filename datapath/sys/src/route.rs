use std::io;
use std::net::IpAddr;

use libc::{NLM_F_REQUEST, RTA_DST, RTA_MULTIPATH, RTA_OIF, RTA_SRC, RTM_GETROUTE, RTM_NEWROUTE};

use crate::netlink::{HEADER, acknowledged, ask, attribute, find_attribute, finish};

/// `struct rtmsg`.
const ROUTE: usize = 12;
/// Asks for the whole route, and not for the next hop that it chooses.
const RTM_F_FIB_MATCH: u32 = 0x2000;

/// The number of the device by which packets from one address of this machine leave for another machine. The kernel's rules for
/// sources count too. An error: there is no way.
pub fn device_towards(from: IpAddr, to: IpAddr) -> io::Result<i32> {
    outgoing_device(&ask(&request(from, to, 0))?)
}

/// The devices of a route with several next hops. Empty for any other route.
pub fn next_hop_devices(from: IpAddr, to: IpAddr) -> io::Result<Vec<i32>> {
    let answer = ask(&request(from, to, RTM_F_FIB_MATCH))?;
    let mut hops = find_attribute(attributes(&answer)?, RTA_MULTIPATH).unwrap_or_default();
    let mut devices = Vec::new();
    // Each is a `struct rtnexthop`: its length, flags, weight and device, and then its own attributes.
    while let Some(&[length_0, length_1, _, _, ref device @ ..]) = hops.first_chunk::<8>() {
        devices.push(i32::from_ne_bytes(*device));
        let length = usize::from(u16::from_ne_bytes([length_0, length_1])).max(8).next_multiple_of(4);
        hops = hops.get(length..).unwrap_or_default();
    }
    Ok(devices)
}

fn request(from: IpAddr, to: IpAddr, flags: u32) -> Vec<u8> {
    let family = if to.is_ipv4() { libc::AF_INET } else { libc::AF_INET6 };
    let bits = |address: IpAddr| if address.is_ipv4() { 32 } else { 128 };
    let mut message = vec![0; HEADER];
    message.extend_from_slice(&[family as u8, bits(to), bits(from)]);
    message.resize(HEADER + ROUTE - size_of::<u32>(), 0);
    message.extend_from_slice(&flags.to_ne_bytes());
    for (kind, address) in [(RTA_DST, to), (RTA_SRC, from)] {
        match address {
            IpAddr::V4(it) => attribute(&mut message, kind, &it.octets()),
            IpAddr::V6(it) => attribute(&mut message, kind, &it.octets()),
        }
    }
    finish(&mut message, RTM_GETROUTE, NLM_F_REQUEST);
    message
}

fn attributes(answer: &[u8]) -> io::Result<&[u8]> {
    let kind = answer.get(4..6).map(|it| u16::from_ne_bytes([it[0], it[1]]));
    if kind != Some(RTM_NEWROUTE) {
        acknowledged(answer)?;
    }
    Ok(answer.get(HEADER + ROUTE..).unwrap_or_default())
}

fn outgoing_device(answer: &[u8]) -> io::Result<i32> {
    let device = find_attribute(attributes(answer)?, RTA_OIF);
    let device = device.and_then(|it| it.first_chunk().copied()).map(i32::from_ne_bytes);
    device.ok_or_else(|| io::Error::new(io::ErrorKind::UnexpectedEof, "the route has no output device"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::interface_index;

    #[test]
    fn what_stays_on_the_machine_leaves_by_the_loopback_device() {
        for address in ["127.0.0.1", "::1"] {
            let address: IpAddr = address.parse().unwrap();
            // A machine may have no IPv6 at all.
            if address.is_ipv4() || crate::device_of_address(address).unwrap().is_some() {
                assert_eq!(device_towards(address, address).unwrap(), interface_index("lo").unwrap());
            }
        }
    }

    #[test]
    fn an_address_of_another_machine_is_no_source() {
        assert!(device_towards("203.0.113.77".parse().unwrap(), "127.0.0.1".parse().unwrap()).is_err());
    }
}
