use std::collections::VecDeque;

use twinrail_datapath::Nanos;

use super::label::LabelWatch;
use super::passthrough::Passthrough;
use super::status::{DiskState, Outage};
use super::unit::Unit;
use super::write_gate::WriteGate;
use crate::block::Request;
use crate::commands::initiator::Timeouts;
use crate::scsi::Command;
use crate::translate::{CommandTag, Patience, Translator};

/// Whether the vHBA's home is away, and how long that is borne.
#[derive(Clone, Copy, Debug)]
pub(super) struct Away {
    /// No home is attached since.
    pub since: Option<Nanos>,
    /// When a home last said that it is not ready at the array.
    pub fencing: Option<Nanos>,
    pub timeouts: Timeouts,
}

impl Away {
    /// From when requests fail, until a home is attached again. None: a home is attached.
    pub fn deadline(&self) -> Option<Nanos> {
        self.since.map(|since| self.timeouts.expiry(since, self.fencing))
    }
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
    pub outage: Option<Outage>,
    /// The disk does not wait for its volume. This ends with the outage.
    pub is_expendable: bool,
    /// The same, while the disk is new and nothing can have begun to use it.
    pub is_fresh: bool,
    pub gate: WriteGate,
    pub label: LabelWatch,
    /// The writes that the gate has refused, until they are answered.
    pub refused: Vec<T>,
    /// The session in which it was last confirmed. `None`: it is only remembered.
    pub confirmed_in: Option<u64>,
    /// The target at which the unit was last confirmed ([`crate::san::San::array`]). None: unknown.
    pub array: Option<u32>,
    /// Since when requests that were begun wait for that.
    doubted_since: Option<Nanos>,
    waiting: VecDeque<(Nanos, Request, T)>,
    /// Has the requests that were begun.
    pub translator: Translator<T>,
    pub passthrough: Passthrough,
    /// The data of its unanswered commands, in both directions.
    pub bytes_in_flight: u64,
}

impl<T> Disk<T> {
    pub fn new(generation: u64, unit: Unit, patience: Patience) -> Self {
        let translator = Translator::new(unit.facts.clone(), patience);
        let (problem, waiting) = (String::new(), VecDeque::new());
        Self {
            generation,
            unit,
            problem,
            confirmed: false,
            outage: None,
            is_expendable: false,
            is_fresh: false,
            gate: WriteGate::default(),
            label: LabelWatch::default(),
            refused: Vec::new(),
            confirmed_in: None,
            array: None,
            doubted_since: None,
            waiting,
            translator,
            passthrough: Passthrough::default(),
            bytes_in_flight: 0,
        }
    }

    pub fn waits_for_its_volume(&self) -> bool {
        !self.is_expendable && !self.is_fresh
    }

    /// Whether clients of this disk may continue with `unit`, found at the target `array`. A larger unit is the same disk if
    /// it has a worldwide name, or the same serial number at the same target. Local names repeat from target to target.
    pub fn is(&self, unit: &Unit, array: Option<u32>) -> bool {
        let (was, now) = (&self.unit.facts, &unit.facts);
        let same_target = array.is_some() && array == self.array;
        let same_serial = !unit.serial.is_empty() && unit.serial == self.unit.serial;
        let may_grow = unit.is_named_for_good() || same_target && same_serial;
        unit.identity == self.unit.identity
            && !self.label.is_missing()
            && (unit.fingerprint == self.unit.fingerprint || self.unit.fingerprint.is_empty())
            && (now.lun, now.block_length) == (was.lun, was.block_length)
            && (now.blocks == was.blocks || now.blocks > was.blocks && may_grow)
    }

    pub fn confirm(&mut self, unit: Unit, array: Option<u32>, session: u64) {
        self.array = array;
        self.confirmed_in = Some(session);
        self.outage = None;
        self.is_expendable = false;
        (self.confirmed, self.doubted_since, self.problem) = (true, None, String::new());
        self.translator.set_facts(unit.facts.clone());
        self.unit = unit;
    }

    /// The unit may be another one now.
    pub fn doubt(&mut self, now: Nanos) {
        (self.confirmed, self.doubted_since) = (false, self.doubted_since.or(Some(now)));
    }

    /// Holds all requests until the disk is confirmed again.
    pub fn suspend(&mut self, outage: Outage, problem: String, now: Nanos) {
        if self.outage.replace(outage) != Some(outage) {
            tracing::warn!(lun = %self.unit.facts.lun, problem, "holding the I/O of a disk");
        }
        self.problem = problem;
        self.doubt(now);
    }

    pub fn submit(&mut self, request: Request, token: T, now: Nanos) {
        self.waiting.push_back((now, request, token));
    }

    /// Asks for the claim that waiting writes need, or fails them. Returns whether [`Self::state`] has changed.
    pub fn check_writes(&mut self, now: Nanos) -> bool {
        if !self.gate.is_open() {
            self.label.on_claim_ended();
        }
        // A claim names the volume, so the request for it waits until the volume is identified.
        if self.gate.is_open() || !self.confirmed && !self.gate.is_asking() {
            return false;
        }
        let before = self.gate;
        let has_writes = self.waiting.iter().any(|(_, request, _)| request.writes()) || self.passthrough.has_writes();
        if self.gate.step(has_writes, now) && has_writes {
            let (writes, others) = self.waiting.drain(..).partition(|(_, request, _)| request.writes());
            self.waiting = others;
            self.refused.extend(writes.into_iter().map(|(_, _, token)| token));
            self.passthrough.refuse_writes();
        }
        self.gate != before
    }

