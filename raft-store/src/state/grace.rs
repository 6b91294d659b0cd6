//! The quorum grace: its setting, and what each director may still believe it to be.
//!
//! A director that is cut off keeps the state that it had, so a lower grace counts for it only once it is known to have
//! applied the change. An operator's confirmation that a machine is off ends the uncertainty at once. The leader removes
//! both kinds of record with [`Operation::SettleGrace`].

use std::collections::BTreeMap;

use twinrail_proto::domain::{
    AdminState, ClusterGrace, Director, DirectorId, DirectorRole, Name, Profile, QuorumGrace, ResourceKey,
    ResourceKind, Revision, Server,
};

use super::draft::Changes;
use super::record::{FormerGrace, GraceRecord};
use super::stored_resource::StoredResource;
use super::{Operation, State, Vocabulary, rules};

/// Fewer directors have no quorum without one of them.
const DIRECTORS_TO_LOSE_ONE: usize = 3;

/// A drained director or a witness has no grace, so that it can be stopped or removed without a confirmation.
fn has_grace(director: &Director) -> bool {
    director.admin_state == AdminState::Enabled && director.role != DirectorRole::Witness
}

impl State {
    /// The cluster's setting.
    pub fn quorum_grace(&self) -> QuorumGrace {
        self.record.grace.cluster
    }

    pub fn cluster_grace(&self) -> ClusterGrace {
        ClusterGrace { grace: self.quorum_grace(), includes_protected: self.record.grace.includes_protected }
    }

    /// What [`Self::cluster_grace`] would be with another setting.
    pub fn cluster_grace_with(&self, grace: QuorumGrace) -> ClusterGrace {
        let is_small = self.level() >= Vocabulary::RELEASE_0_6 && self.directors().len() < DIRECTORS_TO_LOSE_ONE;
        ClusterGrace { grace, includes_protected: is_small }
    }

    pub fn grace_of(&self, profile: &Profile) -> QuorumGrace {
        profile.application.quorum_grace(self.cluster_grace())
    }

    /// The longest grace of the cluster or of a deployed profile.
    pub fn longest_grace(&self) -> QuorumGrace {
        let deployed = self.profiles().values().filter(|profile| profile.value.binding.is_some());
        deployed.map(|profile| self.grace_of(&profile.value)).fold(self.quorum_grace(), Ord::max)
    }

    /// The part of `grace` that a director with this state may use.
    pub fn grace_at(&self, director: &Director, grace: QuorumGrace) -> QuorumGrace {
        let is_off = self.record.grace.directors_off.contains_key(&director.id);
        if has_grace(director) && !is_off { grace } else { QuorumGrace::NONE }
    }

    /// Like [`Self::grace_at`], but for a director that may have an older state, and for any profile.
    pub fn possible_grace_at(&self, director: &Director, grace: QuorumGrace) -> QuorumGrace {
        self.grace_at(director, grace).max(self.former_grace(director).unwrap_or_default().grace)
    }

    /// The longest grace that a director may be using for this profile, if it has an older state.
    pub fn possible_grace_for(&self, director: &Director, profile: &Profile) -> QuorumGrace {
        let of_director = self.former_grace(director).unwrap_or_default().grace;
        let former = match &self.record.grace.former_of_profiles {
            Some(profiles) => profiles.get(&profile.name).copied().unwrap_or_default().min(of_director),
            None => of_director,
        };
        self.grace_at(director, self.grace_of(profile)).max(former)
    }

    /// The same for any director.
    pub fn possible_grace(&self, profile: &Profile) -> QuorumGrace {
        let at_each = self.directors().values().map(|director| self.possible_grace_for(&director.value, profile));
        at_each.max().unwrap_or_default()
    }

    pub fn former_grace(&self, director: &Director) -> Option<FormerGrace> {
        self.record.grace.former.get(&director.id).copied()
    }

    /// The longest earlier lease that a director may still be using for its server leases.
    pub fn former_lease_ms(&self) -> Option<u64> {
        self.record.grace.former.values().map(|former| former.lease_ms).max().filter(|lease_ms| *lease_ms > 0)
    }

