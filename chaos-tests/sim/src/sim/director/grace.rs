//! The requests for server leases, and the leases that result.

use std::collections::BTreeMap;

use twinrail_control::{Lease, ServerLease};
use twinrail_datapath::Grant;
use twinrail_failover::grace::Request;
use twinrail_failover::lease::LEASE;
use twinrail_proto::domain::Name;

use super::Director;
use crate::sim::context::Context;
use crate::sim::message::Message;
use crate::sim::network::Node;

impl Director {
    pub(super) fn ask_servers(&mut self, requests: BTreeMap<Name, Request>, ctx: &mut Context) {
        for (server, request) in requests {
            let Some(server) = ctx.names.machine(&server, &self.state).filter(|server| self.is_attached(*server))
            else {
                continue;
            };
            let until = self.clock.true_time(request.asked_at + LEASE);
            ctx.stream(self.node(), Node::Server(server), Message::AskServerLease { request, until });
        }
    }

    pub(super) fn extend_server_leases(&mut self, leases: Vec<ServerLease>, ctx: &mut Context) {
        for ServerLease { lease: Lease { asked_at, until }, vnics, vhbas } in leases {
            self.lease.own.extend_for_some(Grant { asked_at: asked_at.as_nanos(), until: until.as_nanos() });
            self.lease.vnics.extend(vnics.into_iter().map(|vnic| (vnic, until)));
            self.lease.vhbas.extend(vhbas.iter().map(|&(vhba, epoch)| (vhba, (epoch, until))));
            self.update_beacons(ctx);
            self.vhbas_granted(asked_at, |vhba, _| vhbas.contains(&vhba), ctx);
        }
    }
}
