//! The headers that a filter reads. `bpf/packet.h` is the same parser.
//!
//! It refuses whatever a receiver could understand differently from the filter:
//!
//! * Types other than IPv4, IPv6, ARP and RARP, which includes a second VLAN tag.
//! * IPv4 options, except in IGMP, and IPv6 routing headers: they can name another destination.
//! * More than four IPv6 extension headers.
//! * A first fragment without its whole transport header (RFC 7112), a later one that could overwrite a TCP header
//!   (RFC 1858), and neighbour discovery in fragments (RFC 6980).

use std::net::IpAddr;

use twinrail_proto::domain::AccessRule;

const IPV4: u16 = 0x0800;
const ARP: u16 = 0x0806;
const RARP: u16 = 0x8035;
const IPV6: u16 = 0x86dd;
/// Ethernet and IPv4, with the lengths of their addresses.
const ARP_FORMAT: [u8; 6] = [0, 1, 8, 0, 6, 4];

const IGMP: u8 = 2;
const HOP_BY_HOP: u8 = 0;
const ROUTING: u8 = 43;
const FRAGMENT: u8 = 44;
const DESTINATION_OPTIONS: u8 = 60;
const MAX_EXTENSIONS: usize = 4;

/// AH, Mobility, HIP and Shim6, and the numbers from which on unknown headers may be assigned.
const OPAQUE_HEADERS: [u8; 4] = [51, 135, 139, 140];
const FIRST_UNASSIGNED: u8 = 146;

const TCP_HEADER: usize = 20;
const RST_OR_ACK: u8 = 0x14;

#[derive(Debug, Default)]
pub(super) struct Packet {
    /// Of ARP, this is the sender's address. `None` for RARP.
    pub source: Option<IpAddr>,
    pub destination: Option<IpAddr>,
    /// The address for which a neighbour advertisement speaks.
    pub target: Option<IpAddr>,
    /// The MAC to which an ARP packet directs its source address.
    pub sender_mac: Option<[u8; 6]>,
    pub protocol: u8,
    pub source_port: u16,
    pub destination_port: u16,
    /// ARP, RARP, neighbour discovery, IGMP or MLD, with the hop limit that these have on their own link.
    pub is_link_control: bool,
    /// Only a router or a DHCP server sends it.
    pub is_from_router: bool,
    pub is_dhcp_client: bool,
    /// A host sends it before it has an address.
    pub may_lack_source: bool,
    pub is_later_fragment: bool,
    /// It answers earlier packets: a TCP segment with ACK or RST, or an ICMP error.
    pub is_established: bool,
    /// The verdict depends only on this many bytes after the type.
    pub inspected: usize,
}

/// What follows the IP headers.
struct Transport<'a> {
    bytes: &'a [u8],
    hops: u8,
    is_fragmented: bool,
    /// In bytes.
    fragment_offset: usize,
}

impl Packet {
    /// `frame` begins with the type.
    pub fn parse(frame: &[u8]) -> Option<Self> {
        let (ether_type, bytes) = frame.split_first_chunk()?;
        let mut packet = Self::default();
        let transport = match u16::from_be_bytes(*ether_type) {
            RARP => return Some(Self { is_link_control: true, ..packet }),
            ARP => return Self::arp(bytes),
            IPV4 => packet.read_ipv4(bytes)?,
            IPV6 => packet.read_ipv6(bytes)?,
            _ => return None,
        };
        packet.read_transport(&transport)?;
        Some(packet)
    }

    /// Costs little for other packets.
    pub fn parse_arp_or_discovery(frame: &[u8]) -> Option<Self> {
        let (ether_type, bytes) = frame.split_first_chunk()?;
        let is_candidate = match u16::from_be_bytes(*ether_type) {
            IPV6 => bytes.get(7) == Some(&255),
            other => other == ARP,
        };
        is_candidate.then(|| Self::parse(frame))?.filter(|packet| packet.is_link_control)
    }

