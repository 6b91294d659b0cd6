//! The bootstrap of a cluster and of each new director. The leader records the directors, and each director claims its
//! id for its store, so that no second machine can.

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::Instant;
use twinrail_proto::domain::{AdminState, Director, DirectorId, Name, Rail};
use twinrail_proto::grpc::internal::v1::ReadIndexRequest;
use twinrail_proto::grpc::internal::v1::leader_service_client::LeaderServiceClient;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{Operation, Rejection, RejectionKind};

use crate::config::InitialDirector;
use crate::director::calls::cluster::Cluster;
use crate::director::calls::message::{CallError, NotLeader};
use crate::director::core::SharedCore;
use crate::reason::problem;

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A cluster that is being founded needs less.
const PROBE_EVERY: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
const CLAIM_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    #[error("this director is of the cluster {ours:?} and its peers are of {theirs:?}")]
    OtherCluster { ours: String, theirs: String },
    /// Handled by starting anew.
    #[error("the cluster calls this director {theirs}, and not {ours}")]
    OtherName { ours: Name, theirs: Name },
    #[error(
        "the cluster refuses this director: {0}. Either another machine runs under this `id`, or this machine's store was \
         lost. Is `data_dir` right, and its disk mounted? If it is gone for good: `twinrail director remove` it, move its data_dir away, `twinrail director add` it under a new \
         id, start it with that id and `join = true`, and name its uplinks anew (`twinrail lan update --uplink`)"
    )]
    Claimed(Rejection),
}

/// Returns only with an error that must stop this director.
pub(crate) async fn bootstrap(core: SharedCore) -> BootstrapError {
    tokio::select! {
        error = settle(&core) => error,
        never = probe(&core) => match never {},
    }
}

/// While no cluster has told this director of itself, it asks the others why: they may not know its addresses, and so not
/// answer its hellos, and whoever refuses it says which setting is wrong.
async fn probe(core: &SharedCore) -> Infallible {
    if core.config.join {
        let waits = "it is to join one. If it belonged to it before: is `data_dir` right, and its disk mounted? If it is new: `twinrail director add` \
                     on a director that belongs to the cluster. If most directors have lost their stores: node/docs/recovery.md";
        *core.waits_for.lock() = problem(Reason::NotJoined, waits);
    }
    for rail in Rail::ALL.into_iter().cycle() {
        tokio::time::sleep(PROBE_EVERY).await;
        if core.founded() {
            break;
        }
        for name in core.members.all().keys().filter(|name| **name != core.own) {
            let request = core.identity.request(ReadIndexRequest::default());
            let ask = |channel| async move { LeaderServiceClient::new(channel).read_index(request).await };
            core.links.probe(name, rail, PROBE_TIMEOUT, ask).await;
        }
    }
    std::future::pending().await
}

async fn settle(core: &SharedCore) -> BootstrapError {
    loop {
        let (cluster, claimed, called) = {
            let state = core.state.read();
            let own = state.directors().get(&core.own);
            let called =
                state.directors().values().find(|it| it.value.id.0 == core.own_id).map(|it| it.value.name.clone());
            (state.cluster().map(str::to_owned), own.map(|it| it.value.store_id.clone()), called)
        };
        // The others would know it by its id, and its own adapters not by its name.
        if let Some(theirs) = called.filter(|it| *it != core.own) {
            return BootstrapError::OtherName { ours: core.own.clone(), theirs };
        }
        match (cluster, claimed) {
            (None, _) if core.leads() && !core.config.join => {
                if found(core).await.is_err() {
                    tracing::info!("the leadership went while the cluster was founded");
                }
            }
            (Some(theirs), _) if theirs != core.config.cluster => {
                return BootstrapError::OtherCluster { ours: core.config.cluster.clone(), theirs };
            }
            (Some(_), Some(store)) if store.as_deref() == Some(&core.store_id) => {}
            (Some(_), Some(_)) => {
                if let Err(CallError::Rejected(rejection)) = claim(core).await {
                    return BootstrapError::Claimed(rejection);
                }
            }
            (Some(_) | None, _) => {}
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

async fn found(core: &SharedCore) -> Result<(), NotLeader> {
    let cluster = core.config.cluster.clone();
    tracing::info!(%cluster, "founding the cluster");
    let founders = core.config.directors.iter().map(|it| Operation::CreateDirector(record(it)));
    // The name comes last: whoever sees it knows that the directors are written down.
    for operation in founders.chain([Operation::Found { cluster }]) {
        match core.propose(core.own_command(operation)).await? {
            Ok(_) => {}
            Err(CallError::Rejected(error)) if error.kind() == RejectionKind::AlreadyExists => {
                tracing::debug!(%error, "written down already");
            }
            Err(error) => tracing::error!(%error, "a part of the configuration does not become the cluster's"),
        }
    }
    Ok(())
}

pub fn record(director: &InitialDirector) -> Director {
    Director {
        name: director.name.clone(),
        id: DirectorId(director.id),
        role: director.role,
        admin_state: AdminState::Enabled,
        rails: director.rails(),
        api_address: director.api.clone(),
        store_id: None,
    }
}

async fn claim(core: &SharedCore) -> Result<(), CallError> {
    let operation = Operation::ClaimDirector { id: DirectorId(core.own_id), store_id: core.store_id.clone() };
    let (actor, deadline) = (format!("director {}", core.own), Instant::now() + CLAIM_TIMEOUT);
    Cluster::new(core.clone()).apply(operation, actor, deadline).await.map(drop)
}
