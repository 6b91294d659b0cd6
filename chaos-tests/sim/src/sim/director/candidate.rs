//! A director as a candidate for a vNIC whose server switches ahead of the commit: the server's last word, and what
//! the director admits because of it.

use twinrail_datapath::decisions::Following;
use twinrail_failover::Moment;
use twinrail_proto::domain::{AdapterId, Epoch};

use super::Director;
use super::frames::{Ready, Row};
use crate::sim::bugs::Bug;
use crate::sim::context::Context;
use crate::sim::message::Word;
use crate::sim::observation::Observation;

impl Row {
    /// Whether a word or a frame of the bound server may have this epoch.
    pub fn admits(&self, epoch: Epoch) -> bool {
        let is_admitted = match self.ahead {
            true => Following::admitted_epochs(self.following, self.epoch).contains(&epoch),
            false => epoch == self.epoch,
        };
        self.carry && is_admitted
    }

    pub fn is_here(&self) -> bool {
        self.carry && Following::is_here(self.following, !self.home)
    }

    pub fn epoch_in_use(&self) -> Epoch {
        self.following.map_or(self.epoch, |following| following.epoch)
    }
}

impl Director {
    pub(super) fn on_word(&mut self, server: u8, word: Word, ctx: &mut Context) {
        let Word { adapter, epoch, choice, agent, sent } = word;
        let heard = self.now(ctx);
        let may_carry = self.may_carry(adapter, ctx);
        let Some(row) = self.frames.rows.get_mut(&adapter).filter(|row| row.server == server && row.admits(epoch))
        else {
            return;
        };
        // It may have missed that another director was chosen meanwhile, and that the LAN has learned that one's port.
        let former_choice = row.last_choice.replace((agent, choice.number));
        let is_another_choice = former_choice.is_some_and(|former| former != (agent, choice.number));
        let was_here = row.is_here() && (!is_another_choice || ctx.has(Bug::WordWithoutNumber));
        let is_open = row.ready.is_some_and(|ready| ready.epoch == epoch);
        row.ready = (choice.chosen && (may_carry || is_open)).then_some(Ready { epoch, heard });
        row.following = Some(Following { epoch, choice });
        row.report_delay = ctx.now - sent;
        if choice.chosen && may_carry {
            self.send_held(adapter, epoch, ctx);
        }
        self.announce_after_report(adapter, choice.chosen && !was_here, ctx);
        if choice.chosen && may_carry && self.has_lan && !self.frames.announcer.has_more(adapter) {
            ctx.observe(&Observation::HeardChosen { director: self.me, adapter });
        }
    }

    /// Another director has announced this MAC on the LAN.
    pub fn on_announcement(&mut self, mac: u64) {
        let rows = self.frames.rows.values_mut().filter(|it| self.has_lan && it.mac == mac);
        rows.flat_map(|it| &mut it.following).for_each(|it| it.choice.chosen = false);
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
