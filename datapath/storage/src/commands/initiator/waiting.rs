use std::collections::BTreeMap;

use twinrail_datapath::Nanos;
use twinrail_proto::rail::command::{CommandNumber, MAX_DATA};

use super::NotTaken;
use super::losses::{Losses, Returned};
use crate::commands::MAX_FUNCTIONS;
use crate::scsi::{Command, Lun, TaskFunction, TaskManagement};

/// Commands that an agent holds for one vHBA at most, sent or not: enough for any queue depth, and a bound on what a
/// takeover has to send again. Beyond it submitting is refused, and the export stops reading requests.
pub const MAX_COMMANDS: usize = 1024;

/// The same in bytes of their data buffers.
pub const MAX_BYTES: u64 = 128 << 20;

/// A command that has no answer.
#[derive(Debug)]
pub struct Waiting {
    pub command: Command,
    /// It went out to some home at some time: somebody may have executed it.
    pub sent: bool,
    /// It went out by the present attachment.
    pub on_link: bool,
    /// Since when it is not with a home. Means nothing while `on_link`.
    pub held_since: Nanos,
    /// Its owner was told that time ran out. What the home says of it is awaited, since it may still execute it.
    pub orphan: bool,
    /// When it first went out in the current session.
    pub sent_at: Option<Nanos>,
    pub losses: Losses,
}

/// A function that has no answer.
#[derive(Debug)]
pub struct WaitingFunction {
    pub request: TaskManagement,
    /// The last command sent before it: it acts on those up to this one.
    pub after: CommandNumber,
    /// Commands that it ended here, since they had never been sent.
    pub ended: Vec<CommandNumber>,
    pub on_link: bool,
    pub held_since: Nanos,
}

/// Everything that has no answer yet.
#[derive(Debug, Default)]
pub struct Table {
    pub commands: BTreeMap<CommandNumber, Waiting>,
    pub functions: BTreeMap<u64, WaitingFunction>,
    returned: Returned,
    bytes: u64,
    orphans: usize,
    last_command: u64,
    last_function: u64,
}

/// What takes its turn to be sent: functions after the commands that were sent before them, all else by number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Turn {
    /// The command itself, or the last one that was sent before the function.
    pub after: CommandNumber,
    pub function: Option<u64>,
}

pub fn cost(command: &Command) -> u64 {
    command.data_out.len() as u64 + u64::from(command.data_in_length)
}

impl Turn {
    pub fn command(number: CommandNumber) -> Self {
        Self { after: number, function: None }
    }

    pub fn function(number: u64, after: CommandNumber) -> Self {
        Self { after, function: Some(number) }
    }
}

impl Table {
    pub fn add(&mut self, command: Command, now: Nanos) -> Result<CommandNumber, NotTaken> {
        if command.data_out.len() > MAX_DATA as usize || command.data_in_length > MAX_DATA {
            return Err(NotTaken::TooLong);
        }
        if self.commands.len() >= MAX_COMMANDS || self.bytes + cost(&command) > MAX_BYTES {
            return Err(NotTaken::Full);
        }
        self.bytes += cost(&command);
        self.last_command += 1;
        let number = CommandNumber(self.last_command);
        let losses = self.returned.take(&command);
        let waiting =
            Waiting { command, sent: false, on_link: false, held_since: now, orphan: false, sent_at: None, losses };
        self.commands.insert(number, waiting);
        Ok(number)
    }

    pub fn add_function(&mut self, waiting: WaitingFunction) -> Result<u64, NotTaken> {
        if self.functions.len() >= MAX_FUNCTIONS {
            return Err(NotTaken::Full);
        }
        self.last_function += 1;
        self.functions.insert(self.last_function, waiting);
        Ok(self.last_function)
    }

    /// The command has its answer, or needs none any more.
    pub fn remove(&mut self, number: CommandNumber) -> Option<Waiting> {
        let waiting = self.commands.remove(&number)?;
        self.bytes -= cost(&waiting.command);
        self.orphans -= usize::from(waiting.orphan);
        Some(waiting)
    }

    /// The command's owner will submit it again, and it then keeps its losses.
    pub fn expect_again(&mut self, number: CommandNumber) {
        if let Some(waiting) = self.commands.get(&number) {
            self.returned.remember(&waiting.command, waiting.losses);
        }
    }

