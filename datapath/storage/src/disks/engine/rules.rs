//! What the cluster and the server allow for each LUN.

use std::collections::BTreeSet;

use twinrail_datapath::Nanos;
use twinrail_proto::domain::{LunRule, LunRules, is_same_volume};

use super::Engine;
use crate::disks::unit::Unit;

impl<T> Engine<T> {
    pub fn set_rules(&mut self, rules: Option<LunRules>, now: Nanos) {
        let before = std::mem::replace(&mut self.rules, rules);
        self.changed = true;
        for lun in self.disks.keys().chain(self.problems.keys()).copied().collect::<Vec<_>>() {
            let former = rule_of(before.as_ref(), lun);
            let rule = rule_of(self.rules.as_ref(), lun);
            let accepted_at = |rule: &Option<LunRule>| rule.as_ref().map_or(0, |rule| rule.accepted_at);
            let is_accepted = accepted_at(&rule) > accepted_at(&former);
            let Some(disk) = self.disks.get_mut(&lun) else {
                self.rescan();
                continue;
            };
            disk.gate.set_rule(rule.as_ref());
            if is_accepted && disk.outage.is_some() {
                tracing::warn!(lun, "discarding a disk and its waiting writes, because another volume was accepted");
                self.disks.remove(&lun);
                self.failures.retain(|other| other != lun);
                self.rescan();
            } else if unexpected(self.rules.as_ref(), lun, &disk.unit).is_some() {
                disk.doubt(now);
                self.rescan();
            }
        }
    }

    /// Each entry is a LUN and the generation of its disk.
    pub fn set_expendable(&mut self, disks: &BTreeSet<(u16, u64)>) {
        let mut has_changed = false;
        for (&lun, disk) in &mut self.disks {
            let is_expendable = disk.outage.is_some() && disks.contains(&(lun, disk.generation));
            has_changed |= std::mem::replace(&mut disk.is_expendable, is_expendable) != is_expendable;
        }
        if has_changed {
            self.rescan();
        }
    }

    pub fn set_fresh(&mut self, disks: &BTreeSet<(u16, u64)>) {
        self.disks.iter_mut().for_each(|(&lun, disk)| disk.is_fresh = disks.contains(&(lun, disk.generation)));
    }
}

pub(super) fn rule_of(rules: Option<&LunRules>, lun: u16) -> Option<LunRule> {
    rules.map(|rules| rules.get(&lun).cloned().unwrap_or_default())
}

/// The volume that the LUN must be, if the unit is another one.
pub(super) fn unexpected(rules: Option<&LunRules>, lun: u16, unit: &Unit) -> Option<String> {
    rule_of(rules, lun)?.volume.filter(|expected| !is_same_volume(expected, &unit.volume_name()))
}
