//! The limit on replays. A command can itself end every session that it is sent in, if a driver or an array treats it
//! as a transport error. Replayed for ever, it would stop all disks of its vHBA.
//!
//! A command is a suspect if two sessions have ended soon after it was sent. It is then sent alone, so that further
//! losses do not count against the commands beside it. If a session lasts longer, those have time to complete.

use std::collections::BTreeMap;

use twinrail_datapath::Nanos;

use super::MAX_COMMANDS;
use crate::scsi::{Cdb, Command, Lun};

const SUSPECT_AFTER: u8 = 2;
/// A session that ends this soon after a command was sent may have been ended by the command.
const PROMPT: Nanos = 1_000_000_000;
pub const MAX_PROMPT_LOSSES: u8 = 5;
/// Sessions that end after a timeout point to the array or the path, which may recover. This is at least three minutes.
pub const MAX_LOSSES: u8 = 30;

/// The number of sessions that ended before they answered a command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Losses {
    all: u8,
    prompt: u8,
}

impl Losses {
    /// `after` is the time from the sending of the command to the end of the session.
    pub fn add(&mut self, after: Nanos) {
        self.all += 1;
        self.prompt += u8::from(after < PROMPT);
    }

    pub fn is_suspect(self) -> bool {
        self.prompt >= SUSPECT_AFTER
    }

    pub fn is_too_many(self) -> bool {
        self.prompt >= MAX_PROMPT_LOSSES || self.all >= MAX_LOSSES
    }
}

/// The losses of commands that were returned to their owner, which submits them again as new commands.
#[derive(Debug, Default)]
pub struct Returned(BTreeMap<(Lun, [u8; Cdb::MAX]), Losses>);

impl Returned {
    pub fn remember(&mut self, command: &Command, losses: Losses) {
        // Entries remain if the owner gives up.
        if self.0.len() >= MAX_COMMANDS {
            self.0.clear();
        }
        if losses != Losses::default() {
            self.0.insert((command.lun, command.cdb.padded()), losses);
        }
    }

    pub fn take(&mut self, command: &Command) -> Losses {
        self.0.remove(&(command.lun, command.cdb.padded())).unwrap_or_default()
    }
}
