//! The frame path: the table of the vNICs, and the frames that pass under it.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};

use twinrail_control::stands_by;
use twinrail_datapath::LONGEST_HOLD;
use twinrail_datapath::decisions::{Announcer, Following, LastRound, Rounds};
use twinrail_failover::Moment;
use twinrail_proto::domain::{AdapterId, Epoch, TrafficState as Bound};

use super::Director;
use crate::sim::bugs::Bug;
use crate::sim::context::Context;
use crate::sim::message::{Frame, Message};
use crate::sim::network::Node;
use crate::sim::observation::Observation;
use crate::sim::queue::Nanos;

/// The most frames of one adapter that wait for a server that is not ready.
const HELD: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Frames {
    pub rows: BTreeMap<AdapterId, Row>,
    pub announcer: Announcer,
    pub rounds: Rounds,
    /// For [`Bug::AnnounceOnce`].
    pub first_announced: BTreeMap<AdapterId, Epoch>,
    /// The number of frames that each vNIC has sent to the LAN.
    pub forwarded: BTreeMap<AdapterId, u64>,
}

/// The server said that it follows this epoch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ready {
    pub epoch: Epoch,
    /// When it said so last.
    pub heard: Moment,
}

/// A vNIC whose home is here, or for which this director stands by.
#[derive(Debug, Default)]
pub(super) struct Row {
    pub epoch: Epoch,
    pub mac: u64,
    pub server: u8,
    /// False: its server must let go; frames towards it wait.
    pub carry: bool,
    pub home: bool,
    /// The server switches ahead of the commit, so its reports name a choice.
    pub ahead: bool,
    pub following: Option<Following>,
    /// The agent and the number of the last reported choice.
    pub last_choice: Option<(u32, u8)>,
    /// How long the last report was under way. Only the invariants know that.
    pub report_delay: Nanos,
    pub ready: Option<Ready>,
    /// An announcement waits for the next report.
    pub is_awaited: Cell<bool>,
    pub announced_in: LastRound,
    held: VecDeque<Frame>,
}

impl Row {
    /// Keeps what the server has reported, from the row that this one replaces.
    fn keep(&mut self, before: Self, ctx: &Context) {
        if self.server == before.server && self.carry || self.ahead && ctx.has(Bug::FollowingSurvivesMove) {
            self.following = before.following.map(|following| following.advanced_to(self.epoch));
            self.last_choice = before.last_choice;
            self.report_delay = before.report_delay;
            self.ready = before.ready;
        }
        self.is_awaited = before.is_awaited;
        self.announced_in = before.announced_in;
        self.held = before.held;
    }
}

/// An adapter's epoch as directors and agents see it.
pub(super) fn seen_epoch(epoch: Epoch, ctx: &Context) -> Epoch {
    if ctx.has(Bug::HomeWithoutEpoch) { Epoch(1) } else { epoch }
}

impl Director {
    /// Builds the table from the state. Returns the vNICs that are carried.
    pub(super) fn publish(&mut self, ctx: &mut Context) -> BTreeMap<AdapterId, Epoch> {
        let wanted = self.wanted_rows(ctx);
        let mut former = std::mem::take(&mut self.frames.rows);
        for (adapter, mut row) in wanted {
            let before = former.remove(&adapter);
            let news = before.as_ref().is_none_or(|it| (it.epoch, it.server) != (row.epoch, row.server));
            if row.home && row.carry && (news || before.as_ref().is_some_and(|it| !it.carry)) {
                let (director, epoch, server) = (self.me, row.epoch, row.server);
                ctx.observe(&Observation::TableCarries { director, adapter, epoch, server });
            }
            if let Some(before) = before {
                row.keep(before, ctx);
            }
            self.frames.rows.insert(adapter, row);
            self.frames.forwarded.entry(adapter).or_default();
        }
        let at_home = self.frames.rows.iter().filter(|(_, it)| it.home && it.carry).map(|(id, it)| (*id, it.epoch));
        self.frames.announcer.adopt(at_home.clone());
        at_home.collect()
    }

