use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_proto::domain::Name;

use super::grantor_wait;
use crate::Moment;

/// The leader's side of all leases. It is created at the election and dropped when the leadership ends, so that no
/// record from one term is used in a later one.
#[derive(Clone, Debug, Hash)]
pub struct Grantor {
    wait: Duration,
    /// Leases from earlier leaders are treated as granted at this moment.
    elected: Moment,
    /// The time of the last grant to each director in this term. Only [`Self::forget`] removes an entry.
    granted: BTreeMap<Name, Moment>,
}

impl Grantor {
    /// `now` is when this director learned that a quorum had elected it.
    pub fn became_leader(lease: Duration, now: Moment) -> Self {
        Self { wait: grantor_wait(lease), elected: now, granted: BTreeMap::new() }
    }

    /// Sets the longest duration that past or future grants may have.
    pub fn set_lease(&mut self, lease: Duration) {
        self.wait = grantor_wait(lease);
    }

    /// Records a grant. Call this after the quorum round and *before* sending the grant.
    pub fn on_granted(&mut self, director: &Name, now: Moment) {
        let last = self.granted.entry(director.clone()).or_insert(now);
        *last = now.max(*last);
    }

    /// Forgets a director that was removed from the cluster and gets no more grants. Does nothing until its lease has
    /// certainly ended, so that forgetting never shortens a wait.
    pub fn forget(&mut self, director: &Name, now: Moment) {
        if self.certainly_ended(director, now).is_ok() {
            self.granted.remove(director);
        }
    }

    /// `Ok` if the director has certainly stopped serving. Otherwise, the error is the remaining time to wait.
    pub fn certainly_ended(&self, director: &Name, now: Moment) -> Result<(), Duration> {
        let end = self.ends_at(director);
        if now >= end { Ok(()) } else { Err(end.since(now)) }
    }

    /// When this director's lease will certainly have ended, unless it is granted again.
    pub fn ends_at(&self, director: &Name) -> Moment {
        self.end_of_one_given(self.granted.get(director).copied())
    }

    /// When a lease granted at `at`, and all leases from earlier leaders, will certainly have ended.
    pub fn end_of_one_given(&self, at: Option<Moment>) -> Moment {
        at.map_or(self.elected, |it| it.max(self.elected)) + self.wait
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lease::LEASE;
    use crate::testing::name;

    #[test]
    fn a_new_leader_waits_for_the_grants_of_the_one_before() {
        let grantor = Grantor::became_leader(LEASE, Moment::from_millis(1000));
        let wait = grantor_wait(LEASE);
        assert_eq!(grantor.certainly_ended(&name("d1"), Moment::from_millis(1000)), Err(wait));
        assert_eq!(grantor.certainly_ended(&name("d1"), Moment::from_millis(2650)), Err(Duration::from_nanos(1)));
        assert_eq!(grantor.certainly_ended(&name("d1"), Moment::from_millis(1000) + wait), Ok(()));
    }

    #[test]
    fn each_grant_starts_the_wait_again_for_its_director_alone() {
        let mut grantor = Grantor::became_leader(LEASE, Moment::from_millis(0));
        grantor.on_granted(&name("d1"), Moment::from_millis(1000));
        grantor.on_granted(&name("d1"), Moment::from_millis(900));
        let now = Moment::from_millis(0) + grantor_wait(LEASE);
        assert_eq!(grantor.certainly_ended(&name("d2"), now), Ok(()));
        assert_eq!(grantor.certainly_ended(&name("d1"), now), Err(Duration::from_millis(1000)));
        grantor.forget(&name("d1"), now);
        assert_eq!(grantor.ends_at(&name("d1")), now + Duration::from_millis(1000), "too early to forget");
    }

    #[test]
    fn the_wait_covers_the_margin() {
        assert!(grantor_wait(LEASE) > LEASE * 11 / 10);
    }
}
