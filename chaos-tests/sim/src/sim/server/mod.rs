//! A simulated server. Its agent decides with the product's code, and the glue follows `node/agent/src`. Its vNICs send
//! and respond; its vHBAs' initiators write and read.

mod choice;
mod grace;
mod guests;
mod initiator;
mod services;
mod traffic;

use std::collections::BTreeMap;

use twinrail_control::AgentEvent;
use twinrail_failover::agent::{Agent, Effect, Memory, Route};
use twinrail_failover::grace::{Boot, Consents};
use twinrail_proto::domain::{AdapterId, Name, Rail, Revision};

use super::clock::Clock;
use super::context::{Context, Event};
use super::disk::{Disk, Stored};
use super::message::{Assigned, Device, Message};
use super::network::Node;
use super::observation::Observation;
use super::queue::{MILLI, Nanos};
use super::rng::{Rng, Stream};
use choice::Beacons;
use guests::Guest;
use initiator::Initiator;
use services::Services;
use traffic::Vnic;

pub const TICK: Nanos = 10 * MILLI;

/// The file of the agent's memory: replaced whole, or not at all.
#[derive(Clone, Debug, Default)]
pub struct AgentMemory(pub Memory);

impl Stored for AgentMemory {
    type Write = Memory;

    fn write(&mut self, write: &Memory) {
        self.0 = write.clone();
    }

    fn torn(_: &Memory, _: &mut Rng) -> Option<Memory> {
        None
    }
}

/// Releases that may be acknowledged when what was to be written before is on the disk.
type Releases = Vec<(Name, Revision)>;

#[derive(Debug)]
pub struct Server {
    pub me: u8,
    pub clock: Clock,
    pub disk: Disk<AgentMemory, Releases>,
    pub runs: bool,
    pub life: u32,
    agent: Agent,
    boot: Boot,
    consents: Consents,
    /// The adapters of each profile of the last accepted assignment.
    adapters: BTreeMap<Name, Vec<AdapterId>>,
    devices: BTreeMap<AdapterId, Device>,
    /// What the datapath follows.
    table: BTreeMap<AdapterId, Route>,
    /// The vNICs are those that a former agent has left in the kernel, until an agent accepts an assignment.
    inherited: bool,
    beacons: [Option<Beacons>; 8],
    attached: [Option<u64>; 8],
    up: [[bool; 2]; 8],
    released: BTreeMap<Name, Revision>,
    /// The releases that wait for the end of a protected service.
    releasing: Releases,
    vnics: BTreeMap<AdapterId, Vnic>,
    initiators: BTreeMap<AdapterId, Initiator>,
    /// By the revision of their preparation.
    guests: BTreeMap<Revision, Guest>,
    services: Services,
    rng: Rng,
    /// When each vHBA did something last that was acknowledged, for those who wait until it serves.
    pub acknowledged: BTreeMap<AdapterId, Nanos>,
    values: u64,
}

impl Server {
    pub fn new(me: u8, clock: Clock, ctx: &Context) -> Self {
        Self {
            me,
            clock,
            disk: Disk::new(AgentMemory::default(), false),
            runs: false,
            life: 0,
            agent: Agent::new(Memory::default()),
            boot: Boot(0),
            consents: Consents::default(),
            adapters: BTreeMap::new(),
            devices: BTreeMap::new(),
            table: BTreeMap::new(),
            inherited: true,
            beacons: [None; 8],
            attached: [None; 8],
            up: Default::default(),
            released: BTreeMap::new(),
            releasing: Vec::new(),
            vnics: BTreeMap::new(),
            initiators: BTreeMap::new(),
            guests: BTreeMap::new(),
            services: Services::default(),
            rng: ctx.rng_of(Stream::Servers, Node::Server(me), 0),
            acknowledged: BTreeMap::new(),
            values: 0,
        }
    }

