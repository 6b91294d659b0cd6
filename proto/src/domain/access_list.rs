//! Access lists: named, stateless packet filters for vNICs. Rules are stored as text.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::{Description, IpError, Name, Prefix};

/// Most rules of one access list: a director may compare each frame with all of them.
pub const MAX_RULES: usize = 64;

const PROTOCOLS: [(&str, u8); 6] = [("icmp", 1), ("tcp", 6), ("udp", 17), ("sctp", 132), ("icmpv4", 1), ("icmpv6", 58)];
const ICMP_ERRORS: &str = "icmp-errors";
const SYNTAX: &str = "a rule is `allow|deny in|out [PROTOCOL] [from|to PREFIX] [port N-M] [source-port N-M] \
     [established]`, such as `allow in tcp from 10.0.0.0/8 port 443`";

/// `accessLists/{name}`. The first rule that matches a packet decides. A packet that matches none is dropped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessList {
    pub name: Name,
    pub rules: Vec<AccessRule>,
    #[serde(default, skip_serializing_if = "Description::is_empty")]
    pub description: Description,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct AccessRule {
    pub allows: bool,
    pub direction: Direction,
    /// An IP protocol number. [`Self::ICMP`] also stands for ICMPv6.
    pub protocol: Option<u8>,
    /// The source of an inbound packet, or the destination of an outbound one.
    pub remote: Option<Prefix>,
    /// The destination port.
    pub port: Option<PortRange>,
    pub source_port: Option<PortRange>,
    /// Matches only TCP segments with ACK or RST, which cannot open a connection. With ICMP, it matches only errors, and
    /// is written `icmp-errors`.
    pub established: bool,
}

/// As seen from the vNIC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    In,
    Out,
}

/// Inclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PortRange {
    pub first: u16,
    pub last: u16,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AccessRuleError {
    #[error("unexpected {0:?}; {SYNTAX}")]
    Unexpected(String),
    #[error("the rule is incomplete; {SYNTAX}")]
    Incomplete,
    #[error("{0:?} is not a port or a range of ports, such as 443 or 8000-8080")]
    Port(String),
    #[error("each port in a list counts as a rule, and at most {MAX_RULES} are allowed; use a range")]
    TooManyPorts,
    #[error("a rule names the other end only: use `from` with `in`, and `to` with `out`")]
    OwnEnd,
    #[error("a port needs the protocol tcp, udp or sctp")]
    PortWithoutProtocol,
    #[error("`established` needs the protocol tcp")]
    EstablishedWithoutTcp,
    #[error("the protocol and the prefix have different IP versions; `icmp` matches both")]
    IpVersion,
    #[error(transparent)]
    Prefix(#[from] IpError),
}

impl AccessRule {
    pub const ICMP: u8 = 1;
    pub const TCP: u8 = 6;
    pub const UDP: u8 = 17;
    pub const ICMPV6: u8 = 58;
    pub const SCTP: u8 = 132;

    pub fn has_ports(&self) -> bool {
        self.port.is_some() || self.source_port.is_some()
    }

    pub fn is_for_icmp_errors(&self) -> bool {
        self.established && self.protocol == Some(Self::ICMP)
    }

    /// Expresses ICMP of one IP version as `icmp` with a prefix of that version, which every release understands.
    fn limit_icmp_to_its_version(&mut self) -> Result<(), AccessRuleError> {
        let all: Prefix = match self.protocol {
            Some(Self::ICMP) => "0.0.0.0/0".parse()?,
            Some(Self::ICMPV6) => "::/0".parse()?,
            _ => return Ok(()),
        };
        self.protocol = Some(Self::ICMP);
        if all.contains(*self.remote.get_or_insert(all)) { Ok(()) } else { Err(AccessRuleError::IpVersion) }
    }

    /// Reads the condition that begins with `word`. Each may appear once.
    fn read_condition<'a>(
        &mut self,
        word: &str,
        rest: &mut impl Iterator<Item = &'a str>,
    ) -> Result<(), AccessRuleError> {
        let mut value = || rest.next().ok_or(AccessRuleError::Incomplete);
        match word {
            "from" | "to" if word != self.direction.preposition() => return Err(AccessRuleError::OwnEnd),
            "from" | "to" if self.remote.is_none() => {
                self.remote = Some(value()?).filter(|prefix| *prefix != "any").map(str::parse).transpose()?;
            }
            "port" if self.port.is_none() => self.port = Some(value()?.parse()?),
            "source-port" if self.source_port.is_none() => self.source_port = Some(value()?.parse()?),
            "established" if !self.established => self.established = true,
            ICMP_ERRORS if self.protocol.is_none() && !self.established => {
                self.protocol = Some(Self::ICMP);
                self.established = true;
            }
            "any" if self.protocol.is_none() => {}
            _ => {
                let protocol = protocol(word).filter(|_| self.protocol.is_none());
                self.protocol = Some(protocol.ok_or_else(|| unexpected(word))?);
            }
        }
        Ok(())
    }
}

