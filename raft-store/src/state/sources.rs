//! Which sources, such as cluster files, have listed which resources. A source prunes only what is its own.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{Name, ResourceKey};

use super::batch::is_configuration;
use super::limits::MAX_SOURCES;
use super::record::Source;
use super::references::references;
use super::stored_resource::{StoredResource, for_each_kind};
use super::{Batch, Change, Event, Operation, State, Vocabulary};

/// Why pruning leaves a resource that the source does not list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kept {
    OtherSource(String),
    InUse,
    NoSource,
    NotPermitted,
}

impl State {
    /// The resources that the batch deletes unless they are in use.
    pub(super) fn prunable(&self, batch: &Batch) -> BTreeSet<ResourceKey> {
        let may_prune = |key: &&ResourceKey| batch.prune.as_ref().is_some_and(|kinds| kinds.contains(&key.kind));
        let own = self.dropped(batch).filter(may_prune).filter(|key| self.other_source(batch, key).is_none());
        own.cloned().collect()
    }

    /// The resources that are neither listed nor deleted by the batch, whose preview has these events.
    pub fn kept_by(&self, batch: &Batch, events: &[Event]) -> BTreeMap<ResourceKey, Kept> {
        let mut unlisted = BTreeSet::new();
        for_each_kind!(T => unlisted.extend(T::table(&self.record).keys().map(T::key)));
        unlisted.retain(|key| is_configuration(key.kind) && !batch.listed.contains(key));
        for event in events.iter().filter(|event| event.change == Change::Deleted) {
            unlisted.remove(&event.key);
        }
        let used: BTreeSet<ResourceKey> = references(&self.record).map(|reference| reference.target()).collect();
        let dropped: BTreeSet<&ResourceKey> = self.dropped(batch).collect();
        let prunable = self.prunable(batch);
        let cause = |key: &ResourceKey| match self.other_source(batch, key) {
            Some(source) => Kept::OtherSource(source.clone()),
            None if used.contains(key) || prunable.contains(key) => Kept::InUse,
            None if dropped.contains(key) => Kept::NotPermitted,
            None => Kept::NoSource,
        };
        unlisted.into_iter().map(|key| (key.clone(), cause(&key))).collect()
    }

    /// Whether a batch without operations would prune something, or change the record of its source. A preview does not
    /// show that record.
    pub fn is_changed_by_source(&self, batch: &Batch, is_preview: bool) -> bool {
        let known = self.record.sources.get(&batch.source).map(|source| &source.resources);
        let lists_more = !batch.listed.iter().all(|key| known.is_some_and(|known| known.contains(key)));
        let is_recorded = !is_preview && !batch.source.is_empty() && self.level() >= Vocabulary::RELEASE_0_6;
        !self.prunable(batch).is_empty() || is_recorded && (lists_more || self.given_up(batch).next().is_some())
    }

    /// Runs after the tables are committed. A renamed resource belongs to no source.
    pub(super) fn commit_sources(&mut self, operation: &Operation, events: &[Event]) {
        if let Some(batch) = operation.batch().filter(|batch| !batch.source.is_empty()) {
            let given_up: Vec<ResourceKey> = self.given_up(batch).cloned().collect();
            let listed: Vec<ResourceKey> = batch.listed.iter().filter(|key| self.has(key)).cloned().collect();
            let source = self.record.sources.entry(batch.source.clone()).or_default();
            source.revision = self.record.revision;
            source.resources.extend(listed);
            given_up.iter().for_each(|key| _ = source.resources.remove(key));
        }
        let sources = &mut self.record.sources;
        for event in events.iter().filter(|event| event.change == Change::Deleted) {
            sources.values_mut().for_each(|source| _ = source.resources.remove(&event.key));
        }
        if sources.values().any(|source| source.resources.is_empty()) {
            sources.retain(|_, source| !source.resources.is_empty());
        }
        if sources.len() > MAX_SOURCES {
            // A source that is named after its path gets a new name on each machine that applies it.
            let rank = |(name, source): &(&String, &Source)| (Name::new(name.as_str()).is_ok(), source.revision);
            let oldest = sources.iter().min_by_key(rank).map(|(name, _)| name.clone());
            sources.remove(&oldest.unwrap_or_default());
        }
    }

    /// What the source has listed before, and does not list now.
    fn dropped(&self, batch: &Batch) -> impl Iterator<Item = &ResourceKey> {
        let own = self.record.sources.get(&batch.source).into_iter().flat_map(|source| &source.resources);
        own.filter(|key| !batch.listed.contains(key))
    }

    /// What pruning leaves to other sources, so that the last of them can delete it.
    fn given_up(&self, batch: &Batch) -> impl Iterator<Item = &ResourceKey> {
        self.dropped(batch).filter(|key| batch.prune.is_some() && self.other_source(batch, key).is_some())
    }

    /// Another source that has listed the resource.
    pub fn other_source(&self, batch: &Batch, key: &ResourceKey) -> Option<&String> {
        let mut others = self.record.sources.iter().filter(|(name, _)| **name != batch.source);
        others.find(|(_, source)| source.resources.contains(key)).map(|(name, _)| name)
    }

    pub(super) fn has(&self, key: &ResourceKey) -> bool {
        let mut found = false;
        for_each_kind!(T => found |= key.kind == T::KIND && T::table(&self.record).contains_key(&key.name));
        found
    }
}
