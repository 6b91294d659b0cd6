//! A SAN as clients write it, and the checks that make a [`San`] of it.
//!
//! The log has refused commands too, so a command must be able to hold what a `San` cannot.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use super::port::MAX_ISCSI_NAME;
use super::{
    ChapSecret, FcHba, FcPort, IscsiLogin, MAX_LUNS, San, SanDigests, SanDisk, SanError, SanFence, SanFiles, SanKind,
    SanMasks, SanPort,
};
use crate::domain::{Description, Name, Wwn};

/// Most disks of one SAN of files: each has a thread and an open file at its director.
pub const MAX_SAN_DISKS: usize = 256;
/// Most WWPNs to which one SAN of files shows something.
pub const MAX_MASKED_WWPNS: usize = 1_024;
/// Most vHBAs of one SAN that have a CHAP user of their own: the whole SAN is one entry of the log.
const MAX_CHAP_WWPNS: usize = 1_024;
/// What follows the prefix of an initiator's name: a colon, and the digits of a WWPN.
const PREFIXED: usize = 17;
/// A CHAP secret (RFC 7143, section 12.1.3: at least 96 bits unless IPsec protects the exchange) and user.
const CHAP_SECRET: std::ops::RangeInclusive<usize> = 12..=255;
const MAX_CHAP_USER: usize = 255;

/// The fields of all kinds side by side, as the API and the records have them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SanSpec {
    pub name: Name,
    pub uplinks: BTreeMap<Name, SanPort>,
    pub fence: SanFence,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub initiator_prefix: Option<String>,
    pub chap: Option<ChapSecret>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_chap: Option<ChapSecret>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub vhba_chap: BTreeMap<Wwn, ChapSecret>,
    pub digests: SanDigests,
    pub disks: BTreeMap<Name, SanDisk>,
    pub masks: SanMasks,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub allowed_wwn_pools: BTreeSet<Name>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub driver: Option<Name>,
    #[serde(default, skip_serializing_if = "Description::is_empty")]
    pub description: Description,
}

/// What is wrong with a SAN as a whole, and in which field.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct SanProblem {
    pub field: String,
    pub problem: String,
}

/// Refuses only mixtures of kinds: a stored SAN must open whatever the limits are.
impl TryFrom<SanSpec> for San {
    type Error = SanProblem;

    fn try_from(spec: SanSpec) -> Result<Self, SanProblem> {
        let SanSpec {
            name,
            uplinks,
            fence,
            initiator_prefix,
            chap,
            target_chap,
            vhba_chap,
            digests,
            disks,
            masks,
            allowed_wwn_pools,
            driver,
            description,
        } = spec;
        let (login, files) =
            (IscsiLogin { initiator_prefix, chap, target_chap, vhba_chap, digests }, SanFiles { disks, masks });
        let (directors, mut ports, mut hbas) = (uplinks.len(), BTreeMap::new(), BTreeMap::new());
        for (director, port) in uplinks {
            match port {
                SanPort::Iscsi(port) => drop(ports.insert(director, port)),
                SanPort::Fc(port) => drop(hbas.insert(director, port)),
                SanPort::File { .. } if directors > 1 => {
                    let why = "a file SAN can have only one uplink: its files are not shared between directors, so its vHBAs \
                         cannot fail over";
                    return Err(wrong("uplinks", why));
                }
                SanPort::File { .. } if login != IscsiLogin::default() => {
                    let why = "a file SAN cannot have CHAP, digests or an initiator prefix; these settings apply only to \
                         iSCSI";
                    return Err(wrong("chap", why));
                }
                SanPort::File { .. } if driver.is_some() => {
                    return Err(wrong("driver", "a file SAN cannot have a driver; define its disks with --disk"));
                }
                SanPort::File { folder } => {
                    return Ok(Self {
                        name,
                        description,
                        allowed_wwn_pools,
                        driver,
                        fence,
                        kind: SanKind::Files { director, folder, files },
                    });
                }
            };
        }
        let kind = if !hbas.is_empty() {
            if !ports.is_empty() || login != IscsiLogin::default() || files != SanFiles::default() {
                let why =
                    "a Fibre Channel SAN cannot have iSCSI ports, CHAP, digests, an initiator prefix, disks or masks";
                return Err(wrong("uplinks", why));
            }
            fc_kind(hbas, fence)?
        } else if ports.is_empty() {
            SanKind::Unreached { login, files }
        } else if files == SanFiles::default() {
            SanKind::Iscsi { ports, login }
        } else {
            return Err(wrong("disks", "only a file SAN can have disks and masks; configure iSCSI LUNs on the array"));
        };
        Ok(Self { name, description, allowed_wwn_pools, driver, fence, kind })
    }
}

