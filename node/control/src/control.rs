//! The control core itself: it gives each event to the module that it concerns, and then does what is due.

mod graces;
mod leases;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_failover::detector::PeerState;
use twinrail_failover::lease::renew_within;
use twinrail_failover::spares::Wait;
use twinrail_failover::timing::InForce;
use twinrail_failover::uplinks::san_lost_after;
use twinrail_failover::{Health, Moment};
use twinrail_proto::domain::{AdapterId, Director, Epoch, Name, ResourceKind, Timing};
use twinrail_raft_store::state::{ClusterStop, State, Vocabulary};

use crate::agents::{Agents, News};
use crate::enforcement::Enforcement;
use crate::grace::Grace;
use crate::grants::Grants;
use crate::leader::{best_leader, leads_better};
use crate::liveness::Liveness;
use crate::moves::{Moves, View};
use crate::permits::Permits;
use crate::reconciler::{Reconciler, Stage};
use crate::releases::{Heard, ReleaseBook};
use crate::renewals::Renewals;
use crate::repair::Recoveries;
use crate::spares::Spares;
use crate::uplinks::Uplinks;
use crate::{
    AgentEvent, Effect, Event, Impairment, Impairments, Job, Leadership, LostServers, Member, Now, Quorum, Seen, Store,
    Troubles, World,
};

#[derive(Debug)]
pub struct Control {
    own: Name,
    leadership: Leadership,
    members: BTreeMap<Name, Member>,
    timing: InForce,
    /// The timings of the last [`Effect::Timing`].
    timing_in_use: Option<(Timing, Timing)>,
    /// The timing in the state, as the agents were last told.
    cluster_timing: Option<Timing>,
    /// The finalised level, as the agents were last told.
    level: Vocabulary,
    /// The stop of the cluster, as the agents were last told.
    stop: Option<ClusterStop>,
    liveness: Liveness,
    agents: Agents,
    uplinks: Uplinks,
    enforcement: Enforcement,
    renewals: Renewals,
    grace: Grace,
    /// Whether this director had a quorum lease when the agents were last told.
    had_lease: bool,
    lease_end: Option<Moment>,
    lease_lapses: u64,
    grants: Grants,
    permits: Permits,
    releases: ReleaseBook,
    spares: Spares,
    moves: Moves,
    reconciler: Reconciler,
}

impl Control {
    /// `state` is the one that this director had when it stopped. `timing` counts until the state has a timing.
    pub fn new(own: Name, state: &State, timing: Timing, now: Now) -> Self {
        let mut timing = InForce::new(state.timing().unwrap_or(timing));
        if let Some(former) = state.former_timing() {
            timing.heed(former, now.moment);
        }
        Self {
            leadership: Leadership::default(),
            members: BTreeMap::new(),
            timing,
            timing_in_use: None,
            cluster_timing: None,
            level: state.level(),
            stop: state.cluster_stop().cloned(),
            liveness: Liveness::new(own.clone()),
            agents: Agents::default(),
            uplinks: Uplinks::new(own.clone(), state, now.wall),
            enforcement: Enforcement::new(own.clone()),
            renewals: Renewals::new(timing.own(now.moment).lease(), now.moment),
            grace: Grace::new(own.clone()),
            had_lease: false,
            lease_end: None,
            lease_lapses: 0,
            grants: Grants::default(),
            permits: Permits::new(now.moment),
            releases: ReleaseBook::default(),
            spares: Spares::default(),
            moves: Moves::default(),
            reconciler: Reconciler::default(),
            own,
        }
    }

    pub fn on_event(&mut self, event: Event<'_>, state: &State, now: Now) -> Vec<Effect> {
        self.on_events([event], state, now)
    }

