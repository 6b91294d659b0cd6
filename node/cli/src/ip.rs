//! Parsers for the IP ranges and routes of command lines and cluster files.

use std::fmt::{self, Display};
use std::net::IpAddr;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{HostAddress, IpError, IpRoute};
use twinrail_proto::grpc::v1;

/// An inclusive range with the prefix length of its subnet: `10.0.0.100-10.0.0.199/24`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct IpRange(HostAddress, HostAddress);

impl IpRange {
    pub fn contains(&self, address: HostAddress) -> bool {
        (self.0.ip()..=self.1.ip()).contains(&address.ip())
    }

    /// The ranges of one pool, for the API.
    pub fn message(ranges: &[Self]) -> Result<v1::IpRanges, String> {
        if let Some([one, other]) = ranges.windows(2).find(|it| it[0].0.subnet() != it[1].0.subnet()) {
            return Err(format!("{one} and {other} are in different subnets; create a pool for each subnet"));
        }
        let range = |it: &Self| v1::IpRange { first: it.0.ip().to_string(), last: it.1.ip().to_string() };
        let prefix_length = ranges.first().map_or(0, |it| it.0.prefix_length().into());
        Ok(v1::IpRanges { ranges: ranges.iter().map(range).collect(), prefix_length })
    }
}

impl FromStr for IpRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = || -> Option<(IpAddr, IpAddr, u8)> {
            let (ends, prefix_length) = text.rsplit_once('/')?;
            let (first, last) = ends.split_once('-')?;
            Some((first.trim().parse().ok()?, last.trim().parse().ok()?, prefix_length.trim().parse().ok()?))
        };
        let (first, last, prefix_length) = parts().ok_or(
            "expected two IP addresses and a prefix length as FIRST-LAST/LENGTH, such as 10.0.0.100-10.0.0.199/24",
        )?;
        let host = |ip| HostAddress::new(ip, prefix_length).map_err(|error| error.to_string());
        let (first, last) = (host(first)?, host(last)?);
        if first.subnet() != last.subnet() || first.ip() > last.ip() {
            return Err(format!("{text} is not an ascending range within {}", first.subnet()));
        }
        Ok(Self(first, last))
    }
}

impl Display for IpRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.0.ip(), self.1)
    }
}

/// A route as `ip route` writes it, or with `@` for ` via `, which needs no quotes in a shell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, derive_more::Display)]
#[serde(try_from = "String", into = "String")]
pub struct Route(IpRoute);

impl FromStr for Route {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.replace('@', " via ").parse().map(Self).map_err(|error| match error {
            IpError::Route(_) => {
                format!("{text:?} is not a route; use default@10.0.0.1, 10.8.0.0/16@10.0.0.254 or 10.9.0.0/24")
            }
            error => error.to_string(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_lies_within_one_subnet() {
        let range = |text: &str| text.parse::<IpRange>();
        for good in ["10.0.0.100-10.0.0.199/24", "10.0.0.7-10.0.0.7/24", "2001:db8::10-2001:db8::ff/64"] {
            assert_eq!(range(good).unwrap().to_string(), good);
        }
        for (bad, part) in [
            ("10.0.0.100-10.0.0.199", "FIRST-LAST/LENGTH"),
            ("10.0.0.0/24", "FIRST-LAST/LENGTH"),
            ("10.0.0.1-10.0.0.255/24", "not a host address"),
            ("10.0.0.9-10.0.0.1/24", "ascending"),
            ("10.0.0.1-10.0.1.1/24", "within 10.0.0.0/24"),
            ("10.0.0.1-2001:db8::1/24", "within 10.0.0.0/24"),
        ] {
            assert!(range(bad).unwrap_err().contains(part), "{bad}");
        }
        let two = ["10.0.0.1-10.0.0.5/24", "10.0.0.7-10.0.0.9/25"].map(|it| range(it).unwrap());
        assert!(IpRange::message(&two).unwrap_err().contains("different subnets"));
    }

    #[test]
    fn a_route_needs_no_spaces() {
        let route = |text: &str| text.parse::<Route>().map(|it| it.to_string());
        assert_eq!(route("default@fe80::1").unwrap(), "default via fe80::1");
        assert_eq!(route("10.8.0.0/16@10.0.0.254"), route("10.8.0.0/16 via 10.0.0.254"));
        assert!(route("default@").unwrap_err().starts_with("\"default@\" is not a route"));
    }
}
