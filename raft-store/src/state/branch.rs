//! Branches: clusters made from the store of one stopped director by `twinrail cluster recover` and `restore`.
//!
//! ```text
//!   ──1──2──3──4──5──6──7──▶      the former cluster, if enough of its directors are left to continue
//!            └──recover──▶ …      a branch, starting from revision 3
//! ```
//!
//! Two branches are two clusters: their directors never vote for, follow or replicate to each other. A director
//! switches to another branch by adopting that branch's whole state, and only if no change made by a user is lost
//! ([`State::would_lose`]).

use std::collections::BTreeSet;

use twinrail_proto::domain::{AdapterId, DirectorId, Name, Profile, Revision, UnixMillis};

use super::index::Index;
use super::limits::MAX_AUDIT_ENTRIES;
use super::{AuditEntry, Branch, State};

/// How far a new branch advances revisions, epochs and Raft terms at least. It is more than the number of changes or
/// elections that the former cluster can have had after the last known change.
pub const AHEAD: u64 = 1_000_000;
/// How many adapter IDs a new branch skips at least. It is more than the number of adapters that can have been created
/// since the surviving store or the backup was written.
pub(super) const UNKNOWN_ADAPTERS: u32 = 100_000;
/// Over a long time, a cluster creates at most one adapter in this many microseconds. This lets a branch derive its
/// first adapter ID from the clock.
const ADAPTER_EVERY: u64 = 250_000;

impl State {
    /// All branches since the cluster was bootstrapped, oldest first.
    pub fn branches(&self) -> &[Branch] {
        &self.record.branches
    }

    /// The ID of the current branch, or 0 if the cluster was never recovered or restored.
    pub fn branch(&self) -> u64 {
        self.record.branches.last().map_or(0, |it| it.id)
    }

    /// The IDs of removed directors, which are never reused.
    pub fn removed_directors(&self) -> impl Iterator<Item = DirectorId> {
        self.record.retired_directors.iter().copied()
    }

    /// Whether this state has a user's change that a cluster with the branches `theirs` lacks.
    pub fn would_lose(&self, theirs: &[Branch]) -> bool {
        let ours = &self.record.branches;
        let common = ours.iter().zip(theirs).take_while(|(ours, theirs)| ours.id == theirs.id).count();
        let newest = self.newest_of_people();
        [ours.get(common), theirs.get(common)].into_iter().flatten().any(|it| newest > it.from)
    }

    /// Like [`Self::would_lose`], but with the other cluster's whole state, so it also detects divergence within one
    /// branch. That happens when a director runs alone from a copy of its store that dates from when it was the only
    /// voter.
    pub fn would_lose_to(&self, theirs: &State) -> bool {
        self.would_lose(theirs.branches()) || !theirs.has_newest_of(self)
    }

    /// Whether this state also has the newest change that a user made in `other`.
    fn has_newest_of(&self, other: &State) -> bool {
        let corrected = |own: &AuditEntry| AuditEntry { at: other.corrected(own), ..own.clone() };
        other.by_people().is_none_or(|it| match self.noted(it.revision) {
            Some(own) => corrected(own) == AuditEntry { at: self.corrected(it), ..it.clone() },
            None => self.may_have_forgotten(it.revision, it.at) && self.answered_as(other, it.revision),
        })
    }

    /// Whether both states have the same request ID at this revision, or this state no longer stores that response.
    /// Responses are kept for longer than audit entries.
    fn answered_as(&self, other: &State, revision: Revision) -> bool {
        let request = |state: &State| state.record.answers.get(&revision).map(|it| it.request_id.clone());
        let forgotten = self.record.answers.get_min().is_none_or(|(oldest, _)| *oldest > revision);
        forgotten || request(self) == request(other)
    }

    /// The revision and time of the newest audit entry, whether a user or a machine made the change.
    pub fn newest_change(&self) -> Option<(Revision, UnixMillis)> {
        self.record.audit.back().map(|it| (it.revision, it.at))
    }

    /// Whether this state has the change with this revision and time, as far as the audit trail can tell.
    pub fn has_change(&self, revision: Revision, at: UnixMillis) -> bool {
        match self.noted(revision) {
            Some(own) => own.at == self.corrected_at(revision, at),
            None => self.may_have_forgotten(revision, at),
        }
    }

