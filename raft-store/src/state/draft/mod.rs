//! The draft: a command's pending changes, on top of an unchanged state.
//!
//! ```text
//!   state ──▶ Draft ──operation──▶ Draft ──finish──▶ Changes ──commit──▶ state
//!                        │                   │          └─ or shown, for validate_only
//!                        └── rejection ◀─────┘
//! ```
//!
//! An operation reads and edits through the draft: what it edits is copied first, one resource at a time. So a rejection, at
//! whatever point, changes nothing, and a preview is the same code as the real thing.

mod adapters;
mod finish;
mod servers;

use std::collections::BTreeSet;

use twinrail_proto::domain::{
    AdapterId, DirectorId, KeyId, MacAddress, Name, ResourceKey, Revision, Timing, UnixMillis, Wwn,
};

use super::bandwidth::{Admitted, LinkSpeeds};
use super::identity::Drawing;
use super::index::Index;
use super::record::Record;
use super::rejection::Rejection;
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
    macs: Drawing<'a, MacAddress>,
    wwns: Drawing<'a, Wwn>,
    last_adapter: AdapterId,
    /// Adapters that go on after they were deleted.
    resumed: BTreeSet<AdapterId>,
    pub extras: Extras,
    /// From and to, as resource names. With it a renaming is not told as a deletion and a creation.
    pub renamed: Option<(String, String)>,
    /// What goes into quarantine though no adapter had it.
    pub rested: Released,
}

/// What a command changes outside the tables.
#[derive(Debug, Default)]
pub(super) struct Extras {
    /// A name that the cluster gets with this command.
    pub cluster: Option<Name>,
    pub timing: Option<Timing>,
    pub server_lost_after_ms: Option<u64>,
    /// Its id may not be given again.
    pub retired_director: Option<DirectorId>,
    pub revoked_key: Option<KeyId>,
    pub spent_token: Option<u64>,
    pub renamed_profile: Option<(Name, Name)>,
    pub renamed_san: Option<(Name, Name)>,
    pub link_speeds: Option<LinkSpeeds>,
    /// None: the guarantees are unchanged.
    pub admitted: Option<Admitted>,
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
            macs: Drawing::new(&index.macs, &record.quarantined_macs, now),
            wwns: Drawing::new(&index.wwns, &record.quarantined_wwns, now),
            last_adapter: record.last_adapter,
            resumed: BTreeSet::new(),
            extras: Extras::default(),
            renamed: None,
            rested: Released::default(),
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

    /// What the request is about.
    pub fn require<T: StoredResource>(&self, name: &Name) -> Result<&T, Rejection> {
        self.get(name).ok_or_else(|| Rejection::NotFound { key: T::key(name), field: None })
    }

    /// What a field of the request refers to.
    pub fn refer<T: StoredResource>(&self, name: &Name, field: impl FnOnce() -> String) -> Result<&T, Rejection> {
        self.get(name).ok_or_else(|| Rejection::NotFound { key: T::key(name), field: Some(field()) })
    }

    /// All of a kind, as the draft has them.
    pub fn all<T: StoredResource>(&self) -> impl Iterator<Item = &T> {
        let (table, overlay) = (T::table(self.record()), T::overlay(&self.overlays));
        let kept = table.iter().filter(|(name, _)| !overlay.contains_key(*name)).map(|(_, versioned)| &versioned.value);
        kept.chain(overlay.values().flatten())
    }

    /// Those of a kind that the command has created or edited so far.
    pub fn edited<T: StoredResource>(&self) -> impl Iterator<Item = &T> {
        T::overlay(&self.overlays).values().flatten()
    }

    /// The names of those that the command has created, edited or removed so far.
    pub fn touched<T: StoredResource>(&self) -> impl Iterator<Item = &Name> {
        T::overlay(&self.overlays).keys()
    }

    pub fn count<T: StoredResource>(&self) -> usize {
        let table = T::table(self.record());
        let overlay = T::overlay(&self.overlays);
        let added = overlay.iter().filter(|(name, value)| value.is_some() && !table.contains_key(*name)).count();
        let removed = overlay.iter().filter(|(name, value)| value.is_none() && table.contains_key(*name)).count();
        table.len() + added - removed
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
        self.overlay_mut().insert(value.name().clone(), Some(value));
    }

    pub fn remove<T: StoredResource>(&mut self, name: &Name) {
        self.overlay_mut::<T>().insert(name.clone(), None);
    }

    /// A copy to change, made when it is first asked for.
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

    /// Checks an etag, and that there is such a resource.
    pub fn check_etag<T: StoredResource>(&self, name: &Name, if_match: Option<Revision>) -> Result<(), Rejection> {
        let not_found = || Rejection::NotFound { key: T::key(name), field: None };
        let present = T::table(self.record()).get(name).ok_or_else(not_found)?.modified;
        match if_match {
            Some(seen) if seen != present => Err(Rejection::StaleEtag { key: T::key(name), seen, present }),
            _ => Ok(()),
        }
    }

    fn overlay_mut<T: StoredResource>(&mut self) -> &mut Overlay<T> {
        T::overlay_mut(&mut self.overlays)
    }

    /// Names of the resources for which this is so, to edit them.
    pub fn names_where<T: StoredResource>(&self, wanted: impl Fn(&T) -> bool) -> Vec<Name> {
        self.all::<T>().filter(|it| wanted(it)).map(|it| it.name().clone()).collect()
    }

    /// Refuses to remove what others refer to, and names the first.
    pub fn check_unreferenced(
        &self,
        key: ResourceKey,
        mut users: impl Iterator<Item = String>,
    ) -> Result<(), Rejection> {
        match users.next() {
            None => Ok(()),
            Some(by) => Err(Rejection::Referenced { key, by, others: users.count() }),
        }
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
