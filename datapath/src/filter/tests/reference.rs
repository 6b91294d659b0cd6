//! The manual's rules, applied to the description of a frame. Nothing here parses bytes.

use std::net::IpAddr;

use twinrail_proto::domain::{AccessRule, Direction, PortRange, Prefix};

use super::samples::{Content, LINK_LOCAL, Sample};
use crate::Cause;
use crate::filter::Filter;

pub fn verdict(filter: &Filter, sample: &Sample) -> Result<(), Cause> {
    let is_outbound = sample.direction == Direction::Out;
    let is_exempt = is_link_control(sample) && !(is_outbound && is_from_router(sample));
    if let Some(peers) = &filter.peers {
        let passes = if is_outbound && sample.remote_mac[0] & 1 == 1 {
            is_understood(sample) && (is_exempt || is_dhcp_request(sample))
        } else {
            peers.iter().any(|peer| peer.octets() == sample.remote_mac) || !is_outbound && is_conflict(filter, sample)
        };
        require(passes, Cause::NotAPeer)?;
    }
    if let Some(sources) = filter.sources.as_ref().filter(|_| is_outbound) {
        require(is_understood(sample), Cause::Unparsable)?;
        require(!is_from_router(sample), Cause::RouterMessage)?;
        require(has_own_addresses(sources, sample), Cause::WrongAddress)?;
    }
    for rules in &filter.access_lists {
        require(is_understood(sample), Cause::Unparsable)?;
        let rule = rules.iter().find(|rule| matches(rule, sample));
        require(is_exempt || rule.is_some_and(|rule| rule.allows), Cause::AccessList)?;
    }
    Ok(())
}

fn require(holds: bool, cause: Cause) -> Result<(), Cause> {
    if holds { Ok(()) } else { Err(cause) }
}

fn is_understood(sample: &Sample) -> bool {
    match sample.content {
        Content::Other(ether_type) => ether_type == 0x8035,
        Content::Arp | Content::Igmp { .. } => true,
        Content::LaterFragment { protocol: 6, offset: 1 | 2 } => false,
        Content::LaterFragment { .. } if sample.source.is_ipv6() => sample.extensions < 4,
        _ => sample.extensions < 5,
    }
}

fn is_link_control(sample: &Sample) -> bool {
    match sample.content {
        Content::Arp | Content::Other(0x8035) => true,
        Content::Igmp { .. } | Content::Icmp { kind: 130..=132 | 143, .. } => {
            sample.hops == 1 && sample.destination.is_multicast()
        }
        Content::Icmp { kind: 133..=137, .. } => sample.hops == 255,
        _ => false,
    }
}

fn is_from_router(sample: &Sample) -> bool {
    match sample.content {
        Content::Igmp { kind: 0x11 } | Content::Icmp { kind: 5 | 9 | 130 | 134 | 137, .. } => true,
        Content::Ports { protocol: 17, from, to, .. } if sample.source.is_ipv4() => from == 67 || to == 68,
        Content::Ports { protocol: 17, from, to, .. } => from == 547 || to == 546,
        _ => false,
    }
}

fn is_dhcp_request(sample: &Sample) -> bool {
    let server = if sample.source.is_ipv4() { 67 } else { 547 };
    matches!(sample.content, Content::Ports { protocol: 17, to, .. } if to == server) && !is_from_router(sample)
}

fn is_conflict(filter: &Filter, sample: &Sample) -> bool {
    let claimed = match sample.content {
        Content::Arp => sample.source,
        Content::Icmp { kind: 136, target } if is_link_control(sample) => target,
        _ => return false,
    };
    is_understood(sample) && filter.addresses.contains(&claimed)
}

fn has_own_addresses(sources: &[Prefix], sample: &Sample) -> bool {
    let is_own = |address: IpAddr| address.to_string() == LINK_LOCAL || sources.iter().any(|it| it.contains(address));
    let may_lack_address = is_link_control(sample) || is_dhcp_request(sample) && sample.source.is_ipv4();
    match sample.content {
        Content::Other(_) => true,
        Content::Icmp { kind: 136, target } => is_own(sample.source) && is_own(target),
        _ => is_own(sample.source) || may_lack_address && sample.source.is_unspecified(),
    }
}

fn matches(rule: &AccessRule, sample: &Sample) -> bool {
    let remote = if sample.direction == Direction::Out { sample.destination } else { sample.source };
    let protocol = if let Content::Icmp { .. } = sample.content { 1 } else { sample.protocol() };
    let has = |range: Option<PortRange>, port| range.is_none_or(|range| range.first <= port && port <= range.last);
    let of_transport = match sample.content {
        Content::Ports { from, to, tcp_flags, .. } => {
            has(rule.port, to) && has(rule.source_port, from) && (!rule.established || tcp_flags & 0x14 != 0)
        }
        Content::Icmp { kind, .. } => !rule.established || kind == if sample.source.is_ipv4() { 3 } else { 2 },
        _ => rule.allows || !rule.has_ports() && !rule.established,
    };
    rule.direction == sample.direction
        && rule.protocol.is_none_or(|wanted| wanted == protocol)
        && rule.remote.is_none_or(|prefix| prefix.contains(remote))
        && of_transport
}