    fn noted(&self, revision: Revision) -> Option<&AuditEntry> {
        let audit = &self.record.audit;
        audit.binary_search_by_key(&revision, |it| it.revision).ok().map(|index| &*audit[index])
    }

    fn corrected(&self, entry: &AuditEntry) -> UnixMillis {
        self.corrected_at(entry.revision, entry.at)
    }

    /// The time that this audit trail would show for a change made at `at`. A time correction also rewrites earlier
    /// audit entries, but a director that missed the correction still has the original time.
    fn corrected_at(&self, revision: Revision, at: UnixMillis) -> UnixMillis {
        let since = self.record.audit.iter().rev().take_while(|it| it.revision > revision);
        since.filter(|it| it.corrects_time()).map(|it| it.at).fold(at, UnixMillis::min)
    }

    /// Whether the change may have been dropped from the audit trail: neither its revision nor its time is later than
    /// the oldest entry.
    fn may_have_forgotten(&self, revision: Revision, at: UnixMillis) -> bool {
        let oldest = self.record.audit.front();
        oldest.is_some_and(|it| it.revision > revision && self.corrected_at(revision, at) <= it.at)
    }

    /// The revision of the newest change by a user. If the audit trail is full and has none, that of its oldest entry.
    fn newest_of_people(&self) -> Revision {
        let audit = &self.record.audit;
        let oldest = self.audit().next().filter(|_| audit.len() >= MAX_AUDIT_ENTRIES);
        self.by_people().or(oldest).map_or(Revision(0), |it| it.revision)
    }

    fn by_people(&self) -> Option<&AuditEntry> {
        self.audit().rev().find(|it| !self.is_of_a_machine(it))
    }

    /// Whether the entry is not a user's change: a director's own change, a server attaching, or a refused call. A user
    /// can choose any actor name, so the prefix alone does not prove it.
    pub fn is_of_a_machine(&self, entry: &AuditEntry) -> bool {
        let named = |it: &str| Name::new(it).is_ok_and(|it| self.record.directors.contains_key(&it));
        let by_director = entry.actor.strip_prefix("director ").is_some_and(named);
        by_director || entry.is_refusal() || entry.actor.starts_with("server ") && entry.summary.starts_with("attach ")
    }

    /// Starts a new branch on the director `own`. The other directors may rejoin with new stores. Every epoch is raised
    /// above any that a lost store can have had, because machines refuse epochs older than those they have seen.
    /// `ahead` must be greater than for any earlier branch.
    pub(crate) fn branch_off(&mut self, own: &Name, store_id: &str, id: u64, ahead: u64) {
        self.cancel_tasks();
        self.forget_storage_jobs();
        let from = self.record.revision;
        self.record.branches.push(Branch { id, from });
        // The revision must advance too, because a deleted adapter that is recreated takes it as its first epoch.
        self.record.revision.0 = further(from.0, ahead);
        // Servers remember adapters by ID, so a branch must not reuse an ID of an earlier branch, whichever store or
        // backup it starts from.
        let unknown = self.record.last_adapter.0.saturating_add(UNKNOWN_ADAPTERS);
        self.record.last_adapter = AdapterId(unknown.max(u32::try_from(ahead / ADAPTER_EVERY).unwrap_or(0)));
        for (name, director) in &mut self.record.directors {
            director.value.store_id = (name == own).then(|| store_id.to_owned());
        }
        // This includes adapters that were never served: the former cluster may have served them since.
        for (_, profile) in &mut self.record.profiles {
            profile.value.homes_mut().for_each(|(_, home)| home.epoch.0 = further(home.epoch.0, ahead));
            // The former cluster may have cancelled a pending move since.
            profile.value.binding.iter_mut().for_each(|binding| binding.pending = None);
            profile.value.last_move.take_if(|it| it.is_unfinished());
        }
        self.index = Index::build(&self.record);
        let claimed = self.record.servers.values().filter(|it| it.value.machine_id.is_some());
        self.record.awaited_servers = BTreeSet::from_iter(claimed.map(|it| it.value.name.clone())).into();
        // The servers' reports are recorded by operations of 0.3.
        self.record.level = self.record.level.max(Some(super::Vocabulary::RELEASE_0_3.0));
    }