    fn wanted_rows(&self, ctx: &Context) -> Vec<(AdapterId, Row)> {
        let mut rows = Vec::new();
        for profile in self.state.profiles().values().map(|it| &it.value) {
            let (server, carry) = match profile.traffic_state() {
                Bound::Carry(server) => (server, true),
                Bound::Hold(server) => (server, false),
                Bound::Idle => continue,
            };
            let Some(server) = ctx.names.machine(server, &self.state) else { continue };
            let ahead = ctx.params.switches_ahead(server, self.me);
            for vnic in profile.vnics.values() {
                let home = vnic.home.director.as_ref() == Some(&self.name);
                if home || (ahead && carry && stands_by(&self.state, &self.name, vnic)) {
                    let (epoch, mac) = (seen_epoch(vnic.home.epoch, ctx), vnic.mac.to_u64());
                    rows.push((vnic.id, Row { epoch, mac, server, carry, home, ahead, ..Row::default() }));
                }
            }
        }
        rows
    }

    /// From a server, towards the LAN.
    pub fn on_frame(&mut self, server: u8, frame: Frame, ctx: &mut Context) {
        let Some(row) = self.frames.rows.get(&frame.adapter) else { return };
        let any_source = ctx.has(Bug::NoIsolation);
        let as_target = ctx.has(Bug::TargetServed) && self.is_prepared_on(server, frame.adapter, ctx);
        let own = (row.server == server || as_target) && row.mac == frame.mac;
        if !(row.admits(frame.epoch) && (own || any_source) && self.passes(frame.adapter, row, ctx)) {
            return;
        }
        ctx.observe(&Observation::Acted { director: self.me, adapter: frame.adapter });
        let (director, Frame { adapter, epoch, mac, sent, .. }) = (self.me, frame);
        ctx.observe(&Observation::ToLan { director, adapter, epoch, mac, server: Some(server), sent });
        *self.frames.forwarded.entry(adapter).or_default() += 1;
        ctx.enter_switch(self.me, adapter, mac, Some(frame));
        // To the kernel's programs, a frame also reports the server's choice.
        let row = self.frames.rows.get_mut(&adapter).filter(|_| ctx.params.kernels_forward(server, director));
        if let Some(following) = row.and_then(|row| row.following.as_mut()) {
            following.epoch = epoch;
            following.choice.chosen = true;
        }
    }

    /// From the LAN, towards a server.
    pub fn on_lan(&mut self, frame: Frame, ctx: &mut Context) {
        let Some((&adapter, row)) = self.frames.rows.iter().find(|(_, it)| it.mac == frame.mac) else { return };
        if !self.passes(adapter, row, ctx) {
            return;
        }
        let ready = row.ready.filter(|it| row.carry && it.epoch == row.epoch);
        if let Some(epoch) = row.following.map(|it| it.epoch).or(ready.map(|it| it.epoch)) {
            if row.following.is_some() {
                ctx.observe(&Observation::Acted { director: self.me, adapter });
                ctx.observe(&Observation::ToServer { server: row.server, adapter, epoch });
            }
            let frame = Frame { adapter, epoch, ..frame };
            return ctx.send_frame(Node::Director(self.me), Node::Server(row.server), Message::Frame(frame));
        }
        let holds = row.home && self.runs && self.paused_until.is_none();
        let Some(row) = self.frames.rows.get_mut(&adapter).filter(|_| holds) else { return };
        row.held.push_back(frame);
        if row.held.len() > HELD {
            row.held.pop_front();
        }
    }

    /// A server says that it follows this epoch.
    pub(super) fn on_ready(&mut self, server: u8, adapter: AdapterId, epoch: Epoch, ctx: &mut Context) {
        if !self.may_carry(adapter, ctx) {
            return;
        }
        let heard = self.now(ctx);
        let Some(row) = self.frames.rows.get_mut(&adapter) else { return };
        if row.server != server || row.epoch != epoch || !row.carry {
            return;
        }
        row.ready = Some(Ready { epoch, heard });
        self.send_held(adapter, epoch, ctx);
        self.announce_after_report(adapter, false, ctx);
    }

    pub(super) fn send_held(&mut self, adapter: AdapterId, epoch: Epoch, ctx: &mut Context) {
        let Some(row) = self.frames.rows.get_mut(&adapter) else { return };
        for frame in std::mem::take(&mut row.held) {
            if ctx.now < frame.sent + LONGEST_HOLD {
                let frame = Frame { adapter, epoch, ..frame };
                ctx.send_frame(Node::Director(self.me), Node::Server(row.server), Message::Frame(frame));
            }
        }
    }
}
