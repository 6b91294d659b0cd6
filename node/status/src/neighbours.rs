//! Profiles that are on one server although they cannot both work there. No placement does that, but an earlier
//! release, a restore, or a change of a third profile can.

use std::cell::LazyCell;

use twinrail_proto::domain::{CopiedAddresses, Profile, ResourceKind, Severity};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::State;

use super::findings::Findings;

pub(super) fn check(state: &State, findings: &mut Findings) {
    let copies = LazyCell::new(|| CopiedAddresses::among(state.profiles().values().map(|stored| &stored.value)));
    for server in state.servers().keys() {
        let has_subnet = |profile: &&Profile| profile.addressed_vnics().next().is_some();
        let profiles: Vec<&Profile> = state.profiles_on(server).filter(has_subnet).collect();
        for (index, profile) in profiles.iter().enumerate() {
            for other in &profiles[index + 1..] {
                let Some(conflict) = profile.subnet_conflict(other, |id, ip| copies.contains(id, ip)) else { continue };
                let text = format!("connections on server {server} can reach the wrong network: {conflict}");
                let subject = resource_name(ResourceKind::Server, server);
                findings.add(Severity::Warning, &subject, Reason::SubnetConflict, text).affects(profile).affects(other);
            }
        }
    }
}
