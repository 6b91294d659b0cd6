//! The control core's part in the [quorum grace](twinrail_failover::grace).

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_failover::Moment;
use twinrail_failover::grace::{Boot, Consent};
use twinrail_failover::spares::{Wait, is_protected};
use twinrail_proto::domain::{AdapterId, Name, Profile};
use twinrail_raft_store::state::State;

use super::Control;
use crate::former_graces::{Evidence, settle};
use crate::grace::{Context, Grace};
use crate::{Effect, Job, StandIns};

impl Control {
    pub(super) fn on_boot(&mut self, server: &Name, session: u64, boot: Option<Boot>, state: &State, now: Moment) {
        if self.agents.is_current(server, session) {
            self.grace.on_boot(server, boot, state, now);
        }
    }

    pub(super) fn on_consent(
        &mut self,
        server: &Name,
        session: u64,
        consent: &Consent,
        state: &State,
        now: Moment,
    ) -> Option<Effect> {
        if !self.agents.is_current(server, session) {
            return None;
        }
        let stand_ins = |control: &Self| {
            let vhbas = state.profiles_on(server).flat_map(|profile| profile.vhbas.values());
            vhbas.map(|vhba| control.grace.stand_ins().get(&vhba.id).copied()).collect::<Vec<_>>()
        };
        let before = stand_ins(self);
        let (grace, context) = self.grace_with_context(state, now);
        let leases = grace.on_consent(server, consent, &context);
        if stand_ins(self) != before {
            self.enforcement.republish();
        }
        (!leases.is_empty()).then_some(Effect::ExtendServerLeases(leases))
    }

    /// Runs with each renewal of the quorum lease, whether or not there is a leader.
    pub(super) fn renew_server_leases(&mut self, state: &State, now: Moment, effects: &mut Vec<Effect>) {
        if self.grace.expire(now) {
            self.enforcement.republish();
        }
        let left = self.lease_left(now);
        if std::mem::replace(&mut self.had_lease, left.is_some()) != left.is_some() {
            effects.push(Effect::NotifyAgents(None));
        }
        let (grace, context) = self.grace_with_context(state, now);
        match grace.ask(left, &context) {
            Ok(requests) => effects.extend((!requests.is_empty()).then_some(Effect::AskServers(requests))),
            Err(allowed_at) => self.renewals.by(allowed_at),
        }
    }

    /// Offers to stand in go out with the next requests for server leases.
    pub(super) fn watch_homes(&mut self, state: &State, now: Moment) {
        let (grace, context) = self.grace_with_context(state, now);
        if grace.watch_homes(&context) {
            self.renewals.at_once(now);
        }
    }

    fn grace_with_context<'a>(&'a mut self, state: &'a State, now: Moment) -> (&'a mut Grace, Context<'a>) {
        let (enforced, lease) = (self.enforcement.enforced(), self.timing.own(now).lease());
        (
            &mut self.grace,
            Context { state, enforced, lease, detector: &self.liveness.detector, uplinks: &self.uplinks, now },
        )
    }

    pub(super) fn settle_graces(&mut self, state: &State, now: Moment) -> Option<Job> {
        let term = self.leadership.term;
        self.grants.in_term(term, self.timing.of_others(now).lease(), now);
        let evidence = Evidence {
            leases: self.grants.grantor(term)?,
            enforced: &|director| self.grants.granted_with(term, director),
            is_running: &|server| self.agents.is_attached(server) && self.liveness.hears(server),
        };
        settle(state, &evidence, now).map(|operation| Job::SettleGraces(Box::new(operation)))
    }

    /// The vHBAs that belong in this director's table although another director is their home.
    pub fn stand_ins(&self) -> &StandIns {
        self.grace.stand_ins()
    }

    /// What agents are to be told about the quorum lease. Each change notifies them.
    pub fn has_told_lease(&self) -> bool {
        self.had_lease
    }

    pub fn has_server_leases(&self) -> bool {
        self.grace.has_leases()
    }

    pub fn has_server_lease(&self, adapter: AdapterId, now: Moment) -> bool {
        self.grace.covers_adapter(adapter, now)
    }

    /// The remaining grace of each profile for which this director has a server lease.
    pub fn graces_left(&self, state: &State, now: Moment) -> BTreeMap<Name, Duration> {
        self.grace.left(state, now)
    }

    /// The grace of each profile that would continue if the quorum were lost now.
    pub fn usable_graces(&self, state: &State) -> BTreeMap<Name, Duration> {
        let continues = |profile: &&Profile| {
            let server = profile.binding.as_ref().map(|binding| &binding.server);
            let runs = server.is_some_and(|server| self.agents.is_attached(server) && self.liveness.hears(server));
            runs && self.grace.knows_server_of(profile, state)
        };
        let profiles = state.profiles().values().map(|profile| &profile.value).filter(continues);
        profiles.map(|profile| (profile.name.clone(), state.grace_of(profile).duration())).collect()
    }

    /// For the leader: the directors whose grace delays the release of a profile, each with the remaining time.
    pub fn awaited_graces(&self, profile: &Name, now: Moment) -> BTreeMap<Name, Duration> {
        let Some(leases) = self.grants.grantor(self.leadership.term).filter(|_| self.leadership.leads) else {
            return BTreeMap::new();
        };
        let mut awaited = self.releases.awaited_graces(profile, leases);
        // A director that still renews its lease is about to report the release.
        awaited.retain(|director, end| (leases.ends_at(director)..*end).contains(&now));
        awaited.into_iter().map(|(director, end)| (director, end.since(now))).collect()
    }

    /// Adds to [`Self::withheld_replacements`] the servers whose replacement would wait for a failed director's grace.
    pub fn delayed_replacements(&self, state: &State) -> BTreeMap<Name, Wait> {
        let failed: Vec<_> = self.failed_directors().iter().filter_map(|name| state.directors().get(name)).collect();
        let would_wait = |profile: &&Profile| {
            is_protected(profile)
                && failed.iter().any(|found| !state.possible_grace_for(&found.value, profile).is_none())
        };
        let profiles = state.profiles().values().map(|profile| &profile.value).filter(would_wait);
        let servers = profiles.filter_map(|profile| Some((profile.binding.as_ref()?.server.clone(), Wait::Grace)));
        servers.chain(self.withheld_replacements().clone()).collect()
    }
}
