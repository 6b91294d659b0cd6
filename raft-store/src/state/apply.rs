//! The only way to change a state: plan on a draft, then commit its changes.

use std::collections::{BTreeMap, VecDeque};

use imbl::OrdMap;
use twinrail_proto::domain::{MacAddress, Profile, Revision, UnixMillis, Wwn};

use super::draft::{Changes, Draft};
use super::identity::{Identity, Ledger};
use super::index::indexed_alike;
use super::limits::{MAX_REVOKED_KEYS, MAX_SPENT_TOKENS};
use super::outcome::{Applied, Audience, Outcome};
use super::record::{ClusterTiming, Versioned};
use super::stored_resource::{StoredResource, for_each_kind};
use super::{Command, Former, Operation, Rejection, State, Vocabulary, audit, operations, rules};

impl State {
    /// Applies one command, the log entry of this revision. A rejection changes nothing.
    pub fn apply(&mut self, revision: Revision, command: &Command) -> Outcome {
        self.apply_for(Audience::People, revision, command)
    }

    /// Like [`Self::apply`], but describes the effects only if `audience` needs them.
    pub fn apply_for(&mut self, audience: Audience, revision: Revision, command: &Command) -> Outcome {
        if command.operation == Operation::CorrectTime {
            self.correct_time(command.at);
        }
        if let Some(applied) = self.answered_before(command)? {
            return Ok(applied);
        }
        let described_for = if audit::names_fields(command) { Audience::People } else { audience };
        let changes = self.plan(described_for, revision, command)?;
        let mut applied = self.commit(command, changes);
        if described_for != audience {
            applied.effects.clear();
        }
        Ok(applied)
    }

    /// Returns what [`Self::apply`] would return now, without changing the state.
    pub fn preview(&self, command: &Command) -> Outcome {
        if let Some(applied) = self.answered_before(command)? {
            return Ok(applied);
        }
        let revision = self.record.revision;
        let Changes { events, effects, .. } = self.plan(Audience::People, Revision(revision.0 + 1), command)?;
        Ok(Applied { revision, replayed: false, events, effects })
    }

    fn plan(&self, audience: Audience, revision: Revision, command: &Command) -> Result<Changes, Rejection> {
        let mut draft = Draft::new(self, revision, command);
        operations::run(&mut draft, command)?;
        command.premise.iter().try_for_each(|premise| premise.check(&draft))?;
        draft.admit(&command.operation)?;
        draft.finish(audience)
    }

    /// Cannot fail: everything was checked on the draft.
    fn commit(&mut self, command: &Command, mut changes: Changes) -> Applied {
        self.end_quarantines(changes.at, &changes.macs_back, &changes.wwns_back);
        let had_qos = self.is_qos_active();
        self.commit_grace(&command.operation, command.rules, &changes);
        if command.rules >= rules::POOL_HISTORY {
            self.record.remember_released(&changes);
        }
        if self.is_raised_to(Vocabulary::RELEASE_0_6, &command.operation) {
            self.record.retire_earlier_wwns();
        }
        if let Operation::ReleasePool { pool } = &command.operation {
            self.record.release_wwns(pool);
        }
        self.index_profiles(&changes);
        for_each_kind!(T => self.commit_table::<T>(&mut changes));
        self.commit_qos(&mut changes, had_qos);
        self.begin_quarantines(&changes);
        self.follow_rename(&changes);
        let record = &mut self.record;
        record.revision = changes.revision;
        record.last_at = changes.at;
        record.last_adapter = changes.last_adapter;
        record.retired_directors.extend(changes.extras.retired_director);
        push(&mut record.revoked_keys, changes.extras.revoked_key, MAX_REVOKED_KEYS);
        push(&mut record.spent_tokens, changes.extras.spent_token, MAX_SPENT_TOKENS);
        self.note(command, &changes);
        self.commit_problems(command);
        self.commit_tasks(command, &changes.events);
        self.commit_storage_tasks(command, changes.extras.storage_goal.take(), changes.extras.ended_task.take());
        if let Some(storage) = changes.extras.storage.take() {
            self.record.storage = storage;
        }
        self.commit_ca_change(command);
        self.commit_sources(&command.operation, &changes.events);
        if changes.extras.cluster.is_some() {
            self.record.cluster = changes.extras.cluster.take();
            self.record.founded_at = Some(changes.at);
        }
        if let Some(now) = changes.extras.timing {
            let before = self.record.timing.map(|it| it.now);
            self.record.timing = Some(ClusterTiming { now, before, changed_at: changes.at });
        }
        self.record.server_lost_after_ms = changes.extras.server_lost_after_ms.or(self.record.server_lost_after_ms);
        if let Operation::Outrun { revision, .. } = command.operation
            && revision > self.told_revision()
        {
            self.tell_more_than(revision);
        }
        if let Operation::Finalize { level, .. } = command.operation {
            self.record.level = self.record.level.max(Some(level));
        }
        if let Operation::StopAwaiting { server } = &command.operation {
            self.record.awaited_servers.retain(|it| server.as_ref().is_some_and(|server| server != it));
        }
        self.remember(command, &changes);
        let Changes { revision, events, effects, .. } = changes;
        Applied { revision, replayed: false, events, effects }
    }