    /// The revision at which an operator confirmed that the director is off, unless it has returned since.
    pub fn director_off_since(&self, director: &Director) -> Option<Revision> {
        self.record.grace.directors_off.get(&director.id).copied()
    }

    /// The same for servers.
    pub fn servers_off(&self) -> &BTreeMap<Name, Revision> {
        &self.record.grace.servers_off
    }

    /// Changes whenever one of the results above does without an event.
    pub fn grace_revision(&self) -> Revision {
        self.record.grace.revision
    }

    /// The directors other than `own` that may be serving profiles without a quorum.
    pub fn others_with_grace(&self, own: DirectorId) -> Vec<Name> {
        let longest = self.longest_grace();
        let others = self.directors().values().map(|director| &director.value).filter(|director| director.id != own);
        let with_grace = others.filter(|director| !self.possible_grace_at(director, longest).is_none());
        with_grace.map(|director| director.name.clone()).collect()
    }

    /// Records the confirmation that a recovery or a restore has required.
    pub(crate) fn confirm_others_off(&mut self, own: DirectorId) {
        for name in self.others_with_grace(own) {
            self.confirm_off(&Director::key(&name), self.revision());
        }
    }

    /// Must run before the tables and the timing are changed.
    pub(super) fn commit_grace(&mut self, operation: &Operation, rules: u8, changes: &Changes) {
        let before = self.record.grace.clone();
        let next = self.next_cluster_grace(operation, rules, changes);
        self.note_reductions(changes, next);
        if self.record.grace.former != before.former {
            let known =
                if before.former.is_empty() { Some(BTreeMap::new()) } else { before.former_of_profiles.clone() };
            let known = known.filter(|_| rules >= rules::FORMER_GRACE_BY_PROFILE);
            self.record.grace.former_of_profiles = known.map(|known| self.with_reduced_profiles(known, changes, next));
        }
        self.record.grace.cluster = next.grace;
        self.record.grace.includes_protected = next.includes_protected;
        match operation {
            Operation::ConfirmOff { machine } => self.confirm_off(machine, changes.revision),
            Operation::SettleGrace { directors, servers } => self.record.grace.settle(directors, servers),
            Operation::CompleteRelease { profile, from, .. } if self.is_last_on_former_machine(profile, from) => {
                self.record.grace.servers_off.remove(from);
            }
            _ => {}
        }
        let record = &mut self.record.grace;
        if let Some(removed) = changes.extras.retired_director {
            record.former.remove(&removed);
            record.directors_off.remove(&removed);
        }
        let servers = Server::overlay(&changes.overlays);
        record.servers_off.retain(|name, _| !matches!(servers.get(name), Some(None)));
        record.follow_profiles(changes);
        if *record != before {
            record.revision = changes.revision;
        }
    }

    fn next_cluster_grace(&self, operation: &Operation, rules: u8, changes: &Changes) -> ClusterGrace {
        let grace = changes.extras.quorum_grace.unwrap_or(self.quorum_grace());
        if rules < rules::GRACE_OF_SMALL_CLUSTERS && !self.is_raised_to(Vocabulary::RELEASE_0_6, operation) {
            return ClusterGrace { grace, ..self.cluster_grace() };
        }
        let edited = Director::overlay(&changes.overlays);
        let unedited = self.directors().keys().filter(|name| !edited.contains_key(*name));
        let directors = unedited.count() + edited.values().flatten().count();
        ClusterGrace { grace, includes_protected: directors < DIRECTORS_TO_LOSE_ONE && !grace.is_none() }
    }

    /// The confirmation for a replaced machine ends with its last release, so that it never counts for the new machine.
    fn is_last_on_former_machine(&self, profile: &Name, server: &Name) -> bool {
        let is_there =
            |profile: &&Profile| profile.binding.as_ref().is_some_and(|binding| binding.former_machine.is_some());
        self.profiles_on(server).filter(is_there).map(|profile| &profile.name).eq([profile])
    }

