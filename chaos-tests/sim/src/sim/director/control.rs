//! The simulator's driver of the control core: it gives the core its events, and performs the effects.

use std::collections::VecDeque;

use twinrail_control::{
    Change, Control, Effect, Event, Job, Leadership, Losses, LostServers, Measurements, Member, Now, Path, Peer, Store,
};
use twinrail_failover::release::{Complete, Releasing};
use twinrail_proto::domain::{Name, Rail, ResourceKind, Timing, UplinkState};
use twinrail_raft_store::state::{MoveStep, Operation, State};

use super::Director;
use crate::sim::bugs::Bug;
use crate::sim::context::Context;
use crate::sim::network::Node;
use crate::sim::observation::Observation;

/// The ticks between two looks at the ports.
const LOOK_EVERY: u64 = twinrail_failover::uplinks::LOOK_EVERY.as_nanos() as u64 / super::TICK;

#[derive(Debug)]
pub(super) struct Driver {
    pub core: Control,
    /// The term, the leader, and whether that is this director, as the core knows them.
    leadership: (u64, Option<u8>, bool),
    /// One bit for each path that the core knows as up.
    paths: u32,
    ticks: u64,
    job: Option<Committing>,
    /// A vHBA wants a lease that is requested later than now.
    pub hurried: bool,
}

/// A job whose operations go through the log, one after the other.
#[derive(Debug)]
struct Committing {
    operations: VecDeque<Operation>,
    left: Option<Losses>,
    term: u64,
    /// The index of the operation that is under way.
    index: u64,
}

impl Driver {
    pub fn new(own: &Name, state: &State, now: Now) -> Self {
        let core = Control::new(own.clone(), state, Timing::default(), now);
        Self { core, leadership: (0, None, false), paths: 0, ticks: 0, job: None, hurried: false }
    }

    /// The entry of this index was refused.
    pub fn on_refused(&mut self, index: u64) {
        if let Some(job) = self.job.as_mut().filter(|it| it.index == index) {
            (job.operations, job.left) = Default::default();
        }
    }
}

impl Director {
    pub(super) fn control(&mut self, event: Event<'_>, ctx: &mut Context) {
        self.follow_leadership(ctx);
        let now = Now { moment: self.now(ctx), wall: self.clock.wall(ctx.now) };
        for effect in self.driver.core.on_event(event, &self.state, now) {
            self.perform(effect, ctx);
        }
    }

    fn perform(&mut self, effect: Effect, ctx: &mut Context) {
        match effect {
            Effect::Publish(table) => {
                let vnics = self.publish(ctx);
                self.follow_vhba_table(ctx);
                self.control(Event::Published(vnics), ctx);
                self.control(Event::Adopted(table), ctx);
            }
            Effect::CountTraffic if ctx.has(Bug::TrafficIgnored) => {}
            Effect::CountTraffic => self.control(Event::Traffic(self.frames.forwarded.clone()), ctx),
            Effect::NotifyAgents(servers) => self.notify_agents(servers.as_ref(), ctx),
            Effect::RenewLease(renewal) => self.renew(renewal, ctx),
            Effect::ExtendLease(lease) => self.extend_lease(lease, ctx),
            Effect::AskServers(requests) => self.ask_servers(requests, ctx),
            Effect::ExtendServerLeases(leases) => self.extend_server_leases(leases, ctx),
            Effect::AnswerLease { ticket, answer } => self.answer_lease(ticket, answer.ok(), ctx),
            Effect::Job(job) => self.begin_job(*job, ctx),
            Effect::Move(task) => self.begin_move_task(*task, ctx),
            Effect::Timing { .. } | Effect::Verdicts(_) | Effect::Port(_) | Effect::Settled | Effect::Serving(_) => {}
        }
    }

    pub(super) fn follow_leadership(&mut self, ctx: &mut Context) {
        let present @ (term, _, leads) = (self.raft.term(), self.raft.leader(), self.raft.leads());
        if std::mem::replace(&mut self.driver.leadership, present) != present {
            self.control(Event::Leadership(Leadership { term, leader: self.leader_name(ctx), leads }), ctx);
        }
    }

    pub(super) fn tell_members(&mut self, ctx: &mut Context) {
        let members = ctx.names.directors.iter().map(|it| (it.clone(), Member { votes: true, store: Store::Current }));
        self.control(Event::Members(members.collect()), ctx);
    }

    pub fn on_measured(&mut self, measurements: Measurements, ctx: &mut Context) {
        if !ctx.has(Bug::MeasurementsIgnored) {
            self.control(Event::Measured(measurements), ctx);
        }
    }

    pub fn blames_an_uplink(&self) -> bool {
        self.driver.core.impairments().values().any(|grade| grade.is_fault())
    }

    pub(super) fn tick_control(&mut self, ctx: &mut Context) {
        self.look_at_paths(ctx);
        self.look_at_ports(ctx);
        if std::mem::take(&mut self.driver.hurried) {
            self.control(Event::RenewNow, ctx);
        }
        if self.driver.core.next_deadline() <= self.now(ctx) {
            self.control(Event::Tick, ctx);
        }
    }

