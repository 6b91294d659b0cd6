//! Generated filters and frames. They draw from few addresses and ports, so that rules often match.

use std::net::IpAddr;

use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use twinrail_proto::domain::{AccessRule, Direction, MacAddress};
use twinrail_proto::rail::MacBytes;

use crate::filter::Filter;

pub const OWN_MAC: MacBytes = [2, 0, 0, 0x12, 0x34, 0x56];
pub const LINK_LOCAL: &str = "fe80::ff:fe12:3456";
const PEERS: [MacBytes; 2] = [[2, 0, 0, 0, 0, 1], [2, 0, 0, 0, 0, 2]];
const OTHER_MACS: [MacBytes; 3] = [[2, 0, 0, 0, 0, 3], [0xff; 6], [0x33, 0x33, 0, 0, 0, 1]];
const IPV4: [&str; 6] = ["224.0.0.22", "10.0.0.5", "10.0.0.1", "10.8.1.1", "192.0.2.7", "0.0.0.0"];
const IPV6: [&str; 7] = ["ff02::16", "2001:db8::5", "2001:db8::1", "a00:5::", LINK_LOCAL, "fe80::1", "::"];
const PREFIXES: [&str; 7] =
    ["10.0.0.5", "10.0.0.0/24", "10.8.0.0/15", "0.0.0.0/0", "2001:db8::5", "2001:db8::/65", "::/0"];
const PORTS: [u16; 9] = [0, 22, 67, 68, 443, 546, 547, 8080, 65535];

/// A frame, described by its meaning.
#[derive(Clone, Debug)]
pub struct Sample {
    pub direction: Direction,
    pub remote_mac: MacBytes,
    pub source: IpAddr,
    pub destination: IpAddr,
    pub hops: u8,
    /// The number of IPv6 destination options headers. In IPv4, 5 stands for options.
    pub extensions: u8,
    pub content: Content,
}

#[derive(Clone, Copy, Debug)]
pub enum Content {
    Arp,
    /// An Ethernet type other than IP and ARP.
    Other(u16),
    Ports {
        protocol: u8,
        from: u16,
        to: u16,
        tcp_flags: u8,
    },
    Icmp {
        kind: u8,
        target: IpAddr,
    },
    Igmp {
        kind: u8,
    },
    Gre,
    /// `offset` is in units of 8 bytes.
    LaterFragment {
        protocol: u8,
        offset: u16,
    },
}

fn any<T: Copy>(random: &mut SmallRng, values: &[T]) -> T {
    *values.choose(random).expect("a value")
}

/// One time in ten, the list is as long as it may be.
fn several<T>(random: &mut SmallRng, limit: usize, mut one: impl FnMut(&mut SmallRng) -> T) -> Vec<T> {
    let count = if random.random_ratio(1, 10) { limit } else { random.random_range(0..=limit.min(6)) };
    (0..count).map(|_| one(random)).collect()
}

pub fn filter(random: &mut SmallRng) -> Filter {
    let peers = several(random, 16, |random| MacAddress::new(any(random, &PEERS)).unwrap());
    let sources = several(random, 32, |random| any(random, &PREFIXES).parse().unwrap());
    let lists = several(random, 2, |random| several(random, 64, rule).into());
    Filter {
        peers: random.random_ratio(1, 3).then_some(peers),
        addresses: several(random, 16, |random| any(random, &[&IPV4[..], &IPV6].concat()).parse().unwrap()),
        sources: random.random_ratio(1, 2).then_some(sources),
        access_lists: lists,
    }
}

fn rule(random: &mut SmallRng) -> AccessRule {
    let (direction, preposition) = any(random, &[("in", "from"), ("out", "to")]);
    let protocol = any(random, &["any", "tcp", "tcp", "udp", "sctp", "icmp", "icmp-errors", "47"]);
    let mut text = format!("{} {direction} {protocol}", any(random, &["allow", "allow", "deny"]));
    if random.random() {
        text += &format!(" {preposition} {}", any(random, &PREFIXES));
    }
    for word in ["port", "source-port"] {
        if ["tcp", "udp", "sctp"].contains(&protocol) && random.random_ratio(1, 3) {
            text += &format!(" {word} {}", any(random, &["22", "443-8080", "23-442", "8081-65535"]));
        }
    }
    if protocol == "tcp" && random.random_ratio(1, 3) {
        text += " established";
    }
    text.parse().unwrap()
}

