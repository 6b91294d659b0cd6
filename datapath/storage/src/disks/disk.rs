use std::collections::VecDeque;

use twinrail_datapath::Nanos;

use super::unit::Unit;
use crate::commands::initiator::Timeouts;
use crate::nbd::Request;
use crate::nbd::scsi::{CommandTag, Patience, Translator};
use crate::scsi::Command;

/// Whether the vHBA's home is away, and how long that is borne.
#[derive(Clone, Copy, Debug)]
pub(super) struct Away {
    /// No home is attached since.
    pub since: Option<Nanos>,
    /// When a home last said that it is not ready at the array.
    pub fencing: Option<Nanos>,
    pub timeouts: Timeouts,
}

/// One logical unit with the requests for it.
#[derive(Debug)]
pub(super) struct Disk<T> {
    /// Grows whenever another unit takes this LUN: what was meant for the former one is not for this one.
    pub generation: u64,
    pub unit: Unit,
    /// Why the unit is not to be trusted now. Empty: nothing.
    pub problem: String,
    /// The unit was seen to be the one that is remembered. Before that nothing is sent to it.
    pub confirmed: bool,
    /// Since when requests that were begun wait for that.
    doubted_since: Option<Nanos>,
    waiting: VecDeque<(Nanos, Request, T)>,
    /// Has the requests that were begun.
    pub translator: Translator<T>,
}

impl<T> Disk<T> {
    pub fn new(generation: u64, unit: Unit, patience: Patience, confirmed: bool) -> Self {
        let translator = Translator::new(unit.facts.clone(), patience);
        let (problem, waiting) = (String::new(), VecDeque::new());
        Self { generation, unit, problem, confirmed, doubted_since: None, waiting, translator }
    }

    /// Whether clients of this disk may go on with that unit. It may be otherwise provisioned now, and have grown if its name tells it from all
    /// other units: arrays do that while a disk is in use. Others are known by their size as well.
    pub fn is(&self, unit: &Unit) -> bool {
        let (was, now) = (&self.unit.facts, &unit.facts);
        unit.identity == self.unit.identity
            && (now.lun, now.block_length) == (was.lun, was.block_length)
            && (now.blocks == was.blocks || now.blocks > was.blocks && unit.is_named_for_good())
    }

    pub fn confirm(&mut self, unit: Unit) {
        (self.confirmed, self.doubted_since, self.problem) = (true, None, String::new());
        self.translator.set_facts(unit.facts.clone());
        self.unit = unit;
    }

    /// The unit may be another one now.
    pub fn doubt(&mut self, now: Nanos) {
        (self.confirmed, self.doubted_since) = (false, self.doubted_since.or(Some(now)));
    }

    pub fn submit(&mut self, request: Request, token: T, now: Nanos) {
        self.waiting.push_back((now, request, token));
    }

    /// The next command for the unit, if it may have one now. `open`: requests that were not begun may begin.
    pub fn next_command(&mut self, open: bool, now: Nanos) -> Option<(CommandTag, Command)> {
        while self.confirmed {
            if let Some(command) = self.translator.next_command(now) {
                return Some(command);
            }
            let begins = open && self.translator.wants_request(now);
            let (_, request, token) = begins.then(|| self.waiting.pop_front()).flatten()?;
            self.translator.submit(request, token);
        }
        None
    }

    /// Requests that were not begun.
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Takes requests that have waited for their time.
    pub fn expired(&mut self, away: &Away, now: Nanos) -> Option<T> {
        let due = self.expiry(away)?;
        (now >= due).then(|| self.waiting.pop_front()).flatten().map(|it| it.2)
    }

    /// Ends requests that were begun, if nobody has seen for too long whether the unit is still the same.
    pub fn give_up(&mut self, away: &Away, now: Nanos) {
        if self.gives_up_at(away).is_some_and(|it| now >= it) {
            self.doubted_since = None;
            self.translator.fail_all();
        }
    }

    pub fn gives_up_at(&self, away: &Away) -> Option<Nanos> {
        Some(self.doubted_since?.saturating_add(away.timeouts.longest()))
    }

    /// When the first of what waits has waited for its time. It counts from when the disk could not be reached; where it can be, what waits
    /// waits for the unit.
    pub fn expiry(&self, away: &Away) -> Option<Nanos> {
        let (came, _, _) = self.waiting.front()?;
        match away.since {
            Some(since) => Some(away.timeouts.expiry(since.max(*came), away.fencing)),
            None if self.confirmed => None,
            None => Some(came.saturating_add(away.timeouts.longest())),
        }
    }
}
