//! This director's own lease: when it is requested, and when a grant takes effect.
//!
//! A lease allows a director to serve the adapters in its tables. So a grant takes effect only when the tables are at
//! least as new as the grant's revision.

use std::time::Duration;

use twinrail_failover::Moment;
use twinrail_failover::lease::{Holder, renew_every, renew_within};
use twinrail_proto::domain::{Name, Revision};

use crate::{LeaseGrant, LeaseRequest, Report};

/// A director reports a change of its tables after this pause, so that a burst of changes causes only one request.
const PAUSE: Duration = Duration::from_millis(2);

/// One attempt to renew the lease. The driver returns it together with the grant.
#[derive(Clone, Debug, PartialEq)]
pub struct Renewal {
    pub leader: Name,
    pub request: LeaseRequest,
    /// The times of failovers that the leader does not have yet.
    pub reports: Vec<Report>,
    /// Whether the response may wait for the leader's next heartbeat, which saves a round trip to a quorum.
    pub may_wait: bool,
    /// The timeout of this attempt.
    pub within: Duration,
    pub sequence: u64,
    pub(crate) asked_at: Moment,
    applied: Revision,
}

/// The contents of a request.
pub struct Ask {
    pub leader: Name,
    pub request: LeaseRequest,
    pub reports: Vec<Report>,
    pub applied: Revision,
    pub is_news: bool,
}

/// A grant in effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease {
    pub asked_at: Moment,
    pub until: Moment,
}

#[derive(Debug)]
pub struct Renewals {
    holder: Holder,
    regular_at: Moment,
    /// When an extra request is due, to report a change before the next regular renewal.
    news_at: Option<Moment>,
    /// The leader that last confirmed a request, and the enforced revision in that request.
    told: Option<(Name, Revision)>,
    waiting: Vec<Waiting>,
}

/// A grant that is newer than the tables.
#[derive(Clone, Copy, Debug)]
struct Waiting {
    sequence: u64,
    commit: Revision,
    lease: Duration,
    came: Moment,
}

impl Renewals {
    pub fn new(lease: Duration, now: Moment) -> Self {
        Self { holder: Holder::new(lease), regular_at: now, news_at: None, told: None, waiting: Vec::new() }
    }

    pub fn at_once(&mut self, now: Moment) {
        self.news_at = Some(now);
    }

    pub fn soon(&mut self, now: Moment) {
        self.by(now + PAUSE);
    }

    /// Makes a request due at this time, unless an earlier one is.
    pub fn by(&mut self, time: Moment) {
        self.news_at = Some(self.news_at.map_or(time, |earlier| earlier.min(time)));
    }

    pub fn next_deadline(&self) -> Moment {
        self.news_at.map_or(self.regular_at, |it| it.min(self.regular_at))
    }

    /// `None` if no request is due. Otherwise, whether the request has a change to report.
    pub fn due(&mut self, lease: Duration, now: Moment) -> Option<bool> {
        let is_regular = self.regular_at <= now;
        if is_regular {
            self.regular_at = now + renew_every(lease);
        }
        let is_news = self.news_at.take_if(|it| *it <= now).is_some();
        (is_regular || is_news).then_some(is_news)
    }

    pub fn ask(&mut self, ask: Ask, lease: Duration, now: Moment) -> Renewal {
        let Ask { leader, request, reports, applied, is_news } = ask;
        let ends_soon = self.lease_left(now).is_none_or(|left| left < lease / 2);
        let is_told = self.told.as_ref().is_some_and(|(to, enforced)| (to, *enforced) == (&leader, request.enforced));
        let may_wait = is_told && !is_news && !ends_soon && reports.is_empty();
        let (sequence, within) = (self.holder.on_request(now).sequence, renew_within(lease));
        Renewal { leader, request, reports, may_wait, within, sequence, asked_at: now, applied }
    }

    /// Returns whether the grant is accepted. It is rejected if this director had applied more than the leader has
    /// committed: the logs have diverged, and the local one may assign it adapters that another director serves.
    pub fn on_grant(&mut self, renewal: &Renewal, grant: &LeaseGrant, lease: Duration, now: Moment) -> bool {
        if renewal.applied > grant.commit {
            return false;
        }
        self.told = Some((renewal.leader.clone(), renewal.request.enforced));
        // The leader may have a shorter lease duration, and waits no longer than that for this lease to expire.
        let lease = lease.min(grant.lease);
        self.waiting.push(Waiting { sequence: renewal.sequence, commit: grant.commit, lease, came: now });
        true
    }

    /// Activates the waiting grants whose revision is now enforced, and returns their leases.
    pub fn take(&mut self, enforced: Revision, now: Moment) -> Vec<Lease> {
        self.waiting.retain(|it| now.since(it.came) < 2 * renew_within(it.lease));
        let due: Vec<Waiting> = self.waiting.extract_if(.., |it| it.commit <= enforced).collect();
        due.into_iter().filter_map(|it| self.take_grant(it, now)).collect()
    }

    fn take_grant(&mut self, grant: Waiting, now: Moment) -> Option<Lease> {
        let asked_at = self.holder.asked_at(grant.sequence)?;
        self.holder.set_lease(grant.lease);
        self.holder.on_applied(grant.commit);
        let until = self.holder.on_grant(grant.sequence, grant.commit, now).ok()?;
        Some(Lease { asked_at, until })
    }

    pub fn lease_left(&self, now: Moment) -> Option<Duration> {
        self.holder.carry_until_if_caught_up().filter(|&until| now < until).map(|until| until.since(now))
    }
}
