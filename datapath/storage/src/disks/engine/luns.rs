//! Runs LUN discovery, and adds, confirms and removes disks according to its results.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_datapath::Nanos;
use twinrail_proto::domain::describe_volume;

use super::rules::{rule_of, unexpected};
use super::{Due, Engine, Owner, Sent, is_served};
use crate::commands::Initiator;
use crate::commands::initiator::Timeouts;
use crate::commands::target::LIST_AGAIN;
use crate::disks::discovery::{Discovery, Question, Units};
use crate::disks::disk::Disk;
use crate::disks::label::{Access, Label, LabelWatch};
use crate::disks::limits;
use crate::disks::status::{DiskState, Outage};
use crate::disks::unit::Unit;
use crate::scsi::Response;

impl<T> Engine<T> {
    /// The SAN is asked anew which LUNs it shows.
    pub fn rescan(&mut self) {
        self.due = Due::Now;
    }

    pub fn expect_labels(&mut self, labels: &BTreeMap<u16, Label>) {
        for (lun, label) in labels {
            if let Some(disk) = self.disks.get_mut(lun) {
                disk.label = LabelWatch::expecting(*label);
            }
        }
    }

    pub fn set_mask(&mut self, mask: BTreeSet<u16>) {
        if self.mask != mask {
            self.mask = mask;
            self.rescan();
        }
    }

    pub fn set_awaited(&mut self, awaited: BTreeSet<u16>) {
        if self.awaited != awaited {
            self.awaited = awaited;
            self.rescan();
        }
    }

    /// The LUNs may be other disks. Nothing goes to one before it was seen to be the same.
    pub(super) fn doubt(&mut self, now: Nanos) {
        self.changed = true;
        self.discovery = None;
        self.disks.values_mut().for_each(|it| it.doubt(now));
        self.rescan();
    }

    /// tgt gives no unit attention for a LUN that it replaces during a session. A busy vHBA notices that the LUN is
    /// missing in between, but an idle one must ask.
    pub(super) fn identify_if_idle(&mut self, now: Nanos) {
        let is_idle = self.sent.is_empty() && self.discovery.is_none() && self.attachment.is_some();
        if is_idle && now >= self.discovered_at + limits::IDENTIFY_AGAIN {
            self.discovered_at = now;
            for disk in self.disks.values_mut().filter(|disk| !disk.unit.is_named_for_good()) {
                disk.doubt(now);
                self.due = Due::Now;
            }
        }
    }

    pub(super) fn begin_discovery(&mut self, now: Nanos) {
        if !self.has_work() {
            self.discovery = None;
        }
        let due = match self.due {
            Due::Nothing => false,
            Due::Now => true,
            Due::At(at) => now >= at,
        };
        if due && self.has_work() && self.discovery.is_none() && self.attachment.is_some() {
            self.due = Due::Nothing;
            self.serial += 1;
            let previous = self.disks.iter().map(|(&lun, it)| (lun, it.unit.clone())).collect();
            let labels = self.disks.iter().filter_map(|(&lun, disk)| Some((lun, disk.label.expected()?))).collect();
            self.discovery = Some(Discovery::new(self.mask.clone(), previous).expecting(labels));
        }
    }

    /// A closed vHBA only needs to confirm the identity of disks that have requests in flight.
    fn has_work(&self) -> bool {
        self.closed_since.is_none() || self.disks.values().any(|it| !it.confirmed && !it.translator.is_idle())
    }

    pub(super) fn ask(&mut self, initiator: &mut Initiator, now: Nanos) {
        let Some(discovery) = &mut self.discovery else { return };
        while let Some((question, command)) = discovery.next_question(now) {
            match initiator.submit(command, now) {
                Ok(number) => {
                    let owner = Owner::Discovery { serial: self.serial, question };
                    self.sent.insert(number, Sent { owner, since: now, reads: 0, writes: 0, access: Access::Other });
                }
                Err(_) => discovery.refused(question, now),
            }
        }
    }

    pub(super) fn answered(&mut self, question: Question, response: &Response, now: Nanos) {
        let Some(discovery) = &mut self.discovery else { return };
        discovery.answered(question, response, now);
        if let Question::Unit(lun) = question
            && let Some(unit) = discovery.known(lun)
            && let Some(disk) = self.disks.get_mut(&lun)
        {
            disk.label.on_identified(discovery.missing_label(lun));
            // Other units may take long.
            if disk.is(unit, self.array) && unexpected(self.rules.as_ref(), lun, unit).is_none() {
                self.changed |= !disk.confirmed;
                disk.confirm(unit.clone(), self.array, self.session);
            } else {
                disk.doubt(now);
            }
        }
        if let Some(outcome) = discovery.outcome() {
            self.skipped = std::mem::take(&mut discovery.skipped);
            self.discovery = None;
            self.discovered_at = now;
            self.discovered(outcome, now);
        }
    }

