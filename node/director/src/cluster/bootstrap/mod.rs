//! The bootstrap of a cluster and of each new director. The leader records the directors, and each director claims its
//! id for its store, so that no second machine can.
//!
//! ```text
//!   founders     waits until all initial directors are up with empty stores
//!   remembering  blocks the bootstrap while a server remembers an earlier cluster
//! ```

pub mod founders;

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::Instant;
use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{Director, DirectorId, Name, Rail};
use twinrail_proto::grpc::internal::v1::ReadIndexRequest;
use twinrail_proto::grpc::internal::v1::leader_service_client::LeaderServiceClient;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{Operation, Rejection, RejectionKind, Vocabulary};

use super::calls::cluster::Cluster;
use super::core::SharedCore;
use crate::raft::calls::{CallError, NotLeader};
use crate::raft::stores::ask_for_store;

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Longer than a normal bootstrap takes.
const PROBE_EVERY: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
/// Enough to ask each of nine directors twice.
const VERSION_QUERIES: usize = 18;
const RECORD_SERVER_EVERY: Duration = Duration::from_secs(1);
const CLAIM_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    #[error(
        "this director is configured for cluster {ours:?}, but its peers belong to {theirs:?}; check `cluster` in the \
         configuration"
    )]
    OtherCluster { ours: String, theirs: String },
    /// Handled by restarting the process.
    #[error("this director is named {theirs} in the cluster, not {ours}")]
    OtherName { ours: Name, theirs: Name },
    #[error(
        "the cluster refuses this director: {0}. Either another machine uses this `id`, or this machine's store was \
         lost. Check that `data_dir` is correct and its disk is mounted. If the store is lost, run `twinrail director \
         remove`, move the data_dir away, run `twinrail director add` with a new id, start the director with that id \
         and `join = true`, and set its uplinks again (`twinrail lan update --uplink`)"
    )]
    Claimed(Rejection),
}

/// Returns only with an error that must stop this director.
pub(crate) async fn bootstrap(core: SharedCore) -> BootstrapError {
    tokio::select! {
        error = settle(&core) => error,
        never = probe(&core) => match never {},
        never = record_server(&core) => match never {},
    }
}

/// Probes the peers until this director has joined. Peers that do not know its addresses ignore its hellos, but their
/// refusal of a request names the wrong setting.
async fn probe(core: &SharedCore) -> Infallible {
    if core.config.join {
        let waits = "waiting to join a cluster. If this director was a member before, check that `data_dir` is \
                     correct and its disk is mounted. If it is new, run `twinrail director add` on a member. Its \
                     [[directors]] must list all current directors. If most \
                     directors have lost their stores, see docs/how-to/recovery.md";
        *core.waits_for.lock() = problem(Reason::NotJoined, waits);
    }
    for rail in Rail::ALL.into_iter().cycle() {
        tokio::time::sleep(PROBE_EVERY).await;
        if core.consensus.founded() {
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
        // After a rename, peers would still recognise the id, but this director would not find its adapters by name.
        if let Some(theirs) = called.filter(|it| *it != core.own) {
            return BootstrapError::OtherName { ours: core.own.clone(), theirs };
        }
        match (cluster, claimed) {
            (None, _) if core.consensus.leads() && !core.config.join => {
                if found(core).await.is_err() {
                    tracing::info!("lost leadership during the bootstrap");
                }
            }
            (Some(theirs), _) if theirs != core.config.cluster => {
                return BootstrapError::OtherCluster { ours: core.config.cluster.clone(), theirs };
            }
            (Some(_), Some(store)) if store.as_deref() == Some(&core.consensus.store_id) => {}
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
    tracing::info!(%cluster, "bootstrapping a new cluster");
    let founders = core.config.directors.iter().map(|it| Operation::CreateDirector(it.record()));
    // The cluster name is committed last, so its presence implies that all directors are recorded.
    for operation in founders.chain(initial_level(core).await).chain([Operation::Found { cluster }]) {
        match core.consensus.propose(core.consensus.own_command(operation)).await? {
            Ok(_) => {}
            Err(CallError::Rejected(error)) if error.kind() == RejectionKind::AlreadyExists => {
                tracing::debug!(%error, "already recorded");
            }
            Err(error) => tracing::error!(%error, "cannot record part of the initial configuration in the cluster"),
        }
    }
    Ok(())
}

/// A new cluster has nothing to roll back to, unless one of its directors is older.
async fn initial_level(core: &SharedCore) -> Option<Operation> {
    for _ in 0..VERSION_QUERIES {
        let Some(unconfirmed) = core.consensus.director_without(Vocabulary::NEWEST) else {
            let quorum_grace = Some(core.config.initial_quorum_grace);
            return Some(Operation::Finalize { level: Vocabulary::NEWEST.0, luns: Vec::new(), quorum_grace });
        };
        ask_for_store(&core.consensus, &unconfirmed, core.members.id_of(&unconfirmed)?).await;
    }
    None
}

async fn claim(core: &SharedCore) -> Result<(), CallError> {
    let operation = Operation::ClaimDirector { id: DirectorId(core.own_id), store_id: core.consensus.store_id.clone() };
    let (actor, deadline) = (format!("director {}", core.own), Instant::now() + CLAIM_TIMEOUT);
    Cluster::new(core.clone()).apply(operation, actor, deadline).await.map(drop)
}

/// Gives the director's record the server of its `[namespace]`, unless it names one: the server may have been renamed.
async fn record_server(core: &SharedCore) -> Infallible {
    let Some(namespace) = &core.config.namespace else { match std::future::pending::<Infallible>().await {} };
    let missing_record = || {
        let state = core.state.read();
        let is_possible = state.director_beside(&namespace.server).is_none();
        let own = state.directors().get(&core.own).filter(|own| is_possible && own.value.server.is_none())?;
        let director = Director { server: Some(namespace.server.clone()), ..own.value.clone() };
        Some(Operation::UpdateDirector { director, if_match: Some(own.modified) })
    };
    loop {
        tokio::time::sleep(RECORD_SERVER_EVERY).await;
        if let Some(operation) = missing_record() {
            let (actor, deadline) = (format!("director {}", core.own), Instant::now() + CLAIM_TIMEOUT);
            if let Err(error) = Cluster::new(core.clone()).apply(operation, actor, deadline).await {
                tracing::debug!(%error, "cannot record the server on this machine");
            }
        }
    }
}
