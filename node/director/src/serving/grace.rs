//! The director's I/O for the [quorum grace](twinrail_failover::grace), and its view of what is served under it.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_common::clock;
use twinrail_control::ServerLease;
use twinrail_datapath::Grant;
use twinrail_failover::Moment;
use twinrail_failover::grace::{Consent, Request};
use twinrail_proto::domain::{AdapterId, Name, ResourceKey, ResourceKind, Revision};
use twinrail_proto::grpc::convert::write_grade;
use twinrail_proto::grpc::internal::v1::{DirectorMessage, ServerLeaseGrant, ServerLeaseRequest};
use twinrail_raft_store::state::State;

use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::Core;

impl Core {
    pub fn ask_servers(&self, requests: BTreeMap<Name, Request>) {
        for (server, Request { asked_at, profiles, offers, grades }) in requests {
            let profiles = profiles.into_iter().map(|(profile, revision)| (profile.into(), revision.0)).collect();
            let offers = offers.into_iter().map(|adapter| adapter.0).collect();
            let grades = grades.into_iter().map(|(adapter, grade)| (adapter.0, write_grade(grade).into())).collect();
            let server_lease = Some(ServerLeaseRequest { asked_at: asked_at.as_nanos(), profiles, offers, grades });
            self.agents.try_send(&server, DirectorMessage { server_lease, ..DirectorMessage::default() });
        }
    }

    pub fn extend_server_leases(&self, leases: Vec<ServerLease>) {
        for ServerLease { lease, vnics, vhbas } in leases {
            let grant = Grant { asked_at: lease.asked_at.as_nanos(), until: lease.until.as_nanos() };
            self.frames.extend_server_lease(grant, &vnics);
            self.vhbas.extend_server_lease(grant, &vhbas, &self.state.read());
        }
    }
}

pub fn read_consent(ServerLeaseGrant { asked_at, profiles, vhbas }: ServerLeaseGrant) -> Consent {
    let profile = |(name, revision)| Some((Name::new(name).ok()?, Revision(revision)));
    Consent {
        asked_at: Moment::from_nanos(asked_at),
        profiles: profiles.into_iter().filter_map(profile).collect(),
        vhbas: vhbas.into_iter().map(AdapterId).collect(),
    }
}

/// None of these reads the replicated state, so the caller may hold it.
impl Cluster {
    pub fn has_quorum_lease(&self) -> bool {
        self.core().control.lease_left().is_some()
    }

    /// See [`Control::graces_left`](twinrail_control::Control::graces_left).
    pub fn graces_left(&self, state: &State) -> BTreeMap<Name, Duration> {
        self.core().control.read(|control| control.graces_left(state, clock::now()))
    }

    /// See [`Control::usable_graces`](twinrail_control::Control::usable_graces).
    pub fn usable_graces(&self, state: &State) -> BTreeMap<Name, Duration> {
        self.core().control.read(|control| control.usable_graces(state))
    }

    pub fn stands_in_for(&self, vhba: AdapterId) -> bool {
        self.core().control.read(|control| control.stand_ins().contains_key(&vhba))
    }

    /// The director through which the server reports that it uses the adapter, if that need not be the home.
    pub fn director_in_use(&self, server: &Name, adapter: AdapterId) -> Option<Name> {
        let director = match self.vhba(server, adapter) {
            Some(report) => report.path.director,
            None => self.carrier(server, adapter)?.successor,
        };
        director.rsplit('/').next()?.parse().ok()
    }

    /// Whether the adapter's traffic passes through this director under a server lease.
    pub fn serves_in_grace(&self, server: &Name, adapter: AdapterId, home: Option<&Name>) -> bool {
        self.core().control.read(|control| control.has_server_lease(adapter, clock::now()))
            && self.director_in_use(server, adapter).as_ref().or(home) == Some(self.own())
    }

    /// Whether a director or a server answers on a rail.
    pub fn reaches(&self, machine: &ResourceKey) -> bool {
        match machine.kind {
            ResourceKind::Director => machine.name == *self.own() || self.core().control.is_alive(&machine.name),
            _ => self.core().hears(&machine.name),
        }
    }
}
