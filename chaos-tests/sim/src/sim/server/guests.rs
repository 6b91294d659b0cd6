//! The guests that migrate to this server. As in `node/src/agent/vms.rs`, the fact that a guest has resumed outlives the
//! agent, but not a power loss. The guest on the source never stops.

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
/// Repeated reports stand in for the directors' retries.
const REPORT_EVERY: Nanos = 100 * MILLI;

#[derive(Debug)]
pub(super) struct Guest {
    adapters: Vec<AdapterId>,
    resumed: bool,
    /// The time at which the guest resumes, and then that of the next report.
    due: Nanos,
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
                let due = if fails { Nanos::MAX } else { now + self.rng.below(LONGEST_MIGRATION) };
                Guest { adapters: adapters.clone(), resumed: false, due }
            });
        }
    }

    /// No guest resumes after the faults have ended, so that the world can settle.
    pub(super) fn run_guests(&mut self, ctx: &mut Context) {
        let (server, now) = (self.me, ctx.now);
        let is_due = |it: &Guest| now >= it.due && (it.resumed || now < WARM_UP + SAFETY);
        for (&since, guest) in self.guests.iter_mut().filter(|it| is_due(it.1)) {
            guest.due = now + REPORT_EVERY;
            if !std::mem::replace(&mut guest.resumed, true) {
                ctx.observe(&Observation::Resumed { server, since });
            }
            for (director, _) in (0..).zip(self.attached).filter(|it| self.runs && it.1.is_some()) {
                ctx.stream(Node::Server(server), Node::Director(director), Message::Resumed { since });
            }
        }
    }
}