    fn arp(bytes: &[u8]) -> Option<Self> {
        let header = bytes.first_chunk::<28>().filter(|header| header.starts_with(&ARP_FORMAT))?;
        let source = Some(address::<4>(header, 14));
        let sender_mac = header[8..].first_chunk().copied();
        Some(Self {
            source,
            sender_mac,
            is_link_control: true,
            may_lack_source: true,
            inspected: header.len(),
            ..Self::default()
        })
    }

    fn read_ipv4<'a>(&mut self, bytes: &'a [u8]) -> Option<Transport<'a>> {
        let header = bytes.first_chunk::<20>().filter(|header| header[0] >> 4 == 4)?;
        self.inspected = usize::from(header[0] & 15) * 4;
        self.protocol = header[9];
        if self.inspected < header.len() || self.inspected > header.len() && self.protocol != IGMP {
            return None;
        }
        self.source = Some(address::<4>(header, 12));
        self.destination = Some(address::<4>(header, 16));
        Some(Transport {
            bytes: without_padding(bytes, word(header, 2), 0).get(self.inspected..).unwrap_or_default(),
            hops: header[8],
            is_fragmented: false,
            fragment_offset: usize::from(word(header, 6) & 0x1fff) * 8,
        })
    }

    fn read_ipv6<'a>(&mut self, bytes: &'a [u8]) -> Option<Transport<'a>> {
        let header = bytes.first_chunk::<40>().filter(|header| header[0] >> 4 == 6)?;
        self.source = Some(address::<16>(header, 8));
        self.destination = Some(address::<16>(header, 24));
        self.protocol = header[6];
        self.inspected = header.len();
        let bytes = &without_padding(bytes, word(header, 4), header.len())[header.len()..];
        let mut transport = Transport { bytes, hops: header[7], is_fragmented: false, fragment_offset: 0 };
        for seen in 0.. {
            if transport.fragment_offset > 0
                || ![HOP_BY_HOP, ROUTING, FRAGMENT, DESTINATION_OPTIONS].contains(&self.protocol)
            {
                break;
            }
            let extension =
                transport.bytes.first_chunk::<8>().filter(|_| seen < MAX_EXTENSIONS && self.protocol != ROUTING)?;
            let length = if self.protocol == FRAGMENT { 8 } else { (usize::from(extension[1]) + 1) * 8 };
            if self.protocol == FRAGMENT {
                transport.is_fragmented = true;
                transport.fragment_offset = usize::from(word(extension, 2) & !7);
            }
            transport.bytes = transport.bytes.get(length..).unwrap_or_default();
            self.protocol = extension[0];
            self.inspected += length;
        }
        Some(transport)
    }

    fn read_transport(&mut self, transport: &Transport<'_>) -> Option<()> {
        if transport.fragment_offset > 0 {
            self.is_later_fragment = true;
            return (self.protocol != AccessRule::TCP || transport.fragment_offset >= TCP_HEADER).then_some(());
        }
        let is_ipv4 = self.source.is_some_and(|source| source.is_ipv4());
        match self.protocol {
            AccessRule::TCP | AccessRule::UDP | AccessRule::SCTP => self.read_ports(transport.bytes, is_ipv4),
            AccessRule::ICMP | IGMP if is_ipv4 => self.read_icmpv4_or_igmp(transport),
            AccessRule::ICMPV6 if !is_ipv4 => self.read_icmpv6(transport),
            protocol => {
                // RFC 7113, section 3: such a header may hide a router advertisement.
                let is_link_local = matches!(self.source, Some(IpAddr::V6(source)) if source.is_unicast_link_local());
                let is_opaque = OPAQUE_HEADERS.contains(&protocol) || protocol >= FIRST_UNASSIGNED;
                self.is_from_router = is_link_local && transport.hops == 255 && is_opaque;
                Some(())
            }
        }
    }

    fn read_ports(&mut self, bytes: &[u8], is_ipv4: bool) -> Option<()> {
        let is_tcp = self.protocol == AccessRule::TCP;
        let header = bytes.get(..if is_tcp { TCP_HEADER } else { 8 })?;
        self.source_port = word(header, 0);
        self.destination_port = word(header, 2);
        self.is_established = is_tcp && header[13] & RST_OR_ACK != 0;
        self.inspected += if is_tcp { 14 } else { 4 };
        if self.protocol == AccessRule::UDP {
            let (server, client) = if is_ipv4 { (67, 68) } else { (547, 546) };
            self.is_from_router = self.source_port == server || self.destination_port == client;
            self.is_dhcp_client = !self.is_from_router && self.destination_port == server;
            self.may_lack_source = self.is_dhcp_client && is_ipv4;
        }
        Some(())
    }

    fn read_icmpv4_or_igmp(&mut self, transport: &Transport<'_>) -> Option<()> {
        const REDIRECT: u8 = 5;
        const ROUTER_ADVERTISEMENT: u8 = 9;
        /// Destination unreachable, time exceeded, and parameter problem.
        const ERRORS: [u8; 3] = [3, 11, 12];
        const IGMP_QUERY: u8 = 0x11;
        let kind = transport.bytes.first_chunk::<8>()?[0];
        let is_igmp = self.protocol == IGMP;
        self.is_from_router =
            if is_igmp { kind == IGMP_QUERY } else { [REDIRECT, ROUTER_ADVERTISEMENT].contains(&kind) };
        self.is_established = !is_igmp && ERRORS.contains(&kind);
        self.is_link_control = is_igmp && self.is_group_message(transport);
        self.may_lack_source = self.is_link_control;
        self.inspected += 1;
        Some(())
    }

    /// A remote sender can choose a hop limit that is 1 on arrival, so a unicast packet does not count.
    fn is_group_message(&self, transport: &Transport<'_>) -> bool {
        transport.hops == 1 && self.destination.is_some_and(|destination| destination.is_multicast())
    }

    /// The types are those of RFC 4861 and RFC 3810.
    fn read_icmpv6(&mut self, transport: &Transport<'_>) -> Option<()> {
        const MLD_QUERY: u8 = 130;
        const ROUTER_ADVERTISEMENT: u8 = 134;
        const NEIGHBOUR_ADVERTISEMENT: u8 = 136;
        const REDIRECT: u8 = 137;
        let kind = transport.bytes.first_chunk::<8>()?[0];
        let is_discovery = (133..=REDIRECT).contains(&kind);
        let is_mld = matches!(kind, MLD_QUERY..=132 | 143);
        if is_discovery && transport.is_fragmented {
            return None;
        }
        self.is_established = (1..=4).contains(&kind);
        self.is_from_router = [MLD_QUERY, ROUTER_ADVERTISEMENT, REDIRECT].contains(&kind);
        self.is_link_control = is_discovery && transport.hops == 255 || is_mld && self.is_group_message(transport);
        self.may_lack_source = self.is_link_control && kind != NEIGHBOUR_ADVERTISEMENT;
        if kind == NEIGHBOUR_ADVERTISEMENT {
            self.target = Some(address::<16>(transport.bytes.first_chunk::<24>()?, 8));
        }
        self.inspected += if self.target.is_some() { 24 } else { 1 };
        Some(())
    }
}

fn word(bytes: &[u8], at: usize) -> u16 {
    u16::from_be_bytes([bytes[at], bytes[at + 1]])
}

fn address<const LENGTH: usize>(bytes: &[u8], at: usize) -> IpAddr
where
    IpAddr: From<[u8; LENGTH]>,
{
    IpAddr::from(std::array::from_fn::<u8, LENGTH, _>(|index| bytes[at + index]))
}

/// The receiver ignores the padding, so it must not pass for a header. A super-frame may have 0 in its length field.
fn without_padding(bytes: &[u8], length: u16, uncounted: usize) -> &[u8] {
    bytes.get(..uncounted + usize::from(length)).filter(|_| length != 0).unwrap_or(bytes)
}
