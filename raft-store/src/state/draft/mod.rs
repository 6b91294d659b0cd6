//! The draft: a command's pending changes, on top of an unchanged state.
//!
//! ```text
//!   state ──▶ Draft ──operation──▶ Draft ──finish──▶ Changes ──commit──▶ state
//!                        │                   │          └─ or shown, for validate_only
//!                        └── rejection ◀─────┘
//! ```
//!
//! An operation reads and edits through the draft, which copies each resource before its first edit. So a rejection at
//! any point changes nothing, and a preview runs the same code as a real change.

mod adapters;
mod finish;
mod servers;
mod subnets;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{
    AdapterId, DirectorId, KeyId, MacAddress, Name, QuorumGrace, ResourceKey, ResourceKind, Revision, StorageGoal,
    TaskResult, Timing, UnixMillis, Wwn,
};

use super::bandwidth::{Admitted, LinkSpeeds};
use super::identity::Drawing;
use super::index::Index;
use super::limits::MAX_NAMED_USERS;
use super::record::Record;
use super::rejection::Rejection;
use super::storage_record::StorageRecord;
use super::stored_resource::{Overlay, Overlays, Resources, StoredResource};
use super::{Command, State};

pub(super) use adapters::{Taker, adapter_path};
pub(super) use finish::{Changes, Released};

#[derive(Debug)]
pub(super) struct Draft<'a> {
    /// The state as it was before the command.
    pub base: &'a State,
    pub revision: Revision,
    pub now: UnixMillis,
    /// See [`Command::rules`].
    pub rules: u8,
    overlays: Overlays,
    /// The number of resources of each kind that the command has created, less those that it has removed.
    growth: BTreeMap<ResourceKind, isize>,
    macs: Drawing<'a, MacAddress>,
    wwns: Drawing<'a, Wwn>,
    last_adapter: AdapterId,
    /// The IDs of deleted adapters that this command has given to recreated ones.
    resumed: BTreeSet<AdapterId>,
    pub extras: Extras,
    /// The old and new resource name of a rename, so that its effects do not show a deletion and a creation.
    pub renamed: Option<(String, String)>,
    /// Identities to quarantine although no adapter of this state had them.
    pub rested: Released,
    /// The command records a binding that a server already runs, so refusing it would only hide that.
    pub records_running_profile: bool,
    /// Otherwise the effects name only the resources.
    pub describes_fields: bool,
}

/// What a command changes outside the tables.
#[derive(Debug, Default)]
pub(super) struct Extras {
    /// The cluster's name, if this command sets it.
    pub cluster: Option<Name>,
    pub timing: Option<Timing>,
    pub server_lost_after_ms: Option<u64>,
    pub quorum_grace: Option<QuorumGrace>,
    /// The ID of a deleted director, which must never be reused.
    pub retired_director: Option<DirectorId>,
    pub revoked_key: Option<KeyId>,
    pub spent_token: Option<u64>,
    pub renamed_profile: Option<(Name, Name)>,
    pub renamed_san: Option<(Name, Name)>,
    pub link_speeds: Option<LinkSpeeds>,
    /// None: the guarantees are unchanged.
    pub admitted: Option<Admitted>,
    /// None: the volumes are unchanged.
    pub storage: Option<StorageRecord>,
    /// The task that the command begins, and the one that it ends.
    pub storage_goal: Option<StorageGoal>,
    pub ended_task: Option<(Revision, TaskResult)>,
}

impl<'a> Draft<'a> {
    pub fn new(base: &'a State, revision: Revision, command: &Command) -> Self {
        let State { record, index } = base;
        let now = command.at.max(record.last_at);
        Self {
            base,
            revision,
            now,
            rules: command.rules,
            overlays: Overlays::default(),
            growth: BTreeMap::new(),
            macs: Drawing::new(&index.macs, &record.quarantined_macs, record.history.of_macs(), now),
            wwns: Drawing::new(&index.wwns, &record.quarantined_wwns, record.history.of_wwns(), now),
            last_adapter: record.last_adapter,
            resumed: BTreeSet::new(),
            extras: Extras::default(),
            renamed: None,
            rested: Released::default(),
            records_running_profile: false,
            describes_fields: true,
        }
    }

