//! The home director's side of a vHBA, in one SAN session. It performs the steps of the fence, then admits the agent,
//! has each command executed once, and keeps the response.
//!
//! ```text
//!              admit                     resume        ┌────────────────── stop, the SAN's session ended ──▶ stopped
//!   fencing ───────────▶ serving ◀──────────────────── │                                                      ▲
//!  (Attach is refused)  (Attach is admitted) ── pause ─┴─▶ paused (Attach is refused) ────────────────────────┤
//!     │                   └── hold ──▶ holding: what is at the SAN is answered, nothing new goes there ───────┤
//!     └───────────────────────────────────────────────────────────────────────────────────────────────────────┘
//! ```
//!
//! Guarantees, beside those of [`crate::commands`]:
//! * The target accepts messages only from the bound server's newest attachment, and only while serving. It ignores
//!   older connections.
//! * A command goes to the SAN when its LUN is admitted. If the LUN is shown but not admitted, the command waits, or
//!   gets BUSY when the LUN's fence takes long. A LUN that is not shown is reported as absent, and the array gets only
//!   requests that change nothing. One LUN never waits for another.
//! * Before a new agent's first command goes to the SAN, all commands of its predecessor have ended there: commands
//!   that a restarted agent does not remember cannot overtake it.
//! * After [`Target::hold`], [`Target::pause`] or [`Target::stop`] returns, nothing from the agent goes to the SAN.
//!   After the last two, no response goes to the agent. A pause loses nothing: it ends in the same epoch, after a lease
//!   that no other director can have used.
//!
//! A target owns its session from the start of the login. The target's owner (`failover::takeover`) receives [`News`]
//! and decides the order of the fence and when it is over. The caller calls [`Target::poll`] when the session's
//! descriptor is readable and at the deadline, and executes [`Target::effects`].

mod admission;
mod attachment;
mod config;
mod executions;
mod fence_commands;
mod functions;
mod home;
mod managing;
mod memory;
mod overdue;
mod submission;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::os::fd::BorrowedFd;

use bytes::Bytes;
use twinrail_datapath::Nanos;
use twinrail_proto::domain::Name;
use twinrail_proto::rail::Incarnation;
use twinrail_proto::rail::command::{
    Acknowledge, Body, Command as WireCommand, CommandNumber, Credits, Head, Notice, RefusalCause,
};

use super::{LinkId, Parcel, convert};
use crate::san::{Report, Session, SessionEnd, Tag};
use crate::scsi::{Lun, Response, Sense, SenseCode, Status, TaskAnswer};
use admission::Admission;
pub use config::TargetConfig;
use executions::{Arrival, Executions, State};
pub(crate) use fence_commands::parse_luns;
pub use fence_commands::{BUSY_FOR, LIST_AGAIN};
use fence_commands::{FenceCommand, FenceCommands};
use functions::Functions;
pub use home::{RESET_WITHIN, is_shown};

/// A command that has been with the SAN for so long makes the array a slow one: the agent is told, once for each.
pub const SLOW: Nanos = 5_000_000_000;

/// What is to be done, in this order.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    Send {
        link: LinkId,
        parcel: Parcel,
    },
    /// Close the connection, when what was to be sent by it is sent. Nothing need be said about it afterwards.
    Close {
        link: LinkId,
    },
    /// For who owns the target.
    News(News),
}

/// What comes out of the session beside the agent's answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum News {
    LoggedIn,
    /// All that the SAN shows now, also what the mask hides.
    LunsReported(BTreeSet<Lun>),
    /// A unit attention said that others may be shown now.
    LunsChanged,
    UnitAttention(Lun),
    Ready(Lun),
    /// It has been busy for [`BUSY_FOR`], and is not asked again.
    Busy(Lun),
    Reset {
        lun: Lun,
        answer: TaskAnswer,
    },
    ResetUnanswered(Lun),
    /// After a hold, or a logout that the array asked for: nothing of the agent is at the SAN.
    Drained,
    /// The SAN's session is over, and with it this target: log in again, and make another one.
    Ended(SessionEnd),
}