fn protocol(word: &str) -> Option<u8> {
    let named = PROTOCOLS.iter().find(|(name, _)| *name == word).map(|(_, number)| *number);
    named.or_else(|| word.parse().ok())
}

fn unexpected(word: &str) -> AccessRuleError {
    AccessRuleError::Unexpected(word.chars().take(40).collect())
}

impl FromStr for AccessRule {
    type Err = AccessRuleError;

    fn from_str(text: &str) -> Result<Self, AccessRuleError> {
        let lower = text.to_ascii_lowercase();
        let mut words = lower.split_whitespace();
        let allows = match words.next().ok_or(AccessRuleError::Incomplete)? {
            "allow" => true,
            "deny" => false,
            other => return Err(unexpected(other)),
        };
        let direction = match words.next().ok_or(AccessRuleError::Incomplete)? {
            "in" => Direction::In,
            "out" => Direction::Out,
            other => return Err(unexpected(other)),
        };
        let mut rule =
            Self { allows, direction, protocol: None, remote: None, port: None, source_port: None, established: false };
        while let Some(word) = words.next() {
            rule.read_condition(word, &mut words)?;
        }
        let has = |wanted: &str| lower.split_whitespace().any(|word| word == wanted);
        if !has("icmp") && !has(ICMP_ERRORS) {
            rule.limit_icmp_to_its_version()?;
        }
        if rule.has_ports() && !matches!(rule.protocol, Some(Self::TCP | Self::UDP | Self::SCTP)) {
            return Err(AccessRuleError::PortWithoutProtocol);
        }
        if has("established") && rule.protocol != Some(Self::TCP) {
            return Err(AccessRuleError::EstablishedWithoutTcp);
        }
        Ok(rule)
    }
}

/// What an operator writes as one rule. `port 80,443` stands for one rule for each port.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct AccessRules(pub Vec<AccessRule>);

impl FromStr for AccessRules {
    type Err = AccessRuleError;

    fn from_str(text: &str) -> Result<Self, AccessRuleError> {
        let text = Vec::from_iter(text.split(',').map(str::trim)).join(",");
        let mut rules = vec![String::new()];
        let mut is_port = false;
        for word in text.split_whitespace() {
            let choices: Vec<&str> = if is_port { word.split(',').collect() } else { vec![word] };
            if rules.len() * choices.len() > MAX_RULES {
                return Err(AccessRuleError::TooManyPorts);
            }
            rules = rules.into_iter().flat_map(|rule| std::iter::repeat_n(rule, choices.len())).collect();
            rules.iter_mut().zip(choices.iter().cycle()).for_each(|(rule, choice)| rule.extend([" ", choice]));
            is_port = word.eq_ignore_ascii_case("port") || word.eq_ignore_ascii_case("source-port");
        }
        rules.iter().map(|rule| rule.parse()).collect::<Result<_, _>>().map(Self)
    }
}

impl TryFrom<String> for AccessRules {
    type Error = AccessRuleError;

    fn try_from(text: String) -> Result<Self, AccessRuleError> {
        text.parse()
    }
}

impl fmt::Display for AccessRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { allows, direction, protocol, remote, port, source_port, established } = self;
        let action = if *allows { "allow" } else { "deny" };
        write!(f, "{action} {}", if *direction == Direction::In { "in" } else { "out" })?;
        if let Some(protocol) = protocol {
            match PROTOCOLS.iter().find(|(_, number)| number == protocol) {
                _ if self.is_for_icmp_errors() => write!(f, " {ICMP_ERRORS}")?,
                Some((name, _)) => write!(f, " {name}")?,
                None => write!(f, " {protocol}")?,
            }
        }
        remote.iter().try_for_each(|prefix| write!(f, " {} {prefix}", direction.preposition()))?;
        port.iter().try_for_each(|range| write!(f, " port {range}"))?;
        source_port.iter().try_for_each(|range| write!(f, " source-port {range}"))?;
        f.write_str(if *established && !self.is_for_icmp_errors() { " established" } else { "" })
    }
}