    /// Takes all events first, and then does what is due once. When a director dies, every server reports that.
    pub fn on_events<'a>(
        &mut self,
        events: impl IntoIterator<Item = Event<'a>>,
        state: &State,
        now: Now,
    ) -> Vec<Effect> {
        let mut effects = Vec::new();
        self.follow_timing(state, now.moment, &mut effects);
        self.permits.follow_duration(state, now.moment);
        if self.level != state.level() || self.stop.as_ref() != state.cluster_stop() {
            (self.level, self.stop) = (state.level(), state.cluster_stop().cloned());
            effects.push(Effect::NotifyAgents(None));
        }
        events.into_iter().for_each(|it| self.take(it, state, now, &mut effects));
        self.judge(now, &mut effects);
        self.enforce(state, now.moment, &mut effects);
        self.watch_servers(state, now.moment, &mut effects);
        self.watch_homes(state, now.moment);
        self.renew(state, now.moment, &mut effects);
        let failed = self.failed_directors();
        self.spares.on_directors(self.members.keys().filter(|name| !failed.contains(name)), state, now.moment);
        effects.extend(self.reconcile(state, now.moment).map(|it| Effect::Job(Box::new(it))));
        self.advance_moves(state, now.moment, &mut effects);
        effects
    }

    /// When [`Event::Tick`] is due, if no other event comes before.
    pub fn next_deadline(&self) -> Moment {
        let turn = self.reconciler.next_deadline().filter(|_| self.leadership.leads);
        let others = [
            turn,
            self.liveness.next_deadline(),
            self.enforcement.next_deadline(),
            self.grace.next_deadline(),
            self.spares.next_deadline(),
            self.moves.next_deadline(),
        ];
        others.into_iter().flatten().fold(self.renewals.next_deadline(), Moment::min)
    }

    fn take(&mut self, event: Event<'_>, state: &State, now: Now, effects: &mut Vec<Effect>) {
        match event {
            Event::Tick => self.liveness.look_again(),
            Event::Leadership(leadership) => {
                self.leadership = leadership;
                self.reconciler.wake();
            }
            Event::Members(members) => {
                self.liveness.on_members(&members, now.moment);
                self.members = members;
                self.reconciler.wake();
            }
            Event::Paths(paths) => {
                self.spares.on_paths(&paths);
                self.liveness.on_paths(paths, now.moment);
            }
            Event::Traffic(counters) => self.spares.on_traffic(&counters, now.moment),
            Event::Ports(kind, seen) => self.on_ports(kind, seen, now, effects),
            Event::VlanFaults(faults) => {
                self.uplinks.set_vlan_faults(faults, now.wall);
                self.reconciler.wake();
            }
            Event::Measured(measurements) => {
                if self.uplinks.quality.observe(&measurements, now.moment) {
                    self.reconciler.wake();
                }
            }
            Event::Agent { server, session, event } => self.on_agent(&server, session, event, now.moment),
            Event::Applied { revision, changes } => {
                self.moves.on_applied(changes.as_deref(), state);
                self.enforcement.on_applied(revision, changes, state);
            }
            Event::Republish => self.enforcement.republish(),
            Event::Published(vnics) => {
                self.enforcement.on_published(vnics, now.wall, effects);
                self.reconciler.wake();
                self.renewals.soon(now.moment);
            }
            Event::Adopted(table) => {
                self.enforcement.on_adopted(table);
                self.reconciler.wake();
                self.renewals.soon(now.moment);
            }
            Event::Admitted(vhbas) => {
                self.enforcement.on_admitted(&vhbas, state, effects);
                self.renewals.soon(now.moment);
            }
            Event::Announced(adapter, epoch) => self.enforcement.reports.announced(adapter, epoch, now.wall),
            Event::Committed(failover) => self.enforcement.reports.committed(&failover, now.wall),
            Event::RenewNow => self.renewals.at_once(now.moment),
            Event::LeaseGranted(renewal, grant) => self.on_grant(*renewal, grant, now.moment),
            Event::LeaseRequested { ticket, request, commit } => {
                let answer = self.grant(ticket, request, commit, now.moment);
                effects.push(Effect::AnswerLease { ticket, answer });
            }
            Event::Booted { server, session, boot } => self.on_boot(&server, session, boot, state, now.moment),
            Event::Consented { server, session, consent } => {
                effects.extend(self.on_consent(&server, session, &consent, state, now.moment));
            }
            Event::JobDone(left) => self.reconciler.on_done(left),
            Event::MoveAnswered(ticket, answer) => self.moves.on_answer(ticket, answer, now.moment),
        }
    }

    fn follow_timing(&mut self, state: &State, now: Moment, effects: &mut Vec<Effect>) {
        if let Some(timing) = state.timing().filter(|it| self.cluster_timing != Some(*it)) {
            self.cluster_timing = Some(timing);
            self.timing.change(timing, now);
            effects.push(Effect::NotifyAgents(None));
        }
        if let Some(lease_ms) = state.former_lease_ms() {
            self.timing.heed(Timing { lease_ms, ..self.timing.newest() }, now);
        }
        let (own, of_others) = (self.timing.own(now), self.timing.of_others(now));
        if self.timing_in_use.replace((own, of_others)) != Some((own, of_others)) {
            self.liveness.set_timing(of_others);
            self.uplinks.set_san_lost_after(san_lost_after(own.lease()));
            effects.push(Effect::Timing { own, of_others });
        }
    }

    fn on_ports(&mut self, kind: ResourceKind, seen: Seen, now: Now, effects: &mut Vec<Effect>) {
        let observed = self.uplinks.observe(kind, seen, now);
        if observed.reopen && kind == ResourceKind::Lan {
            self.enforcement.republish();
        }
        if observed.news {
            self.renewals.at_once(now.moment);
            self.reconciler.wake();
        }
        effects.extend(observed.changes.into_iter().map(Effect::Port));
    }

    fn on_agent(&mut self, server: &Name, session: u64, event: AgentEvent, now: Moment) {
        match self.agents.on_event(server, session, event, &mut self.liveness.detector, now) {
            News::Nothing => {}
            News::Session | News::Applications => self.reconciler.wake(),
            // No director serves the profile until its release completes.
            News::Released => self.reconciler.hurry(),
            news @ (News::Paths | News::Reach) => {
                self.liveness.look_again();
                // When a rail fails, every server reports that. A loss that matters ends in a verdict, which hurries.
                if news == News::Reach {
                    self.reconciler.hurry()
                } else {
                    self.reconciler.wake()
                }
                if self.leadership.leader.as_ref().is_some_and(|it| self.agents.is_cut_off(server, it)) {
                    self.renewals.soon(now);
                }
            }
        }
    }

    fn judge(&mut self, now: Now, effects: &mut Vec<Effect>) {
        if let Some(verdicts) = self.liveness.verdicts(now) {
            self.reconciler.hurry();
            effects.push(Effect::Verdicts(verdicts));
        }
    }

    fn watch_servers(&mut self, state: &State, now: Moment, effects: &mut Vec<Effect>) {
        if self.lease_left(now).is_some() && self.liveness.detector.hears_majority() {
            self.spares.watch.on_quorum(now);
        }
        if self.spares.look(state, |it| self.liveness.hears(it), now, || effects.push(Effect::CountTraffic)) {
            self.renewals.soon(now);
            self.reconciler.hurry();
        }
    }

    fn advance_moves(&mut self, state: &State, now: Moment, effects: &mut Vec<Effect>) {
        let view = View {
            leads: self.leadership.leads && self.liveness.detector.hears_majority(),
            hears: &|server| self.liveness.hears(server),
            has_resumed: &|target| self.agents.has_resumed(target),
        };
        effects.extend(self.moves.advance(state, &view, now).into_iter().map(|task| Effect::Move(Box::new(task))));
    }

    fn enforce(&mut self, state: &State, now: Moment, effects: &mut Vec<Effect>) {
        if self.enforcement.advance(state, now, effects) {
            self.reconciler.look_soon(now);
        }
        for lease in self.renewals.take(self.enforcement.enforced(), now) {
            self.lease_lapses += u64::from(self.lease_end.is_some_and(|end| end <= now && end < lease.until));
            self.lease_end = self.lease_end.max(Some(lease.until));
            self.grace.on_quorum_lease(lease);
            effects.push(Effect::ExtendLease(lease));
        }
    }
}