    /// Counts the end of a session against the commands that were sent in it. Returns those that have reached the limit.
    pub fn count_loss(&mut self) -> Vec<CommandNumber> {
        for waiting in self.commands.values_mut() {
            if let Some(sent_at) = waiting.sent_at.take() {
                waiting.losses.add(waiting.held_since.saturating_sub(sent_at));
            }
        }
        self.commands.iter().filter(|(_, waiting)| waiting.losses.is_too_many()).map(|(number, _)| *number).collect()
    }

    /// Whether the command must wait for earlier ones, because it or the oldest of them is a suspect.
    pub fn is_kept_apart(&self, number: CommandNumber) -> bool {
        let oldest = self.commands.first_key_value().filter(|(oldest, _)| **oldest != number);
        oldest.is_some_and(|(_, oldest)| oldest.losses.is_suspect() || self.commands[&number].losses.is_suspect())
    }

    pub fn make_orphan(&mut self, number: CommandNumber) {
        if let Some(waiting) = self.commands.get_mut(&number).filter(|it| !it.orphan) {
            waiting.orphan = true;
            self.orphans += 1;
        }
    }

    /// While there are any, nothing new goes out: it could be overtaken by one of them.
    pub fn has_orphans(&self) -> bool {
        self.orphans > 0
    }

    /// All up to this command have answers, of those sent up to `sent`.
    pub fn answered_up_to(&self, sent: CommandNumber) -> CommandNumber {
        match self.commands.first_key_value() {
            Some((first, _)) if *first <= sent => CommandNumber(first.0 - 1),
            _ => sent,
        }
    }

    /// The ranges of answered commands that follow an unanswered one, among the commands sent up to `sent`.
    pub fn answered_between(&self, sent: CommandNumber) -> Vec<(CommandNumber, CommandNumber)> {
        let unanswered: Vec<u64> = self.commands.range(..=sent).map(|(it, _)| it.0).chain([sent.0 + 1]).collect();
        let between = unanswered.windows(2).filter(|it| it[1] - it[0] > 1);
        between.map(|it| (CommandNumber(it[0] + 1), CommandNumber(it[1] - 1))).collect()
    }

    /// All functions up to this one have answers.
    pub fn functions_answered_up_to(&self) -> u64 {
        self.functions.first_key_value().map_or(self.last_function, |(first, _)| first - 1)
    }

    /// Everything, in the order in which it is to be sent.
    pub fn turns(&self) -> impl Iterator<Item = Turn> + '_ {
        let commands = self.commands.keys().map(|&number| Turn::command(number));
        commands.chain(self.functions.iter().map(|(&number, it)| Turn::function(number, it.after)))
    }

    /// The link is gone: what went out by it is held from now on, and if a home was attached, so is all that waited for it.
    pub fn hold(&mut self, was_attached: bool, now: Nanos) {
        for waiting in self.commands.values_mut().filter(|it| was_attached || it.on_link) {
            (waiting.on_link, waiting.held_since) = (false, now);
        }
        for waiting in self.functions.values_mut().filter(|it| was_attached || it.on_link) {
            (waiting.on_link, waiting.held_since) = (false, now);
        }
    }

    /// Commands that a function names, up to `after`.
    pub fn named(&self, request: &TaskManagement, after: CommandNumber) -> Vec<CommandNumber> {
        let of_lun = |lun: Lun| self.commands.range(..=after).filter(move |(_, it)| it.command.lun == lun);
        match request.function {
            TaskFunction::AbortTask { tag } => of_lun(request.lun).map(|it| *it.0).filter(|it| it.0 == tag).collect(),
            TaskFunction::AbortTaskSet | TaskFunction::ClearTaskSet | TaskFunction::LunReset => {
                of_lun(request.lun).map(|it| *it.0).collect()
            }
            TaskFunction::ClearAca => Vec::new(),
        }
    }

    /// Since when the first of what is held is.
    pub fn held_since(&self) -> Option<Nanos> {
        let commands = self.commands.values().filter(|it| !it.on_link && !it.orphan).map(|it| it.held_since);
        let functions = self.functions.values().filter(|it| !it.on_link).map(|it| it.held_since);
        commands.chain(functions).min()
    }
}
