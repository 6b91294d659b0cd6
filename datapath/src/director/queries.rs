//! IGMP and MLD general queries, which a director sends to a vNIC that it has announced. The vNIC's reports then tell
//! snooping switches that its groups are behind this director's port. Hosts of older protocol versions understand both.

use std::net::Ipv6Addr;

use twinrail_proto::rail::{MacBytes, OffloadHeader};

use crate::checksum::{checksum, put_word};
use crate::head::Head;

/// A locally administered address. The queries never reach the LAN.
const SOURCE_MAC: MacBytes = *b"\x06twrqy";
/// The highest link-local address loses every querier election (RFC 3810, 7.6.2).
const SOURCE: Ipv6Addr = Ipv6Addr::new(0xfe80, 0, 0, 0, 0xffff, 0xffff, 0xffff, 0xffff);
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
const ICMPV6: u8 = 58;

/// Both queries, untagged, with offload headers. Every report is flooded to the other `members` of the VLAN, so the
/// reports of many vNICs are spread over a longer time.
pub(super) fn general_queries(members: usize) -> [Head; 2] {
    let delay_ms = (2 * members).clamp(10, 10_000) as u16;
    [igmp(delay_ms), mld(delay_ms)]
}

/// RFC 3376, 4.1, from 0.0.0.0 as snooping switches send it (RFC 4541, 2.1.1), with the Router Alert option.
fn igmp(delay_ms: u16) -> Head {
    let mut ip = [0x46, 0xc0, 0, 36, 0, 0, 0x40, 0, 1, 2, 0, 0, 0, 0, 0, 0, 224, 0, 0, 1, 0x94, 4, 0, 0];
    let mut query = [0x11, delay_ms.div_ceil(100) as u8, 0, 0, 0, 0, 0, 0, 2, 125, 0, 0];
    let sums = (checksum(&[&ip]), checksum(&[&query]));
    put_word(&mut ip, 10, sums.0);
    put_word(&mut query, 2, sums.1);
    ethernet([1, 0, 0x5e, 0, 0, 1], 0x0800).with(&ip).with(&query)
}

/// RFC 3810, 5.1.
fn mld(delay_ms: u16) -> Head {
    let mut query = [0; 28];
    // The type, and the default robustness and interval.
    (query[0], query[24], query[25]) = (130, 2, 125);
    put_word(&mut query, 4, delay_ms);
    let sum = checksum(&[&SOURCE.octets(), &ALL_NODES.octets(), &[0, 28, 0, ICMPV6], &query]);
    put_word(&mut query, 2, sum);
    let ip = ethernet([0x33, 0x33, 0, 0, 0, 1], 0x86dd).with(&[0x60, 0, 0, 0, 0, 36, 0, 1]);
    let router_alert = [ICMPV6, 0, 5, 2, 0, 0, 1, 0];
    ip.with(&SOURCE.octets()).with(&ALL_NODES.octets()).with(&router_alert).with(&query)
}

fn ethernet(to: MacBytes, ether_type: u16) -> Head {
    Head::EMPTY.with(&OffloadHeader::PLAIN.encode()).with(&to).with(&SOURCE_MAC).with(&ether_type.to_be_bytes())
}