/// The leader's work.
impl Control {
    fn reconcile(&mut self, state: &State, now: Moment) -> Option<Job> {
        loop {
            let job = match self.reconciler.next_stage(self.leadership.leads, now)? {
                Stage::Place => self.place(now),
                Stage::StepAside => self.better_leader(state).map(Job::HandOver),
                Stage::ReplaceServers => self.lost_servers(now).map(Job::ReplaceServers),
                Stage::Recover => {
                    let reports = self.agents.applications().filter(|(server, _)| self.liveness.hears(server));
                    Recoveries::due(state, reports).map(Job::Recover)
                }
                Stage::SettleGraces => self.settle_graces(state, now),
                Stage::EndReleases => self.end_releases(state, now),
            };
            if job.is_some() {
                return job;
            }
            self.reconciler.on_done(None);
        }
    }

    /// No plan is made without a majority, or while directors are coming back.
    fn place(&mut self, now: Moment) -> Option<Job> {
        self.find_stalled(now);
        let gathering = self.liveness.detector.gathering(now);
        self.reconciler.look_at(gathering);
        if gathering.is_some() || !self.liveness.detector.hears_majority() {
            return None;
        }
        let losses = self.reconciler.with_those_left(self.liveness.losses());
        Some(Job::Place(self.world(now), losses))
    }

    /// A drained director, or a witness, gives the leadership to a better one.
    fn better_leader(&self, state: &State) -> Option<Name> {
        let own = &state.directors().get(&self.own)?.value;
        self.best_leader(state).filter(|it| leads_better(it, own)).map(|it| it.name.clone())
    }

    fn end_releases(&mut self, state: &State, now: Moment) -> Option<Job> {
        let term = self.leadership.term;
        let (lost, applied) = (self.spares.report(), self.enforcement.applied());
        let heard = Heard { agents: &self.agents, grants: &self.grants, lost, applied };
        self.releases.hear(term, state, &heard, now);
        let grantor = self.grants.in_term(term, self.timing.of_others(now).lease(), now);
        let (mut complete, deadline) = self.releases.complete(grantor, now);
        self.reconciler.look_at(deadline);
        // An agent acknowledges only after a service that needs a permit has stopped. The others are offered again.
        complete.retain(|it| self.releases.is_acknowledged(it) || now >= self.permits.end_of(it, state, grantor, now));
        (!complete.is_empty()).then_some(Job::EndReleases(complete))
    }
}

