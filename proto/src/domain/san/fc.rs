//! A director's Fibre Channel port, and its text.

use std::collections::BTreeSet;
use std::fmt;

use derive_more::Display;

use super::MAX_PORTALS;
use crate::domain::Wwn;

/// A switch port has 256 addresses, and the HBA itself uses one.
const MAX_NPIV_PORTS: u8 = 255;

/// Text: `fc:HBA[,target=WWPN]...[,max-ports=N][,first-login-wins|second-login-wins]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FcPort {
    pub hba: FcHba,
    /// The target ports that vHBAs may use. Empty: all that the zoning allows.
    pub targets: BTreeSet<Wwn>,
    /// The maximum number of this SAN's vHBAs that are placed here.
    pub max_ports: u8,
    /// `None` if the operator has not declared it.
    pub policy: Option<LoginPolicy>,
}

/// What a fabric does with the login of a WWPN that is already logged in.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq)]
pub enum LoginPolicy {
    /// It rejects the login, so a successful login proves that the previous home is logged out.
    #[display("first-login-wins")]
    FirstWins,
    /// It accepts the login. Directors assume this unless the other policy is declared.
    #[display("second-login-wins")]
    SecondWins,
}

#[derive(Clone, Copy, Debug, Display, PartialEq, Eq)]
pub enum FcHba {
    /// The SCSI host number, which may change at a reboot.
    #[display("host{_0}")]
    Host(u32),
    Wwpn(Wwn),
}

impl FcPort {
    /// Parses the text after `fc:`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut words = text.split(',');
        let name = words.next()?;
        let hba = match name.strip_prefix("host") {
            Some(number) => FcHba::Host(number.parse().ok()?),
            None => FcHba::Wwpn(name.parse().ok()?),
        };
        let mut port = Self { hba, targets: BTreeSet::new(), max_ports: MAX_NPIV_PORTS, policy: None };
        for word in words {
            match word.split_once('=') {
                Some(("target", wwpn)) => _ = port.targets.insert(wwpn.parse().ok()?),
                Some(("max-ports", count)) => port.max_ports = count.parse().ok()?,
                Some(_) => return None,
                None => {
                    let policies = [LoginPolicy::FirstWins, LoginPolicy::SecondWins];
                    let policy = policies.into_iter().find(|policy| policy.to_string() == word)?;
                    if *port.policy.get_or_insert(policy) != policy {
                        return None;
                    }
                }
            }
        }
        (port.max_ports > 0 && port.targets.len() <= MAX_PORTALS).then_some(port)
    }
}

impl fmt::Display for FcPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "fc:{}", self.hba)?;
        self.targets.iter().try_for_each(|it| write!(f, ",target={it}"))?;
        if self.max_ports != MAX_NPIV_PORTS {
            write!(f, ",max-ports={}", self.max_ports)?;
        }
        self.policy.map_or(Ok(()), |policy| write!(f, ",{policy}"))
    }
}

#[cfg(test)]
mod tests {
    use crate::domain::{SanError, SanFence, SanPort, SanSpec};

    #[test]
    fn ports_round_trip() {
        let wwpn = "21:00:00:24:ff:00:00:01";
        let full = format!("fc:{wwpn},target={wwpn},max-ports=63,second-login-wins");
        for text in ["fc:host3", "fc:host3,first-login-wins", &full] {
            assert_eq!(text.parse::<SanPort>().unwrap().to_string(), text);
        }
        let both = "fc:host3,first-login-wins,second-login-wins";
        for bad in
            ["fc:", "fc:host", "fc:../host3", "fc:host3,", "fc:host3,max-ports=0", "fc:host3,max-ports=256", both]
        {
            assert_eq!(bad.parse::<SanPort>(), Err(SanError::FcPort(bad.to_owned())));
        }
    }

    #[test]
    fn a_san_has_one_kind_one_switch_policy_and_the_reset_fence() {
        let spec = |second: &str| {
            let uplinks = [("d1", "fc:host3"), ("d2", second)].map(|it| (it.0.parse().unwrap(), it.1.parse().unwrap()));
            SanSpec::plain("fabric".parse().unwrap(), uplinks.into())
        };
        assert_eq!(SanSpec::from(spec("fc:host4").check().unwrap()), spec("fc:host4"));
        for other in ["fc:host4,first-login-wins", "iscsi://192.0.2.7/iqn.a", "file:/san"] {
            assert_eq!(spec(other).check().unwrap_err().field, "uplinks", "{other}");
        }
        let mut shared = spec("fc:host4");
        shared.uplinks.values_mut().for_each(|it| *it = "fc:21:00:00:24:ff:00:00:01".parse().unwrap());
        assert_eq!(shared.check().unwrap_err().field, "uplinks");
        assert_eq!(SanSpec { fence: SanFence::Login, ..spec("fc:host4") }.check().unwrap_err().field, "fence");
    }
}
