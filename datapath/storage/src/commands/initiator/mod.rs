//! The agent's side of a vHBA. It accepts commands and ensures a response to each, whatever happens to paths and homes.
//!
//! ```text
//!   submit ─▶ held ── home attached, credit ──▶ sent ── Answer ──▶ Completed
//!              ▲ │                               │ │
//!              │ │     connection lost ◀─────────┘ │
//!              └─┼── another home or instance of   ┤
//!                │   it: may be replayed           │
//!                │                                 └─ may not ───▶ Completed: outcome unknown
//!                └── its time is over ───────────────────────────▶ Completed: timed out
//! ```
//!
//! Guarantees, beside those of [`crate::commands`]:
//! * Messages go out only within the credits of the home, in the order of the commands' numbers.
//! * The initiator never follows a home whose epoch is below the highest that it has seen.
//! * A command is *held* while no attached home has it. It fails when it was held for its time ([`Timeouts`]) without a
//!   break. If its home may still execute it, nothing new goes to that home until the home reports the outcome: a late
//!   write never overtakes a newer one.
//! * An attached home is responsible for the commands that it has, however long the array takes.
//! * A command fails if too many sessions end before they answer it (`losses`).
//!
//! The caller executes [`Initiator::effects`], reports the results, and calls [`Initiator::tick`] at the deadline.

mod acknowledging;
mod connection;
mod losses;
mod outcome;
mod pacing;
mod replaying;
mod timeouts;
mod waiting;
mod window;

use std::collections::BTreeSet;

use twinrail_datapath::{AdapterQos, Nanos};
use twinrail_proto::domain::{AdapterId, DirectorId, Name, Rail};
use twinrail_proto::rail::command::{
    Acknowledge, Answer, Attach, Attached, Body, CommandNumber, Head, Notice, RefusalCause, Refused,
};
use twinrail_proto::rail::{ClusterTag, Incarnation};

use super::{LinkId, Parcel, convert};
use crate::scsi::{Command, Lun, Response, Status, TaskAnswer, TaskFunction, TaskManagement};
use connection::Connection;
pub use connection::{ATTACH_TIMEOUT, Attachment, Home, RETRY};
use losses::Losses;
pub use losses::{MAX_LOSSES, MAX_PROMPT_LOSSES};
pub use outcome::{
    answer_without_sense, lost_too_often, nobody_took_it, not_replayed, other_array, outcome_unknown, timed_out,
};
use pacing::Pacing;
pub use timeouts::Timeouts;
pub use waiting::{MAX_BYTES, MAX_COMMANDS};
use waiting::{Table, Turn, Waiting, WaitingFunction, cost};
use window::Window;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitiatorConfig {
    pub cluster: ClusterTag,
    pub server: Name,
    pub adapter: AdapterId,
    /// Of this agent, drawn when it started. It changes with each move to or from a stand-in.
    pub incarnation: Incarnation,
    /// How long a command may be held.
    pub timeouts: Timeouts,
}

/// What is to be done, in this order.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Open a connection; say `connected` or `closed`.
    Connect {
        link: LinkId,
        director: DirectorId,
        rail: Rail,
    },
    Send {
        link: LinkId,
        parcel: Parcel,
    },
    /// Close the connection. Nothing need be said about it afterwards.
    Close {
        link: LinkId,
    },
    /// The command has ended.
    Completed {
        number: CommandNumber,
        response: Response,
    },
    /// The function has ended; these commands ended by it, and get no answer of their own.
    Managed {
        number: u64,
        answer: TaskAnswer,
        ended: Vec<CommandNumber>,
    },
    Notice(Notice),
    /// The home is at another array than the last one. The commands that had no answer are completed with [`other_array`]: whoever sends them
    /// again has to know first which disks are there.
    OtherArray,
    /// The home does not admit this agent. It is asked again.
    Refused(Refused),
}

/// Why a command or a function was not taken. Nothing became of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotTaken {
    #[error("the command exceeds the maximum transfer size of {} bytes", twinrail_proto::rail::command::MAX_DATA)]
    TooLong,
    #[error("the vHBA's command queue is full")]
    Full,
}

pub struct Initiator {
    config: InitiatorConfig,
    connection: Connection,
    table: Table,
    window: Window,
    pacing: Pacing,
    /// What has to be sent by the present attachment.
    turns: BTreeSet<Turn>,
    functions_acknowledged: u64,
    /// The home takes [`Released`](twinrail_proto::rail::command::Released).
    takes_released: bool,
    replayed: u64,
    session: u64,
    withheld: BTreeSet<Lun>,
    /// A home was attached until now.
    was_attached: bool,
    /// When the home last said that its fence is not over.
    fencing: Option<Nanos>,
    effects: Vec<Effect>,
}