fn fc_kind(ports: BTreeMap<Name, FcPort>, fence: SanFence) -> Result<SanKind, SanProblem> {
    if fence == SanFence::Login {
        return Err(wrong("fence", "a Fibre Channel login does not abort earlier commands; use the LUN reset fence"));
    }
    if let Some(policy) = ports.values().find_map(|port| port.policy)
        && ports.values().any(|port| port.policy != Some(policy))
    {
        return Err(wrong("uplinks", format!("{policy} describes the fabric; set it on all uplinks or on none")));
    }
    let mut wwpns = BTreeSet::new();
    if ports.values().any(|it| matches!(it.hba, FcHba::Wwpn(wwpn) if !wwpns.insert(wwpn))) {
        return Err(wrong("uplinks", "two directors have the same HBA WWPN; give each director its own uplink"));
    }
    Ok(SanKind::Fc { ports })
}

impl From<San> for SanSpec {
    fn from(San { name, fence, kind, allowed_wwn_pools, driver, description }: San) -> Self {
        let (uplinks, login, files) = match kind {
            SanKind::Iscsi { ports, login } => {
                (ports.into_iter().map(|(at, port)| (at, SanPort::Iscsi(port))).collect(), login, SanFiles::default())
            }
            SanKind::Fc { ports } => {
                let uplinks = ports.into_iter().map(|(at, port)| (at, SanPort::Fc(port))).collect();
                (uplinks, IscsiLogin::default(), SanFiles::default())
            }
            SanKind::Files { director, folder, files } => {
                ([(director, SanPort::File { folder })].into(), IscsiLogin::default(), files)
            }
            SanKind::Unreached { login, files } => (BTreeMap::new(), login, files),
        };
        let (IscsiLogin { initiator_prefix, chap, target_chap, vhba_chap, digests }, SanFiles { disks, masks }) =
            (login, files);
        Self {
            name,
            uplinks,
            fence,
            initiator_prefix,
            chap,
            target_chap,
            vhba_chap,
            digests,
            disks,
            masks,
            allowed_wwn_pools,
            driver,
            description,
        }
    }
}

impl SanSpec {
    /// One without anything optional.
    pub fn plain(name: Name, uplinks: BTreeMap<Name, SanPort>) -> Self {
        let (fence, initiator_prefix, chap, digests) = Default::default();
        let (target_chap, vhba_chap, disks, masks) = Default::default();
        let allowed_wwn_pools = BTreeSet::new();
        let description = Description::default();
        Self {
            name,
            uplinks,
            fence,
            initiator_prefix,
            chap,
            target_chap,
            vhba_chap,
            digests,
            disks,
            masks,
            allowed_wwn_pools,
            driver: None,
            description,
        }
    }

    /// The SAN, if it is of one kind and within the limits.
    pub fn check(&self) -> Result<San, SanProblem> {
        let san = San::try_from(self.clone())?;
        self.initiator_prefix.as_deref().map_or(Ok(()), check_prefix)?;
        self.check_chap()?;
        self.check_disks()?;
        self.check_masks()?;
        Ok(san)
    }

    /// An update need not repeat the secret of a user that stays.
    pub fn keep_secrets(&mut self, before: &Self) {
        let of_vhbas = self.vhba_chap.iter_mut().map(|(wwpn, it)| (Some(it), before.vhba_chap.get(wwpn)));
        let common = [(&mut self.chap, &before.chap), (&mut self.target_chap, &before.target_chap)];
        for (new, known) in common.into_iter().map(|(new, known)| (new.as_mut(), known.as_ref())).chain(of_vhbas) {
            if let Some((new, known)) = new.zip(known).filter(|(new, known)| new.user == known.user)
                && new.secret.is_empty()
            {
                new.secret.clone_from(&known.secret);
            }
        }
    }

