//! Announcements: the datapath's own [`Pace`], on the director's clock.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_datapath::{Nanos, Pace};
use twinrail_proto::domain::{AdapterId, Epoch};

use super::Director;
use super::frames::Row;
use crate::sim::bugs::Bug;
use crate::sim::context::Context;
use crate::sim::observation::Observation;

#[derive(Debug, Default)]
pub(super) struct Announcer {
    pending: BTreeMap<AdapterId, Pace>,
    taken_up: BTreeMap<AdapterId, Epoch>,
    ever: BTreeSet<AdapterId>,
}

impl Announcer {
    pub fn adopt(&mut self, rows: &BTreeMap<AdapterId, Row>, only_once: bool) {
        let before = std::mem::take(&mut self.taken_up);
        for (&adapter, row) in rows.iter().filter(|(_, it)| it.home && it.carry) {
            self.taken_up.insert(adapter, row.epoch);
            let skipped = !self.ever.insert(adapter) && only_once;
            if before.get(&adapter) != Some(&row.epoch) {
                self.pending.remove(&adapter);
                self.pending.extend((!skipped).then(|| (adapter, Pace::default())));
            }
        }
        let goes_on = |row: &Row| row.carry && (row.home || row.following.is_some());
        self.pending.retain(|adapter, _| rows.get(adapter).is_some_and(goes_on));
    }

    /// This director has become the chosen candidate.
    pub fn begin(&mut self, adapter: AdapterId) {
        self.pending.insert(adapter, Pace::default());
    }

    pub fn has_more(&self, adapter: AdapterId) -> bool {
        self.pending.contains_key(&adapter)
    }

    fn due(
        &mut self,
        rows: &BTreeMap<AdapterId, Row>,
        covered: &BTreeSet<AdapterId>,
        unheard: bool,
        now: Nanos,
    ) -> Vec<AdapterId> {
        let mut due = Vec::new();
        self.pending.retain(|adapter, pace| {
            if !covered.contains(adapter) {
                return true;
            }
            let Some(row) = rows.get(adapter).filter(|it| it.following.is_none_or(|it| it.chosen)) else {
                return false;
            };
            let ready = row.ready.filter(|it| it.epoch == row.epoch).map(|it| it.heard);
            let heard = row.following.map(|it| it.heard).or(ready).map(|it| if unheard { now } else { it.as_nanos() });
            if pace.is_due(heard, now) {
                due.push(*adapter);
            }
            !pace.is_over()
        });
        due
    }
}

impl Director {
    pub(super) fn announce(&mut self, ctx: &mut Context) {
        let has_lease = |adapter: &AdapterId| self.may_carry(*adapter, ctx);
        let covered: BTreeSet<AdapterId> = self.frames.announcer.pending.keys().copied().filter(has_lease).collect();
        let now = self.now(ctx).as_nanos();
        let unheard = ctx.has(Bug::AnnounceUnheard);
        for adapter in self.frames.announcer.due(&self.frames.rows, &covered, unheard, now) {
            if !self.has_lan {
                continue;
            }
            let row = &self.frames.rows[&adapter];
            ctx.observe(&Observation::Acted { director: self.me, adapter });
            let epoch = row.following.map_or(row.epoch, |it| if row.home { it.epoch.max(row.epoch) } else { it.epoch });
            let (director, mac, sent) = (self.me, row.mac, ctx.now - row.following.map_or(0, |it| it.delay));
            ctx.observe(&Observation::ToLan { director, adapter, epoch, mac, server: None, sent });
            ctx.enter_switch(self.me, adapter, mac, None);
        }
    }
}