    /// Whether the operation finalises the upgrade to this level.
    pub(super) fn is_raised_to(&self, wanted: Vocabulary, operation: &Operation) -> bool {
        self.level() < wanted && matches!(operation, Operation::Finalize { level, .. } if Vocabulary(*level) >= wanted)
    }

    /// Must run while the table still has the old profiles. All old versions are removed from the index before any new
    /// one is added, so the order of the profiles does not matter.
    fn index_profiles(&mut self, changes: &Changes) {
        let profiles = &self.record.profiles;
        let changed = Profile::overlay(&changes.overlays).iter().map(|(name, after)| {
            let before = profiles.get(name).map(|versioned| &versioned.value);
            (before, after.as_ref())
        });
        let to_index: Vec<(Option<&Profile>, Option<&Profile>)> = changed
            .filter(|change| !matches!(change, (Some(before), Some(after)) if indexed_alike(before, after)))
            .collect();
        to_index.iter().filter_map(|(before, _)| *before).for_each(|before| self.index.forget(before));
        to_index.iter().filter_map(|(_, after)| *after).for_each(|after| self.index.learn(after));
    }

    fn commit_table<T: StoredResource>(&mut self, changes: &mut Changes) {
        let (revision, at) = (changes.revision, changes.at);
        let table = T::table_mut(&mut self.record);
        for (name, after) in std::mem::take(T::overlay_mut(&mut changes.overlays)) {
            let Some(value) = after else {
                table.remove(&name);
                continue;
            };
            let (created, created_at) = table.get(&name).map_or((revision, at), |old| (old.created, old.created_at));
            table.insert(name, Versioned { value, created, modified: revision, created_at, modified_at: at }.into());
        }
    }

    /// Ends the quarantines that have expired, and those of the reclaimed identities `macs_back` and `wwns_back`.
    pub(super) fn end_quarantines(&mut self, now: UnixMillis, macs_back: &[MacAddress], wwns_back: &[Wwn]) {
        let (macs, wwns) = self.quarantines();
        macs.end(now, macs_back);
        wwns.end(now, wwns_back);
    }

    fn begin_quarantines(&mut self, changes: &Changes) {
        let (macs, wwns) = self.quarantines();
        macs.begin(changes.at, &changes.released.macs);
        wwns.begin(changes.at, &changes.released.wwns);
    }

    /// Updates the cluster's stop, and the previous owners of quarantined identities, after a profile or a SAN was renamed.
    fn follow_rename(&mut self, changes: &Changes) {
        if let Some((from, to)) = &changes.extras.renamed_profile {
            self.rename_spared(from, to);
            let (from, to) = (format!("{}/", Profile::key(from)), format!("{}/", Profile::key(to)));
            let (macs, wwns) = self.quarantines();
            macs.rename(&from, &to);
            wwns.rename(&from, &to);
        }
        if let Some((from, to)) = &changes.extras.renamed_san {
            let on_it =
                self.record.former_wwns.iter_mut().map(|(_, former)| former).filter(|it| it.san.as_ref() == Some(from));
            on_it.for_each(|it| it.san = Some(to.clone()));
        }
    }

    fn quarantines(&mut self) -> (Quarantine<'_, MacAddress>, Quarantine<'_, Wwn>) {
        let Self { record, index } = self;
        (
            Quarantine {
                until: &mut record.quarantined_macs,
                former: &mut record.former_macs,
                ledger: &mut index.macs,
            },
            Quarantine {
                until: &mut record.quarantined_wwns,
                former: &mut record.former_wwns,
                ledger: &mut index.wwns,
            },
        )
    }
}

/// Appends to a ring buffer, and drops the oldest entries beyond `most`.
fn push<T>(ring: &mut VecDeque<T>, entry: Option<T>, most: usize) {
    ring.extend(entry);
    ring.drain(..ring.len().saturating_sub(most));
}

/// The quarantined identities of one kind: the stored maps, and their index.
struct Quarantine<'a, I> {
    until: &'a mut OrdMap<I, UnixMillis>,
    former: &'a mut OrdMap<I, Former>,
    ledger: &'a mut Ledger,
}

impl<I: Identity> Quarantine<'_, I> {
    /// Ends the quarantines that have expired, and those of the reclaimed identities in `back`.
    fn end(self, now: UnixMillis, back: &[I]) {
        let returned: Vec<I> = self.ledger.returned(now).map(I::from_number).chain(back.iter().copied()).collect();
        for identity in returned {
            if let Some(until) = self.until.remove(&identity) {
                self.ledger.wake(identity, until);
            }
            if let Some(former) = self.former.remove(&identity) {
                self.ledger.forget_former(identity, &former);
            }
        }
    }

    fn rename(self, from: &str, to: &str) {
        for (&identity, former) in self.former.iter_mut() {
            if let Some(adapter) = former.adapter.strip_prefix(from).map(|rest| format!("{to}{rest}")) {
                self.ledger.forget_former(identity, former);
                former.adapter = adapter;
                self.ledger.remember(identity, former);
            }
        }
    }

    fn begin(self, now: UnixMillis, released: &BTreeMap<I, (UnixMillis, Former)>) {
        for (&identity, (until, former)) in released.iter().filter(|(_, (until, _))| *until > now) {
            self.until.insert(identity, *until);
            self.ledger.rest(identity, *until);
            self.former.insert(identity, former.clone());
            self.ledger.remember(identity, former);
        }
    }
}