    /// The servers whose reports a restored or recovered cluster awaits. Until all have reported, no server gets an
    /// assignment: a profile may be running on another server than the state says.
    pub fn awaited_servers(&self) -> &BTreeSet<Name> {
        &self.record.awaited_servers
    }

    /// Whether a binding that began at `since` was lost in the last restore or recovery, and is newer than the one
    /// here.
    pub fn has_lost_binding(&self, profile: &Profile, since: Revision) -> bool {
        let after_branch = self.record.branches.last().is_some_and(|it| since > it.from);
        let is_newer = profile.binding.as_ref().is_none_or(|it| it.since < Some(since));
        // Only the target of a live move that has switched reports the revision of the preparation.
        after_branch && is_newer || profile.prepared().is_some_and(|it| it.since == since)
    }

    /// The revision that is sent to servers: the state's revision plus the offset from `Operation::Outrun`.
    pub fn told_revision(&self) -> Revision {
        Revision(self.record.revision.0.saturating_add(self.record.told_ahead))
    }

    pub(super) fn tell_more_than(&mut self, revision: Revision) {
        let missing = revision.0.saturating_sub(self.record.revision.0).saturating_add(AHEAD);
        self.record.told_ahead = self.record.told_ahead.max(missing);
    }
}

/// The value at which a counter (revision, epoch, term or log index) continues in a new branch.
pub fn further(number: u64, ahead: u64) -> u64 {
    number.saturating_add(AHEAD).max(ahead)
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use twinrail_proto::domain::{
        AdminState, Director, DirectorId, DirectorRole, MacAddress, Pool, PoolRanges, RailAddresses,
    };

    use super::*;
    use crate::state::record::Answer;
    use crate::state::{Command, Operation, RequestId, Versioned};

    fn director() -> Director {
        let rails = RailAddresses { a: Ipv4Addr::LOCALHOST.into(), b: Ipv4Addr::LOCALHOST.into() };
        let (role, admin_state) = (DirectorRole::Active, AdminState::Enabled);
        let (name, id) = (Name::new("d").unwrap(), DirectorId(1));
        Director {
            name,
            id,
            role,
            admin_state,
            rails,
            api_address: String::new(),
            store_id: None,
            server: None,
            labels: Default::default(),
            rail_mbps: None,
            description: Default::default(),
        }
    }

    fn by(actor: &str, at: UnixMillis, operation: Operation) -> Command {
        Command { request_id: None, at, actor: actor.to_owned(), intent: 0, rules: 0, operation, premise: None }
    }

    /// A state with these branches (ID, from) and these changes (revision, actor).
    fn state(branches: &[(u64, u64)], changes: &[(u64, &str)]) -> State {
        let mut state = State::default();
        for name in ["d1", "d2"].map(|it| Name::new(it).unwrap()) {
            let director = Director { name: name.clone(), ..director() };
            let value = Versioned {
                value: director,
                created: Revision(1),
                modified: Revision(1),
                created_at: 1,
                modified_at: 1,
            };
            state.record.directors.insert(name, value.into());
        }
        for &(revision, actor) in changes {
            let first = MacAddress::from_u64(0x0200_0000_0000 + revision).unwrap();
            let ranges = PoolRanges::Mac(vec![(first, first)]);
            let name = Name::new(format!("p{revision}")).unwrap();
            let operation =
                Operation::CreatePool(Pool { name, ranges, quarantine_seconds: 1, description: Default::default() });
            state.apply(Revision(revision), &by(actor, 1, operation)).unwrap();
        }
        state.record.branches = branches.iter().map(|&(id, from)| Branch { id, from: Revision(from) }).collect();
        state
    }

    #[test]
    fn what_people_changed_since_the_branches_parted_would_be_lost() {
        let branches = |all: &[(u64, u64)]| state(all, &[]).record.branches;
        for (ours, changes, theirs, lost) in [
            (&[][..], &[(3, "root@a")][..], &[][..], false),
            (&[], &[(3, "root@a")], &[(1, 3)], false),
            (&[], &[(3, "root@a"), (4, "director d2")], &[(1, 3)], false),
            (&[], &[(3, "root@a"), (4, "director of IT")], &[(1, 3)], true),
            (&[], &[(3, "root@a"), (4, "server team")], &[(1, 3)], true),
            (&[], &[(3, "root@a"), (4, "root@a")], &[(1, 3)], true),
            (&[(1, 3)], &[(3, "root@a"), (900, "director d1")], &[], false),
            (&[(1, 3)], &[(3, "root@a"), (900, "root@a")], &[], true),
            (&[(1, 3)], &[(3, "root@a"), (900, "root@a")], &[(1, 3)], false),
            (&[(1, 3)], &[(3, "root@a"), (900, "root@a")], &[(1, 3), (2, 900)], false),
            (&[(1, 3)], &[(3, "root@a")], &[(2, 2)], true),
            (&[(1, 3)], &[(3, "root@a")], &[(2, 3)], false),
        ] {
            assert_eq!(state(ours, changes).would_lose(&branches(theirs)), lost, "{ours:?} {changes:?} {theirs:?}");
        }
    }

    #[test]
    fn in_one_branch_a_change_that_only_one_side_has_would_be_lost() {
        let common = (3, "root@a");
        for (ours, theirs, lost) in [
            (&[common][..], &[common, (4, "root@b")][..], false),
            (&[common, (4, "director d2")], &[common, (5, "root@b")], false),
            (&[common, (4, "root@a")], &[common, (4, "root@b"), (5, "root@b")], true),
            (&[common, (9, "root@a")], &[common], true),
            (&[], &[common], false),
            (&[common], &[(7, "root@b")], false),
        ] {
            assert_eq!(state(&[(1, 2)], ours).would_lose_to(&state(&[(1, 2)], theirs)), lost, "{ours:?} {theirs:?}");
        }
        assert!(state(&[], &[common]).would_lose_to(&state(&[(1, 2)], &[])), "another branch");
    }

    #[test]
    fn changes_are_the_same_whether_or_not_the_time_was_corrected_since() {
        let command = |at, operation| by("root@a", at, operation);
        let found = |cluster: &str| Operation::Found { cluster: cluster.to_owned() };
        let mut away = state(&[], &[]);
        away.apply(Revision(1), &command(900_000, found("lab"))).unwrap();
        let mut corrected = away.clone();
        corrected.apply(Revision(2), &by("director d1", 1_000, Operation::CorrectTime)).unwrap();
        assert_eq!(corrected.record.audit[0].at, 1_000);
        assert!(corrected.has_change(Revision(1), 900_000) && corrected.has_change(Revision(1), 1_000));
        assert!(!corrected.has_change(Revision(1), 500), "another change");
        assert!(!away.would_lose_to(&corrected) && !corrected.would_lose_to(&away));
        let mut other = state(&[], &[]);
        other.apply(Revision(1), &command(900_000, found("other"))).unwrap();
        assert!(other.would_lose_to(&corrected));
    }

    #[test]
    fn what_the_audit_trail_has_forgotten_is_known_by_its_time_and_its_request() {
        let with = |(revision, at), request: &str| {
            let mut state = state(&[], &[(revision, "root@a")]);
            state.record.audit[0].at = at;
            let answer = Answer { request_id: RequestId(request.to_owned()), intent: 0, touched: Vec::new() };
            state.record.answers.insert(Revision(5), answer.into());
            state
        };
        for (at, request, lost) in [(40, "one", false), (60, "one", true), (40, "other", true)] {
            assert_eq!(with((5, at), request).would_lose_to(&with((900, 50), "one")), lost, "{request} at {at}");
        }
        assert!(with((900, 50), "").has_change(Revision(5), 50) && !with((900, 50), "").has_change(Revision(5), 51));
    }

    #[test]
    fn a_branch_gives_adapters_other_numbers_than_one_before_it() {
        let branch = |ahead| {
            let mut state = state(&[], &[(3, "root@a")]);
            state.branch_off(&Name::new("d1").unwrap(), "store", ahead, ahead);
            state.record.last_adapter
        };
        let hour = 3_600_000_000;
        assert!(branch(400 * hour).0 > branch(399 * hour).0 + 10_000);
        assert!(branch(u64::MAX).0 >= UNKNOWN_ADAPTERS, "a clock that is wrong");
    }

    #[test]
    fn each_branch_is_ahead_of_all_before_whatever_it_was_made_of() {
        let twice = further(further(7, 5_000_000), 5_001_000);
        assert!(further(7, 9_000_000) > twice && twice > 5_000_000);
        assert_eq!(further(3_000_000, 5), 4_000_000, "a clock that is behind");
    }
}
