//! The [permits](twinrail_failover::permit) that this director grants, and the leader's wait for them.
//!
//! A release that the old server has not acknowledged completes only when no permit of any director can still be valid.
//! Each director reports the age of its last permit in its lease requests. For a director that sends no report, the end
//! of its lease counts as the time of its last permit, or the end of its grace if it has one.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_failover::lease::{Grantor, grantor_wait};
use twinrail_failover::release::Complete;
use twinrail_failover::{Moment, permit};
use twinrail_proto::domain::{BindingPhase, Director, Name, Profile, Revision};
use twinrail_raft_store::state::{Shared, State, Versioned};

/// The answer to an agent's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PermitGrant {
    pub duration: Duration,
    /// The profiles by the names that the server knows, each with the revision at which its binding began.
    pub profiles: BTreeMap<Name, Revision>,
}

/// A director's last permit for a profile that is being released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastPermit {
    /// The profile's revision in the director's state.
    pub revision: Revision,
    pub age: Duration,
}

/// The last permits of one director, by profile.
pub type LastPermits = BTreeMap<Name, LastPermit>;

#[derive(Debug)]
pub struct Permits {
    /// Until this time, a previous process may have granted any permit, and so may a director that is now removed or
    /// whose grace has been reduced.
    unknown_until: Moment,
    directors: Vec<Name>,
    /// The last value of [`State::grace_revision`].
    grace_revision: Revision,
    /// The time of the last permit, by server and by the name under which that server knows the profile.
    granted: BTreeMap<(Name, Name), Moment>,
    /// The longest duration that a valid permit may have, and when it was last configured.
    longest: (Duration, Moment),
    /// The profiles in release that need a permit, with their revisions, as of the revision `scanned`.
    releasing: BTreeMap<Name, Revision>,
    scanned: Option<Revision>,
    /// For the leader: each director's last report, with the time of its arrival.
    reports: BTreeMap<Name, (Moment, LastPermits)>,
    /// For the leader: when all directors were first known to be fenced, by profile and revision.
    fenced: BTreeMap<(Name, Revision), Moment>,
}

impl Permits {
    pub fn new(started: Moment) -> Self {
        Self {
            unknown_until: started,
            directors: Vec::new(),
            grace_revision: Revision(0),
            granted: BTreeMap::new(),
            longest: (Duration::ZERO, started),
            releasing: BTreeMap::new(),
            scanned: None,
            reports: BTreeMap::new(),
            fenced: BTreeMap::new(),
        }
    }

    /// Tracks the permit duration, which follows `server_lost_after`. After a reduction, the longer duration counts
    /// until its permits have expired.
    pub fn follow_duration(&mut self, state: &State, now: Moment) {
        let duration = permit::duration(state.server_lost_after());
        let (longest, configured_at) = self.longest;
        // A director that lags may grant the earlier duration for a while.
        if duration >= longest || now >= configured_at + 2 * longest {
            self.longest = (duration, now);
        }
    }

    /// Grants permits for those of a server's active profiles that this director has a lease for. Returns `None` while
    /// reports are awaited after a restore, because a profile may be running on another server than the state says.
    pub fn grant(
        &mut self,
        server: &Name,
        state: &State,
        has_lease: impl Fn(&Name) -> bool,
        now: Moment,
    ) -> Option<PermitGrant> {
        if !state.awaited_servers().is_empty() {
            return None;
        }
        let mut profiles = BTreeMap::new();
        for profile in
            state.profiles_on(server).filter(|profile| permit::is_needed(profile) && has_lease(&profile.name))
        {
            let Some(binding) = profile.binding.as_ref().filter(|it| it.phase == BindingPhase::Active) else {
                continue;
            };
            self.granted.insert(key(profile)?, now);
            profiles.insert(profile.name_there().clone(), binding.since.unwrap_or_default());
        }
        Some(PermitGrant { duration: permit::duration(state.server_lost_after()), profiles })
    }

    /// The last permits to report in this director's next lease request.
    pub fn report(&mut self, state: &State, now: Moment) -> LastPermits {
        self.scan(state, now);
        let last_permit = |(name, &revision): (&Name, &Revision)| {
            let granted = self.granted.get(&key(&state.profiles().get(name)?.value)?);
            let last = granted.map_or(self.unknown_until, |granted_at| self.unknown_until.max(*granted_at));
            Some((name.clone(), LastPermit { revision, age: now.since(last) }))
        };
        self.releasing.iter().filter_map(last_permit).collect()
    }

    pub fn hear(&mut self, director: &Name, report: LastPermits, now: Moment) {
        self.reports.insert(director.clone(), (now, report));
    }

    /// The time by which the old server's service has certainly stopped. Call it only when all directors are fenced for
    /// this release.
    pub fn end_of(&mut self, release: &Complete, state: &State, leases: &Grantor, now: Moment) -> Moment {
        self.scan(state, now);
        let profile = state.profiles().get(&release.profile);
        let Some(profile) = profile.filter(|_| self.releasing.contains_key(&release.profile)) else { return now };
        let fenced_at = *self.fenced.entry((release.profile.clone(), release.revision)).or_insert(now);
        let last_grant = |(director, record): (&Name, &Shared<Versioned<Director>>)| {
            let reported = self.reports.get(director).and_then(|(came, report)| {
                let last = report.get(&release.profile).filter(|last| last.revision == release.revision)?;
                Some(*came - last.age)
            });
            let grace = state.possible_grace_for(&record.value, &profile.value);
            reported.unwrap_or_else(|| (leases.ends_at(director) + grantor_wait(grace.duration())).min(fenced_at))
        };
        state.directors().iter().map(last_grant).fold(self.unknown_until, Moment::max) + self.longest.0
    }