    fn look_at_paths(&mut self, ctx: &mut Context) {
        let directors = (0..ctx.params.directors).filter(|it| *it != self.me).map(Node::Director);
        let peers = directors.chain((0..ctx.params.servers).map(Node::Server));
        let peers = peers.filter(|peer| ctx.names.is_registered(*peer, &self.state));
        let seen = peers.flat_map(|peer| Rail::ALL.map(|rail| (peer, rail)));
        let seen =
            seen.map(|(peer, rail)| (peer, rail, ctx.network.perceives(Node::Director(self.me), peer, rail, ctx.now)));
        let bits = seen.clone().fold(0, |bits, (_, _, (up, _))| bits << 1 | u32::from(up));
        if std::mem::replace(&mut self.driver.paths, bits) == bits {
            return;
        }
        let paths = seen.map(|(peer, rail, (up, since))| {
            let peer = match peer {
                Node::Director(it) => Peer::Director(ctx.names.directors[usize::from(it)].clone()),
                Node::Server(it) | Node::Client(it) => Peer::Server(ctx.names.servers[usize::from(it)].clone()),
            };
            Path { peer, rail, up, last_heard: self.clock.moment(since), goodbye: false, refused: None }
        });
        self.control(Event::Paths(paths.collect()), ctx);
    }

    /// Ports that work and are known to work need no look.
    fn look_at_ports(&mut self, ctx: &mut Context) {
        let ticks = self.driver.ticks;
        self.driver.ticks += 1;
        let calm = || ticks > 0 && self.has_lan && self.has_san && self.driver.core.troubles()[&self.name].is_empty();
        if !ticks.is_multiple_of(LOOK_EVERY) || calm() {
            return;
        }
        let seen = |up: bool| Some(if up { UplinkState::Up } else { UplinkState::Down });
        let lans = self.state.lans().keys().map(|it| (it.clone(), seen(self.has_lan))).collect();
        let sans = self.state.sans().keys().map(|it| (it.clone(), seen(self.has_san))).collect();
        self.control(Event::Ports(ResourceKind::Lan, lans), ctx);
        self.control(Event::Ports(ResourceKind::San, sans), ctx);
    }

    fn begin_job(&mut self, job: Job, ctx: &mut Context) {
        self.observe_ended_leases(ctx);
        let (operations, left) = match job {
            Job::Place(world, mut losses) => match Change::next(&self.state, &world, &mut losses) {
                Some(change) => (change.operations(&self.name, self.clock.wall(ctx.now), None), Some(losses)),
                None if ctx.has(Bug::ReleaseAtOnce) => {
                    (releasing(&self.state).map(|it| world.end_release(&self.state, it)).collect(), None)
                }
                None if ctx.has(Bug::GraceNotAwaited) => {
                    let mut due = Vec::from_iter(releasing(&self.state));
                    due.retain(|release| self.awaits_only_graces(&release.profile, ctx));
                    (due.into_iter().map(|release| world.end_release(&self.state, release)).collect(), None)
                }
                None => (Vec::new(), None),
            },
            Job::HandOver(successor) => {
                self.raft.hand_over(ctx.names.director(&successor).expect("a director of this world"));
                (Vec::new(), None)
            }
            Job::ReplaceServers(lost) => (self.replace_servers(&lost, ctx), None),
            Job::Recover(due) => (Vec::from_iter(due.next_operation(&self.state, &self.running_agents(ctx))), None),
            Job::SettleGraces(operation) => (vec![*operation], None),
            Job::EndReleases(complete) => {
                let world = self.driver.core.world(self.now(ctx));
                (complete.into_iter().map(|it| world.end_release(&self.state, it)).collect(), None)
            }
        };
        self.driver.job = Some(Committing { operations: operations.into(), left, term: self.raft.term(), index: 0 });
        self.continue_job(ctx);
    }

    fn awaits_only_graces(&mut self, profile: &Name, ctx: &Context) -> bool {
        let (now, core) = (self.now(ctx), &mut self.driver.core);
        let awaited = core.awaited_graces(profile, now);
        !awaited.is_empty() && awaited.keys().all(|director| core.lease_ended(self.raft.term(), director, now).is_ok())
    }

    fn replace_servers(&self, lost: &LostServers, ctx: &mut Context) -> Vec<Operation> {
        let operations = lost.operations(&self.state, &self.running_agents(ctx));
        for operation in &operations {
            if let Operation::AdvanceMove { profile, step: MoveStep::Replace { .. }, .. } = operation
                && let Some(binding) = &self.state.profiles()[profile].value.binding
                && let Some(server) = ctx.names.machine(&binding.server, &self.state)
            {
                ctx.observe(&Observation::Replaced { server });
            }
        }
        operations
    }

    /// Proposes the job's next operation when the one before is applied, or ends the job.
    pub(super) fn continue_job(&mut self, ctx: &mut Context) {
        let leads = |job: &Committing| self.raft.leads() && self.raft.term() == job.term;
        let Some(mut job) = self.driver.job.take_if(|it| it.index <= self.applied || !leads(it)) else { return };
        if !leads(&job) {
            return self.control(Event::JobDone(None), ctx);
        }
        let Some(operation) = job.operations.pop_front() else { return self.control(Event::JobDone(job.left), ctx) };
        job.index = self.propose(self.own_command(operation, ctx), ctx).expect("a leader proposes");
        self.driver.job = Some(job);
    }

    /// Shows the invariants whose leases this leader takes to have ended.
    fn observe_ended_leases(&mut self, ctx: &mut Context) {
        let (now, term, names) = (self.now(ctx), self.raft.term(), ctx.names.clone());
        for (director, name) in (0u8..).zip(&names.directors) {
            if self.raft.leads() && self.driver.core.lease_ended(term, name, now).is_ok() {
                ctx.observe(&Observation::LeaseEnded { term, director });
            }
        }
    }
}

fn releasing(state: &State) -> impl Iterator<Item = Complete> {
    let releasing = state.profiles().values().filter_map(|it| Releasing::of_profile(&it.value, it.modified));
    releasing.map(|Releasing { profile, from, revision }| Complete { profile, from, revision })
}
