//! The services that need a permit. Each takes as long as it may: it runs until the watchdog would reset the server,
//! also while no agent runs. It stops at once when the agent learns that its profile has left.

use std::collections::BTreeMap;

use twinrail_control::PermitGrant;
use twinrail_failover::Moment;
use twinrail_failover::permit::{Permit, RENEW_EVERY};
use twinrail_proto::domain::{Name, Revision};

use super::Server;
use crate::sim::context::Context;
use crate::sim::message::Message;
use crate::sim::network::Node;
use crate::sim::observation::Observation;

#[derive(Debug, Default)]
pub(super) struct Services {
    /// Each with the revision at which its binding began.
    assigned: BTreeMap<Name, Revision>,
    running: BTreeMap<(Name, Revision), Permit>,
    ask_at: Moment,
}

impl Services {
    pub fn assign(&mut self, assigned: &BTreeMap<Name, Revision>) {
        self.assigned.clone_from(assigned);
        self.running.retain(|(profile, since), _| assigned.get(profile) == Some(since));
    }

    pub fn on_grant(&mut self, asked_at: Moment, grant: PermitGrant) {
        let granted = Permit { asked_at, duration: grant.duration };
        for service in grant.profiles.into_iter().filter(|(profile, since)| self.assigned.get(profile) == Some(since)) {
            self.running.entry(service).and_modify(|permit| *permit = permit.renewed(granted)).or_insert(granted);
        }
    }
}

impl Server {
    pub(super) fn run_services(&mut self, ctx: &mut Context) {
        let now = self.clock.moment(ctx.now);
        self.services.running.retain(|_, permit| now < permit.reset_at());
        for (profile, since) in self.services.running.keys() {
            ctx.observe(&Observation::ServiceRuns { server: self.me, profile, since: *since });
        }
        if self.runs && !self.services.assigned.is_empty() && now >= self.services.ask_at {
            self.services.ask_at = now + RENEW_EVERY;
            for director in self.attached_directors() {
                ctx.stream(self.node(), Node::Director(director), Message::AskPermits { asked_at: now });
            }
        }
    }
}