    /// The record as it was before the command.
    pub fn record(&self) -> &'a Record {
        &self.base.record
    }

    /// The index as it was before the command.
    pub fn index(&self) -> &'a Index {
        &self.base.index
    }

    pub fn get<T: StoredResource>(&self, name: &Name) -> Option<&T> {
        match T::overlay(&self.overlays).get(name) {
            Some(changed) => changed.as_ref(),
            None => T::table(self.record()).get(name).map(|versioned| &versioned.value),
        }
    }

    /// Looks up the resource that the request operates on.
    pub fn require<T: StoredResource>(&self, name: &Name) -> Result<&T, Rejection> {
        self.get(name).ok_or_else(|| Rejection::NotFound { key: T::key(name), field: None })
    }

    /// Looks up a resource that the request refers to. A rejection names `field`.
    pub fn refer<T: StoredResource>(&self, name: &Name, field: impl FnOnce() -> String) -> Result<&T, Rejection> {
        self.get(name).ok_or_else(|| Rejection::NotFound { key: T::key(name), field: Some(field()) })
    }

    /// All resources of a kind, including the draft's changes.
    pub fn all<T: StoredResource>(&self) -> impl Iterator<Item = &T> {
        let (table, overlay) = (T::table(self.record()), T::overlay(&self.overlays));
        let kept = table.iter().filter(|(name, _)| !overlay.contains_key(*name)).map(|(_, versioned)| &versioned.value);
        kept.chain(overlay.values().flatten())
    }

    /// The resources of a kind that the command has created or edited so far.
    pub fn edited<T: StoredResource>(&self) -> impl Iterator<Item = &T> {
        T::overlay(&self.overlays).values().flatten()
    }

    /// The names of the resources of a kind that the command has created, edited or removed so far.
    pub fn touched<T: StoredResource>(&self) -> impl Iterator<Item = &Name> {
        T::overlay(&self.overlays).keys()
    }

    pub fn count<T: StoredResource>(&self) -> usize {
        T::table(self.record()).len().saturating_add_signed(self.growth.get(&T::KIND).copied().unwrap_or(0))
    }

    pub fn create<T: StoredResource>(&mut self, value: T) -> Result<(), Rejection> {
        if self.get::<T>(value.name()).is_some() {
            return Err(Rejection::AlreadyExists { key: T::key(value.name()) });
        }
        if self.count::<T>() >= T::LIMIT {
            let what = T::KIND.collection().to_owned();
            return Err(Rejection::LimitReached { field: None, what, limit: T::LIMIT });
        }
        self.put(value);
        Ok(())
    }

    pub fn put<T: StoredResource>(&mut self, value: T) {
        if self.get::<T>(value.name()).is_none() {
            *self.growth.entry(T::KIND).or_default() += 1;
        }
        self.overlay_mut().insert(value.name().clone(), Some(value));
    }

    pub fn remove<T: StoredResource>(&mut self, name: &Name) {
        if self.get::<T>(name).is_some() {
            *self.growth.entry(T::KIND).or_default() -= 1;
        }
        self.overlay_mut::<T>().insert(name.clone(), None);
    }

    /// The draft's editable copy of a resource, which is made on first use.
    pub fn edit<T: StoredResource>(&mut self, name: &Name) -> Result<&mut T, Rejection> {
        let not_found = || Rejection::NotFound { key: T::key(name), field: None };
        let before = T::table(self.record()).get(name);
        let overlay = self.overlay_mut::<T>();
        if !overlay.contains_key(name) {
            let copy = before.map(|versioned| versioned.value.clone()).ok_or_else(not_found)?;
            overlay.insert(name.clone(), Some(copy));
        }
        overlay.get_mut(name).and_then(Option::as_mut).ok_or_else(not_found)
    }

    /// Checks that the resource exists, and that it matched the etag before the command if one is given.
    pub fn check_etag<T: StoredResource>(&self, name: &Name, if_match: Option<Revision>) -> Result<(), Rejection> {
        let not_found = || Rejection::NotFound { key: T::key(name), field: None };
        let Some(seen) = if_match else { return self.require::<T>(name).map(drop) };
        let present = T::table(self.record()).get(name).ok_or_else(not_found)?.modified;
        if seen == present { Ok(()) } else { Err(Rejection::StaleEtag { key: T::key(name), seen, present }) }
    }

    fn overlay_mut<T: StoredResource>(&mut self) -> &mut Overlay<T> {
        T::overlay_mut(&mut self.overlays)
    }

    /// The names of the matching resources. They are cloned, so that the caller can edit the draft while iterating.
    pub fn names_where<T: StoredResource>(&self, wanted: impl Fn(&T) -> bool) -> Vec<Name> {
        self.all::<T>().filter(|it| wanted(it)).map(|it| it.name().clone()).collect()
    }

    /// Rejects the deletion of a resource that has `users`, and names the first ones.
    pub fn check_unreferenced(
        &self,
        key: ResourceKey,
        mut users: impl Iterator<Item = String>,
    ) -> Result<(), Rejection> {
        let named: Vec<String> = users.by_ref().take(MAX_NAMED_USERS).collect();
        if named.is_empty() {
            return Ok(());
        }
        Err(Rejection::Referenced { key, by: named.join(", "), others: users.count() })
    }
}

impl Resources for Draft<'_> {
    fn get<T: StoredResource>(&self, name: &Name) -> Option<&T> {
        Draft::get(self, name)
    }

    fn all<T: StoredResource>(&self) -> impl Iterator<Item = &T> {
        Draft::all(self)
    }
}