/// Queries.
impl Control {
    /// A copy of what a plan needs beside the state.
    pub fn world(&self, now: Moment) -> World {
        World {
            health: self.members.iter().map(|(name, it)| (name.clone(), self.usable_health(name, it))).collect(),
            reach: self.liveness.detector.reach(now),
            troubles: self.troubles().clone(),
            vlan_faults: self.uplinks.vlan_faults().to_vec(),
            impairments: self.impairments().clone(),
        }
    }

    /// For the leader: the servers with protected profiles that all running directors have lost, if there are any.
    pub fn lost_servers(&self, now: Moment) -> Option<LostServers> {
        if self.spares.report().is_empty() || self.liveness.detector.gathering(now).is_some() {
            return None;
        }
        let runs = |(name, it): &(&Name, &Member)| **name != self.own && self.usable_health(name, it) != Health::Failed;
        let others: Vec<(&Name, bool)> = self.members.iter().filter(runs).map(|(name, it)| (name, it.votes)).collect();
        let voters = self.members.values().filter(|it| it.votes).count();
        self.spares.lost(&others, voters, 2 * renew_within(self.timing.of_others(now).lease()), now)
    }

    /// The silent servers that this director does not replace yet, each with the reason.
    pub fn withheld_replacements(&self) -> &BTreeMap<Name, Wait> {
        self.spares.watch.withheld()
    }

    /// Whether this director has led long enough to know that a silent server is not merely slow to return.
    pub fn hears_all_servers(&self, now: Moment) -> bool {
        self.moves.hears_all_at().is_some_and(|at| now >= at)
    }

    pub fn quorum(&self) -> Quorum {
        let voters = || self.members.iter().filter(|(_, member)| member.votes);
        let running = voters().filter(|(name, member)| self.usable_health(name, member) != Health::Failed);
        Quorum { voters: voters().count(), running: running.map(|(name, _)| name.clone()).collect() }
    }

    pub fn failed_directors(&self) -> BTreeSet<Name> {
        let failed = self.members.iter().filter(|(name, it)| self.usable_health(name, it) == Health::Failed);
        failed.map(|(name, _)| name.clone()).collect()
    }

    /// A director that can get no lease counts as failed.
    fn usable_health(&self, name: &Name, member: &Member) -> Health {
        if member.store == Store::Refused || self.is_stalled(name) { Health::Failed } else { self.health(name) }
    }

    /// The director that should lead if this one must not.
    pub fn best_leader<'s>(&self, state: &'s State) -> Option<&'s Director> {
        best_leader(state, &self.own, |Director { name, .. }| {
            let current = self.members.get(name).is_some_and(|it| it.store == Store::Current);
            current && self.health(name) == Health::Alive && !self.is_stalled(name)
        })
    }

    pub fn health(&self, director: &Name) -> Health {
        self.liveness.detector.health(director)
    }

    /// Whether another director was heard, and has not failed since.
    pub fn is_alive(&self, director: &Name) -> bool {
        !matches!(self.liveness.detector.state(director), None | Some(PeerState::Failed | PeerState::Unheard { .. }))
    }

    /// Whether a director's hellos arrive, but it has no valid lease: it has no connection to the leader, or its log is
    /// stuck. Only the leader knows that.
    pub fn is_stalled(&self, director: &Name) -> bool {
        self.leadership.leads && self.grants.is_stalled(self.leadership.term, director)
    }

    /// The ports that do not work, of each director.
    pub fn troubles(&self) -> &BTreeMap<Name, Troubles> {
        self.uplinks.all()
    }

    pub fn impairments(&self) -> &Impairments {
        &self.uplinks.quality.impairments
    }

    /// The LANs and SANs that lose packets, where no director is much worse than the others.
    pub fn unexplained_losses(&self) -> &[Impairment] {
        &self.uplinks.quality.unexplained
    }

    pub fn timing(&self) -> InForce {
        self.timing
    }

    /// How long this director may still carry, if it may.
    pub fn lease_left(&self, now: Moment) -> Option<Duration> {
        self.renewals.lease_left(now)
    }

    /// How often the quorum lease had expired when it was renewed.
    pub fn lease_lapses(&self) -> u64 {
        self.lease_lapses
    }

    pub fn carries(&self, adapter: AdapterId, epoch: Epoch) -> bool {
        self.enforcement.carries(adapter, epoch)
    }

    /// The number of adapters that this director carries while it has a lease.
    pub fn carried(&self) -> usize {
        self.enforcement.carried()
    }
}
