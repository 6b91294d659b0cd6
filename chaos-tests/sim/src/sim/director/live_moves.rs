//! The switch of a live move, as in `node/src/director/servers/live_moves.rs`.

use twinrail_proto::domain::{AdapterId, BindingPhase, Name, Prepared, Revision};
use twinrail_raft_store::state::{MoveStep, Operation};

use super::Director;
use crate::sim::bugs::Bug;
use crate::sim::context::{Context, Event};
use crate::sim::message::Message;
use crate::sim::network::Node;
use crate::sim::queue::{Nanos, SECOND};

/// Each request arrives again after this time, which is long enough for another preparation.
const DUPLICATE_AFTER: Nanos = SECOND;

impl Director {
    pub(super) fn on_resumed(&mut self, server: u8, since: Revision, ctx: &mut Context) {
        let target = Prepared { server: ctx.names.servers[usize::from(server)].clone(), since };
        let found = self.state.profiles_prepared_on(&target.server).find(|it| it.prepared() == Some(&target));
        let found = found.filter(|it| it.binding.as_ref().is_some_and(|it| it.phase == BindingPhase::Active));
        let (Some(profile), Some(leader)) = (found.map(|it| it.name.clone()), self.raft.leader()) else { return };
        let (from, to) = (self.node(), Node::Director(leader));
        let message = Message::Switch { profile: profile.clone(), target: target.clone() };
        ctx.queue.push(ctx.now + DUPLICATE_AFTER, Event::Deliver { from, to, session: None, message: message.clone() });
        if from == to {
            self.on_switch(profile, target, ctx);
        } else {
            ctx.send(from, to, message);
        }
    }

    /// Only the state machine rejects a stale request.
    pub(super) fn on_switch(&mut self, profile: Name, target: Prepared, ctx: &mut Context) {
        let current = self.state.profiles().get(&profile).and_then(|it| it.value.prepared());
        let mistaken = current.filter(|_| ctx.has(Bug::StaleSwitch));
        let step = MoveStep::Switch(mistaken.cloned().unwrap_or(target));
        self.propose(self.own_command(Operation::AdvanceMove { profile, step, if_match: None }, ctx), ctx);
    }

    pub(super) fn is_prepared_on(&self, server: u8, adapter: AdapterId, ctx: &Context) -> bool {
        let mut profiles = self.state.profiles_prepared_on(&ctx.names.servers[usize::from(server)]);
        profiles.any(|it| it.adapters().any(|it| it.id == adapter))
    }
}
