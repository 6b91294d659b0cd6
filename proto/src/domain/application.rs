//! What a profile runs on its server, and the record of its move to another one.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use derive_more::Display;
use serde::{Deserialize, Serialize};

use super::settings::Setting;
use super::{
    ClusterGrace, FileSystemType, LunNumber, Memory, MountOption, Name, PhaseTime, QuorumGrace, Settings, UnixMillis,
};

/// Labels of a server, or those that a profile requires of a spare.
pub type Labels = BTreeMap<String, String>;

/// The vHBA of a mount that has a size, and names none.
pub const DEFAULT_VHBA: &str = "hba0";

/// The settings of a profile or template other than its adapters. They hold only names: the server defines what a
/// service runs and where mounts go (safety rule "No root through the API").
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Application {
    pub mounts: BTreeMap<Name, Mount>,
    pub service: Option<Name>,
    pub on_server_loss: OnServerLoss,
    pub spare_labels: Labels,
    /// The adapters belong to a virtual machine.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub vm: bool,
    #[serde(rename = "recovery", skip_serializing_if = "Settings::is_empty")]
    pub settings: Settings,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    pub vhba: Name,
    /// 0 if the mount has a size, because the driver then chooses the LUN.
    pub lun: LunNumber,
    /// `None`: the whole LUN.
    pub partition: Option<u8>,
    pub read_only: bool,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub options: BTreeSet<MountOption>,
    /// The service opens the disk itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub raw: bool,
    /// A blank LUN gets this file system, unless the mount has used a volume before.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<FileSystemType>,
    /// In bytes. If set, the SAN's driver provides the volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, Display, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnServerLoss {
    #[default]
    #[display("stay")]
    Stay,
    #[display("spare")]
    Spare,
}

impl Application {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether the server has something to stop before the profile leaves.
    pub fn needs_stop(&self) -> bool {
        self.service.is_some() || !self.mounts.is_empty()
    }

    /// The grace that applies, given the cluster's.
    pub fn quorum_grace(&self, cluster: ClusterGrace) -> QuorumGrace {
        let inherits = self.on_server_loss == OnServerLoss::Stay || cluster.includes_protected;
        self.settings.quorum_grace.unwrap_or(if inherits { cluster.grace } else { QuorumGrace::NONE })
    }

    /// These settings, overridden by all that `other` sets.
    pub fn with(mut self, other: &Self) -> Self {
        self.mounts.extend(other.mounts.clone());
        self.spare_labels.extend(other.spare_labels.clone());
        Self {
            mounts: self.mounts,
            service: self.service.with(&other.service),
            on_server_loss: self.on_server_loss.with(&other.on_server_loss),
            spare_labels: self.spare_labels,
            vm: self.vm.with(&other.vm),
            settings: self.settings.with(&other.settings),
        }
    }

    /// These settings, without those that `other` sets.
    pub fn without(mut self, other: &Self) -> Self {
        self.mounts.retain(|name, _| !other.mounts.contains_key(name));
        self.spare_labels.retain(|key, _| !other.spare_labels.contains_key(key));
        Self {
            mounts: self.mounts,
            service: self.service.without(&other.service),
            on_server_loss: self.on_server_loss.without(&other.on_server_loss),
            spare_labels: self.spare_labels,
            vm: self.vm.without(&other.vm),
            settings: self.settings.without(&other.settings),
        }
    }
}

impl Mount {
    /// Whether a server can change from one to the other while the file system stays mounted.
    pub fn is_mounted_like(&self, other: &Self) -> bool {
        Self { format: other.format, size: other.size, ..self.clone() } == *other
    }

    /// A volume that the driver creates is blank, so it gets a file system by default.
    pub fn with_default_format(self) -> Self {
        let default = (self.size.is_some() && !self.raw).then_some(FileSystemType::Ext4);
        Self { format: self.format.or(default), ..self }
    }
}

impl fmt::Display for Mount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let partition = self.partition.map(|it| format!(" partition {it}")).unwrap_or_default();
        match self.size.map(|bytes| Memory::try_from(bytes).map_or(bytes.to_string(), String::from)) {
            Some(size) => write!(f, "{}, {size}", self.vhba)?,
            None => write!(f, "{} LUN {}{partition}", self.vhba, self.lun)?,
        }
        f.write_str(if self.read_only { ", read-only" } else { "" })?;
        f.write_str(if self.raw { ", raw" } else { "" })?;
        self.format.iter().try_for_each(|kind| write!(f, ", format {kind}"))?;
        self.options.iter().try_for_each(|option| write!(f, ", {option}"))
    }
}

/// A move or undeployment of a profile with an application, or the handling of a lost server's profile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProfileMove {
    pub from: Name,
    /// `None`: an undeployment, or the profile stayed.
    pub to: Option<Name>,
    pub state: MoveState,
    pub server_lost: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub live: bool,
    pub began: UnixMillis,
    /// The completed steps, in order.
    pub steps: Vec<PhaseTime>,
    pub problem: Option<MoveProblem>,
    /// The failure of the application because of which the cluster began the move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<MoveProblem>,
}

/// ```text
///   InProgress ──▶ Done
///       ├────────▶ Failed      the stop failed, the move was cancelled, or the start failed with no way back
///       └────────▶ Returning ──▶ Failed
///   Stayed                     the server is lost, and the profile cannot move
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MoveState {
    InProgress,
    Returning,
    Done,
    Failed,
    Stayed,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveProblem {
    /// The name of a `twinrail.v1.Reason`, such as `REASON_NO_SPARE`.
    pub reason: String,
    pub text: String,
}

impl ProfileMove {
    /// The reason in `failure` if the profile leaves a server that shuts down.
    pub const SHUTTING_DOWN: &str = "REASON_SHUTTING_DOWN";
    /// The reason in `failure` if the profile is undeployed to make room for a takeover.
    pub const PREEMPTED: &str = "REASON_PREEMPTED";

    pub fn is_preemption(&self) -> bool {
        self.failure.as_ref().is_some_and(|cause| cause.reason == Self::PREEMPTED)
    }

    pub fn is_handover(&self) -> bool {
        self.failure.as_ref().is_some_and(|cause| cause.reason == Self::SHUTTING_DOWN)
    }

    /// Whether the cluster began the move, and not an operator.
    pub fn is_automatic(&self) -> bool {
        self.server_lost || self.failure.is_some()
    }

    pub fn is_unfinished(&self) -> bool {
        matches!(self.state, MoveState::InProgress | MoveState::Returning)
    }
}
