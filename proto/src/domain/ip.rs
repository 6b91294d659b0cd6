//! IP addresses, routes and pool ranges of vNICs. All are stored as text.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use derive_more::Display;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IpError {
    #[error("{0:?} is not an IP address with a prefix length, such as 10.0.0.5/24 or 2001:db8::5/64")]
    Syntax(String),
    #[error("{0} is not a host address; use a unicast address that is not the subnet's own or broadcast address")]
    NotHost(IpNet),
    #[error("{0:?} is not a route; use `default via 10.0.0.1`, `10.8.0.0/16 via 10.0.0.254` or `10.9.0.0/24`")]
    Route(String),
    #[error("the destination {0} has host bits set; use {network}", network = .0.trunc())]
    HostBits(IpNet),
    #[error("{0:?} is not an IP address or a prefix, such as 10.0.0.5, 10.8.0.0/16 or 2001:db8::/64")]
    Prefix(String),
    #[error("{0} has host bits set; use {network} for the subnet, or {host} for the address", network = .0.trunc(), host = .0.addr())]
    PrefixHostBits(IpNet),
    #[error("the gateway {gateway} is not a unicast address of the same IP version as {destination}")]
    Gateway { gateway: IpAddr, destination: IpNet },
}

/// A host's address with the prefix length of its subnet: `10.0.0.5/24`.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct HostAddress(IpNet);

impl HostAddress {
    pub fn new(ip: IpAddr, prefix_length: u8) -> Result<Self, IpError> {
        let net = IpNet::new(ip, prefix_length).map_err(|_| IpError::Syntax(format!("{ip}/{prefix_length}")))?;
        // RFC 3021 and RFC 6164: both addresses of a point-to-point subnet are usable.
        let is_reserved = net.prefix_len() < net.max_prefix_len() - 1
            && (ip == net.network() || ip.is_ipv4() && ip == net.broadcast());
        if prefix_length == 0 || is_reserved || !is_unicast(ip) { Err(IpError::NotHost(net)) } else { Ok(Self(net)) }
    }

    pub fn ip(self) -> IpAddr {
        self.0.addr()
    }

    pub fn prefix_length(self) -> u8 {
        self.0.prefix_len()
    }

    pub fn subnet(self) -> IpNet {
        self.0.trunc()
    }
}

fn is_unicast(ip: IpAddr) -> bool {
    let is_broadcast = matches!(ip, IpAddr::V4(it) if it.is_broadcast());
    !(ip.is_unspecified() || ip.is_loopback() || ip.is_multicast() || is_broadcast)
}

impl FromStr for HostAddress {
    type Err = IpError;

    fn from_str(text: &str) -> Result<Self, IpError> {
        let net = parse_net(text.trim()).ok_or_else(|| IpError::Syntax(text.to_owned()))?;
        Self::new(net.addr(), net.prefix_len())
    }
}

/// The standard library rejects leading zeros, which other programs read as octal.
fn parse_net(text: &str) -> Option<IpNet> {
    let (ip, prefix_length) = text.split_once('/')?;
    IpNet::new(ip.parse().ok()?, prefix_length.parse().ok()?).ok()
}

/// A range of addresses, such as `10.8.0.0/16`. An address alone is read as a prefix of full length.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Prefix(IpNet);

impl Prefix {
    pub fn net(self) -> IpNet {
        self.0
    }

    pub fn contains(self, other: impl Into<Self>) -> bool {
        self.0.contains(&other.into().0)
    }
}

impl From<IpAddr> for Prefix {
    fn from(address: IpAddr) -> Self {
        Self(address.into())
    }
}

impl FromStr for Prefix {
    type Err = IpError;

    fn from_str(text: &str) -> Result<Self, IpError> {
        let text = text.trim();
        let net = parse_net(text).or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
        let net = net.ok_or_else(|| IpError::Prefix(text.to_owned()))?;
        if net == net.trunc() { Ok(Self(net)) } else { Err(IpError::PrefixHostBits(net)) }
    }
}

/// A route through a vNIC, written as `ip route` does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct IpRoute {
    destination: IpNet,
    gateway: Option<IpAddr>,
}

impl IpRoute {
    pub fn destination(self) -> IpNet {
        self.destination
    }

    /// `None`: the destination is on the link.
    pub fn gateway(self) -> Option<IpAddr> {
        self.gateway
    }

    pub fn is_default(self) -> bool {
        self.destination.prefix_len() == 0
    }
}

impl FromStr for IpRoute {
    type Err = IpError;

