//! A vNIC's filter, which its director applies to every frame. `bpf/filter.h` makes the same decisions.
//!
//! ```text
//!   frame ──▶ peers ──▶ parser ──▶ source addresses ──▶ the LAN's access list ──▶ the vNIC's ──▶ passes
//!                                  (outbound only)      └──── link control skips these ────┘
//! ```
//!
//! A filter keeps no state, so a new home decides as the old one did, from the first frame on.

mod packet;
#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use twinrail_proto::domain::{AccessRule, Direction, MAX_RULES, MacAddress, PortRange, Prefix};
use twinrail_proto::rail::{ETHERNET_HEADER_LENGTH, EthernetHeader, MacBytes, OffloadHeader, is_group};

use crate::Cause;
use crate::counters::Tally;
use packet::Packet;

/// The restrictions of a vNIC and of its LAN, combined. The default lets everything pass.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    /// If set, the vNIC exchanges frames only with these. At most 16.
    pub peers: Option<Vec<MacAddress>>,
    /// The addresses of a vNIC with peers. Any host may claim one of them, so that a probe finds a conflict. At most 16.
    pub addresses: Vec<IpAddr>,
    /// If set, the vNIC sends only from these, and from the link-local address of its MAC. At most 32.
    pub sources: Option<Vec<Prefix>>,
    /// Each must allow a packet. At most two.
    pub access_lists: Vec<Arc<[AccessRule]>>,
}

/// The frames that each rule of each list has matched. After a list's rules come the frames that matched none.
pub type RuleMatches = Vec<Vec<u64>>;

/// A filter that is in use, with its counters.
#[derive(Debug)]
pub(crate) struct ActiveFilter {
    /// Identifies it to the kernel's programs. Never 0.
    pub number: u32,
    pub filter: Filter,
    matches: Vec<[Tally; MAX_RULES + 1]>,
}

/// A frame without its outer VLAN tag.
#[derive(Clone, Copy)]
pub(crate) struct Frame<'a> {
    pub offload: &'a OffloadHeader,
    pub ethernet: &'a EthernetHeader,
    /// Begins with the type.
    pub payload: &'a [u8],
}

impl ActiveFilter {
    /// Keeps the former one and its counters if the filter is unchanged. `None` if it lets everything pass.
    pub fn replace(former: Option<&Arc<Self>>, filter: Filter) -> Option<Arc<Self>> {
        static LAST_NUMBER: AtomicU32 = AtomicU32::new(0);
        if filter == Filter::default() {
            return None;
        }
        if let Some(former) = former.filter(|former| former.filter == filter) {
            return Some(Arc::clone(former));
        }
        let number = LAST_NUMBER.fetch_add(1, Ordering::Relaxed) % u32::MAX + 1;
        let matches = filter.access_lists.iter().map(|_| std::array::from_fn(|_| Tally::default())).collect();
        Some(Arc::new(Self { number, filter, matches }))
    }

    pub fn check(&self, direction: Direction, frame: Frame<'_>) -> Result<(), Cause> {
        let Filter { peers, addresses, sources, access_lists } = &self.filter;
        let is_outbound = direction == Direction::Out;
        let remote = if is_outbound { frame.ethernet.destination } else { frame.ethernet.source };
        // A flood reaches every host, so it may only serve to find the peers.
        let is_isolated_flood = peers.is_some() && is_outbound && is_group(&remote);
        if !is_isolated_flood && peers.as_ref().is_some_and(|peers| peers.iter().all(|peer| peer.octets() != remote)) {
            let is_conflict =
                !is_outbound && claimed_address(frame).is_some_and(|address| addresses.contains(&address));
            return if is_conflict { Ok(()) } else { Err(Cause::NotAPeer) };
        }
        let sources = sources.as_deref().filter(|_| is_outbound);
        if !is_isolated_flood && sources.is_none() && access_lists.is_empty() {
            return Ok(());
        }
        let packet = Packet::parse(frame.payload).filter(|packet| !rewrites_headers(frame.offload, packet));
        let packet = packet.ok_or(if is_isolated_flood { Cause::NotAPeer } else { Cause::Unparsable })?;
        let is_link_control = packet.is_link_control && !(is_outbound && packet.is_from_router);
        if is_isolated_flood && !is_link_control && !packet.is_dhcp_client {
            return Err(Cause::NotAPeer);
        }
        sources.map_or(Ok(()), |sources| check_sources(sources, frame.ethernet.source, &packet))?;
        if is_link_control { Ok(()) } else { self.check_lists(direction, &packet) }
    }

