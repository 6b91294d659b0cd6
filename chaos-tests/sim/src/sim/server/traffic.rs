//! The traffic of a server's vNICs. Some send by themselves, all respond, and now and then one spoofs its identity.

use std::collections::BTreeMap;

use twinrail_datapath::decisions::Way;
use twinrail_failover::agent::Route;
use twinrail_proto::domain::{AdapterId, Epoch};

use super::Server;
use super::choice::Choice;
use crate::sim::bugs::Bug;
use crate::sim::context::Context;
use crate::sim::message::{Device, Frame, FrameKind, Message, Word};
use crate::sim::network::Node;
use crate::sim::observation::Observation;
use crate::sim::queue::{MILLI, Nanos};

const SPEAK_EVERY: Nanos = 100 * MILLI;
/// The rails that a server reports. The simulated directors do not choose between them.
const BOTH_RAILS: u8 = 3;
/// Of a thousand frames, how many are of a server that lies.
const LIES: u64 = 20;

#[derive(Debug)]
pub(super) struct Vnic {
    mac: u64,
    /// None: it has no home.
    choice: Option<Choice>,
    /// Its next home has not spoken yet.
    waits: bool,
    speak_at: Nanos,
}

impl Server {
    /// The director that a vNIC's frames go to, and their epoch.
    pub fn sends_by(&self, adapter: AdapterId) -> Option<(u8, Epoch)> {
        self.vnics.get(&adapter)?.choice.as_ref().map(|it| (it.chosen(), it.epoch()))
    }

    pub(super) fn follow_vnics(&mut self, ctx: &Context) {
        if self.inherited {
            return;
        }
        let mut before = std::mem::take(&mut self.vnics);
        for (&adapter, route) in &self.table {
            let Some(&Device::Vnic { mac }) = self.devices.get(&adapter) else { continue };
            let speak_at = ctx.now + 7 * MILLI;
            let fresh = Vnic { mac, choice: None, waits: false, speak_at };
            let waits = self.agent.waiting().any(|it| it == adapter);
            let mut vnic = Vnic { mac, waits, ..before.remove(&adapter).unwrap_or(fresh) };
            vnic.follow(route.epoch, self.candidates(adapter, route, ctx), ctx.now);
            self.vnics.insert(adapter, vnic);
        }
    }

    fn candidates(&self, adapter: AdapterId, route: &Route, ctx: &Context) -> Option<Vec<u8>> {
        let home = ctx.names.director(route.home.as_ref()?)?;
        let listed =
            if ctx.has(Bug::UnlistedSuccessor) { &ctx.names.directors } else { self.agent.successors(adapter) };
        let successors = listed.iter().filter_map(|it| ctx.names.director(it));
        let successors = successors.filter(|it| *it != home && ctx.params.switches_ahead(self.me, *it));
        Some(std::iter::once(home).chain(successors).collect())
    }

    /// The agent is gone. Its kernel goes on where the chosen director's kernel carries too.
    pub(super) fn leave_vnics(&mut self, ctx: &Context) {
        let goes_on = |it: &Choice| ctx.params.kernels_forward(self.me, it.chosen());
        self.vnics.retain(|_, it| it.choice.as_ref().is_some_and(goes_on));
        self.inherited = true;
    }

    pub(super) fn speak(&mut self, ctx: &mut Context) {
        let mut vnics = std::mem::take(&mut self.vnics);
        for (&adapter, vnic) in &mut vnics {
            if !self.inherited {
                self.choose(adapter, vnic, ctx);
                self.say_ready(adapter, vnic, ctx);
            }
            let Some(choice) = &vnic.choice else { continue };
            // Some adapters are silent until they are spoken to: only announcements tell the LAN where they are.
            if adapter.0 % 4 != 1 && ctx.now >= vnic.speak_at && !vnic.waits {
                vnic.speak_at = ctx.now + SPEAK_EVERY;
                self.send(adapter, vnic.mac, choice, FrameKind::Ping, ctx);
            }
        }
        self.vnics = vnics;
        if self.rng.permille(LIES) {
            self.lie(ctx);
        }
    }

    fn choose(&self, adapter: AdapterId, vnic: &mut Vnic, ctx: &mut Context) {
        let Some(choice) = &mut vnic.choice else { return };
        let before = choice.chosen();
        choice.choose(&self.heard_for(adapter, choice, ctx), ctx.now);
        if choice.chosen() != before {
            let director = choice.chosen();
            ctx.observe(&Observation::Chose { server: self.me, adapter, epoch: choice.epoch(), director });
        }
    }

    fn say_ready(&self, adapter: AdapterId, vnic: &mut Vnic, ctx: &mut Context) {
        let Some(choice) = &mut vnic.choice else { return };
        let epoch = choice.epoch();
        let way_to = |director| {
            let way = if ctx.params.switches_ahead(self.me, director) { Way::Steered(BOTH_RAILS) } else { Way::Fixed };
            self.reaches(director).then_some(way)
        };
        for (director, choice) in choice.due_reports(way_to, ctx.now) {
            let to = Node::Director(director);
            if let Some(choice) = choice {
                let word = Word { adapter, epoch, choice, agent: self.life, sent: ctx.now };
                ctx.send(self.node(), to, Message::Word(word));
            } else {
                ctx.send_frame(self.node(), to, Message::Ready { adapter, epoch });
            }
        }
    }

    fn send(&self, adapter: AdapterId, mac: u64, choice: &Choice, kind: FrameKind, ctx: &mut Context) {
        let frame = Frame { adapter, epoch: choice.epoch(), mac, kind, sent: ctx.now };
        ctx.send_frame(self.node(), Node::Director(choice.chosen()), Message::Frame(frame));
    }

    /// Sends as an adapter that is not its own, or as its own with another's address.
    fn lie(&mut self, ctx: &mut Context) {
        let own: BTreeMap<AdapterId, u64> = self.vnics.iter().map(|(&id, it)| (id, it.mac)).collect();
        let Some((&adapter, Vnic { choice: Some(choice), .. })) = self.vnics.first_key_value() else { return };
        let stranger = self.rng.permille(500).then(|| AdapterId(self.rng.between(1, 12) as u32));
        let adapter = stranger.filter(|it| !own.contains_key(it)).unwrap_or(adapter);
        let mac = 0x0200_0000_0000 + self.rng.between(1, 12);
        if own.get(&adapter) != Some(&mac) {
            self.send(adapter, mac, choice, FrameKind::Ping, ctx);
        }
    }

    /// From a director, for a device here.
    pub fn on_frame(&mut self, director: u8, frame: Frame, ctx: &mut Context) {
        let Frame { adapter, epoch, mac, kind, .. } = frame;
        let Some(vnic @ Vnic { choice: Some(choice), .. }) = self.vnics.get(&adapter) else { return };
        if !(choice.takes(director, epoch, ctx.now) || ctx.has(Bug::AgentIgnoresEpoch)) {
            return;
        }
        ctx.observe(&Observation::ToDevice { server: self.me, adapter, epoch, mac });
        if kind == FrameKind::Ping && !(vnic.waits && ctx.params.switches_ahead(self.me, choice.chosen())) {
            self.send(adapter, vnic.mac, choice, FrameKind::Pong, ctx);
        }
    }
}

impl Vnic {
    fn follow(&mut self, epoch: Epoch, candidates: Option<Vec<u8>>, now: Nanos) {
        match (&mut self.choice, candidates) {
            (Some(choice), Some(candidates)) => choice.follow(epoch, candidates, now),
            (choice, candidates) => *choice = candidates.map(|it| Choice::at_home(epoch, it)),
        }
    }
}
