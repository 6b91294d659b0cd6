//! The initiator and its agent. They send one write at a time to each block, and keep it until the agent's current home
//! responds.

use std::collections::BTreeMap;

use super::array::{Command, lun};

pub const BLOCKS: usize = 6;

#[derive(Debug, Default)]
pub struct Agent {
    /// The home and the epoch that the agent follows.
    pub follows: Option<(usize, u64)>,
    pub unanswered: BTreeMap<u64, Command>,
    issued: u64,
    /// For each block, the `order` of its newest acknowledged write.
    acknowledged: [u64; BLOCKS],
    pub answered: u64,
}

/// A message from the agent to a home. Messages arrive in order.
#[derive(Clone, Debug)]
pub enum Say {
    /// The agent now follows this home. Earlier homes may have sent the `unanswered` commands.
    Attach {
        epoch: u64,
        unanswered: Vec<Command>,
    },
    New {
        epoch: u64,
        command: Command,
    },
}

impl Say {
    pub fn epoch(&self) -> u64 {
        match self {
            Self::Attach { epoch, .. } | Self::New { epoch, .. } => *epoch,
        }
    }
}

impl Agent {
    pub fn follow(&mut self, home: usize, epoch: u64) -> Say {
        self.follows = Some((home, epoch));
        Say::Attach { epoch, unanswered: self.unanswered.values().copied().collect() }
    }

    /// Issues a write, unless the block already has one in flight. Odd-numbered blocks are on LUN 2.
    pub fn issue(&mut self, which: usize, idempotent: bool) -> Option<(usize, Say)> {
        let (home, epoch) = self.follows?;
        let block = which % BLOCKS;
        if self.unanswered.values().any(|it| it.block == block) {
            return None;
        }
        self.issued += 1;
        let command = Command { order: self.issued, lun: lun(1 + block as u8 % 2), block, idempotent };
        self.unanswered.insert(command.order, command);
        Some((home, Say::New { epoch, command }))
    }

    /// Handles a home's response. If `written` is false, the outcome is left to the initiator, which continues with its
    /// next write.
    pub fn on_answer(&mut self, home: usize, epoch: u64, order: u64, written: bool) {
        if self.follows != Some((home, epoch)) {
            return;
        }
        if let Some(command) = self.unanswered.remove(&order)
            && written
        {
            self.acknowledged[command.block] = self.acknowledged[command.block].max(order);
            self.answered += 1;
        }
    }

    /// Whether executing this write now would overwrite a newer, acknowledged write.
    pub fn is_stale(&self, command: &Command) -> bool {
        command.order < self.acknowledged[command.block]
    }
}