pub fn sample(random: &mut SmallRng) -> Sample {
    let is_ipv4: bool = random.random();
    let address = |random: &mut SmallRng| any(random, if is_ipv4 { &IPV4[..] } else { &IPV6[..] }).parse().unwrap();
    let content = match random.random_range(0..12) {
        0 if is_ipv4 => Content::Arp,
        1 if is_ipv4 => Content::Igmp { kind: any(random, &[0x11, 0x16, 0x22]) },
        2 => Content::Other(any(random, &[0x8035, 0x88a8, 0x88cc, 0x8847])),
        3 => Content::Gre,
        4 => Content::LaterFragment { protocol: any(random, &[6, 17]), offset: any(random, &[1, 2, 3, 185]) },
        5..8 => {
            let kinds = if is_ipv4 { &[0, 3, 5, 8, 9][..] } else { &[2, 128, 130, 131, 133, 134, 135, 136, 137, 143] };
            Content::Icmp { kind: any(random, kinds), target: address(random) }
        }
        _ => Content::Ports {
            protocol: any(random, &[6, 6, 17, 17, 132]),
            from: any(random, &PORTS),
            to: any(random, &PORTS),
            tcp_flags: any(random, &[0x02, 0x12, 0x10, 0x04, 0x01]),
        },
    };
    Sample {
        direction: any(random, &[Direction::In, Direction::Out]),
        remote_mac: any(random, &[&PEERS[..], &OTHER_MACS].concat()),
        source: address(random),
        destination: address(random),
        hops: any(random, &[1, 64, 255]),
        extensions: any(random, &[0, 0, 0, 0, 0, 0, 0, 1, 4, 5]),
        content,
    }
}

fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}

impl Sample {
    pub fn protocol(&self) -> u8 {
        match self.content {
            Content::Ports { protocol, .. } | Content::LaterFragment { protocol, .. } => protocol,
            Content::Icmp { .. } if self.source.is_ipv4() => 1,
            Content::Icmp { .. } => 58,
            Content::Igmp { .. } => 2,
            Content::Gre | Content::Arp | Content::Other(_) => 47,
        }
    }

    pub fn frame(&self) -> Vec<u8> {
        let macs =
            if self.direction == Direction::Out { [self.remote_mac, OWN_MAC] } else { [OWN_MAC, self.remote_mac] };
        let (ether_type, payload) = match self.content {
            Content::Arp => {
                (0x0806, [&[0, 1, 8, 0, 6, 4, 0, 1][..], &macs[1], &octets(self.source), &[0; 28]].concat())
            }
            Content::Other(ether_type) => (ether_type, vec![0; 46]),
            _ if self.source.is_ipv4() => (0x0800, self.ipv4()),
            _ => (0x86dd, self.ipv6()),
        };
        [macs.as_flattened(), &ether_type.to_be_bytes(), &payload].concat()
    }

    fn transport(&self) -> Vec<u8> {
        let mut bytes = match self.content {
            Content::Ports { from, to, tcp_flags, .. } => {
                [&from.to_be_bytes()[..], &to.to_be_bytes(), &[0; 9], &[tcp_flags]].concat()
            }
            Content::Icmp { kind, target } => [&[kind][..], &[0; 7], &octets(target)].concat(),
            Content::Igmp { kind } => vec![kind],
            _ => Vec::new(),
        };
        bytes.resize(32, 0);
        bytes
    }

    fn fragment_offset(&self) -> u16 {
        if let Content::LaterFragment { offset, .. } = self.content { offset } else { 0 }
    }

    fn ipv4(&self) -> Vec<u8> {
        let options = if self.extensions == 5 { &[0x94, 4, 0, 0][..] } else { &[] };
        let rest = [&octets(self.source), &octets(self.destination), options, &self.transport()].concat();
        let start = [0x45 + options.len() as u8 / 4, 0, 0, 12 + rest.len() as u8, 0, 0];
        [&start[..], &self.fragment_offset().to_be_bytes(), &[self.hops, self.protocol(), 0, 0], &rest].concat()
    }

    fn ipv6(&self) -> Vec<u8> {
        let mut next = self.protocol();
        let mut rest = self.transport();
        if self.fragment_offset() > 0 {
            rest = [&[next, 0][..], &(self.fragment_offset() * 8).to_be_bytes(), &[0; 4], &rest].concat();
            next = 44;
        }
        for _ in 0..self.extensions {
            rest = [&[next, 1][..], &[0; 14], &rest].concat();
            next = 60;
        }
        let start = [0x60, 0, 0, 0, 0, rest.len() as u8, next, self.hops];
        [&start[..], &octets(self.source), &octets(self.destination), &rest].concat()
    }
}