    pub fn start(&mut self, kept: AgentMemory, ctx: &mut Context) {
        let (me, life, clock, values) = (self.me, self.life + 1, self.clock.clone(), self.values);
        let (vnics, guests) = (std::mem::take(&mut self.vnics), std::mem::take(&mut self.guests));
        let mut services = std::mem::take(&mut self.services);
        services.start_agent();
        *self = Self { vnics, guests, services, boot: self.boot, ..Self::new(me, clock, ctx) };
        (self.life, self.runs, self.values) = (life, true, values);
        self.rng = ctx.rng_of(Stream::Servers, Node::Server(me), life);
        let epochs = kept.0.epochs.iter().map(|(&adapter, &epoch)| (adapter, epoch)).collect();
        ctx.observe(&Observation::AgentStarted { server: me, epochs });
        self.agent = Agent::new(kept.0.clone());
        self.disk = Disk::new(kept, false);
        ctx.network.set_running(self.node(), true, ctx.now);
        ctx.queue.push(ctx.now + u64::from(me + 1) * 3 * MILLI, Event::Tick { node: self.node(), life });
    }

    pub fn stop(&mut self, power_lost: bool, ctx: &mut Context) -> AgentMemory {
        self.runs = false;
        self.services.kill_agent();
        ctx.network.set_running(self.node(), false, ctx.now);
        ctx.network.close_all(self.node());
        self.leave_vnics(ctx);
        for (adapter, initiator) in std::mem::take(&mut self.initiators) {
            initiator.give_up(adapter, ctx);
        }
        if power_lost { self.disk.after_power_loss(&mut ctx.disks) } else { self.disk.after_kill() }
    }

    /// The machine has lost its power, so its kernel passes nothing any more.
    pub fn end_kernel(&mut self) {
        self.boot.0 += 1;
        self.vnics.clear();
        self.guests.clear();
        self.services = Services::default();
    }

    pub fn node(&self) -> Node {
        Node::Server(self.me)
    }

    pub fn tick(&mut self, ctx: &mut Context) {
        ctx.queue.push(ctx.now + TICK, Event::Tick { node: self.node(), life: self.life });
        self.run_guests(ctx);
        self.run_services(ctx);
        if !self.runs {
            return self.speak(ctx);
        }
        self.acknowledge_releases(ctx);
        self.hear_beacons(ctx);
        self.look_at_paths(ctx);
        self.stay_attached(ctx);
        let now = self.clock.moment(ctx.now);
        if self.agent.next_deadline().is_some_and(|at| at <= now) {
            let effects = self.agent.tick(now);
            self.act(effects, ctx);
        }
        if !ctx.params.grace.is_none() {
            for (director, name) in (0..).zip(&ctx.names.directors) {
                let is_attached = self.attached[usize::from(director)].is_some();
                self.consents.set_reachable(name, is_attached && self.reaches(director), now);
                // No probe is ever answered, so stalled directors also lose their vHBAs ahead of the commit.
                if self.consents.needs_probe(name) {
                    self.consents.on_probe_sent(name, now);
                }
            }
            self.consents.tick(now);
            self.follow_disks(ctx);
        }
        self.speak(ctx);
        self.use_disks(ctx);
    }

    pub fn on_message(&mut self, from: u8, message: Message, ctx: &mut Context) {
        match message {
            Message::Assigned(assigned) => self.on_assigned(&assigned, ctx),
            Message::AskServerLease { request, until } => self.grant_server_leases(from, &request, until, ctx),
            Message::GrantPermits { asked_at, grant } => self.services.on_grant(asked_at, grant),
            Message::Inspect { ticket, profile, revision } => {
                let application = self.services.report(&profile, revision);
                ctx.stream(self.node(), Node::Director(from), Message::Inspected { ticket, application });
            }
            Message::Frame(frame) => self.on_frame(from, frame, ctx),
            Message::Disk(message) => self.on_disk_message(from, message, ctx),
            message => unreachable!("director {from} says {message:?} to a server"),
        }
    }

    /// What waited for the disk may be told.
    pub fn on_flushed(&mut self, ctx: &mut Context) {
        let Ok(Some(released)) = self.disk.flush(ctx.now) else { return };
        self.releasing.extend(released);
        self.acknowledge_releases(ctx);
    }

    fn acknowledge_releases(&mut self, ctx: &mut Context) {
        let due: Releases =
            self.releasing.extract_if(.., |(profile, _)| !self.services.delays_release(profile)).collect();
        for (profile, revision) in due {
            self.released.insert(profile.clone(), revision);
            for director in self.attached_directors() {
                let said = AgentEvent::Released { profile: profile.clone(), revision };
                ctx.stream(self.node(), Node::Director(director), Message::Agent(said));
            }
        }
    }

