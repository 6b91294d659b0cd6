//! A simulated director: the product's control core and replicated state, on a simulated log, network and datapath.
//!
//! | module | job |
//! |---|---|
//! | `control` | drives `twinrail_control`, as `node/director/src/control` does |
//! | `log`, `election` | applies what is committed, takes snapshots, stands for election |
//! | `lease`, `grace`, `agents` | send the core's messages to other directors and to servers |
//! | `calls`, `planning` | the API |
//! | `moves` | asks servers about services, and commits the steps of moves |
//! | `frames`, `candidate`, `announce`, `vhbas` | the datapath |

mod agents;
mod announce;
mod calls;
mod candidate;
mod control;
mod election;
mod frames;
mod grace;
mod lease;
mod log;
mod moves;
mod planning;
mod vhbas;

pub use log::encode;
use twinrail_control::{Event as ControlEvent, Now};
use twinrail_failover::Moment;
use twinrail_proto::domain::{Name, Timing};
use twinrail_raft_store::state::State;

use super::clock::Clock;
use super::consensus::{After, Durable, Raft};
use super::context::{Context, Event};
use super::disk::Disk;
use super::message::Message;
use super::network::Node;
use super::observation::Observation;
use super::queue::{MILLI, Nanos};
use super::rng::Stream;
use agents::Agents;
use calls::Calls;
use control::Driver;
use election::Elections;
use frames::Frames;
use lease::Leases;
use moves::MoveTasks;
use vhbas::Vhbas;

/// How often a director looks at its clock.
pub const TICK: Nanos = 10 * MILLI;

#[derive(Debug)]
pub struct Director {
    pub me: u8,
    pub name: Name,
    pub clock: Clock,
    pub disk: Disk<Durable, After>,
    pub runs: bool,
    pub life: u32,
    pub paused_until: Option<Nanos>,
    raft: Raft,
    pub state: State,
    pub applied: u64,
    /// Whether its port on the LAN works, and whether it reaches the array.
    pub has_lan: bool,
    pub has_san: bool,
    driver: Driver,
    elections: Elections,
    lease: Leases,
    frames: Frames,
    agents: Agents,
    calls: Calls,
    moves: MoveTasks,
    vhbas: Vhbas,
}

impl Director {
    /// Not running yet.
    pub fn new(me: u8, clock: Clock, durable: Durable, ctx: &Context) -> Self {
        let name = ctx.names.directors[usize::from(me)].clone();
        let moment = clock.moment(ctx.now);
        let raft = Self::consensus(me, 0, &durable, moment, ctx);
        Self {
            me,
            clock,
            disk: Disk::new(durable, ctx.has(super::bugs::Bug::LostFsync)),
            runs: false,
            life: 0,
            paused_until: None,
            raft,
            state: State::default(),
            applied: 0,
            has_lan: true,
            has_san: true,
            driver: Driver::new(&name, &State::default(), Now { moment, wall: 0 }),
            elections: Elections::default(),
            lease: Leases::default(),
            frames: Frames::default(),
            agents: Agents::default(),
            calls: Calls::new(0),
            moves: MoveTasks::new(me, 0, ctx),
            vhbas: Vhbas::default(),
            name,
        }
    }

    fn consensus(me: u8, life: u32, kept: &Durable, moment: Moment, ctx: &Context) -> Raft {
        let rng = ctx.rng_of(Stream::Elections, Node::Director(me), life);
        Raft::new(me, ctx.names.directors.len() as u8, kept, rng, moment)
    }

    /// The process starts from what the disk holds.
    pub fn start(&mut self, durable: Durable, ctx: &mut Context) {
        let lies = ctx.has(super::bugs::Bug::LostFsync);
        let moment = self.clock.moment(ctx.now);
        self.life += 1;
        self.runs = true;
        self.paused_until = None;
        self.raft = Self::consensus(self.me, self.life, &durable, moment, ctx);
        self.disk = Disk::new(durable, lies);
        (self.state, self.applied) = (State::default(), 0);
        (self.elections, self.lease, self.frames, self.agents, self.vhbas) = Default::default();
        self.calls = Calls::new(self.life);
        self.moves = MoveTasks::new(self.me, self.life, ctx);
        ctx.network.set_running(self.node(), true, ctx.now);
        ctx.observe(&Observation::Started { director: self.me });
        self.restore_own_snapshot(ctx);
        self.driver = Driver::new(&self.name, &self.state, Now { moment, wall: self.clock.wall(ctx.now) });
        self.tell_members(ctx);
        self.tell_restored(ctx);
        ctx.queue.push(ctx.now + u64::from(self.me + 1) * MILLI, Event::Tick { node: self.node(), life: self.life });
    }