impl Initiator {
    pub fn new(config: InitiatorConfig) -> Self {
        Self {
            config,
            connection: Connection::default(),
            table: Table::default(),
            window: Window::default(),
            pacing: Pacing::default(),
            turns: BTreeSet::new(),
            functions_acknowledged: 0,
            takes_released: false,
            replayed: 0,
            session: 0,
            withheld: BTreeSet::new(),
            was_attached: false,
            fencing: None,
            effects: Vec::new(),
        }
    }

    /// What is to be done since the last time that this was asked.
    pub fn effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }

    /// Takes a command; its number names it until it is answered.
    pub fn submit(&mut self, command: Command, now: Nanos) -> Result<CommandNumber, NotTaken> {
        let number = self.table.add(command, now)?;
        self.replayed += u64::from(self.table.commands[&number].losses != Losses::default());
        if self.connection.attached().is_some() {
            self.turns.insert(Turn::command(number));
            self.pump(now);
        }
        Ok(number)
    }

    /// Takes a task management function; the tag of an ABORT TASK is the command's number. Commands that it names and that
    /// were never sent to this home end here. One that has no answer when the home or its instance changes ends with FUNCTION REJECTED:
    /// the fence has dealt with what was running, and whoever asked decides what is still to be done.
    pub fn manage(&mut self, request: TaskManagement, now: Nanos) -> Result<u64, NotTaken> {
        let after = self.window.sent_up_to();
        let waiting = WaitingFunction { request, after, ended: Vec::new(), on_link: false, held_since: now };
        let number = self.table.add_function(waiting)?;
        let named = self.table.named(&request, CommandNumber(u64::MAX));
        let (sent, unsent): (Vec<_>, Vec<_>) = named.into_iter().partition(|&it| self.window.has_sent(it));
        let ended = self.end_unsent(&unsent);
        let nobody_to_ask = matches!(request.function, TaskFunction::AbortTask { .. }) && sent.is_empty();
        let answer = if ended.is_empty() { TaskAnswer::NoSuchTask } else { TaskAnswer::Complete };
        if let Some(waiting) = self.table.functions.get_mut(&number) {
            waiting.ended = ended;
        }
        if nobody_to_ask {
            self.end_function(number, answer);
        } else if self.connection.attached().is_some() {
            self.turns.insert(Turn::function(number, after));
            self.pump(now);
        }
        Ok(number)
    }

    /// The control plane says who the home is; None: nobody, now. What is older than what is known is passed over.
    pub fn set_home(&mut self, home: Option<Home>, now: Nanos) {
        let epoch = self.connection.epoch();
        let Some(is_new) = self.connection.set_home(home) else { return };
        // A director fences again for each new incarnation, and so learns that the initiator has been elsewhere.
        if is_new && self.connection.epoch() == epoch {
            self.config.incarnation = Incarnation::from_random(self.config.incarnation.get().wrapping_add(1));
        }
        if let Some(link) = self.connection.link() {
            self.effects.push(Effect::Close { link });
        }
        self.connection.reset();
        self.detach(now);
        if is_new {
            self.begin_anew();
        }
        self.tick(now);
    }

    /// A path to the home came up or went down. All are taken for up until something else is said.
    pub fn set_path(&mut self, rail: Rail, up: bool, now: Nanos) {
        if let Some(link) = self.connection.set_path(rail, up) {
            self.give_up(link, now);
        }
        self.tick(now);
    }

    pub fn set_timeouts(&mut self, timeouts: Timeouts) {
        self.config.timeouts = timeouts;
    }

    /// Limits reads and writes to the policy's maximum each, from the next tick on.
    pub fn pace(&mut self, policy: AdapterQos) {
        self.pacing.set_policy(policy);
    }

    /// The link that was asked for is open.
    pub fn connected(&mut self, link: LinkId, now: Nanos) {
        let Some(attempt) = self.connection.connected(link, now) else { return };
        let (cluster, server) = (self.config.cluster, self.config.server.clone());
        let Acknowledge { commands, functions } = self.acknowledgement();
        let (first, first_function) = (CommandNumber(commands.0 + 1), functions + 1);
        let incarnation = self.config.incarnation;
        let is_idle = self.table.commands.is_empty() && self.table.functions.is_empty();
        self.send(link, Body::Attach(Attach { cluster, server, incarnation, attempt, first, first_function, is_idle }));
    }

    /// The link could not be opened, or is lost.
    pub fn closed(&mut self, link: LinkId, now: Nanos) {
        if self.connection.link() == Some(link) {
            self.connection.lost(now);
            self.detach(now);
            self.tick(now);
        }
    }

    /// A message came. One of a link that was given up, or of another epoch, is passed over.
    pub fn received(&mut self, link: LinkId, parcel: Parcel, now: Nanos) {
        let Parcel { head: Head { adapter, epoch, body }, data } = parcel;
        let ours = adapter == self.config.adapter && epoch == self.connection.epoch();
        if self.connection.link() != Some(link) || !ours {
            return;
        }
        let attached = self.connection.attached() == Some(link);
        match body {
            Body::Attached(it) => self.attached(link, it, now),
            Body::Refused(it) => self.refused(link, it, now),
            Body::Answer(it) if attached => self.answered(link, &it, data, now),
            Body::TaskAnswer(it) if attached => self.end_function(it.number, it.result),
            Body::Credit(it) if attached => self.window.set_limit(it),
            Body::Notice(it) if attached => self.effects.push(Effect::Notice(it)),
            _ => self.give_up(link, now),
        }
        self.pump(now);
    }

    /// Does what is due.
    pub fn tick(&mut self, now: Nanos) {
        if let Some(link) = self.connection.overdue(now) {
            self.give_up(link, now);
        }
        self.expire(now);
        if self.pacing.resume(now) {
            self.pump(now);
        }
        self.effects.extend(self.connection.open(now));
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        [self.connection.next_deadline(), self.next_expiry(), self.pacing.paused_until()].into_iter().flatten().min()
    }

    /// The home that has attached this agent, if one has, and how.
    pub fn attachment(&self) -> Option<Attachment> {
        self.connection.attachment()
    }

    /// Whether every command and function has its answer.
    pub fn is_idle(&self) -> bool {
        self.table.turns().next().is_none()
    }

    /// The target that the last home is logged in to ([`crate::san::San::array`]). None: the home did not report it.
    pub fn array(&self) -> Option<u32> {
        self.connection.array()
    }

    /// Commands that were sent once more, by another connection or to another home.
    pub fn replayed(&self) -> u64 {
        self.replayed
    }

    /// Changes whenever the vHBA gets another session at the array, before any command is sent in it.
    pub fn session(&self) -> u64 {
        self.session
    }

    /// Whether a new session returns the LUN's commands with a unit attention instead of replaying them, so that the caller
    /// can identify the volume and restore its reservation first.
    pub fn withhold_replays(&mut self, lun: Lun, withhold: bool) {
        _ = if withhold { self.withheld.insert(lun) } else { self.withheld.remove(&lun) };
    }

    fn attached(&mut self, link: LinkId, attached: Attached, now: Nanos) {
        if !self.connection.attach(attached.attempt) {
            return self.give_up(link, now);
        }
        self.was_attached = true;
        if self.connection.meets_another(attached.instance) {
            self.begin_anew();
        }
        if self.connection.meets_another_array(attached.array) {
            self.give_back();
        }
        self.window.set_limit(attached.credits);
        self.tell_all_answered(link, attached.array != 0);
        self.turns = self.table.turns().collect();
    }

    fn refused(&mut self, link: LinkId, refused: Refused, now: Nanos) {
        if refused.cause == RefusalCause::Fencing {
            self.fencing = Some(now);
        }
        self.effects.extend([Effect::Close { link }, Effect::Refused(refused)]);
        self.connection.refused(now);
        self.detach(now);
    }

    /// A link over which nothing sensible comes, or nothing at all.
    fn give_up(&mut self, link: LinkId, now: Nanos) {
        self.effects.push(Effect::Close { link });
        self.connection.lost(now);
        self.detach(now);
    }

    fn detach(&mut self, now: Nanos) {
        self.turns.clear();
        self.table.hold(std::mem::take(&mut self.was_attached), now);
    }

    fn answered(&mut self, link: LinkId, answer: &Answer, data: bytes::Bytes, now: Nanos) {
        let asked = self.table.commands.get(&answer.number).filter(|it| it.on_link);
        let Some(room) = asked.map(|it| it.command.data_in_length) else { return self.give_up(link, now) };
        let response = convert::answer_from_wire(answer, data, room).unwrap_or_else(answer_without_sense);
        self.complete(answer.number, response);
    }

    /// Answers the command to its owner, unless that was done.
    fn complete(&mut self, number: CommandNumber, response: Response) {
        if self.forget(number).is_some_and(|it| !it.orphan) {
            self.effects.push(Effect::Completed { number, response });
        }
    }

    fn end_function(&mut self, number: u64, answer: TaskAnswer) {
        let Some(WaitingFunction { request, after, mut ended, .. }) = self.table.functions.remove(&number) else {
            return;
        };
        self.turns.remove(&Turn::function(number, after));
        if answer.is_complete() {
            let named = self.table.named(&request, after);
            ended.extend(self.end_unsent(&named));
        } else {
            let aborted = |number| Effect::Completed { number, response: Response::with_status(Status::TaskAborted) };
            self.effects.extend(std::mem::take(&mut ended).into_iter().map(aborted));
        }
        self.effects.push(Effect::Managed { number, answer, ended });
    }

    /// Takes commands away without an answer. Gives those whose owners are still waiting.
    fn end_unsent(&mut self, numbers: &[CommandNumber]) -> Vec<CommandNumber> {
        numbers.iter().filter(|it| self.forget(**it).is_some_and(|it| !it.orphan)).copied().collect()
    }

    fn forget(&mut self, number: CommandNumber) -> Option<Waiting> {
        self.turns.remove(&Turn::command(number));
        self.window.answered(number);
        self.table.remove(number)
    }

    /// What an attached home has no room for waits for the array: that home sees to it that nothing there takes for ever.
    fn next_expiry(&self) -> Option<Nanos> {
        if self.connection.attached().is_some() {
            return None;
        }
        self.table.held_since().map(|since| self.config.timeouts.expiry(since, self.fencing))
    }

    /// Ends what was held for too long.
    fn expire(&mut self, now: Nanos) {
        if self.next_expiry().is_none_or(|it| now < it) {
            return;
        }
        let (timeouts, fencing) = (self.config.timeouts, self.fencing);
        let late = |since: Nanos| now >= timeouts.expiry(since, fencing);
        let functions = self.table.functions.iter().filter(|(_, it)| !it.on_link && late(it.held_since));
        for number in functions.map(|it| *it.0).collect::<Vec<_>>() {
            self.end_function(number, TaskAnswer::Rejected);
        }
        let commands = self.table.commands.iter();
        let commands = commands.filter(|(_, it)| !it.on_link && !it.orphan && late(it.held_since));
        for (number, sent) in commands.map(|(&number, it)| (number, it.sent)).collect::<Vec<_>>() {
            let response = if sent { timed_out() } else { nobody_took_it() };
            if self.window.has_sent(number) {
                self.table.make_orphan(number);
                self.effects.push(Effect::Completed { number, response });
            } else {
                self.complete(number, response);
            }
        }
        self.pump(now);
    }

    /// Sends what may be sent.
    fn pump(&mut self, now: Nanos) {
        let Some(link) = self.connection.attached() else { return };
        while let Some(&turn) = self.turns.first() {
            if let Some(function) = turn.function {
                self.send_function(link, function);
            } else if !self.send_command(link, turn.after, now) {
                break;
            }
            self.turns.remove(&turn);
        }
        self.acknowledge_if_worth_it(link);
    }

    /// False: it has to wait.
    fn send_command(&mut self, link: LinkId, number: CommandNumber, now: Nanos) -> bool {
        let cost = cost(&self.table.commands[&number].command);
        if !self.window.has_sent(number) {
            let must_wait = self.table.has_orphans() || self.table.is_kept_apart(number);
            if must_wait || self.pacing.paused_until().is_some() || !self.make_room(link, cost) {
                return false;
            }
            self.window.send(number, cost);
            self.pacing.charge(&self.table.commands[&number].command, now);
        }
        let Some(waiting) = self.table.commands.get_mut(&number) else { return true };
        self.replayed += u64::from(waiting.sent);
        (waiting.sent, waiting.on_link) = (true, true);
        waiting.sent_at.get_or_insert(now);
        let (body, data) = (convert::to_wire(number, &waiting.command), waiting.command.data_out.clone());
        let head = Head { adapter: self.config.adapter, epoch: self.connection.epoch(), body: Body::Command(body) };
        self.effects.push(Effect::Send { link, parcel: Parcel { head, data } });
        true
    }

    fn send_function(&mut self, link: LinkId, number: u64) {
        if let Some(waiting) = self.table.functions.get_mut(&number) {
            waiting.on_link = true;
            let body = convert::function_to_wire(number, &waiting.request);
            self.send(link, Body::TaskManagement(body));
        }
    }

    fn send(&mut self, link: LinkId, body: Body) {
        let head = Head { adapter: self.config.adapter, epoch: self.connection.epoch(), body };
        self.effects.push(Effect::Send { link, parcel: Parcel { head, data: bytes::Bytes::new() } });
    }
}