/// What went to the SAN for the agent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    pub commands: u64,
    pub read_octets: u64,
    pub written_octets: u64,
    /// Commands that the SAN has answered, with any status.
    pub completed: u64,
    /// The sum of their times at the SAN. With deep queues, nanoseconds would overflow within years.
    pub latency_us: u64,
}

impl std::ops::Add for Counters {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            commands: self.commands + other.commands,
            read_octets: self.read_octets + other.read_octets,
            written_octets: self.written_octets + other.written_octets,
            completed: self.completed + other.completed,
            latency_us: self.latency_us + other.latency_us,
        }
    }
}

/// Whose a tag at the SAN is.
#[derive(Clone, Copy, Debug)]
enum Owner {
    Command(CommandNumber),
    Function(u64),
    /// Of an agent that was replaced.
    Nobody,
    /// Of this director itself.
    Home(FenceCommand),
    /// The home has the array end this command, which took too long.
    Abort(Tag),
}

/// What is at the SAN.
#[derive(Clone, Copy, Debug)]
struct Flight {
    owner: Owner,
    lun: Lun,
    since: Nanos,
    /// When its answer is not waited for any more ([`overdue`]).
    due: Nanos,
    /// The array was asked to end it so often, and did not.
    refusals: u8,
}

pub struct Target {
    config: TargetConfig,
    session: Box<dyn Session>,
    /// Why nobody is admitted; None: serving.
    closed: Option<RefusalCause>,
    stopped: bool,
    link: Option<LinkId>,
    agent: Option<Incarnation>,
    attempt: u64,
    replaced: VecDeque<Incarnation>,
    /// The most that this agent was ever granted: what it sent before credits were lowered, it may send again by another
    /// connection.
    granted: Credits,
    /// The director holds as much for all its vHBAs as it may.
    crowded: bool,
    executions: Executions,
    functions: Functions,
    queue: VecDeque<CommandNumber>,
    tags: BTreeMap<Tag, Flight>,
    /// Functions of replaced agents that are running, with the commands that end by them without a report.
    left: BTreeMap<Tag, Vec<Tag>>,
    /// Nothing at the SAN is overdue before.
    none_due_before: Nanos,
    /// When a command has waited for its LUN for too long.
    late_at: Nanos,
    next_tag: u64,
    told_slow: Option<Tag>,
    admission: Admission,
    fence_commands: FenceCommands,
    /// The agent is to look again when the list of LUNs is there.
    rescanning: bool,
    /// What the array listed last.
    listed: BTreeSet<Lun>,
    /// The server's last REPORT LUNS.
    server_listing: Option<Tag>,
    /// Since when lists lack some that were there before.
    lacking_since: Option<Nanos>,
    /// The fence's commands that were reported as late.
    told_late: BTreeSet<Tag>,
    told_drained: bool,
    counters: Counters,
    reports: Vec<Report>,
    effects: Vec<Effect>,
}

impl Target {
    /// `session`: logging in. Nobody is admitted yet.
    pub fn new(config: TargetConfig, session: Box<dyn Session>) -> Self {
        Self {
            granted: config.credits,
            config,
            session,
            closed: Some(RefusalCause::Fencing),
            stopped: false,
            link: None,
            agent: None,
            attempt: 0,
            replaced: VecDeque::new(),
            crowded: false,
            executions: Executions::default(),
            functions: Functions::default(),
            queue: VecDeque::new(),
            tags: BTreeMap::new(),
            left: BTreeMap::new(),
            none_due_before: Nanos::MAX,
            late_at: Nanos::MAX,
            next_tag: 0,
            told_slow: None,
            admission: Admission::default(),
            fence_commands: FenceCommands::default(),
            rescanning: false,
            listed: BTreeSet::new(),
            server_listing: None,
            lacking_since: None,
            told_late: BTreeSet::new(),
            told_drained: false,
            counters: Counters::default(),
            reports: Vec::new(),
            effects: Vec::new(),
        }
    }

