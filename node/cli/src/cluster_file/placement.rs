//! Plans the settings of servers and the first deployments. No step moves or redeploys a profile, so none can undo a
//! takeover or an operator's undeployment.

use std::collections::BTreeSet;

use twinrail_proto::domain::{Name, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1;

use super::ClusterFile;
use super::calls::Call;
use super::entries::Server;
use super::present::Present;
use super::step::{Change, Difference, Step, differences};

/// `check` reports the servers that do not exist.
pub fn steps(file: &ClusterFile, present: &Present) -> Vec<Step> {
    let bindings = present.profiles.values().filter_map(|profile| profile.binding.as_ref());
    let busy = bindings.flat_map(|binding| [&binding.server, &binding.target]).collect();
    let servers = file.server.iter().filter_map(|(name, wanted)| server(name, wanted, present, &busy));
    let deployments =
        file.profile.iter().filter_map(|(name, profile)| Some(deployment(name, profile.deploy_to.as_ref()?, present)));
    servers.chain(deployments).collect()
}

fn server(name: &Name, entry: &Server, present: &Present, busy: &BTreeSet<&String>) -> Option<Step> {
    let resource = format!("server {name}");
    let found = present.servers.get(name)?;
    let spare = match entry.spare {
        // A spare that has taken over is no spare any more.
        Some(true) if busy.contains(&found.name) => found.spare,
        Some(spare) => spare,
        None => found.spare && !entry.shared_spare,
    };
    let before = Server { spare: Some(found.spare), shared_spare: found.shared_spare, labels: found.labels.clone() };
    let wanted = Server { spare: Some(spare), ..entry.clone() };
    if before == wanted {
        return Some(Step::new(resource, Change::Unchanged, Vec::new()));
    }
    let differences = differences("", &before, &wanted);
    let message = v1::Server { spare, shared_spare: wanted.shared_spare, labels: wanted.labels, ..found.clone() };
    Some(Step { differences, ..Step::new(resource, Change::Updated, vec![Call::UpdateServer(message.into())]) })
}

pub fn has_been_deployed(profile: &v1::Profile) -> bool {
    let homes = profile.vnics.values().map(|vnic| &vnic.home).chain(profile.vhbas.values().map(|vhba| &vhba.home));
    profile.binding.is_some() || profile.last_move.is_some() || homes.flatten().any(|home| home.epoch > 0)
}

fn deployment(profile: &Name, server: &Name, present: &Present) -> Step {
    let resource = format!("deployment {profile}");
    if let Some(found) = present.profiles.get(profile).filter(|found| has_been_deployed(found)) {
        let advice =
            format!("it was undeployed; to deploy it again, run `twinrail profile deploy {profile} --server {server}`");
        let drift = found.binding.is_none().then_some(advice).into_iter().collect();
        return Step { drift, ..Step::new(resource, Change::Unchanged, Vec::new()) };
    }
    let name = resource_name(ResourceKind::Profile, profile);
    let call = Call::Deploy { name, server: resource_name(ResourceKind::Server, server) };
    let differences = vec![Difference { field: "server".to_owned(), before: None, after: Some(server.to_string()) }];
    Step { differences, ..Step::new(resource, Change::Created, vec![call]) }
}
