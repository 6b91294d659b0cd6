//! The guests that migrate to this server. As in `node/agent/src/vnic/vms.rs`, the fact that a guest has resumed outlives the
//! agent, but not a power loss. The guest on the source never stops.

use std::collections::BTreeSet;

use twinrail_control::AgentEvent;
use twinrail_proto::domain::{AdapterId, Revision};

use super::Server;
use crate::sim::context::Context;
use crate::sim::message::{Assigned, Message};
use crate::sim::network::Node;
use crate::sim::observation::Observation;
use crate::sim::params::{SAFETY, WARM_UP};
use crate::sim::queue::{MILLI, Nanos};

const LONGEST_MIGRATION: Nanos = 600 * MILLI;
/// Per thousand migrations, the number whose guest never resumes.
const FAILURES: u64 = 200;

#[derive(Debug)]
pub(super) struct Guest {
    adapters: Vec<AdapterId>,
    resumed: bool,
    resumes_at: Nanos,
}

impl Server {
    pub fn has_resumed(&self, since: Revision) -> bool {
        self.guests.get(&since).is_some_and(|it| it.resumed)
    }

    pub(super) fn has_waiting_guest(&self, adapter: AdapterId) -> bool {
        self.guests.values().any(|it| it.resumed && it.adapters.contains(&adapter))
    }

    pub(super) fn follow_preparations(&mut self, assigned: &Assigned, now: Nanos) {
        self.guests.retain(|since, _| assigned.prepared.contains_key(since));
        for (&since, adapters) in &assigned.prepared {
            self.guests.entry(since).or_insert_with(|| {
                let fails = self.rng.permille(FAILURES);
                let resumes_at = if fails { Nanos::MAX } else { now + self.rng.below(LONGEST_MIGRATION) };
                Guest { adapters: adapters.clone(), resumed: false, resumes_at }
            });
        }
    }

    /// No guest resumes after the faults have ended, so that the world can settle.
    pub(super) fn run_guests(&mut self, ctx: &mut Context) {
        let now = ctx.now;
        let is_due = |guest: &Guest| !guest.resumed && (guest.resumes_at..WARM_UP + SAFETY).contains(&now);
        let Some((&since, guest)) = self.guests.iter_mut().find(|(_, guest)| is_due(guest)) else { return };
        guest.resumed = true;
        ctx.observe(&Observation::Resumed { server: self.me, since });
        for director in self.attached_directors().into_iter().filter(|_| self.runs) {
            self.report_guests(director, ctx);
        }
    }

    pub(super) fn report_guests(&self, director: u8, ctx: &mut Context) {
        let resumed: BTreeSet<Revision> = self.guests.keys().copied().filter(|it| self.has_resumed(*it)).collect();
        if !resumed.is_empty() {
            ctx.stream(self.node(), Node::Director(director), Message::Agent(AgentEvent::Resumed(resumed)));
        }
    }
}
