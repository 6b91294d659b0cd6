//! A director as a candidate for a vNIC whose server switches ahead of the commit: the server's last word, and what
//! the director admits because of it.

use twinrail_failover::Moment;
use twinrail_proto::domain::{AdapterId, Epoch};

use super::Director;
use super::frames::Row;
use crate::sim::bugs::Bug;
use crate::sim::context::Context;
use crate::sim::message::Word;
use crate::sim::observation::Observation;
use crate::sim::queue::Nanos;

/// The last word of the server that was admitted.
#[derive(Clone, Copy, Debug)]
pub(super) struct Following {
    pub epoch: Epoch,
    pub chosen: bool,
    number: u64,
    pub heard: Moment,
    /// How long it was under way. Only the invariants know that.
    pub delay: Nanos,
}

impl Row {
    /// Whether a word or a frame of the bound server may have this epoch.
    pub fn admits(&self, epoch: Epoch) -> bool {
        let floor = self.following.map_or(self.epoch, |it| it.epoch);
        let ceiling = if self.ahead { self.epoch.next() } else { self.epoch };
        self.carry && (floor..=ceiling).contains(&epoch)
    }

    /// What a new table keeps of the row that it replaces.
    pub fn kept_following(&self, before: &Self, ctx: &Context) -> Option<Following> {
        let same_server = self.server == before.server && self.carry;
        let overtaken = |it: &Following| self.epoch != before.epoch && self.epoch > it.epoch && !it.chosen;
        let stays = same_server || (self.ahead && ctx.has(Bug::FollowingSurvivesMove));
        before.following.filter(|it| stays && !overtaken(it))
    }
}

impl Director {
    pub(super) fn on_word(&mut self, server: u8, word: Word, ctx: &mut Context) {
        let Word { adapter, epoch, chosen, number, sent } = word;
        let (heard, may_carry) = (self.now(ctx), self.may_carry(adapter, ctx));
        let Some(row) = self.frames.rows.get_mut(&adapter) else { return };
        if !may_carry || row.server != server || !row.admits(epoch) {
            return;
        }
        let before = row.following.replace(Following { epoch, chosen, number, heard, delay: ctx.now - sent });
        // It may have missed that another director was chosen meanwhile, and that the LAN has learned that one's port.
        let same_choice = |it: Following| it.chosen && (it.number == number || ctx.has(Bug::WordWithoutNumber));
        if chosen && !before.is_some_and(same_choice) {
            self.frames.announcer.begin(adapter);
        }
        if chosen && self.has_lan && !self.frames.announcer.has_more(adapter) {
            ctx.observe(&Observation::HeardChosen { director: self.me, adapter });
        }
        self.send_held(adapter, epoch, ctx);
        self.announce(ctx);
    }

    /// Another director has announced this MAC on the LAN.
    pub fn on_announcement(&mut self, mac: u64) {
        let rows = self.frames.rows.values_mut().filter(|it| self.has_lan && it.mac == mac);
        rows.flat_map(|it| &mut it.following).for_each(|it| it.chosen = false);
    }

    /// Beacons go out while the process runs and its lease lives.
    pub fn update_beacons(&self, ctx: &mut Context) {
        let sends = self.runs && self.paused_until.is_none() && self.lease.lives(self.now(ctx));
        let until = self.clock.true_time(Moment::from_nanos(self.lease.own.until()));
        ctx.beacons_until[usize::from(self.me)] = if sends { until } else { 0 };
    }

    /// The kernel passes frames without the process. Everything else needs a process that runs.
    pub(super) fn passes(&self, adapter: AdapterId, row: &Row, ctx: &Context) -> bool {
        let runs = ctx.params.kernels_forward(row.server, self.me) || (self.runs && self.paused_until.is_none());
        runs && self.has_lan && (self.may_carry(adapter, ctx) || (!row.home && ctx.has(Bug::StandbyWithoutLease)))
    }
}
