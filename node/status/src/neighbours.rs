//! Profiles that are on one server although they cannot both work there. Only an earlier release or a restore puts them
//! together.

use twinrail_proto::domain::{Profile, ResourceKind, Severity};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::State;

use super::findings::Findings;

pub(super) fn check(state: &State, findings: &mut Findings) {
    for server in state.servers().keys() {
        let has_subnet = |profile: &&Profile| profile.attached_subnets().next().is_some();
        let profiles: Vec<&Profile> = state.profiles_on(server).filter(has_subnet).collect();
        for (index, profile) in profiles.iter().enumerate() {
            for other in &profiles[index + 1..] {
                let Some(conflict) = profile.subnet_conflict(other) else { continue };
                let text = format!("connections on server {server} can reach the wrong network: {conflict}");
                let subject = resource_name(ResourceKind::Server, server);
                findings.add(Severity::Warning, &subject, Reason::SubnetConflict, text).affects(profile).affects(other);
            }
        }
    }
}