impl TryFrom<String> for AccessRule {
    type Error = AccessRuleError;

    fn try_from(text: String) -> Result<Self, AccessRuleError> {
        text.parse()
    }
}

impl From<AccessRule> for String {
    fn from(rule: AccessRule) -> Self {
        rule.to_string()
    }
}

impl Direction {
    fn preposition(self) -> &'static str {
        match self {
            Self::In => "from",
            Self::Out => "to",
        }
    }
}

impl PortRange {
    pub const ALL: Self = Self { first: 0, last: u16::MAX };

    pub fn contains(self, port: u16) -> bool {
        (self.first..=self.last).contains(&port)
    }
}

impl FromStr for PortRange {
    type Err = AccessRuleError;

    fn from_str(text: &str) -> Result<Self, AccessRuleError> {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        match (first.parse(), last.parse()) {
            (Ok(first), Ok(last)) if first <= last => Ok(Self { first, last }),
            _ => Err(AccessRuleError::Port(text.chars().take(40).collect())),
        }
    }
}

impl fmt::Display for PortRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.first == self.last { write!(f, "{}", self.first) } else { write!(f, "{}-{}", self.first, self.last) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> String {
        let written = |AccessRules(rules)| Vec::from_iter(rules.into_iter().map(String::from)).join("; ");
        text.parse().map_or_else(|error: AccessRuleError| error.to_string(), written)
    }

    #[test]
    fn a_list_of_ports_becomes_several_rules() {
        assert_eq!(read("deny in tcp Port 80 , 90-99"), "deny in tcp port 80; deny in tcp port 90-99");
        assert_eq!(read("deny in udp port 1,2 source-port 3,4").matches("port 2 source-port 3").count(), 1);
        assert!(read(&format!("deny in tcp port {}1", "1,".repeat(MAX_RULES))).contains("at most 64"));
    }

    #[test]
    fn a_rule_has_one_written_form() {
        for (text, written) in [
            (" Allow  IN port 443 from 10.0.0.0/8 TCP\r", "allow in tcp from 10.0.0.0/8 port 443"),
            ("allow out any to any", "allow out"),
            ("deny out 17 to 2001:DB8::53 source-port 1-1023", "deny out udp to 2001:db8::53/128 source-port 1-1023"),
            ("allow in icmp", "allow in icmp"),
            ("deny in icmpv6", "deny in icmp from ::/0"),
            ("deny out 58 to any", "deny out icmp to ::/0"),
            ("deny in from fe80::/10 ICMPv6", "deny in icmp from fe80::/10"),
            ("deny in 1", "deny in icmp from 0.0.0.0/0"),
            ("allow in from 10.0.0.0/8 ICMP-errors", "allow in icmp-errors from 10.0.0.0/8"),
            ("allow in icmp-errors", "allow in icmp-errors"),
            ("allow in 47", "allow in 47"),
            ("allow in tcp established", "allow in tcp established"),
        ] {
            assert_eq!(read(text), written);
            assert_eq!(read(written), written);
        }
    }

    #[test]
    fn a_refusal_names_its_cause() {
        for (text, cause) in [
            ("", "incomplete"),
            ("permit in", "unexpected \"permit\""),
            ("allow tcp", "unexpected \"tcp\""),
            ("allow in tcp udp", "unexpected \"udp\""),
            ("allow in tcp port", "incomplete"),
            ("allow in tcp port 80 port 443", "unexpected \"port\""),
            ("allow in tcp port 80,http", "not a port or a range"),
            ("allow in tcp port 90-80", "not a port or a range"),
            ("allow in port 80", "needs the protocol tcp, udp or sctp"),
            ("allow in udp established", "needs the protocol tcp"),
            ("deny in icmpv6 from 10.0.0.0/8", "different IP versions"),
            ("allow in to 10.0.0.0/8", "use `from` with `in`"),
            ("allow in from 10.0.0.1/8", "use 10.0.0.0/8"),
        ] {
            assert!(read(text).contains(cause), "{text:?}: {}", read(text));
        }
    }
}
