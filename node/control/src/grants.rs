//! The leases that this director grants while it leads.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_failover::lease::{Grantor, renew_within};
use twinrail_failover::{Moment, spares};
use twinrail_proto::domain::{Name, Revision};

use crate::{CutOff, LastPermits, Troubles};

/// A request for a lease. It also carries the reports that the leader needs for its plans.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseRequest {
    pub director: Name,
    /// The newest revision that the director's datapath enforces.
    pub enforced: Revision,
    pub troubles: Troubles,
    pub cut_off: Vec<CutOff>,
    pub lost_servers: spares::Report,
    pub last_permits: LastPermits,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseGrant {
    /// The grant takes effect once this revision is enforced.
    pub commit: Revision,
    pub lease: Duration,
    /// For each director, the ports that do not work.
    pub troubles: BTreeMap<Name, Troubles>,
    /// Whether the leader delays failovers, because quorum has just returned and some directors are still missing.
    pub gathering: bool,
}

/// The reason why a director gets no lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    NotLeader,
    /// A profile's release has waited too long for this director.
    Release,
    /// The director is being removed.
    Leaving,
}

#[derive(Debug, Default)]
pub struct Grants {
    /// The director that is being removed.
    pub leaving: Option<Name>,
    /// The newest ticket of each director. An older request may wait longer for its quorum than a newer one.
    tickets: BTreeMap<Name, u64>,
    term: Option<Term>,
}

/// The leader's state that is valid for one Raft term only.
#[derive(Debug)]
struct Term {
    number: u64,
    grantor: Grantor,
    holders: BTreeMap<Name, Holding>,
    /// Since when each director has had no valid lease although it could have one.
    stopped: BTreeMap<Name, Moment>,
    stalled: BTreeSet<Name>,
}

/// The grants to one director. A grant becomes valid once the director enforces the grant's revision.
#[derive(Debug, Default)]
struct Holding {
    enforced: Option<Revision>,
    /// `enforced` at the last grant.
    granted_with: Option<Revision>,
    last_valid: Option<Moment>,
    waiting: Vec<(Revision, Moment)>,
}

impl Grants {
    /// Selects the term in which this director leads, and returns its grantor. A new term discards the previous term's
    /// grants. The other methods use the term that was selected last.
    pub fn in_term(&mut self, number: u64, lease: Duration, now: Moment) -> &mut Grantor {
        self.term.take_if(|it| it.number != number);
        // `now` is later than the election. That is safe: it only lengthens the wait for earlier leaders' leases.
        let term = self.term.get_or_insert_with(|| {
            let (holders, stopped, stalled) = Default::default();
            Term { number, grantor: Grantor::became_leader(lease, now), holders, stopped, stalled }
        });
        term.grantor.set_lease(lease);
        &mut term.grantor
    }

    /// Records the ticket, and returns whether a later request from this director was already seen.
    pub fn is_overtaken(&mut self, director: &Name, ticket: u64) -> bool {
        let newest = self.tickets.entry(director.clone()).or_default();
        *newest = ticket.max(*newest);
        ticket < *newest
    }

    /// Records the revision that a director enforces. Returns whether it has changed.
    pub fn hear(&mut self, director: &Name, enforced: Revision) -> bool {
        let holding = self.term.as_mut().map(|it| it.holders.entry(director.clone()).or_default());
        holding.is_some_and(|it| it.enforced.replace(enforced) != Some(enforced))
    }

    pub fn enforced_by(&self, term: u64, director: &Name) -> Option<Revision> {
        self.term.as_ref().filter(|it| it.number == term)?.holders.get(director)?.enforced
    }

    /// The revision that a director enforced at its last grant in this term.
    pub fn granted_with(&self, term: u64, director: &Name) -> Option<Revision> {
        self.term.as_ref().filter(|it| it.number == term)?.holders.get(director)?.granted_with
    }

    pub fn grantor(&self, term: u64) -> Option<&Grantor> {
        self.term.as_ref().filter(|it| it.number == term).map(|it| &it.grantor)
    }

