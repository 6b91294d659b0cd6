//! `[namespace]`: a director that shares its machine, and the NICs of its rails, with a server.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{HostAddress, Name, Rail, RailAddresses};

use super::{Problem, RailChoice, problem_if};

/// The kernel's limit for a device name.
const MAX_NAME: usize = 15;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Namespace {
    pub server: Name,
    /// The NIC of rail A, with the server's address.
    pub rail_a: Nic,
    pub rail_b: Nic,
    /// The LAN and SAN ports, which move into the namespace.
    #[serde(default)]
    pub ports: Vec<Nic>,
    /// The director's default route.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gateway: Option<IpAddr>,
}

/// `eno1`, or `eno1=10.71.1.101/24`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Nic {
    pub name: String,
    pub address: Option<HostAddress>,
}

impl Namespace {
    pub fn rail(&self, rail: Rail) -> &Nic {
        [&self.rail_a, &self.rail_b][rail.index()]
    }

    pub fn nics(&self) -> impl Iterator<Item = &Nic> {
        [&self.rail_a, &self.rail_b].into_iter().chain(&self.ports)
    }

    /// `director`: the director's own addresses.
    pub fn problems(&self, director: RailAddresses, transport: RailChoice) -> Vec<Problem> {
        let rail = |rail: Rail| {
            let (field, own) = (["namespace.rail_a", "namespace.rail_b"][rail.index()], director.on(rail));
            let Nic { name, address } = self.rail(rail);
            let text = match address {
                None => format!("needs the server's address on the rail, as {name}=ADDRESS/LENGTH"),
                Some(server) if server.ip() == own => {
                    format!("{own} is the director's address; the server needs its own")
                }
                Some(server) if !server.subnet().contains(&own) => {
                    format!("the director's address {own} is not in the subnet of the server's {server}")
                }
                Some(_) => return None,
            };
            problem_if(true, field, text)
        };
        let mut seen = BTreeSet::new();
        let repeated = self.nics().find(|nic| !seen.insert(&nic.name));
        let is_on_link = |gateway| self.nics().flat_map(|nic| nic.address).any(|own| own.subnet().contains(&gateway));
        let remote = self.gateway.filter(|gateway| !is_on_link(*gateway));
        let problems = [
            rail(Rail::A),
            rail(Rail::B),
            repeated.and_then(|nic| problem_if(true, "namespace", format!("names the NIC {} twice", nic.name))),
            remote.and_then(|ip| {
                problem_if(true, "namespace.gateway", format!("{ip} is not in the subnet of a rail or port"))
            }),
            problem_if(transport != RailChoice::default(), "namespace", "a director beside a server cannot use RDMA"),
        ];
        problems.into_iter().flatten().collect()
    }
}

impl FromStr for Nic {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, address) = text.split_once('=').map_or((text, None), |(name, address)| (name, Some(address)));
        let name = name.trim();
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
        if !is_plain || name.len() > MAX_NAME || !name.starts_with(|first: char| first.is_ascii_alphabetic()) {
            return Err(format!("{name:?} is not the name of a network device; use NIC or NIC=ADDRESS/LENGTH"));
        }
        let address = address.map(str::parse::<HostAddress>).transpose().map_err(|error| error.to_string())?;
        Ok(Self { name: name.to_owned(), address })
    }
}

impl fmt::Display for Nic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)?;
        self.address.map_or(Ok(()), |address| write!(f, "={address}"))
    }
}

impl TryFrom<String> for Nic {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Nic> for String {
    fn from(nic: Nic) -> Self {
        nic.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::super::Transport;
    use super::*;

    const VALID: &str = "server = 's1'\nrail_a = 'eno1=10.71.1.101/24'\nrail_b = 'eno2=10.72.1.101/24'\n\
        ports = ['eno3', 'eno4=10.73.1.1/24']\ngateway = '10.73.1.254'";

    fn problems(text: &str, transport: RailChoice) -> String {
        let director = RailAddresses { a: [10, 71, 1, 1].into(), b: [10, 72, 1, 1].into() };
        match toml::from_str::<Namespace>(text) {
            Ok(namespace) => namespace.problems(director, transport).iter().map(Problem::to_string).collect(),
            Err(error) => error.message().to_owned(),
        }
    }

    #[test]
    fn mistakes_are_named() {
        assert_eq!(problems(VALID, RailChoice::default()), "");
        for (from, to, expected) in [
            ("eno1=10.71.1.101/24", "eno1", "rail_a: needs the server's address"),
            ("10.72.1.101", "10.72.1.1", "rail_b: 10.72.1.1 is the director's address"),
            ("10.72.1.101", "10.71.1.102", "10.72.1.1 is not in the subnet"),
            ("eno3", "eno2", "names the NIC eno2 twice"),
            ("eno3", "-force", "not the name of a network device"),
            ("eno3", "eno3 up", "not the name of a network device"),
            ("10.73.1.1/24", "10.73.1.1", "10.73.1.1"),
            ("10.73.1.254", "10.9.9.9", "gateway: 10.9.9.9 is not in the subnet"),
        ] {
            let found = problems(&VALID.replace(from, to), RailChoice::default());
            assert!(found.contains(expected), "{to}: {found}");
        }
        assert!(problems(VALID, RailChoice { a: Transport::RdmaDisks, b: Transport::Udp }).contains("cannot use RDMA"));
    }
}
