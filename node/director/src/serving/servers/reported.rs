//! The profiles that servers report to a restored or recovered cluster.
//!
//! Its state may bind a profile to a server that the profile left long ago. Assigning it there would take mounted disks
//! away from the server that runs it now. So no server gets an assignment until all have reported or [`GRACE`] has passed,
//! and each profile goes to the server with the newest binding.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tonic::Status;
use twinrail_common::clock;
use twinrail_proto::domain::{AdapterId, MAX_ADAPTERS_PER_SERVER, Name, Renamed, Revision};
use twinrail_proto::grpc::internal::v1::HeldAdapter;
use twinrail_raft_store::state::{Operation, State};

use super::held::REGISTER_TIMEOUT;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::SharedCore;
use crate::raft::calls::CallError;

/// Counted from the first report. A running agent retries at least three times within it.
const GRACE: Duration = Duration::from_secs(15);
const CHECK_EVERY: Duration = Duration::from_millis(100);

/// Records what the server reports, and returns when servers may get their assignments.
pub async fn settle_bindings(core: &SharedCore, server: &Name, has: &[HeldAdapter]) -> Result<(), Status> {
    let (cluster, deadline) = (Cluster::new(core.clone()), Instant::now() + REGISTER_TIMEOUT);
    let mut refused = Vec::new();
    while !core.state.read().awaited_servers().is_empty() {
        if Instant::now() >= deadline {
            return Err(Status::unavailable("the cluster was restored, and is waiting for other servers to report"));
        }
        let is_late = clock::now().since(*core.first_report.get_or_init(clock::now)) >= GRACE;
        let next = steps(&core.state.read(), server, has, is_late).into_iter().find(|it| !refused.contains(it));
        let Some(operation) = next else {
            sleep(CHECK_EVERY).await;
            continue;
        };
        match cluster.apply(operation.clone(), format!("director {}", core.own), deadline).await {
            Ok(applied) => {
                if let Operation::KeepBinding { profile, .. } = &operation {
                    tracing::warn!(%profile, %server, "the restored state is outdated: the profile stays where it runs");
                }
                _ = tokio::time::timeout_at(deadline, core.consensus.applied(applied.revision)).await;
            }
            Err(CallError::Rejected(error)) => {
                tracing::warn!(%server, %error, "a profile cannot stay on the server that reports it");
                refused.push(operation);
            }
            Err(error) => return Err(Status::unavailable(error.to_string())),
        }
    }
    let state = core.state.read();
    for (profile, _) in reported(&state, has).iter().filter(|(name, (since, _))| is_lost(&state, name, *since)) {
        tracing::warn!(%profile, %server, "this server reported too late after the restore, and loses the profile");
    }
    Ok(())
}

fn is_lost(state: &State, profile: &Name, since: Revision) -> bool {
    state.has_lost_binding(&state.profiles()[profile].value, since)
}

/// The changes that follow from a server's report, in order.
fn steps(state: &State, server: &Name, has: &[HeldAdapter], is_late: bool) -> Vec<Operation> {
    let reported = reported(state, has);
    // A profile that the server lacks may yet be reported by a server that the state does not know.
    let has_all = state.profiles_on(server).all(|it| reported.contains_key(&it.name));
    let done = match is_late {
        true => Some(None),
        false => (has_all && state.awaited_servers().contains(server)).then(|| Some(server.clone())),
    };
    let lost = reported.into_iter().filter(|(profile, (since, _))| is_lost(state, profile, *since));
    let keep = |(profile, (since, renamed))| Operation::KeepBinding { profile, server: server.clone(), since, renamed };
    lost.map(keep).chain(done.map(|server| Operation::StopAwaiting { server })).collect()
}

/// The known profiles among the server's adapters: when each came to the server, and its names there.
fn reported(state: &State, has: &[HeldAdapter]) -> BTreeMap<Name, (Revision, Renamed)> {
    let mut profiles: BTreeMap<Name, (Revision, Renamed)> = BTreeMap::new();
    for held in has.iter().take(MAX_ADAPTERS_PER_SERVER) {
        let Some((profile, adapter)) = state.adapter(AdapterId(held.adapter)) else { continue };
        let other_name = |there: &str, known: &Name| Name::new(there).ok().filter(|it| it != known);
        let (since, renamed) = profiles.entry(profile.name.clone()).or_default();
        (*since, renamed.profile) = (Revision(held.bound_since), other_name(&held.profile, &profile.name));
        let device = profile.vnics.values().find(|it| it.id == adapter.id).map(|it| profile.device_of(it));
        renamed
            .adapters
            .extend(other_name(&held.name, device.as_ref().unwrap_or(adapter.name)).map(|it| (adapter.id, it)));
    }
    profiles
}