    fn note_reductions(&mut self, changes: &Changes, next: ClusterGrace) {
        let lease_ms = self.timing().unwrap_or_default().lease_ms;
        let is_lease_shortened = self.shortens_lease(changes);
        let reduced = if is_lease_shortened { self.longest_grace() } else { self.longest_reduced(changes, next) };
        let edited = Director::overlay(&changes.overlays);
        if reduced.is_none() && edited.is_empty() {
            return;
        }
        let mut reductions = Vec::new();
        for (name, director) in self.directors() {
            let loses_all = matches!(edited.get(name), Some(Some(after)) if !has_grace(after));
            let grace = self.grace_at(&director.value, if loses_all { self.longest_grace() } else { reduced });
            reductions.extend((!grace.is_none()).then_some((director.value.id, grace)));
        }
        for (director, grace) in reductions {
            let former = self.record.grace.former.entry(director).or_default();
            former.grace = former.grace.max(grace);
            former.lease_ms = former.lease_ms.max(if is_lease_shortened { lease_ms } else { 0 });
            former.revision = changes.revision;
        }
    }

    /// Adds the present grace of each deployed profile that a reduction affects. A change of a director or of the lease
    /// affects all.
    fn with_reduced_profiles(
        &self,
        mut former: BTreeMap<Name, QuorumGrace>,
        changes: &Changes,
        next: ClusterGrace,
    ) -> BTreeMap<Name, QuorumGrace> {
        let affects_all = self.shortens_lease(changes) || !Director::overlay(&changes.overlays).is_empty();
        let edited = Profile::overlay(&changes.overlays);
        for profile in self.profiles().values().map(|stored| &stored.value).filter(|profile| profile.binding.is_some())
        {
            let before = self.grace_of(profile);
            let after = edited.get(&profile.name).and_then(Option::as_ref).unwrap_or(profile);
            if !before.is_none() && (affects_all || after.application.quorum_grace(next) < before) {
                let longest = former.entry(profile.name.clone()).or_default();
                *longest = before.max(*longest);
            }
        }
        former
    }

    fn shortens_lease(&self, changes: &Changes) -> bool {
        changes.extras.timing.is_some_and(|timing| timing.lease_ms < self.timing().unwrap_or_default().lease_ms)
    }

    /// The longest grace, of the cluster or of a deployed profile, that a command reduces.
    fn longest_reduced(&self, changes: &Changes, next: ClusterGrace) -> QuorumGrace {
        let excludes_protected = self.record.grace.includes_protected && !next.includes_protected;
        let of_cluster = (self.quorum_grace(), if excludes_protected { QuorumGrace::NONE } else { next.grace });
        let of_profiles = Profile::overlay(&changes.overlays).iter().filter_map(|(name, after)| {
            let before = self.profiles().get(name).filter(|before| before.value.binding.is_some())?;
            Some((self.grace_of(&before.value), self.grace_of(after.as_ref()?)))
        });
        let reduced = of_profiles.chain([of_cluster]).filter(|(before, after)| after < before);
        reduced.map(|(before, _)| before).max().unwrap_or_default()
    }

    fn confirm_off(&mut self, machine: &ResourceKey, revision: Revision) {
        let record = &mut self.record;
        if machine.kind == ResourceKind::Server {
            record.grace.servers_off.insert(machine.name.clone(), revision);
        } else if let Some(director) = record.directors.get(&machine.name) {
            record.grace.directors_off.insert(director.value.id, revision);
            record.grace.former.remove(&director.value.id);
        }
    }
}

impl GraceRecord {
    /// Applies renames and deletions to the list of profiles, which ends with the last former grace.
    fn follow_profiles(&mut self, changes: &Changes) {
        self.former_of_profiles.take_if(|_| self.former.is_empty());
        let Some(profiles) = &mut self.former_of_profiles else { return };
        if let Some((from, to)) = &changes.extras.renamed_profile
            && let Some(grace) = profiles.remove(from)
        {
            profiles.insert(to.clone(), grace);
        }
        for (name, _) in Profile::overlay(&changes.overlays).iter().filter(|(_, after)| after.is_none()) {
            profiles.remove(name);
        }
    }

    fn settle(&mut self, directors: &[(DirectorId, Revision)], servers: &[(Name, Revision)]) {
        for (director, known) in directors {
            self.former.retain(|id, former| id != director || former.revision > *known);
            self.directors_off.retain(|id, since| id != director || *since > *known);
        }
        self.servers_off.retain(|name, since| !servers.contains(&(name.clone(), *since)));
    }
}