    pub fn state(&self) -> DiskState {
        let is_overdue = self.outage.is_none() && self.gate.is_overdue();
        let unclaimed = "its first write waits for the claim, which needs the server's agent and a quorum of directors";
        DiskState {
            generation: self.generation,
            unit: Some(self.unit.clone()),
            confirmed: self.confirmed,
            problem: if is_overdue { unclaimed.to_owned() } else { self.problem.clone() },
            outage: if is_overdue { Some(Outage::Unclaimed) } else { self.outage },
            awaits_claim: self.gate.is_asking(),
            was_refused: self.gate.has_refused,
            has_key: self.passthrough.reservation.has_key(),
            label: self.label.expected(),
        }
    }

    /// The next command for the unit, if it may have one now. `open`: requests that were not begun may begin.
    pub fn next_command(&mut self, open: bool, now: Nanos) -> Option<(CommandTag, Command)> {
        while self.confirmed {
            if let Some(command) = self.translator.next_command(now) {
                return Some(command);
            }
            let is_allowed =
                self.gate.is_open() || self.waiting.front().is_some_and(|(_, request, _)| !request.writes());
            let begins = open && is_allowed && self.translator.wants_request(now);
            let (_, request, token) = begins.then(|| self.waiting.pop_front()).flatten()?;
            self.translator.submit(request, token);
        }
        None
    }

    /// Requests that were not begun.
    pub fn waiting(&self) -> usize {
        self.waiting.len() + self.passthrough.waiting()
    }

    pub fn held_by_outage(&self) -> usize {
        if self.outage.is_some() || self.gate.is_overdue() { self.waiting() + self.translator.unfinished() } else { 0 }
    }

    /// Takes requests that have waited for their time.
    pub fn expired(&mut self, away: &Away, now: Nanos) -> Option<T> {
        let due = self.expiry(away)?;
        (now >= due).then(|| self.waiting.pop_front()).flatten().map(|it| it.2)
    }

    /// Ends requests that were begun, if nobody has seen for too long whether the unit is still the same.
    pub fn give_up(&mut self, away: &Away, now: Nanos) {
        if self.gives_up_at(away).is_some_and(|it| now >= it) {
            self.translator.fail_all();
        }
    }

    pub fn gives_up_at(&self, away: &Away) -> Option<Nanos> {
        let since = self.doubted_since.filter(|_| !self.translator.is_idle())?;
        away.deadline().or(Some(since.saturating_add(away.timeouts.longest())))
    }

    /// When the oldest waiting request fails. Without a home all requests share one deadline, so that a program does not
    /// wait for the whole timeout again with each request.
    pub fn expiry(&self, away: &Away) -> Option<Nanos> {
        let (came, _, _) = self.waiting.front()?;
        let since = self.doubted_since.filter(|_| self.outage.is_some()).unwrap_or(*came);
        away.deadline().or_else(|| {
            (!self.confirmed || self.gate.is_asking()).then(|| since.saturating_add(away.timeouts.longest()))
        })
    }

    /// When the unsent commands of requests that have begun fail.
    pub fn commands_expiry(&self, away: &Away) -> Option<Nanos> {
        away.deadline().filter(|_| self.confirmed && !self.translator.is_idle())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scsi::Lun;
    use crate::translate::UnitFacts;

    /// A unit with a local name, as tgt reports it.
    fn unit(blocks: u64, serial: &str) -> Unit {
        let facts = UnitFacts {
            lun: Lun::ZERO,
            block_length: 512,
            blocks,
            largest_transfer: 8,
            force_unit_access: true,
            write_cache: true,
            says_cache: true,
            short_synchronize: false,
            write_protected: false,
            rotational: true,
            unmap: None,
            write_same: None,
        };
        Unit {
            facts,
            identity: "naa.3000000100000001".into(),
            serial: serial.into(),
            fingerprint: serial.into(),
            product: "IET".into(),
        }
    }

    #[test]
    fn a_larger_unit_with_a_local_name_is_the_same_disk_only_at_the_same_target_with_the_same_serial() {
        let confirmed = |serial, array| {
            let mut disk = Disk::<()>::new(1, unit(64, serial), Patience::default());
            disk.confirm(unit(64, serial), array, 1);
            disk
        };
        let disk = confirmed("11", Some(1));
        assert!(disk.is(&unit(128, "11"), Some(1)));
        assert!(disk.is(&unit(64, "11"), Some(2)), "the same size at another target");
        assert!(!disk.is(&unit(128, "11"), Some(2)), "another target");
        assert!(!disk.is(&unit(128, "12"), Some(1)), "another serial number");
        assert!(!disk.is(&unit(64, "12"), Some(1)), "the same size with another serial number");
        assert!(!disk.is(&unit(32, "11"), Some(1)), "smaller");
        assert!(!confirmed("", Some(1)).is(&unit(128, ""), Some(1)), "no serial number");
        assert!(!confirmed("11", None).is(&unit(128, "11"), None), "the director does not report its target");
    }
}
