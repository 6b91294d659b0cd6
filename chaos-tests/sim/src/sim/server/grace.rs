//! A server's answers to requests for server leases.

use twinrail_failover::agent::Assignment;
use twinrail_failover::grace::Request;
use twinrail_failover::lease::LEASE;
use twinrail_proto::domain::AdapterId;

use super::Server;
use crate::sim::context::Context;
use crate::sim::message::{Device, Message};
use crate::sim::network::Node;
use crate::sim::observation::Observation;
use crate::sim::queue::Nanos;

impl Server {
    pub(super) fn follow_consents(&mut self, assignment: &Assignment) {
        self.consents.on_assignment(assignment, |adapter| matches!(self.devices[&adapter], Device::Vhba { .. }));
        self.adapters.clear();
        for profile in &assignment.profiles {
            self.adapters.insert(profile.profile.clone(), profile.adapters.iter().map(|it| it.adapter).collect());
        }
    }

    pub(super) fn grant_server_leases(&mut self, director: u8, request: &Request, until: Nanos, ctx: &mut Context) {
        let name = &ctx.names.directors[usize::from(director)];
        let consent = self.consents.on_request(name, request, LEASE, self.clock.moment(ctx.now));
        self.follow_disks(ctx);
        let is_vnic = |adapter: &&AdapterId| matches!(self.devices[adapter], Device::Vnic { .. });
        let vnics = consent.profiles.keys().flat_map(|profile| &self.adapters[profile]).filter(is_vnic);
        for &adapter in vnics.chain(&consent.vhbas) {
            ctx.observe(&Observation::Consented { director, adapter, until });
        }
        ctx.stream(self.node(), Node::Director(director), Message::Consent(consent));
    }
}
