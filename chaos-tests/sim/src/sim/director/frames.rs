//! The frame path: the table of the vNICs, and the frames that pass under it.

use std::collections::{BTreeMap, VecDeque};

use twinrail_datapath::LONGEST_HOLD;
use twinrail_failover::Moment;
use twinrail_proto::domain::{AdapterId, Epoch, TrafficState as Bound};

use super::Director;
use super::announce::Announcer;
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
}

/// The server said that it follows this epoch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ready {
    pub epoch: Epoch,
    /// When it said so last.
    pub heard: Moment,
}

/// A vNIC whose home is here.
#[derive(Debug)]
pub(super) struct Row {
    pub epoch: Epoch,
    pub mac: u64,
    pub server: u8,
    /// False: its server must let go; frames towards it wait.
    pub carry: bool,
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
            if row.carry && (news || before.as_ref().is_some_and(|it| !it.carry)) {
                let (director, epoch, server) = (self.me, row.epoch, row.server);
                ctx.observe(&Observation::TableCarries { director, adapter, epoch, server });
            }
            if let Some(before) = before {
                row.ready = before.ready;
                row.held = before.held;
            }
            self.frames.rows.insert(adapter, row);
        }
        self.frames.announcer.adopt(&self.frames.rows, ctx.has(Bug::AnnounceOnce));
        self.frames.rows.iter().filter(|(_, it)| it.carry).map(|(id, it)| (*id, it.epoch)).collect()
    }

    fn wanted_rows(&self, ctx: &Context) -> Vec<(AdapterId, Row)> {
        let mut rows = Vec::new();
        for profile in self.state.profiles().values().map(|it| &it.value) {
            let (server, carry) = match profile.traffic_state() {
                Bound::Carry(server) => (server, true),
                Bound::Hold(server) => (server, false),
                Bound::Idle => continue,
            };
            let Some(server) = ctx.names.server(server) else { continue };
            for vnic in profile.vnics.values().filter(|it| it.home.director.as_ref() == Some(&self.name)) {
                let epoch = seen_epoch(vnic.home.epoch, ctx);
                let (mac, ready, held) = (vnic.mac.to_u64(), None, VecDeque::new());
                rows.push((vnic.id, Row { epoch, mac, server, carry, ready, held }));
            }
        }
        rows
    }

    /// From a server, towards the LAN.
    pub(super) fn on_frame(&mut self, server: u8, frame: Frame, ctx: &mut Context) {
        if !self.may_carry(ctx) {
            return;
        }
        let Some(row) = self.frames.rows.get(&frame.adapter) else { return };
        let any_source = ctx.has(Bug::NoIsolation);
        let admitted = row.epoch == frame.epoch && row.carry;
        let own = row.server == server && row.mac == frame.mac;
        if !admitted || !(own || any_source) || !self.has_lan {
            return;
        }
        ctx.observe(&Observation::Acted { director: self.me });
        let (director, Frame { adapter, epoch, mac, sent, .. }) = (self.me, frame);
        ctx.observe(&Observation::ToLan { director, adapter, epoch, mac, server: Some(server), sent });
        ctx.enter_switch(self.me, adapter, mac, Some(frame));
    }

    /// From the LAN, towards a server.
    pub fn on_lan(&mut self, frame: Frame, ctx: &mut Context) {
        if !self.may_carry(ctx) || !self.has_lan {
            return;
        }
        let Some((&adapter, row)) = self.frames.rows.iter_mut().find(|(_, it)| it.mac == frame.mac) else {
            return;
        };
        if row.carry && row.ready.is_some_and(|it| it.epoch == row.epoch) {
            let frame = Frame { adapter, epoch: row.epoch, ..frame };
            let server = Node::Server(row.server);
            return ctx.send_frame(Node::Director(self.me), server, Message::Frame(frame));
        }
        row.held.push_back(frame);
        if row.held.len() > HELD {
            row.held.pop_front();
        }
    }

    /// A server says that it follows this epoch.
    pub(super) fn on_ready(&mut self, server: u8, adapter: AdapterId, epoch: Epoch, ctx: &mut Context) {
        if !self.may_carry(ctx) {
            return;
        }
        let heard = self.now(ctx);
        let Some(row) = self.frames.rows.get_mut(&adapter) else { return };
        if row.server != server || row.epoch != epoch || !row.carry {
            return;
        }
        row.ready = Some(Ready { epoch, heard });
        for frame in std::mem::take(&mut row.held) {
            if ctx.now < frame.sent + LONGEST_HOLD {
                let frame = Frame { adapter, epoch, ..frame };
                ctx.send_frame(Node::Director(self.me), Node::Server(server), Message::Frame(frame));
            }
        }
        // An announcement that waits for the server goes out now: the datapath looks every millisecond, and this director's tick is rarer.
        self.announce(ctx);
    }
}
