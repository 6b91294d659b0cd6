//! The control core's part in quorum leases, as their holder and as their grantor.

use std::time::Duration;

use twinrail_failover::{Health, Moment};
use twinrail_proto::domain::{Name, Revision};
use twinrail_raft_store::state::State;

use super::Control;
use crate::renewals::Ask;
use crate::{Effect, LeaseGrant, LeaseRequest, PermitGrant, Refusal, Renewal};

impl Control {
    pub(super) fn renew(&mut self, state: &State, now: Moment, effects: &mut Vec<Effect>) {
        let lease = self.timing.own(now).lease();
        let Some(is_news) = self.renewals.due(lease, now) else { return };
        self.renew_server_leases(state, now, effects);
        self.find_stalled(now);
        let Some(leader) = self.leadership.leader.clone() else { return };
        let request = LeaseRequest {
            director: self.own.clone(),
            enforced: self.enforcement.enforced(),
            troubles: self.uplinks.own().clone(),
            cut_off: self.agents.cut_off_from(&leader).map(|it| self.liveness.cut_off(it)).collect(),
            lost_servers: self.spares.report().clone(),
            last_permits: self.permits.report(state, now),
        };
        let (reports, applied) = (self.enforcement.reports.news(), self.enforcement.applied());
        let renewal = self.renewals.ask(Ask { leader, request, reports, applied, is_news }, lease, now);
        effects.push(Effect::RenewLease(Box::new(renewal)));
    }

    pub(super) fn on_grant(&mut self, renewal: Renewal, mut grant: LeaseGrant, now: Moment) {
        if !self.renewals.on_grant(&renewal, &grant, self.timing.own(now).lease(), now) {
            return;
        }
        self.enforcement.reports.told(&renewal.reports);
        if renewal.leader != self.own {
            self.uplinks.adopt(std::mem::take(&mut grant.troubles));
            self.liveness.detector.on_served(renewal.asked_at, grant.gathering);
        }
    }

    pub(super) fn grant(
        &mut self,
        ticket: u64,
        request: LeaseRequest,
        commit: Revision,
        now: Moment,
    ) -> Result<LeaseGrant, Refusal> {
        if !self.leadership.leads {
            return Err(Refusal::NotLeader);
        }
        let (director, lease) = (request.director.clone(), self.timing.of_others(now).lease());
        self.grants.in_term(self.leadership.term, lease, now);
        if !self.grants.is_overtaken(&director, ticket) {
            self.hear(request, now);
        }
        if self.releases.withholds_from(&director, now) {
            return Err(Refusal::Release);
        }
        self.grants.grant(&director, commit, lease, now)?;
        let gathering = self.liveness.detector.gathering(now).is_some();
        Ok(LeaseGrant { commit, lease: self.timing.own(now).lease(), troubles: self.uplinks.all().clone(), gathering })
    }

    fn hear(&mut self, request: LeaseRequest, now: Moment) {
        let LeaseRequest { director, enforced, troubles, cut_off, lost_servers, last_permits } = request;
        self.permits.hear(&director, last_permits, now);
        let mut news = self.grants.hear(&director, enforced);
        if director != self.own {
            let has_verdicts = self.spares.hear(&director, lost_servers, now);
            news |= self.uplinks.hear(director, troubles);
            if self.liveness.hear_relayed(cut_off, now) || has_verdicts {
                self.reconciler.hurry();
            }
        }
        if news {
            self.reconciler.wake();
        }
    }

    pub(super) fn find_stalled(&mut self, now: Moment) {
        let (leased, detector) = (self.lease_left(now).is_some(), &self.liveness.detector);
        let others = self.members.keys().filter(|it| self.leadership.leads && **it != self.own);
        let could_renew = others.filter(|it| leased && detector.health(it) != Health::Failed);
        if self.grants.find_stalled(self.leadership.term, could_renew, self.timing.of_others(now).lease(), now) {
            self.reconciler.wake();
        }
    }

    /// Answers a server's request for permits. The caller must hold the state, so that no release is applied meanwhile.
    pub fn grant_permits(&mut self, server: &Name, state: &State, now: Moment) -> Option<PermitGrant> {
        let has_quorum_lease = self.lease_left(now).is_some();
        let has_lease = |profile: &Name| has_quorum_lease || self.grace.covers_profile(profile, now);
        self.permits.grant(server, state, has_lease, now).filter(|grant| has_quorum_lease || !grant.profiles.is_empty())
    }

    /// Denies leases to a director that is being removed, until the next call replaces or clears the name.
    pub fn withhold_lease(&mut self, director: Option<Name>) {
        self.grants.leaving = director;
    }

    /// For the leader of `term`: `Ok` if the director's lease has certainly ended, or the time to wait for that.
    pub fn lease_ended(&mut self, term: u64, director: &Name, now: Moment) -> Result<(), Duration> {
        self.grants.in_term(term, self.timing.of_others(now).lease(), now).certainly_ended(director, now)
    }
}