    /// What is to be done since the last time that this was asked.
    pub fn effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }

    /// The connection that is heard.
    pub fn link(&self) -> Option<LinkId> {
        self.link
    }

    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// Commands and functions at the SAN.
    pub fn in_flight(&self) -> usize {
        self.tags.len()
    }

    /// A later message of a connection.
    pub fn received(&mut self, link: LinkId, parcel: Parcel, now: Nanos) {
        if self.link != Some(link) {
            return;
        }
        let Parcel { head: Head { adapter, epoch, body }, data } = parcel;
        let ours = adapter == self.config.adapter && epoch == self.config.epoch;
        let kept = ours
            && match body {
                Body::Command(it) => self.take(&it, data),
                Body::TaskManagement(it) => self.take_function(&it),
                Body::Acknowledge(it) => self.acknowledge(it),
                Body::Released(it) => self.executions.release(it),
                _ => false,
            };
        if !kept {
            self.give_up_link();
        }
        self.pump(now);
    }

    /// The connection is lost. What it brought goes on.
    pub fn closed(&mut self, link: LinkId) {
        if self.link == Some(link) {
            self.link = None;
        }
    }

    /// Asks the session what happened, and hands over what it takes.
    pub fn poll(&mut self, now: Nanos) {
        if self.stopped {
            return;
        }
        let mut reports = std::mem::take(&mut self.reports);
        self.session.poll(now, &mut reports);
        for report in reports.drain(..) {
            self.report(report, now);
        }
        self.reports = reports;
        self.check_fence_commands(now);
        self.end_overdue(now);
        self.tell_if_slow(now);
        self.pump(now);
    }

    /// Readable when a poll would do something.
    pub fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.session.fd()
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        let slow = self.oldest().filter(|(tag, _)| self.told_slow != Some(*tag)).map(|(_, since)| since + SLOW);
        let session = if self.stopped { None } else { self.session.next_deadline() };
        let fence_commands = if self.stopped { None } else { self.next_fence_deadline() };
        let overdue = self.none_due_before.min(self.late_at);
        let overdue = (!self.stopped && overdue < Nanos::MAX).then_some(overdue);
        [slow.filter(|_| self.link.is_some()), session, fence_commands, overdue].into_iter().flatten().min()
    }

    /// Nothing may be carried now (the lease has lapsed, …).
    pub fn pause(&mut self, cause: RefusalCause) {
        if !self.stopped {
            self.closed = Some(cause);
            self.revoke(cause);
        }
    }

    /// The pause is over, with the same epoch. The agent attaches again.
    pub fn resume(&mut self, now: Nanos) {
        if !self.stopped {
            self.closed = None;
            self.pump(now);
        }
    }

    /// An answer did not come: the next login may go another way.
    pub fn give_up(&mut self) {
        self.session.give_up();
    }

    /// Nothing will ever be carried with this epoch again. Dropping the target cuts the session.
    pub fn stop(&mut self, cause: RefusalCause) {
        self.closed = Some(cause);
        self.stopped = true;
        self.queue.clear();
        self.fence_commands.clear();
        self.revoke(cause);
    }

    /// The server goes by another name from now on.
    pub fn set_server(&mut self, server: Name) {
        self.config.server = server;
    }

    /// What is shown then is asked anew.
    pub fn set_mask(&mut self, mask: BTreeSet<u16>, now: Nanos) {
        self.config.mask = mask;
        self.luns_changed();
        self.pump(now);
    }

    /// False: the agent breaks order or credit.
    fn take(&mut self, command: &WireCommand, data: Bytes) -> bool {
        let (number, cost) = (command.number, command.cost());
        match self.executions.arrival(number, cost, self.granted) {
            Arrival::New => self.take_new(command, cost, data),
            Arrival::Again => self.take_again(number),
            Arrival::OutOfOrder | Arrival::BeyondCredit => return false,
        }
        true
    }

    fn take_new(&mut self, command: &WireCommand, cost: u64, data: Bytes) {
        let (number, lun) = (command.number, Lun::from_bytes(command.lun));
        let taken = match self.crowded && self.executions.are_unfinished() {
            true => Err(Response::with_status(Status::TaskSetFull)),
            false => convert::from_wire(command, data).map_err(|error| {
                tracing::warn!(adapter = %self.config.adapter, %error, "rejected an invalid SCSI command");
                Response::check_condition(Sense::illegal_request(SenseCode::INVALID_OPCODE))
            }),
        };
        match taken {
            Ok(taken) => {
                self.executions.insert(number, lun, cost, State::Waiting(taken));
                self.queue.push_back(number);
            }
            Err(response) => {
                self.executions.insert(number, lun, cost, State::Ended);
                self.answer(number, response);
            }
        }
    }

    /// One that a function ended, and that is asked for all the same, has an agent that does not wait for the function.
    fn take_again(&mut self, number: CommandNumber) {
        match self.executions.state(number) {
            Some(State::Ended) => self.answer(number, Response::with_status(Status::TaskAborted)),
            _ => self.answer_again(number),
        }
    }

    fn answer_again(&mut self, number: CommandNumber) {
        let Some(State::Answered(answer, data)) = self.executions.state(number) else { return };
        self.send(Body::Answer(answer.clone()), data.clone());
    }

    fn answer(&mut self, number: CommandNumber, response: Response) {
        if self.executions.answer(number, response) {
            self.answer_again(number);
        }
    }

    /// False: what was not even received cannot be acknowledged.
    fn acknowledge(&mut self, acknowledge: Acknowledge) -> bool {
        let received = self.executions.all_answered_up_to(acknowledge.commands);
        if received {
            self.executions.acknowledge(acknowledge.commands);
            self.functions.acknowledge(acknowledge.functions);
        }
        received
    }

    fn report(&mut self, report: Report, now: Nanos) {
        match report {
            Report::LoggedIn => {
                self.config.array = self.session.array().unwrap_or(self.config.array);
                self.tell(News::LoggedIn);
            }
            Report::Completed { tag, response } => self.completed(tag, response, now),
            Report::Managed { tag, answer } => self.managed(tag, answer, now),
            Report::LunsChanged => self.luns_changed(),
            Report::Attention(lun, code) => self.attention(lun, code, now),
            Report::Ended(end) => self.session_ended(end),
        }
        self.tell_if_drained();
    }

    fn completed(&mut self, tag: Tag, mut response: Response, now: Nanos) {
        let Some(Flight { owner, lun, since, .. }) = self.tags.remove(&tag) else { return };
        if response.sense_code().is_some_and(overdue::says_that_commands_ended) {
            self.doubt_older(tag, lun, now);
        }
        if self.server_listing == Some(tag) {
            // An array that is starting may add LUNs without a unit attention. The server keeps asking for its disks.
            if parse_luns(&response.data_in).any(|lun| !self.listed.contains(&lun)) {
                self.luns_changed();
            }
            response.data_in = fence_commands::masked_list(&response.data_in, &self.config.mask).into();
        }
        match owner {
            Owner::Command(number) => {
                self.counters.read_octets += response.data_in.len() as u64;
                self.counters.completed += 1;
                self.counters.latency_us += now.saturating_sub(since) / 1000;
                self.answer(number, response);
            }
            Owner::Home(fence_command) => self.fence_command_completed(fence_command, since, &response, now),
            Owner::Function(_) | Owner::Nobody | Owner::Abort(_) => {}
        }
    }

    /// What has been at the SAN for the longest time, of the agent's.
    fn oldest(&self) -> Option<(Tag, Nanos)> {
        let of_agent = self.tags.iter().find(|(_, it)| !matches!(it.owner, Owner::Home(_)));
        of_agent.map(|(&tag, it)| (tag, it.since))
    }

    fn tell_if_slow(&mut self, now: Nanos) {
        let Some((tag, since)) = self.oldest() else { return };
        if self.link.is_some() && now >= since + SLOW && self.told_slow != Some(tag) {
            self.told_slow = Some(tag);
            let waits_ms = u32::try_from((now - since) / 1_000_000).unwrap_or(u32::MAX);
            self.notify(Notice::ArraySlow(waits_ms));
        }
    }

    fn notify(&mut self, notice: Notice) {
        self.send(Body::Notice(notice), Bytes::new());
    }

    /// Sends to the agent, if one is attached.
    fn send(&mut self, body: Body, data: Bytes) {
        let Some(link) = self.link else { return };
        let head = Head { adapter: self.config.adapter, epoch: self.config.epoch, body };
        self.effects.push(Effect::Send { link, parcel: Parcel { head, data } });
    }
}
