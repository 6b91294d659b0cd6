//! Runs LUN discovery, and adds, confirms and removes disks according to its results.

use twinrail_datapath::Nanos;

use super::{Due, Engine, Owner, Sent, is_served};
use crate::commands::Initiator;
use crate::commands::target::LIST_AGAIN;
use crate::disks::discovery::{Discovery, Units};
use crate::disks::disk::Disk;
use crate::disks::limits;
use crate::disks::unit::Unit;

impl<T> Engine<T> {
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
            self.discovery = Some(Discovery::new(self.mask.clone(), previous));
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
                    self.sent.insert(number, Sent { owner, since: now, reads: 0, writes: 0 });
                }
                Err(_) => discovery.refused(question, now),
            }
        }
    }

    pub(super) fn discovered(&mut self, outcome: Result<Units, String>, now: Nanos) {
        self.changed = true;
        let units = match outcome {
            Ok(units) => units,
            Err(problem) => {
                self.problem = problem;
                self.due = Due::At(now + limits::REDISCOVER);
                return;
            }
        };
        self.problem.clear();
        self.problems.clear();
        self.remove_absent(&units, now);
        let array = self.array;
        for (lun, found) in units {
            match (self.disks.get_mut(&lun), found) {
                (Some(disk), Ok(unit)) if disk.is(&unit, array) => disk.confirm(unit, array),
                (_, Ok(unit)) => self.insert(lun, unit.clone()).confirm(unit, array),
                (Some(disk), Err(problem)) => disk.problem = problem,
                (None, Err(problem)) => _ = self.problems.insert(lun, problem),
            }
        }
        let troubled = !self.problems.is_empty() || self.disks.values().any(|it| !it.problem.is_empty());
        // An array announces new LUNs only in a response, and without a disk no commands are sent.
        if (troubled || self.disks.is_empty()) && self.due == Due::Nothing {
            self.due = Due::At(now + limits::REDISCOVER);
        }
    }

    /// Masked LUNs are removed at once, and unlisted LUNs after a delay, because some arrays omit a LUN briefly.
    fn remove_absent(&mut self, units: &Units, now: Nanos) {
        let absent = self.disks.keys().filter(|it| !units.contains_key(it) && is_served(&self.mask, **it));
        self.lacking = absent.map(|&lun| (lun, self.lacking.get(&lun).copied().unwrap_or(now))).collect();
        self.lacking.retain(|_, since| now < *since + LIST_AGAIN);
        self.disks.retain(|lun, _| units.contains_key(lun) || self.lacking.contains_key(lun));
        if let Some(&since) = self.lacking.values().min() {
            self.due = Due::At(since + LIST_AGAIN);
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
        if self.scsi_disks {
            disk.passthrough.on_new_session();
        }
        disk
    }
}

fn describe(unit: &Unit) -> String {
    let facts = &unit.facts;
    format!("{} blocks of {} bytes, {:?}, {}", facts.blocks, facts.block_length, unit.identity, unit.product)
}