    fn attached_directors(&self) -> Vec<u8> {
        (0..8).filter(|it| self.attached[usize::from(*it)].is_some()).collect()
    }

    fn on_assigned(&mut self, assigned: &Assigned, ctx: &mut Context) {
        let assignment = &assigned.assignment;
        self.consents.on_quorum_lease(&assignment.from, assigned.has_quorum_lease, self.clock.moment(ctx.now));
        if assignment.revision >= self.agent.memory().revision {
            self.devices = assigned.devices.iter().copied().collect();
            self.follow_consents(assignment);
            self.follow_preparations(assigned, ctx.now);
            self.services.assign(&assigned.services);
            if std::mem::take(&mut self.inherited) {
                self.vnics.clear();
            }
        }
        let effects = self.agent.on_assignment(assignment, self.clock.moment(ctx.now));
        self.act(effects, ctx);
        self.follow_disks(ctx);
    }

    fn look_at_paths(&mut self, ctx: &mut Context) {
        let names = ctx.names.clone();
        let mut changed = false;
        for (director, name) in names.directors.iter().enumerate() {
            for rail in Rail::ALL {
                let (up, _) = ctx.network.perceives(self.node(), Node::Director(director as u8), rail, ctx.now);
                if std::mem::replace(&mut self.up[director][rail.index()], up) != up {
                    changed = true;
                    let effects = self.agent.on_path(name, rail, up, self.clock.moment(ctx.now));
                    self.act(effects, ctx);
                }
            }
        }
        if changed {
            for director in self.attached_directors() {
                self.report_paths(director, ctx);
            }
        }
    }

    fn report_paths(&self, director: u8, ctx: &mut Context) {
        let names = ctx.names.clone();
        let paths = names.directors.iter().zip(&self.up);
        let paths = paths.flat_map(|(name, up)| Rail::ALL.map(|rail| (name.clone(), rail, up[rail.index()])));
        let said = AgentEvent::Paths(paths.collect());
        ctx.stream(self.node(), Node::Director(director), Message::Agent(said));
    }

    fn reaches(&self, director: u8) -> bool {
        self.up[usize::from(director)] != [false; 2]
    }

    fn stay_attached(&mut self, ctx: &mut Context) {
        for director in 0..ctx.names.directors.len() as u8 {
            let (node, peer) = (self.node(), Node::Director(director));
            let attached = &mut self.attached[usize::from(director)];
            if attached.is_some_and(|session| session != ctx.network.session(node, peer)) {
                *attached = None;
                self.detach_disks(director);
            }
            match (self.attached[usize::from(director)], self.reaches(director)) {
                (Some(_), false) => ctx.network.close(node, peer),
                (None, true) => {
                    self.attached[usize::from(director)] = Some(ctx.network.open(node, peer));
                    ctx.stream(node, peer, Message::Agent(AgentEvent::Attached));
                    ctx.stream(node, peer, Message::Booted(self.boot));
                    self.report_paths(director, ctx);
                    self.report_guests(director, ctx);
                    for (profile, &revision) in &self.released {
                        let said = AgentEvent::Released { profile: profile.clone(), revision };
                        ctx.stream(node, peer, Message::Agent(said));
                    }
                }
                _ => {}
            }
        }
    }

    /// Does what was decided, in its order; what must be durable first waits for the disk.
    fn act(&mut self, effects: Vec<Effect>, ctx: &mut Context) {
        let mut released = Vec::new();
        let mut persist = false;
        for effect in effects {
            match effect {
                Effect::Switch { adapter, route } | Effect::Create { adapter, route } => {
                    let epoch = route.epoch;
                    ctx.observe(&Observation::Follows { server: self.me, adapter, epoch });
                }
                Effect::Persist => persist = true,
                Effect::AcknowledgeRelease { profile, revision } => released.push((profile, revision)),
                Effect::Remove { .. } | Effect::Refuse(_) => {}
            }
        }
        self.table = self.agent.routes().map(|(adapter, route)| (adapter, route.clone())).collect();
        self.follow_vnics(ctx);
        self.follow_disks(ctx);
        if persist || !released.is_empty() {
            let memory = self.agent.memory().clone();
            let at = self.disk.submit(memory, released, ctx.now, &mut ctx.disks);
            ctx.queue.push(at, Event::Flushed { node: self.node(), life: self.life });
        }
    }
}