    /// Records a grant. Must be called before the grant is sent.
    pub fn grant(&mut self, director: &Name, commit: Revision, lease: Duration, now: Moment) -> Result<(), Refusal> {
        if self.leaving.as_ref() == Some(director) {
            return Err(Refusal::Leaving);
        }
        let term = self.term.as_mut().ok_or(Refusal::NotLeader)?;
        term.grantor.on_granted(director, now);
        let Holding { enforced, granted_with, last_valid, waiting } = term.holders.entry(director.clone()).or_default();
        *granted_with = *enforced;
        waiting.push((commit, now));
        let valid = waiting.extract_if(.., |(commit, _)| *commit <= enforced.unwrap_or_default()).map(|(_, at)| at);
        *last_valid = valid.chain(*last_valid).max();
        // The director drops a waiting grant after two of these periods. The third leaves time for its report to
        // arrive.
        waiting.retain(|(_, at)| now.since(*at) < 3 * renew_within(lease));
        Ok(())
    }

    /// Finds the directors that have had no valid lease for a whole lease duration, although they could have renewed it
    /// all that time. Call it regularly. Returns whether the result has changed.
    pub fn find_stalled<'a>(
        &mut self,
        term: u64,
        could_renew: impl Iterator<Item = &'a Name>,
        lease: Duration,
        now: Moment,
    ) -> bool {
        let Some(term) = self.term.as_mut().filter(|it| it.number == term) else { return false };
        let last_valid = |director| term.holders.get(director).and_then(|it| it.last_valid);
        let stopped = could_renew.filter(|it| now >= term.grantor.end_of_one_given(last_valid(*it)));
        term.stopped = stopped.map(|it| (it.clone(), term.stopped.get(it).copied().unwrap_or(now))).collect();
        let stalled = term.stopped.iter().filter(|(_, since)| now.since(**since) >= lease);
        let before = std::mem::replace(&mut term.stalled, stalled.map(|(it, _)| it.clone()).collect());
        before != term.stalled
    }

    pub fn is_stalled(&self, term: u64, director: &Name) -> bool {
        self.term.as_ref().is_some_and(|it| it.number == term && it.stalled.contains(director))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::name;

    const LEASE: Duration = Duration::from_millis(1_500);

    fn is_stalled(grants: &mut Grants, could_renew: bool, ms: u64) -> bool {
        let director = name("d2");
        grants.find_stalled(1, could_renew.then_some(&director).into_iter(), LEASE, Moment::from_millis(ms));
        grants.is_stalled(1, &director)
    }

    /// Renews every 100 ms, with a new commit each time. Returns the first tick at which the director is stalled.
    fn stops(grants: &mut Grants, from: u64, enforced: impl Fn(u64) -> u64) -> Option<u64> {
        (from..from + 50).find(|&tick| {
            let now = Moment::from_millis(tick * 100);
            grants.in_term(1, LEASE, now);
            grants.hear(&name("d2"), Revision(enforced(tick)));
            grants.grant(&name("d2"), Revision(tick), LEASE, now).unwrap();
            is_stalled(grants, true, tick * 100)
        })
    }

    #[test]
    fn a_director_stops_that_gets_leases_and_puts_nothing_into_force() {
        let mut grants = Grants::default();
        assert_eq!(stops(&mut grants, 100, |tick| tick), None);
        assert_eq!(stops(&mut grants, 150, |tick| tick - 9), None, "something is committed all the time");
        assert_eq!(stops(&mut grants, 200, |_| 199), Some(231), "it gets no more of the log");
        assert_eq!(stops(&mut grants, 250, |tick| if tick < 290 { 199 } else { tick }), Some(250));
        assert_eq!(stops(&mut grants, 300, |tick| tick), None, "it is back");
    }

    #[test]
    fn a_leader_that_hung_or_was_cut_off_hears_the_others_first() {
        let mut grants = Grants::default();
        assert_eq!(stops(&mut grants, 100, |tick| tick), None);
        let mut still = |could_renew, ms| is_stalled(&mut grants, could_renew, ms);
        assert!(!still(true, 30_000) && !still(true, 31_400) && still(true, 31_500));
        assert!(!still(false, 32_000) && !still(true, 33_000) && !still(true, 34_400));
    }
}