    fn scan(&mut self, state: &State, now: Moment) {
        if self.scanned.replace(state.revision()) == Some(state.revision()) {
            return;
        }
        let has_other_graces =
            std::mem::replace(&mut self.grace_revision, state.grace_revision()) != state.grace_revision();
        if has_other_graces || self.directors.iter().any(|director| !state.directors().contains_key(director)) {
            self.unknown_until = now;
        }
        self.directors = state.directors().keys().cloned().collect();
        let awaited = state.profiles().iter().filter(|(_, profile)| is_awaited(&profile.value));
        self.releasing = awaited.map(|(name, profile)| (name.clone(), profile.modified)).collect();
        self.fenced.retain(|(profile, revision), _| self.releasing.get(profile) == Some(revision));
        self.granted.retain(|_, granted_at| now.since(*granted_at) < 2 * permit::LONGEST);
    }
}

/// Whether the profile is in a release that must wait for permits to expire. A live move need not wait, because the
/// hypervisor has already paused the guest on the old server.
fn is_awaited(profile: &Profile) -> bool {
    let is_releasing = profile.binding.as_ref().is_some_and(|binding| binding.phase != BindingPhase::Active);
    is_releasing && profile.prepared().is_none() && permit::is_needed(profile)
}

fn key(profile: &Profile) -> Option<(Name, Name)> {
    Some((profile.binding.as_ref()?.server.clone(), profile.name_there().clone()))
}

#[cfg(test)]
mod tests {
    use twinrail_failover::lease::LEASE;
    use twinrail_proto::domain::{Application, OnServerLoss, RailAddresses, Timing};
    use twinrail_raft_store::state::Vocabulary;
    use twinrail_raft_store::state::{Operation, ProfileSpec};

    use super::*;
    use crate::tests::{apply, founded, name};

    fn at(seconds: u64) -> Moment {
        Moment::from_millis(seconds * 1_000)
    }

    /// Two directors, and the protected profile `db` on s1.
    fn cluster() -> State {
        let mut state = founded(2);
        let rails = RailAddresses { a: [10, 1, 0, 1].into(), b: [10, 2, 0, 1].into() };
        let application =
            Application { service: Some(name("db")), on_server_loss: OnServerLoss::Spare, ..Application::default() };
        for operation in [
            Operation::Finalize { level: Vocabulary::OLDEST.0, luns: Vec::new(), quorum_grace: None },
            Operation::AttachServer { name: name("s1"), machine_id: "1".to_owned(), rails, key: None },
            Operation::CreateProfile { name: name("db"), spec: ProfileSpec { application, ..ProfileSpec::default() } },
            Operation::BindProfile { profile: name("db"), server: name("s1"), homes: Vec::new(), if_match: None },
        ] {
            apply(&mut state, operation);
        }
        state
    }

    fn release(state: &mut State) -> Complete {
        apply(state, Operation::ReleaseProfile { profile: name("db"), to: None, if_match: None });
        Complete { profile: name("db"), from: name("s1"), revision: state.revision() }
    }

    /// The second at which the release may complete, as d1 computes it at 30 s. d1 has led since 0 s, and granted its
    /// own last permit at 20 s.
    fn end(state: &mut State, leases: &Grantor, other: Option<&mut Permits>, change: impl FnOnce(&mut State)) -> u64 {
        let mut leader = Permits::new(at(0));
        leader.follow_duration(state, at(20));
        leader.grant(&name("s1"), state, |_| true, at(20)).unwrap();
        leader.report(state, at(20));
        change(state);
        leader.follow_duration(state, at(30));
        let release = release(state);
        let own = leader.report(state, at(30));
        leader.hear(&name("d1"), own, at(30));
        if let Some(other) = other {
            leader.hear(&name("d2"), other.report(state, at(30)), at(30));
        }
        leader.end_of(&release, state, leases, at(30)).since(at(0)).as_secs()
    }

    #[test]
    fn a_release_waits_for_the_last_permit_that_any_director_may_have_granted() {
        let state = cluster();
        let mut leases = Grantor::became_leader(LEASE, at(0));
        assert_eq!(end(&mut state.clone(), &leases, None, |_| {}), 30, "d2 has long been dead");
        leases.on_granted(&name("d2"), at(25));
        assert_eq!(end(&mut state.clone(), &leases, None, |_| {}), 36, "d2 was cut off under its lease");
        let mut other = Permits::new(at(0));
        other.grant(&name("s1"), &state, |_| true, at(23)).unwrap();
        assert_eq!(end(&mut state.clone(), &leases, Some(&mut other), |_| {}), 33, "d2 reports its last permit");
        assert_eq!(end(&mut state.clone(), &leases, Some(&mut Permits::new(at(28))), |_| {}), 38, "d2 has restarted");
    }

    #[test]
    fn a_change_of_the_cluster_does_not_shorten_the_wait() {
        let state = cluster();
        let leases = Grantor::became_leader(LEASE, at(0));
        let timing = Timing::default();
        let shorten = Operation::SetTiming {
            timing,
            if_unset: false,
            before: None,
            server_lost_after_ms: Some(2_000),
            quorum_grace: None,
        };
        assert_eq!(end(&mut state.clone(), &leases, None, |state| drop(apply(state, shorten))), 30);
        let remove = Operation::DeleteDirector { name: name("d2"), if_match: None };
        assert_eq!(end(&mut state.clone(), &leases, None, |state| drop(apply(state, remove))), 40);
    }

    #[test]
    fn no_permit_is_granted_during_a_release() {
        let granted =
            |state: &State| Permits::new(at(0)).grant(&name("s1"), state, |_| true, at(1)).unwrap().profiles.len();
        let mut state = cluster();
        assert_eq!(granted(&state), 1);
        release(&mut state);
        assert_eq!(granted(&state), 0);
    }
}
