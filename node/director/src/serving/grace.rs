//! Gives leases to the datapath, and asks servers for those of the [quorum grace](twinrail_failover::grace).

use std::collections::BTreeMap;

use twinrail_control::{Lease, ServerLease};
use twinrail_datapath::Grant;
use twinrail_failover::Moment;
use twinrail_failover::grace::{Consent, Request};
use twinrail_proto::domain::{AdapterId, Name, Revision};
use twinrail_proto::grpc::convert::write_grade;
use twinrail_proto::grpc::internal::v1::{DirectorMessage, ServerLeaseGrant, ServerLeaseRequest};

use crate::cluster::core::Core;

pub fn ask_servers(core: &Core, requests: BTreeMap<Name, Request>) {
    for (server, Request { asked_at, profiles, offers, grades }) in requests {
        let profiles = profiles.into_iter().map(|(profile, revision)| (profile.into(), revision.0)).collect();
        let offers = offers.into_iter().map(|adapter| adapter.0).collect();
        let grades = grades.into_iter().map(|(adapter, grade)| (adapter.0, write_grade(grade).into())).collect();
        let server_lease = Some(ServerLeaseRequest { asked_at: asked_at.as_nanos(), profiles, offers, grades });
        core.reports.agents.try_send(&server, DirectorMessage { server_lease, ..DirectorMessage::default() });
    }
}

pub fn extend_server_leases(core: &Core, leases: Vec<ServerLease>) {
    for ServerLease { lease, vnics, vhbas } in leases {
        let grant = Grant { asked_at: lease.asked_at.as_nanos(), until: lease.until.as_nanos() };
        core.frames.extend_server_lease(grant, &vnics);
        core.vhbas.extend_server_lease(grant, &vhbas, &core.state.read());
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

pub fn extend_lease(core: &Core, Lease { asked_at, until }: Lease) {
    let grant = twinrail_datapath::Grant { asked_at: asked_at.as_nanos(), until: until.as_nanos() };
    core.frames.extend_lease(grant);
    core.vhbas.extend_lease(grant);
}