    fn check_chap(&self) -> Result<(), SanProblem> {
        if self.vhba_chap.len() > MAX_CHAP_WWPNS {
            let count = self.vhba_chap.len();
            return Err(wrong("vhba_chap", format!("too many WWPNs ({count}); at most {MAX_CHAP_WWPNS} are allowed")));
        }
        self.chap.iter().try_for_each(|it| it.check("chap"))?;
        self.vhba_chap.iter().try_for_each(|(wwpn, it)| it.check(&format!("vhba_chap[{wwpn}]")))?;
        let Some(target) = &self.target_chap else { return Ok(()) };
        target.check("target_chap")?;
        if self.chap.is_none() {
            return Err(wrong("target_chap", "mutual CHAP requires initiator CHAP; set a CHAP user too"));
        }
        if self.chap.iter().chain(self.vhba_chap.values()).any(|it| it.secret == target.secret) {
            return Err(wrong(
                "target_chap.secret",
                "the target secret must differ from all initiator secrets (RFC 7143, 9.2.1)",
            ));
        }
        Ok(())
    }

    fn check_disks(&self) -> Result<(), SanProblem> {
        if self.disks.len() > MAX_SAN_DISKS {
            return Err(wrong(
                "disks",
                format!("too many disks ({}); at most {MAX_SAN_DISKS} are allowed", self.disks.len()),
            ));
        }
        for (name, SanDisk { octets, block_length }) in &self.disks {
            let field = format!("disks[{name}]");
            if ![512, 4096].contains(block_length) {
                return Err(wrong(field, format!("unsupported block size {block_length}; use 512 or 4096 bytes")));
            }
            if *octets == 0 || !octets.is_multiple_of(u64::from(*block_length)) {
                return Err(wrong(
                    field,
                    format!("the size ({octets} bytes) must be a positive multiple of the block size ({block_length})"),
                ));
            }
        }
        Ok(())
    }

    fn check_masks(&self) -> Result<(), SanProblem> {
        if self.masks.len() > MAX_MASKED_WWPNS {
            let count = self.masks.len();
            return Err(wrong("masks", format!("too many WWPNs ({count}); at most {MAX_MASKED_WWPNS} are allowed")));
        }
        for (wwpn, luns) in &self.masks {
            let field = format!("masks[{wwpn}]");
            if luns.len() > MAX_LUNS {
                return Err(wrong(field, SanError::ManyLuns(luns.len())));
            }
            if let Some((lun, disk)) = luns.iter().find(|(_, disk)| !self.disks.contains_key(*disk)) {
                return Err(wrong(
                    field,
                    format!("LUN {lun} refers to disk '{disk}', which does not exist; add it to disks"),
                ));
            }
        }
        Ok(())
    }
}

/// RFC 7143, 4.2.7.5: `iqn.`, a date, a domain, and what its owner likes.
fn check_prefix(prefix: &str) -> Result<(), SanProblem> {
    let allowed = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || ".-:".contains(it);
    let good = prefix.starts_with("iqn.") && prefix.chars().all(allowed) && !prefix.ends_with(':');
    if !good || prefix.len() > MAX_ISCSI_NAME - PREFIXED {
        let problem = format!(
            "{prefix:?} is not a valid initiator prefix; expected a lower-case IQN of at most {} characters, such as \
             iqn.2026-11.net.example",
            MAX_ISCSI_NAME - PREFIXED
        );
        return Err(wrong("initiator_prefix", problem));
    }
    Ok(())
}

fn wrong(field: impl Into<String>, problem: impl fmt::Display) -> SanProblem {
    SanProblem { field: field.into(), problem: problem.to_string() }
}

