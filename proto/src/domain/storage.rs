//! The volumes that the cluster manages through a SAN's driver, and the snapshots of profiles.
//!
//! ```text
//!   a mount with a size ──▶ Attachment ──▶ ArrayVolume: what is wanted ──next_step──▶ the driver
//!   a snapshot ───────────▶ SnapshotPart ─┘             what is done   ◀──────────────────┘
//! ```
//!
//! A volume is recorded before any driver call names it, so the cluster lists whatever a failed call leaves behind.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{AdapterId, LunNumber, Mount, MoveProblem, Name, ResourceKey, ResourceKind, Revision, UnixMillis};

/// A volume, or the snapshot of one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArrayVolume {
    pub san: Name,
    pub origin: Origin,
    pub created: UnixMillis,
    /// 0 while no mount needs it.
    pub wanted_bytes: u64,
    pub wanted_initiator: Option<String>,
    /// 0 until the driver has reported that it exists.
    pub bytes: u64,
    pub mapping: Option<Mapping>,
    /// It is to be deleted. This is never undone.
    pub is_doomed: bool,
    /// The driver's last list lacked it.
    pub is_missing: bool,
    /// Why its next step has failed.
    pub problem: Option<MoveProblem>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Origin {
    Blank,
    CopyOf(Name),
    /// It is read-only, and only the attempt that named it may create it.
    Snapshot,
}

/// A mapping that the array has, or may have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mapping {
    pub initiator: String,
    /// `None` until the driver has reported it.
    pub lun: Option<LunNumber>,
    /// The directors must hide the LUN from other vHBAs.
    pub is_visible_to_all: bool,
    /// It is to be removed. This is never undone, because the driver may be at work already.
    pub is_ending: bool,
}

/// A driver call that brings a volume closer to what is wanted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VolumeStep {
    Create,
    Copy { source: Name },
    Map { initiator: String },
    Grow,
    Unmap { initiator: String },
    Delete,
}

impl ArrayVolume {
    pub fn new(san: Name, origin: Origin, created: UnixMillis) -> Self {
        Self {
            san,
            origin,
            created,
            wanted_bytes: 0,
            wanted_initiator: None,
            bytes: 0,
            mapping: None,
            is_doomed: false,
            is_missing: false,
            problem: None,
        }
    }

    /// Returns whether that has changed.
    pub fn want(&mut self, bytes: u64, initiator: Option<String>) -> bool {
        if self.wanted_bytes == bytes && self.wanted_initiator == initiator {
            return false;
        }
        match &mut self.mapping {
            Some(mapping) => mapping.is_ending |= initiator.as_ref() != Some(&mapping.initiator),
            None => self.mapping = initiator.clone().map(Mapping::to),
        }
        self.wanted_bytes = bytes;
        self.wanted_initiator = initiator;
        self.problem = None;
        true
    }

    pub fn doom(&mut self) {
        self.want(0, None);
        self.is_doomed = true;
        self.problem = None;
    }

    /// Growing comes last, so that a full array does not keep a volume from being used.
    pub fn next_step(&self) -> Option<VolumeStep> {
        match (&self.mapping, &self.origin) {
            (Some(mapping), _) if mapping.is_ending => Some(VolumeStep::Unmap { initiator: mapping.initiator.clone() }),
            _ if self.is_doomed => Some(VolumeStep::Delete),
            _ if self.wanted_bytes == 0 => None,
            (_, Origin::Blank) if self.bytes == 0 => Some(VolumeStep::Create),
            (_, Origin::CopyOf(source)) if self.bytes == 0 => Some(VolumeStep::Copy { source: source.clone() }),
            (Some(Mapping { initiator, lun: None, .. }), _) => Some(VolumeStep::Map { initiator: initiator.clone() }),
            _ => (self.bytes < self.wanted_bytes).then_some(VolumeStep::Grow),
        }
    }

    /// Where the wanted initiator finds it.
    pub fn lun(&self) -> Option<LunNumber> {
        self.mapping.as_ref().filter(|mapping| !mapping.is_ending)?.lun
    }
}

impl Mapping {
    pub fn to(initiator: String) -> Self {
        Self { initiator, lun: None, is_visible_to_all: false, is_ending: false }
    }
}

/// A profile's share of the managed volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Storage {
    /// By mount. The entry of a removed mount stays until the server has unmounted it.
    pub volumes: BTreeMap<Name, Attachment>,
    pub snapshots: BTreeMap<Name, Snapshot>,
    pub job: Option<Box<StorageJob>>,
    /// Of a clone: the name under which servers knew the original. Its service finds the mounts under that name too.
    pub original: Option<Name>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    pub volume: Name,
    /// The vHBA and the LUN, once the volume is mapped.
    pub place: Option<(AdapterId, LunNumber)>,
    /// As in [`ArrayVolume`].
    pub bytes: u64,
    /// It was created blank for this mount. No other volume is ever formatted.
    pub is_new: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    pub created: UnixMillis,
    /// For how long writes were held.
    pub pause_ms: u64,
    /// By mount.
    pub parts: BTreeMap<Name, SnapshotPart>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotPart {
    pub volume: Name,
    pub mount: Mount,
}

/// A snapshot that is being taken or restored. Meanwhile the profile's mounts cannot change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageJob {
    pub task: Revision,
    pub snapshot: Name,
    pub kind: JobKind,
    /// The new volumes, by mount. They hold no data that exists nowhere else.
    pub volumes: BTreeMap<Name, Name>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum JobKind {
    Snapshot {
        attempts: u32,
    },
    Restore {
        /// Set once the server is to stop the service and unmount.
        halted_since: Option<Revision>,
    },
}

impl Attachment {
    pub fn new(volume: Name, is_new: bool) -> Self {
        Self { volume, place: None, bytes: 0, is_new }
    }
}

impl Storage {
    pub fn is_empty(&self) -> bool {
        self.volumes.is_empty() && self.snapshots.is_empty() && self.job.is_none() && self.original.is_none()
    }

    pub fn halted_since(&self) -> Option<Revision> {
        if let JobKind::Restore { halted_since } = self.job.as_ref()?.kind { halted_since } else { None }
    }

    /// Each volume that the profile refers to, with its mount, and its snapshot if it belongs to one.
    pub fn references(&self) -> impl Iterator<Item = (&Name, &Name, Option<&Name>)> {
        let attached = self.volumes.iter().map(|(mount, attachment)| (&attachment.volume, mount, None));
        let parts = self.snapshots.iter().flat_map(|(name, snapshot)| {
            snapshot.parts.iter().map(move |(mount, part)| (&part.volume, mount, Some(name)))
        });
        let of_job = self.job.iter().flat_map(|job| {
            let snapshot = matches!(job.kind, JobKind::Snapshot { .. }).then_some(&job.snapshot);
            job.volumes.iter().map(move |(mount, volume)| (volume, mount, snapshot))
        });
        attached.chain(parts).chain(of_job)
    }
}

/// The goal of a task that concerns volumes. It runs beside the other tasks of its subject, and replaces none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageGoal {
    pub action: StorageAction,
    /// A profile or a SAN. `None`: several profiles.
    pub subject: Option<ResourceKey>,
    /// Those whose steps it waits for.
    pub volumes: Vec<Name>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StorageAction {
    Provision,
    Snapshot(Name),
    Restore(Name),
    DeleteSnapshot(Name),
    DeleteVolume(Name),
}

impl StorageGoal {
    pub fn profile(&self) -> Option<&Name> {
        self.subject.as_ref().filter(|key| key.kind == ResourceKind::Profile).map(|key| &key.name)
    }
}
