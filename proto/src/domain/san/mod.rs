//! A SAN, and the kinds that it can be of.
//!
//! A [`San`] cannot mix the settings of two kinds. Clients write a flat [`SanSpec`], which can; commands and records keep that form.

mod fc;
mod host_names;
mod lun;
mod port;
mod spec;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

pub use fc::{FcHba, FcPort, LoginPolicy};
pub use host_names::{port_with_addresses, portal_with_addresses};
pub use lun::{LunChoice, LunNumber, MAX_LUNS};
pub use port::{IscsiPort, MAX_PORTALS, SanPort, join_portals, read_portal};
pub use spec::{MAX_MASKED_WWPNS, MAX_SAN_DISKS, SanProblem, SanSpec};

use super::{Description, Name, Wwn};

/// A storage network outside. `sans/{name}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "SanSpec", into = "SanSpec")]
pub struct San {
    pub name: Name,
    pub fence: SanFence,
    pub kind: SanKind,
    /// If not empty, the WWNs of each vHBA must be in one of these pools.
    pub allowed_wwn_pools: BTreeSet<Name>,
    /// The name of a program that the directors define, and that manages the array's volumes.
    pub driver: Option<Name>,
    pub description: Description,
}

/// The ports of a SAN decide its kind. A director without a port cannot be a home for the SAN's vHBAs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SanKind {
    /// An array, with the port of each director that reaches it.
    Iscsi { ports: BTreeMap<Name, IscsiPort>, login: IscsiLogin },
    /// A Fibre Channel fabric, with the HBA of each director that is connected to it.
    Fc { ports: BTreeMap<Name, FcPort> },
    /// Disks that are files in a folder of one director.
    Files { director: Name, folder: PathBuf, files: SanFiles },
    /// No director has a port. The settings wait for one.
    Unreached { login: IscsiLogin, files: SanFiles },
}

impl SanKind {
    /// The iSCSI targets or the directory behind the SAN. A LUN's local name means nothing outside them.
    pub fn targets(&self) -> BTreeSet<&str> {
        match self {
            Self::Iscsi { ports, .. } => ports.values().map(|port| port.target.as_str()).collect(),
            Self::Files { folder, .. } => folder.to_str().into_iter().collect(),
            Self::Fc { .. } | Self::Unreached { .. } => BTreeSet::new(),
        }
    }
}

/// How directors log in to an array.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IscsiLogin {
    /// vHBAs log in as this, a colon and the WWPN. Without it they log in as `naa.` and the WWPN.
    pub initiator_prefix: Option<String>,
    pub chap: Option<ChapSecret>,
    /// The array's own proof: mutual CHAP.
    pub target_chap: Option<ChapSecret>,
    /// By WWPN, in place of `chap`.
    pub vhba_chap: BTreeMap<Wwn, ChapSecret>,
    pub digests: SanDigests,
}

/// The disks of a SAN of files, and who sees them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SanFiles {
    pub disks: BTreeMap<Name, SanDisk>,
    pub masks: SanMasks,
}

/// For each WWPN the LUNs that it is shown, and the disk behind each.
pub type SanMasks = BTreeMap<Wwn, BTreeMap<LunNumber, Name>>;

/// What makes every command of a former home dead at the target, as the SAN's administrator declares it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SanFence {
    /// LUN RESET, once it is answered: what holds for an array of which nothing is known.
    #[default]
    LunReset,
    /// The login itself: it is answered only when every command of the former session has ended.
    Login,
}

/// A user and its secret (CHAP, RFC 1994).
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChapSecret {
    pub user: String,
    /// Empty in an update: the one that is known stays.
    pub secret: String,
}

/// CRC32C over what goes between a director and an iSCSI array (RFC 7143, section 13.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SanDigests {
    pub header: bool,
    pub data: bool,
}

/// A disk of a SAN of files: a file of its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SanDisk {
    /// A multiple of `block_length`. May grow, never shrink.
    pub octets: u64,
    /// 512 or 4096.
    pub block_length: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SanError {
    #[error(
        "{0:?} is not a valid SAN port; expected iscsi://ADDRESS[,ADDRESS...]/TARGET-NAME, fc:HBA or file:/DIRECTORY"
    )]
    Port(String),
    #[error(
        "{0:?} is not a valid Fibre Channel port; expected fc:HBA[,target=WWPN][,max-ports=1..255]\
         [,first-login-wins], where HBA is a WWPN or a name such as host3"
    )]
    FcPort(String),
    #[error("a SAN port must not contain credentials; use --chap-user and --chap-secret-file")]
    PortWithSecret,
    #[error("cannot resolve host name {name:?}: {reason}")]
    HostName { name: String, reason: String },
    #[error("LUN {0} is out of range; 0 to 16383 are allowed (SAM-5, 4.7.7.5)")]
    Lun(u32),
    #[error("too many LUNs ({0}); at most {MAX_LUNS} are allowed")]
    ManyLuns(usize),
    #[error("boot LUN {0} is hidden by the LUN mask; add it to the mask")]
    BootHidden(LunNumber),
}

/// The iSCSI name of a vHBA: `naa.` and the sixteen hex digits of its WWPN (RFC 3980), or a prefix, a colon and these
/// (RFC 7143, 4.2.7.5).
pub fn initiator_name(prefix: Option<&str>, wwpn: Wwn) -> String {
    match prefix {
        None => format!("naa.{:016x}", wwpn.to_u64()),
        Some(prefix) => format!("{prefix}:{:016x}", wwpn.to_u64()),
    }
}

impl San {
    /// The name by which the array knows a vHBA.
    pub fn initiator(&self, wwpn: Wwn) -> String {
        match &self.kind {
            SanKind::Iscsi { login, .. } | SanKind::Unreached { login, .. } => {
                initiator_name(login.initiator_prefix.as_deref(), wwpn)
            }
            SanKind::Fc { .. } | SanKind::Files { .. } => wwpn.to_string(),
        }
    }

    /// The directors that have a port.
    pub fn directors(&self) -> impl Iterator<Item = &Name> {
        let (iscsi, fc, one) = match &self.kind {
            SanKind::Iscsi { ports, .. } => (Some(ports), None, None),
            SanKind::Fc { ports } => (None, Some(ports), None),
            SanKind::Files { director, .. } => (None, None, Some(director)),
            SanKind::Unreached { .. } => (None, None, None),
        };
        iscsi.into_iter().flat_map(BTreeMap::keys).chain(fc.into_iter().flat_map(BTreeMap::keys)).chain(one)
    }

    pub fn is_reached_by(&self, director: &Name) -> bool {
        self.directors().any(|it| it == director)
    }

    pub fn iscsi_port(&self, director: &Name) -> Option<&IscsiPort> {
        match &self.kind {
            SanKind::Iscsi { ports, .. } => ports.get(director),
            SanKind::Fc { .. } | SanKind::Files { .. } | SanKind::Unreached { .. } => None,
        }
    }

    pub fn fc_port(&self, director: &Name) -> Option<&FcPort> {
        let SanKind::Fc { ports } = &self.kind else { return None };
        ports.get(director)
    }

    /// The portals or the HBA through which a director reaches an array.
    pub fn array_port(&self, director: &Name) -> Option<String> {
        let hba = || self.fc_port(director).map(|it| format!("fc:{}", it.hba));
        self.iscsi_port(director).map(|it| join_portals(&it.portals)).or_else(hba)
    }
}

/// The secret goes into no log.
impl fmt::Debug for ChapSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChapSecret").field("user", &self.user).finish_non_exhaustive()
    }
}
