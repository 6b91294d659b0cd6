//! The agent's side of the [quorum grace](twinrail_failover::grace).

use std::collections::BTreeMap;

use twinrail_common::clock;
use twinrail_datapath::begin_connection;
use twinrail_failover::Moment;
use twinrail_failover::grace::{Consent, Consents, Request};
use twinrail_proto::domain::{AdapterId, Name, Rail, Revision};
use twinrail_proto::grpc::convert::read_grade;
use twinrail_proto::grpc::internal::v1::agent_message::Message;
use twinrail_proto::grpc::internal::v1::{AgentMessage, ServerLeaseGrant, ServerLeaseRequest};
use twinrail_proto::rail::command::COMMAND_PORT;

use super::Runner;
use crate::directors::attach::LeaseRequest;

impl Runner {
    pub(super) fn grant_server_leases(&mut self, LeaseRequest { director, request, stream }: LeaseRequest) {
        self.look_at_probes();
        let lease = self.timing.lease();
        let request = read_request(request);
        let consent = self.change_consents(|consents| consents.on_request(&director, &request, lease, clock::now()));
        if let Some(stream) = stream.upgrade() {
            _ = stream.try_send(AgentMessage { message: Some(Message::ServerLease(write_grant(consent))) });
        }
    }

    /// Opens a TCP connection on each rail. The kernel of a director that has power accepts it, even if the process hangs.
    pub(super) fn probe(&mut self, director: &Name) {
        let Some(rails) = self.directors.get(director) else { return };
        let connect =
            |rail| begin_connection(Some(self.own_rails.on(rail)), (rails.on(rail), COMMAND_PORT).into()).ok();
        let streams: Vec<_> = Rail::ALL.into_iter().filter_map(connect).collect();
        if !streams.is_empty() {
            self.consents.on_probe_sent(director, clock::now());
            self.probes.insert(director.clone(), streams);
        }
    }

    /// Reports the probes that were answered, and closes those that are no longer needed.
    pub(super) fn look_at_probes(&mut self) {
        self.probes.retain(|director, streams| {
            let is_answered = streams.iter().any(|stream| stream.peer_addr().is_ok());
            if is_answered {
                self.consents.on_probe_answered(director);
            }
            !is_answered && self.directors.contains_key(director)
        });
    }

    /// Makes a change, and tells the device daemon if it has moved a vHBA.
    pub(super) fn change_consents<T>(&mut self, change: impl FnOnce(&mut Consents) -> T) -> T {
        let before = stand_ins(&self.consents);
        let result = change(&mut self.consents);
        let after = stand_ins(&self.consents);
        if after != before {
            tracing::info!(stand_ins = ?after, "vHBAs switched without a commit");
            self.follow_vhbas();
        }
        result
    }
}

fn stand_ins(consents: &Consents) -> BTreeMap<AdapterId, Name> {
    consents.stand_ins().map(|(adapter, director)| (adapter, director.clone())).collect()
}

fn read_request(ServerLeaseRequest { asked_at, profiles, offers, grades }: ServerLeaseRequest) -> Request {
    let profile = |(name, revision)| Some((Name::new(name).ok()?, Revision(revision)));
    let grade = |(adapter, grade): (u32, i32)| Some((AdapterId(adapter), read_grade(grade.try_into().ok()?)));
    Request {
        asked_at: Moment::from_nanos(asked_at),
        profiles: profiles.into_iter().filter_map(profile).collect(),
        offers: offers.into_iter().map(AdapterId).collect(),
        grades: grades.into_iter().filter_map(grade).collect(),
    }
}

fn write_grant(Consent { asked_at, profiles, vhbas }: Consent) -> ServerLeaseGrant {
    ServerLeaseGrant {
        asked_at: asked_at.as_nanos(),
        profiles: profiles.into_iter().map(|(name, revision)| (name.into(), revision.0)).collect(),
        vhbas: vhbas.into_iter().map(|adapter| adapter.0).collect(),
    }
}
