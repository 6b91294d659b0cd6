//! Announcements: the datapath's own [`Announcer`](twinrail_datapath::decisions::Announcer), on the simulated table.

use twinrail_datapath::Nanos;
use twinrail_datapath::decisions::{Announced, Arrival};
use twinrail_proto::domain::{AdapterId, Epoch};

use super::Director;
use super::frames::Row;
use crate::sim::bugs::Bug;
use crate::sim::context::Context;
use crate::sim::observation::Observation;

struct Entry<'a> {
    adapter: AdapterId,
    row: &'a Row,
    director: &'a Director,
    ctx: &'a Context,
}

impl Announced for Entry<'_> {
    fn epoch(&self) -> Epoch {
        self.row.epoch
    }

    fn epoch_in_use(&self) -> Epoch {
        self.row.epoch_in_use()
    }

    fn is_here(&self) -> bool {
        self.row.is_here()
    }

    fn has_lease(&self, _: Nanos) -> bool {
        self.director.may_carry(self.adapter, self.ctx)
    }

    fn heard(&self) -> Option<Nanos> {
        if self.ctx.has(Bug::AnnounceUnheard) {
            return Some(self.director.now(self.ctx).as_nanos());
        }
        let ready = self.row.ready.filter(|ready| ready.epoch == self.row.epoch_in_use());
        ready.map(|ready| ready.heard.as_nanos())
    }

    fn set_awaited(&self, is_awaited: bool) {
        self.row.is_awaited.set(is_awaited);
    }
}

impl Director {
    /// The port's monitor notices a change at once, not after up to 200 ms.
    pub fn set_lan(&mut self, is_up: bool, ctx: &Context) {
        self.has_lan = is_up;
        if is_up && !ctx.has(Bug::PortReturnIgnored) {
            self.frames.rounds.restart(self.now(ctx).as_nanos());
        }
    }

    /// Sends the announcements that are due after a report of the vNIC's server.
    pub(super) fn announce_after_report(&mut self, adapter: AdapterId, is_newly_chosen: bool, ctx: &mut Context) {
        let now = self.now(ctx).as_nanos();
        let row = &self.frames.rows[&adapter];
        if is_newly_chosen {
            self.frames.announcer.on_arrival(adapter, row.epoch, Arrival::Chosen, now);
        }
        if row.is_awaited.take() {
            self.frames.announcer.on_arrival(adapter, row.epoch, Arrival::Heard, now);
        }
        let serves = row.is_here() && self.may_carry(adapter, ctx);
        if serves && row.announced_in.advance_to(self.frames.rounds.current(now)) {
            self.send_announcement(adapter, ctx);
        }
        self.announce(ctx);
    }

    pub(super) fn announce(&mut self, ctx: &mut Context) {
        let now = self.now(ctx);
        if !self.lease.lives(now) && !ctx.has(Bug::NoLease) {
            return;
        }
        let mut announcer = std::mem::take(&mut self.frames.announcer);
        let mut due = Vec::new();
        let entry = |adapter| Some(Entry { adapter, row: self.frames.rows.get(&adapter)?, director: self, ctx });
        announcer.take_due(entry, now.as_nanos(), |entry, _| due.push(entry.adapter));
        self.frames.announcer = announcer;
        for adapter in due {
            self.send_announcement(adapter, ctx);
        }
    }

    fn send_announcement(&mut self, adapter: AdapterId, ctx: &mut Context) {
        let row = &self.frames.rows[&adapter];
        let first_epoch = *self.frames.first_announced.entry(adapter).or_insert(row.epoch);
        if !self.has_lan || ctx.has(Bug::AnnounceOnce) && first_epoch != row.epoch {
            return;
        }
        let director = self.me;
        let epoch = if row.home { row.epoch_in_use().max(row.epoch) } else { row.epoch_in_use() };
        let sent = ctx.now - row.report_delay;
        ctx.observe(&Observation::Acted { director, adapter });
        ctx.observe(&Observation::ToLan { director, adapter, epoch, mac: row.mac, server: None, sent });
        ctx.enter_switch(director, adapter, row.mac, None);
    }
}