    fn from_str(text: &str) -> Result<Self, IpError> {
        let (lower, malformed) = (text.to_ascii_lowercase(), || IpError::Route(text.to_owned()));
        let (destination, gateway) = match lower.split_whitespace().collect::<Vec<_>>()[..] {
            [destination] => (destination, None),
            [destination, "via", gateway] => (destination, Some(gateway.parse::<IpAddr>().map_err(|_| malformed())?)),
            _ => return Err(malformed()),
        };
        let destination = match destination {
            "default" => gateway.map(|it| IpNet::new_assert(it, 0).trunc()),
            // An address alone is more likely a gateway whose destination was forgotten than a host route.
            other => parse_net(other).or_else(|| gateway.and(other.parse::<IpAddr>().ok()).map(IpNet::from)),
        };
        let destination = destination.ok_or_else(malformed)?;
        if destination != destination.trunc() {
            return Err(IpError::HostBits(destination));
        }
        match gateway.filter(|it| !is_unicast(*it) || it.is_ipv4() != destination.addr().is_ipv4()) {
            Some(gateway) => Err(IpError::Gateway { gateway, destination }),
            None => Ok(Self { destination, gateway }),
        }
    }
}

impl fmt::Display for IpRoute {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.gateway {
            Some(gateway) if self.is_default() => write!(f, "default via {gateway}"),
            Some(gateway) => write!(f, "{} via {gateway}", self.destination),
            None => write!(f, "{}", self.destination),
        }
    }
}

macro_rules! stored_as_text {
    ($($type:ident),*) => {$(
        impl TryFrom<String> for $type {
            type Error = IpError;

            fn try_from(text: String) -> Result<Self, IpError> {
                text.parse()
            }
        }

        impl From<$type> for String {
            fn from(value: $type) -> String {
                value.to_string()
            }
        }
    )*};
}

stored_as_text!(HostAddress, IpRoute, Prefix);

/// The addresses of an inclusive range, in order.
pub fn addresses_in((first, last): (HostAddress, HostAddress)) -> impl Iterator<Item = HostAddress> + Clone {
    let range: ipnet::IpAddrRange = match (first.ip(), last.ip()) {
        (IpAddr::V6(first), IpAddr::V6(last)) => ipnet::Ipv6AddrRange::new(first, last).into(),
        (IpAddr::V4(first), IpAddr::V4(last)) => ipnet::Ipv4AddrRange::new(first, last).into(),
        _ => ipnet::Ipv4AddrRange::new(1.into(), 0.into()).into(),
    };
    range.filter_map(move |it| HostAddress::new(it, first.prefix_length()).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_host_addresses_with_a_prefix_length_are_accepted() {
        let shown = |text: &str| text.parse::<HostAddress>().map(|it| it.to_string());
        assert_eq!(shown(" 2001:DB8:0::5/64 ").unwrap(), "2001:db8::5/64");
        for good in ["10.0.0.5/24", "10.0.0.0/31", "10.0.0.255/32", "10.0.0.255/16"] {
            assert_eq!(shown(good).unwrap(), good);
        }
        for bad in ["10.0.0.5", "10.0.0.5/33", "010.0.0.5/24", "10.0.0.5/255.255.255.0", ""] {
            assert!(matches!(shown(bad), Err(IpError::Syntax(_))), "{bad}");
        }
        for bad in ["10.0.0.0/24", "10.0.0.255/24", "127.0.0.2/8", "224.0.0.1/24", "10.0.0.5/0", "2001:db8::/64"] {
            assert!(matches!(shown(bad), Err(IpError::NotHost(_))), "{bad}");
        }
    }

    #[test]
    fn routes_are_read_as_ip_route_writes_them() {
        let shown = |text: &str| text.parse::<IpRoute>().map(|it| it.to_string());
        for (text, expected) in [
            ("Default  via 10.0.0.1", "default via 10.0.0.1"),
            ("::/0 via fe80::1", "default via fe80::1"),
            ("10.8.0.7 via 10.0.0.1", "10.8.0.7/32 via 10.0.0.1"),
            ("10.9.0.0/24", "10.9.0.0/24"),
        ] {
            assert_eq!(shown(text).unwrap(), expected);
        }
        assert!(matches!(shown("default"), Err(IpError::Route(_))));
        assert!(matches!(shown("10.0.0.1"), Err(IpError::Route(_))));
        assert!(matches!(shown("default via 10.0.0.1 table 3"), Err(IpError::Route(_))));
        assert!(matches!(shown("10.9.0.1/24"), Err(IpError::HostBits(_))));
        assert!(matches!(shown("10.9.0.0/24 via fe80::1"), Err(IpError::Gateway { .. })));
    }
}
