//! The commands for managed volumes and snapshots. Mounts with a size need none: they are part of a profile.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{ListedVolume, LunNumber, MoveProblem, Name, Revision, VlanId};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StorageChange {
    CreateSnapshot {
        profile: Name,
        snapshot: Name,
    },
    RestoreSnapshot {
        profile: Name,
        snapshot: Name,
    },
    DeleteSnapshot {
        profile: Name,
        snapshot: Name,
    },
    CloneProfile(CloneSpec),
    AttachVolume {
        volume: Name,
        unknown: Option<UnknownVolume>,
        profile: Name,
        mount: Name,
        raw: bool,
    },
    DeleteVolume {
        volume: Name,
        unknown: Option<UnknownVolume>,
    },
    /// Only adds an audit entry. Its revision identifies the freeze.
    NoteFreeze {
        profile: Name,
    },
    /// The leader records what a driver has answered.
    RecordStep {
        volume: Name,
        result: StepResult,
    },
    /// The leader advances a profile's job. Rejected unless the job belongs to `task`.
    AdvanceJob {
        profile: Name,
        task: Revision,
        step: JobStep,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CloneSpec {
    pub original: Name,
    pub snapshot: Name,
    pub name: Name,
    /// `None`: each vNIC keeps its LAN.
    pub lan: Option<Name>,
    pub vlan: Option<VlanId>,
    /// The network may have profiles other than clones.
    pub force: bool,
}

/// A volume of this cluster that a driver lists, and of which the state has no record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnknownVolume {
    pub san: Name,
    pub listed: ListedVolume,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepResult {
    Exists { bytes: u64 },
    Mapped { initiator: String, lun: LunNumber, is_visible_to_all: bool },
    Unmapped { initiator: String },
    Deleted,
    Listed { is_missing: bool },
    Failed(MoveProblem),
}

/// `if_match` is the revision of the profile that the leader has observed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum JobStep {
    /// Names new volumes for a snapshot, and discards those of the previous attempt.
    Attempt,
    /// `bytes` is by mount.
    Complete {
        bytes: BTreeMap<Name, u64>,
        pause_ms: u64,
        if_match: Revision,
    },
    /// Has the server stop the service and unmount, for a restore.
    Halt,
    Switch {
        if_match: Revision,
    },
    /// Fails the task, and discards the job's volumes.
    Abandon(MoveProblem),
}

impl StorageChange {
    /// Whether an operator makes this change, and not the leader.
    pub fn is_requested(&self) -> bool {
        !matches!(self, Self::RecordStep { .. } | Self::AdvanceJob { .. })
    }

    /// For the audit trail: a verb, a resource, and what else there is to say.
    pub(super) fn describe(&self) -> (&'static str, String, String) {
        let on = |verb, profile: &Name, detail: String| (verb, format!("profiles/{profile}"), detail);
        match self {
            Self::CreateSnapshot { profile, snapshot } => on("take a snapshot of", profile, format!(": {snapshot}")),
            Self::RestoreSnapshot { profile, snapshot } => on("restore", profile, format!(" to snapshot {snapshot}")),
            Self::DeleteSnapshot { profile, snapshot } => on("delete a snapshot of", profile, format!(": {snapshot}")),
            Self::CloneProfile(CloneSpec { original, snapshot, name, .. }) => {
                on("create", name, format!(" from snapshot {snapshot} of {original}"))
            }
            Self::AttachVolume { volume, profile, mount, .. } => {
                on("attach a volume to", profile, format!(": {volume} as {mount}"))
            }
            Self::DeleteVolume { volume, .. } => ("delete", format!("volumes/{volume}"), String::new()),
            Self::NoteFreeze { profile } => on("freeze", profile, String::new()),
            Self::RecordStep { volume, .. } => ("record the state of", format!("volumes/{volume}"), String::new()),
            Self::AdvanceJob { profile, step, .. } => {
                let verb = match step {
                    JobStep::Attempt => "begin the snapshot of",
                    JobStep::Complete { .. } => "complete the snapshot of",
                    JobStep::Halt => "stop, for a restore,",
                    JobStep::Switch { .. } => "switch the volumes of",
                    JobStep::Abandon(_) => "abandon the snapshot or restore of",
                };
                on(verb, profile, String::new())
            }
        }
    }
}
