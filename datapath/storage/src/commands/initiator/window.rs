use std::collections::BTreeMap;

use twinrail_proto::rail::command::{CommandNumber, Credits};

/// Bytes of answered commands that a home may go on holding: those of a vHBA that rests then are few, since a home has
/// thousands of them.
const WORTH_A_MESSAGE: u64 = 1 << 20;

/// What the home may be holding: every command sent to it in this epoch of whose answer it was not told that the agent has it. It never
/// holds more than its credits allow, since that is said before the command that needs its room.
#[derive(Debug)]
pub struct Window {
    limit: Credits,
    sent: BTreeMap<CommandNumber, Sent>,
    bytes: u64,
    sent_up_to: CommandNumber,
    /// Of `sent`, those that have their answers.
    answered: usize,
    answered_bytes: u64,
}

#[derive(Debug)]
struct Sent {
    cost: u64,
    answered: bool,
}

impl Default for Window {
    fn default() -> Self {
        Self {
            limit: Credits::LEAST,
            sent: BTreeMap::new(),
            bytes: 0,
            sent_up_to: CommandNumber(0),
            answered: 0,
            answered_bytes: 0,
        }
    }
}

impl Window {
    pub fn set_limit(&mut self, limit: Credits) {
        self.limit = limit;
    }

    /// The command was sent in this epoch before: sending it again needs no room.
    pub fn has_sent(&self, number: CommandNumber) -> bool {
        number <= self.sent_up_to
    }

    pub fn sent_up_to(&self) -> CommandNumber {
        self.sent_up_to
    }

    pub fn has_room(&self, cost: u64) -> bool {
        self.sent.len() < self.limit.commands as usize && self.bytes + cost <= self.limit.bytes
    }

    /// A command goes out for the first time in this epoch. They go in the order of their numbers.
    pub fn send(&mut self, number: CommandNumber, cost: u64) {
        assert!(number > self.sent_up_to, "commands are sent in the order of their numbers");
        self.sent_up_to = number;
        self.bytes += cost;
        self.sent.insert(number, Sent { cost, answered: false });
    }

    /// Nobody waits for an answer of the home any more.
    pub fn answered(&mut self, number: CommandNumber) {
        if let Some(sent) = self.sent.get_mut(&number).filter(|it| !it.answered) {
            sent.answered = true;
            self.answered += 1;
            self.answered_bytes += sent.cost;
        }
    }

    /// The home is told that it need not hold these, which have their answers. True: it held some.
    pub fn release(&mut self, first: CommandNumber, last: CommandNumber) -> bool {
        let before = self.sent.len();
        for (_, Sent { cost, answered }) in self.sent.extract_if(first..=last, |_, _| true) {
            debug_assert!(answered, "an unanswered command stays in the window");
            self.bytes -= cost;
            self.answered -= 1;
            self.answered_bytes -= cost;
        }
        self.sent.len() < before
    }

    /// Whether what the home holds for nothing is worth a message of its own.
    pub fn worth_a_message(&self) -> bool {
        self.answered > 0
            && (self.answered * 4 >= self.limit.commands as usize || self.answered_bytes >= WORTH_A_MESSAGE)
    }
}
