//! The frame path: the table of the vNICs, and the frames that pass under it.

use std::collections::{BTreeMap, VecDeque};

use twinrail_datapath::LONGEST_HOLD;
use twinrail_failover::Moment;
use twinrail_proto::domain::{AdapterId, Epoch, TrafficState as Bound};

use super::Director;
use super::announce::Announcer;
use super::candidate::Following;
use crate::sim::bugs::Bug;
use crate::sim::context::Context;
use crate::sim::message::{Frame, Message};
use crate::sim::network::Node;
use crate::sim::observation::Observation;

/// The most frames of one adapter that wait for a server that is not ready.
const HELD: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Frames {
    pub rows: BTreeMap<AdapterId, Row>,
    pub announcer: Announcer,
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
#[derive(Debug)]
pub(super) struct Row {
    pub epoch: Epoch,
    pub mac: u64,
    pub server: u8,
    /// False: its server must let go; frames towards it wait.
    pub carry: bool,
    pub home: bool,
    /// The server switches ahead of the commit, so this row uses `following` instead of `ready`.
    pub ahead: bool,
    pub following: Option<Following>,
    pub ready: Option<Ready>,
    held: VecDeque<Frame>,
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
                row.following = row.kept_following(&before, ctx);
                row.ready = before.ready;
                row.held = before.held;
            }
            self.frames.rows.insert(adapter, row);
            self.frames.forwarded.entry(adapter).or_default();
        }
        self.frames.announcer.adopt(&self.frames.rows, ctx.has(Bug::AnnounceOnce));
        self.frames.rows.iter().filter(|(_, it)| it.home && it.carry).map(|(id, it)| (*id, it.epoch)).collect()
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
                if home || (ahead && carry && vnic.home.successors.contains(&self.name)) {
                    let (epoch, mac) = (seen_epoch(vnic.home.epoch, ctx), vnic.mac.to_u64());
                    let (following, ready, held) = Default::default();
                    rows.push((vnic.id, Row { epoch, mac, server, carry, home, ahead, following, ready, held }));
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
        // An announcement that waits for the server goes out now: the datapath looks every millisecond, and this director's tick is rarer.
        self.announce(ctx);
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