    /// The process is gone. Returns what a start finds.
    pub fn stop(&mut self, power_lost: bool, ctx: &mut Context) -> Durable {
        self.runs = false;
        self.paused_until = None;
        ctx.network.set_running(self.node(), false, ctx.now);
        ctx.network.close_all(self.node());
        self.vhbas.die(self.me, self.life, ctx);
        self.update_beacons(ctx);
        if power_lost { self.disk.after_power_loss(&mut ctx.disks) } else { self.disk.after_kill() }
    }

    /// The machine has lost its power, so its kernel passes nothing any more.
    pub fn end_kernel(&mut self) {
        self.frames = Frames::default();
    }

    pub fn node(&self) -> Node {
        Node::Director(self.me)
    }

    pub fn now(&self, ctx: &Context) -> Moment {
        self.clock.moment(ctx.now)
    }

    /// Of what it has applied.
    pub fn hash(&self) -> u64 {
        self.state.hash()
    }

    pub fn tick(&mut self, ctx: &mut Context) {
        ctx.queue.push(ctx.now + TICK, Event::Tick { node: self.node(), life: self.life });
        let now = self.now(ctx);
        self.tick_control(ctx);
        self.end_move_tasks(ctx);
        self.raft.tick(now);
        self.run_consensus(ctx);
        self.stand_if_due(ctx);
        self.announce(ctx);
        self.tick_vhbas(ctx);
        self.detach_lost_agents(ctx);
        self.tell_admitted(ctx);
    }

    /// The process goes on after it was stopped: what its sockets had queued is stale.
    pub fn resume(&mut self, ctx: &mut Context, stopped_for: Nanos) {
        self.paused_until = None;
        ctx.network.set_running(self.node(), true, ctx.now);
        if u128::from(stopped_for) > Timing::default().longest_pause().as_nanos()
            && !ctx.has(super::bugs::Bug::NoStallGuard)
        {
            self.lease.own.stall(self.now(ctx).as_nanos());
            self.driver.hurried = true;
        }
        self.update_beacons(ctx);
    }

    pub fn on_message(&mut self, from: Node, message: Message, ctx: &mut Context) {
        match (from, message) {
            _ if !ctx.names.is_registered(from, &self.state) => ctx.network.close(self.node(), from),
            (Node::Director(from), Message::Raft(message)) => {
                self.raft.on_message(from, message, self.now(ctx));
                self.run_consensus(ctx);
            }
            (Node::Director(director), Message::AskLease { life, renewal }) => {
                self.on_ask(lease::Ask { director, life, renewal }, ctx);
            }
            (Node::Director(_), Message::GrantLease { life, renewal, grant }) if life == self.life => {
                self.control(ControlEvent::LeaseGranted(renewal, grant), ctx);
            }
            (Node::Director(_), Message::GrantLease { .. }) => {}
            (Node::Director(from), Message::AskIndex { question }) => self.on_ask_index(from, question, ctx),
            (Node::Director(_), Message::Index { question, index }) => self.on_index(question, index, ctx),
            (Node::Director(_), Message::Switch(operation)) => self.on_switch(*operation, ctx),
            (Node::Server(_), Message::Inspected { ticket, application }) => {
                self.on_inspected(ticket, application, ctx)
            }
            (Node::Server(server), Message::Booted(boot)) => {
                self.on_agent_event(
                    server,
                    |server, session| ControlEvent::Booted { server, session, boot: Some(boot) },
                    ctx,
                );
            }
            (Node::Server(server), Message::Consent(consent)) => {
                self.on_agent_event(
                    server,
                    |server, session| ControlEvent::Consented { server, session, consent },
                    ctx,
                );
            }
            (Node::Server(server), Message::AskPermits { asked_at }) => self.on_ask_permits(server, asked_at, ctx),
            (_, Message::Call(call)) => self.on_call(call, ctx),
            (Node::Server(server), Message::Agent(event)) => self.on_agent(server, event, ctx),
            (Node::Server(server), Message::Frame(frame)) => self.on_frame(server, frame, ctx),
            (Node::Server(server), Message::Ready { adapter, epoch }) => self.on_ready(server, adapter, epoch, ctx),
            (Node::Server(server), Message::Word(word)) => self.on_word(server, word, ctx),
            (Node::Server(server), Message::Disk(message)) => self.on_disk_message(server, message, ctx),
            (from, message) => unreachable!("{from:?} says {message:?} to a director"),
        }
    }

    /// The disk has flushed its oldest write. False: it could not, and the director stops.
    pub fn on_flushed(&mut self, ctx: &mut Context) -> bool {
        match self.disk.flush(ctx.now) {
            Ok(after) => {
                if let Some(after) = after {
                    self.raft.on_flushed(after);
                    self.run_consensus(ctx);
                }
                true
            }
            Err(super::disk::FlushFailed) => false,
        }
    }

    fn leader_name(&self, ctx: &Context) -> Option<Name> {
        self.raft.leader().map(|it| ctx.names.directors[usize::from(it)].clone())
    }
}