    fn check_lists(&self, direction: Direction, packet: &Packet) -> Result<(), Cause> {
        for (rules, counters) in self.filter.access_lists.iter().zip(&self.matches) {
            let found =
                rules.iter().take(MAX_RULES).position(|rule| rule.direction == direction && matches(rule, packet));
            counters[found.unwrap_or(MAX_RULES)].add(1);
            if !found.is_some_and(|index| rules[index].allows) {
                return Err(Cause::AccessList);
            }
        }
        Ok(())
    }

    /// `in_kernel` gives the kernel's counter for a list and a rule, where [`MAX_RULES`] stands for no rule.
    pub fn rule_matches(&self, in_kernel: impl Fn(usize, usize) -> u64) -> RuleMatches {
        let lists = self.filter.access_lists.iter().zip(&self.matches).enumerate();
        let of_list = |(list, (rules, counters)): (usize, (&Arc<[AccessRule]>, &[Tally; MAX_RULES + 1]))| {
            (0..rules.len().min(MAX_RULES))
                .chain([MAX_RULES])
                .map(|rule| counters[rule].get() + in_kernel(list, rule))
                .collect()
        };
        lists.map(of_list).collect()
    }
}

/// The addresses that a receiver of this frame may enter into its neighbour table.
pub(crate) fn announced_addresses(frame: Frame<'_>) -> impl Iterator<Item = IpAddr> {
    let packet = Packet::parse_arp_or_discovery(frame.payload);
    packet.into_iter().flat_map(|packet| [packet.source, packet.target]).flatten()
}

/// The address that an ARP packet or a neighbour advertisement claims for its sender.
fn claimed_address(frame: Frame<'_>) -> Option<IpAddr> {
    let packet = Packet::parse(frame.payload).filter(|packet| !rewrites_headers(frame.offload, packet))?;
    let is_arp = packet.destination.is_none();
    if is_arp { packet.source } else { packet.target.filter(|_| packet.is_link_control) }
}

/// The sender chooses where a device later writes the checksum, and through the payload also its value.
fn rewrites_headers(offload: &OffloadHeader, packet: &Packet) -> bool {
    let checksum = usize::from(offload.checksum_start) + usize::from(offload.checksum_offset);
    offload.needs_checksum && checksum < ETHERNET_HEADER_LENGTH + packet.inspected
}

fn check_sources(sources: &[Prefix], mac: MacBytes, packet: &Packet) -> Result<(), Cause> {
    if packet.is_from_router {
        return Err(Cause::RouterMessage);
    }
    if packet.sender_mac.is_some_and(|sender| sender != mac) {
        return Err(Cause::WrongAddress);
    }
    let is_own = |address: IpAddr| address == link_local(mac) || sources.iter().any(|prefix| prefix.contains(address));
    let source = packet.source.filter(|source| !(packet.may_lack_source && source.is_unspecified()));
    if source.into_iter().chain(packet.target).all(is_own) { Ok(()) } else { Err(Cause::WrongAddress) }
}

/// RFC 4291, appendix A. Any other link-local address could be a router's.
fn link_local([a, b, c, d, e, f]: MacBytes) -> Ipv6Addr {
    Ipv6Addr::from([0xfe, 0x80, 0, 0, 0, 0, 0, 0, a ^ 2, b, c, 0xff, 0xfe, d, e, f])
}

fn matches(rule: &AccessRule, packet: &Packet) -> bool {
    let remote = if rule.direction == Direction::Out { packet.destination } else { packet.source };
    let protocol = if packet.protocol == AccessRule::ICMPV6 { AccessRule::ICMP } else { packet.protocol };
    rule.protocol.is_none_or(|wanted| wanted == protocol)
        && rule.remote.is_none_or(|prefix| remote.is_some_and(|address| prefix.contains(address)))
        && (!rule.has_ports() && !rule.established || matches_transport(rule, packet))
}

/// A later fragment has no transport header. It is useless without the first, which has its own verdict.
fn matches_transport(rule: &AccessRule, packet: &Packet) -> bool {
    if packet.is_later_fragment {
        return rule.allows;
    }
    rule.port.unwrap_or(PortRange::ALL).contains(packet.destination_port)
        && rule.source_port.unwrap_or(PortRange::ALL).contains(packet.source_port)
        && (!rule.established || packet.is_established)
}