    fn discovered(&mut self, outcome: Result<Units, String>, now: Nanos) {
        self.changed = true;
        self.has_discovered = true;
        let units = match outcome {
            Ok(units) => units,
            Err(problem) => {
                self.problem = problem;
                return self.discover_later(now);
            }
        };
        self.problem.clear();
        self.problems.clear();
        self.remove_absent(&units, now);
        for (lun, found) in units {
            match (found, self.disks.get_mut(&lun)) {
                (Ok(unit), _) => self.found(lun, unit, now),
                (Err(problem), Some(disk)) if disk.confirmed => disk.problem = problem,
                (Err(problem), Some(disk)) => disk.suspend(Outage::Unidentified, problem, now),
                (Err(problem), None) => _ = self.problems.insert(lun, DiskState::absent(problem, None)),
            }
        }
        let troubled = !self.problems.is_empty() || self.disks.values().any(|it| !it.problem.is_empty());
        // An array announces new LUNs only in a response, and without a disk no commands are sent.
        let lacks_disk =
            self.disks.is_empty() || self.awaited.union(&self.mask).any(|lun| !self.disks.contains_key(lun));
        if (troubled || lacks_disk) && self.due == Due::Nothing {
            self.discover_later(now);
        }
    }

    fn discover_later(&mut self, now: Nanos) {
        let holds_requests = self.disks.values().any(|disk| !disk.confirmed);
        self.due = Due::At(now + if holds_requests { LIST_AGAIN } else { limits::REDISCOVER });
    }

    fn found(&mut self, lun: u16, unit: Unit, now: Nanos) {
        let Self { array, session, .. } = *self;
        let expected = unexpected(self.rules.as_ref(), lun, &unit);
        let changed = |before: String| format!("it is now the volume {}, and was {before}", describe(&unit));
        match (self.disks.get_mut(&lun), expected) {
            (Some(disk), None) if disk.is(&unit, array) => disk.confirm(unit, array, session),
            (Some(disk), None) if disk.label.is_missing() && disk.waits_for_its_volume() => {
                let problem = "it no longer has the file system or partition table of the volume that was written";
                disk.suspend(Outage::OtherVolume, problem.to_owned(), now);
            }
            (Some(disk), expected) if disk.waits_for_its_volume() => {
                let before = expected.map_or_else(|| describe(&disk.unit), |name| describe_volume(&name));
                disk.suspend(Outage::OtherVolume, changed(before), now);
            }
            (_, None) => self.insert(lun, unit.clone()).confirm(unit, array, session),
            (_, Some(expected)) => {
                self.disks.remove(&lun);
                let problem = changed(describe_volume(&expected));
                self.problems.insert(lun, DiskState::absent(problem, Some(Outage::OtherVolume)));
            }
        }
    }

    /// Masked LUNs are removed at once, and unlisted LUNs when their wait is over.
    fn remove_absent(&mut self, units: &Units, now: Nanos) {
        let absent = self.disks.keys().filter(|it| !units.contains_key(it) && is_served(&self.mask, **it));
        let absent = absent.map(|&lun| (lun, self.lacking.get(&lun).copied().unwrap_or(now)));
        self.lacking = absent.filter(|(lun, since)| now - since < self.wait_for_absent(*lun)).collect();
        for (lun, _) in self.disks.extract_if(.., |lun, _| !units.contains_key(lun) && !self.lacking.contains_key(lun))
        {
            self.failures.on_removal(lun);
        }
        self.failures.retain(|lun| is_served(&self.mask, lun));
        for (_, disk) in self.disks.iter_mut().filter(|(lun, _)| self.lacking.contains_key(lun)) {
            disk.suspend(Outage::Missing, "the SAN no longer presents it, so its I/O waits".to_owned(), now);
        }
    }

    /// An expendable disk waits a while too. An array that restarts may admit logins long before it presents its LUNs. A LUN that vanishes during a session
    /// was probably unmapped, but some arrays omit one briefly.
    fn wait_for_absent(&self, lun: u16) -> Nanos {
        let disk = &self.disks[&lun];
        if disk.waits_for_its_volume() {
            Nanos::MAX
        } else if disk.confirmed_in.is_some_and(|session| session != self.session) && disk.array == self.array {
            self.away.timeouts.longest().min(Timeouts::BRIEF.array)
        } else {
            LIST_AGAIN
        }
    }

    /// Replaces any previous disk with this LUN. That disk's requests fail.
    pub(super) fn insert(&mut self, lun: u16, unit: Unit) -> &mut Disk<T> {
        self.generations += 1;
        if let Some(former) = self.disks.get(&lun) {
            let (was, is) = (describe(&former.unit), describe(&unit));
            tracing::warn!(lun, was, is, "the LUN now refers to a different logical unit; replacing its export");
        }
        self.disks.remove(&lun);
        let disk = self.disks.entry(lun).or_insert(Disk::new(self.generations, unit, self.patience));
        disk.gate.set_rule(rule_of(self.rules.as_ref(), lun).as_ref());
        if self.scsi_disks {
            disk.passthrough.on_new_session();
        }
        disk
    }
}

fn describe(unit: &Unit) -> String {
    let facts = &unit.facts;
    let fingerprint =
        if unit.fingerprint.is_empty() { String::new() } else { format!(", fingerprint {}", unit.fingerprint) };
    format!("[{}{fingerprint}, {} blocks of {} bytes]", unit.identity, facts.blocks, facts.block_length)
}