impl ChapSecret {
    fn check(&self, field: &str) -> Result<(), SanProblem> {
        if self.user.is_empty() || self.user.len() > MAX_CHAP_USER {
            return Err(wrong(format!("{field}.user"), format!("must be 1 to {MAX_CHAP_USER} bytes long")));
        }
        if !CHAP_SECRET.contains(&self.secret.len()) {
            let (least, most) = (CHAP_SECRET.start(), CHAP_SECRET.end());
            let problem = format!("must be {least} to {most} bytes long (RFC 7143, 12.1.3)");
            return Err(wrong(format!("{field}.secret"), problem));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::LunNumber;

    fn name(text: &str) -> Name {
        Name::new(text).unwrap()
    }

    fn port(text: &str) -> SanPort {
        text.parse().unwrap()
    }

    /// What was accepted loses nothing on its way through the kinds.
    fn accepted(spec: &SanSpec) -> SanKind {
        let san = spec.check().unwrap();
        assert_eq!(SanSpec::from(san.clone()), *spec);
        san.kind
    }

    #[test]
    fn a_san_of_files_has_one_director_and_disks_that_exist() {
        let files = |directors: &[&str]| directors.iter().map(|it| (name(it), port("file:/san"))).collect();
        let mut san = SanSpec::plain(name("store"), files(&["d1"]));
        san.disks.insert(name("root"), SanDisk { octets: 1 << 20, block_length: 512 });
        let wwpn: Wwn = "5001438000000001".parse().unwrap();
        let lun = LunNumber::new(3).unwrap();
        san.masks.insert(wwpn, [(lun, name("root"))].into());
        assert!(matches!(accepted(&san), SanKind::Files { .. }));
        let broken = |change: fn(&mut SanSpec)| {
            let mut san = san.clone();
            change(&mut san);
            san.check().unwrap_err().field
        };
        assert_eq!(broken(|it| drop(it.uplinks.insert(name("d2"), port("file:/san")))), "uplinks");
        assert_eq!(broken(|it| it.disks.clear()), "masks[50:01:43:80:00:00:00:01]");
        assert_eq!(broken(|it| it.disks.values_mut().for_each(|it| it.octets += 1)), "disks[root]");
        assert_eq!(broken(|it| it.disks.values_mut().for_each(|it| it.block_length = 520)), "disks[root]");
        assert_eq!(broken(|it| it.digests.header = true), "chap");
        let iscsi = |it: &mut SanSpec| drop(it.uplinks.insert(name("d1"), port("iscsi://192.0.2.7:3260/iqn.a")));
        assert_eq!(broken(iscsi), "disks");
    }

    #[test]
    fn a_secret_is_long_enough_and_never_printed() {
        let mut san = SanSpec::plain(name("array"), [(name("d1"), port("iscsi://192.0.2.7:3260/iqn.a"))].into());
        san.chap = Some(ChapSecret { user: "twinrail".into(), secret: "short".into() });
        assert_eq!(san.check().unwrap_err().field, "chap.secret");
        san.chap = Some(ChapSecret { user: "twinrail".into(), secret: "long enough to be one".into() });
        assert!(matches!(accepted(&san), SanKind::Iscsi { .. }));
        assert!(!format!("{san:?}").contains("long enough"));
    }

    #[test]
    fn mutual_chap_needs_two_secrets_and_an_update_keeps_each() {
        let chap = |user: &str, secret: &str| ChapSecret { user: user.into(), secret: secret.into() };
        let wwpn: Wwn = "5001438000000001".parse().unwrap();
        let mut san = SanSpec::plain(name("array"), [(name("d1"), port("iscsi://192.0.2.7:3260/iqn.a"))].into());
        san.target_chap = Some(chap("array", "the array's secret"));
        assert_eq!(san.check().unwrap_err().field, "target_chap");
        san.chap = Some(chap("all", "everybody's secret"));
        san.vhba_chap.insert(wwpn, chap("db", "the array's secret"));
        assert_eq!(san.check().unwrap_err().field, "target_chap.secret");
        san.vhba_chap.insert(wwpn, chap("db", "one vHBA's secret"));
        assert!(matches!(accepted(&san), SanKind::Iscsi { .. }));
        assert!(!format!("{san:?}").contains("'s secret"));

        let mut update = SanSpec { chap: Some(chap("all", "")), target_chap: Some(chap("array", "")), ..san.clone() };
        update.vhba_chap.insert(wwpn, chap("db", ""));
        update.keep_secrets(&san);
        assert_eq!(update, san);
        update.vhba_chap.insert(wwpn, chap("another", ""));
        update.keep_secrets(&san);
        assert_eq!(update.check().unwrap_err().field, "vhba_chap[50:01:43:80:00:00:00:01].secret");
    }

    #[test]
    fn initiators_are_named_as_arrays_take_it() {
        let mut san = SanSpec::plain(name("array"), [(name("d1"), port("iscsi://192.0.2.7:3260/iqn.a"))].into());
        san.initiator_prefix = Some("iqn.2026-11.net.example:hosts".into());
        assert!(matches!(accepted(&san), SanKind::Iscsi { .. }));
        for bad in [
            "",
            "naa.5001438000000001",
            "iqn.2026-11.net.Example",
            "iqn.a b",
            "iqn.a:",
            &format!("iqn.{}", "a".repeat(203)),
        ] {
            san.initiator_prefix = Some(bad.to_owned());
            assert_eq!(san.check().unwrap_err().field, "initiator_prefix", "{bad}");
        }
    }

    #[test]
    fn a_san_without_ports_keeps_the_settings_of_both_kinds() {
        let mut san = SanSpec::plain(name("later"), BTreeMap::new());
        san.digests.data = true;
        san.disks.insert(name("root"), SanDisk { octets: 1 << 20, block_length: 512 });
        assert!(matches!(accepted(&san), SanKind::Unreached { .. }));
    }
}
