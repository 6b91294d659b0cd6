//! The start of a bootstrap: the director with the lowest id waits until all initial directors are up with empty
//! stores, and makes them the Raft membership.
//!
//! A majority is not enough. If two of three machines were reinstalled, they would bootstrap a second cluster and
//! exclude the third, which has all the data.

use std::time::Duration;

use tokio::time::Instant;
use tonic::Code;
use twinrail_common::clock;
use twinrail_common::link::LinkError;
use twinrail_common::status::reason::problem;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::DescribeStoreRequest;
use twinrail_proto::grpc::internal::v1::raft_service_client::RaftServiceClient;
use twinrail_proto::grpc::v1::Reason;

use crate::cluster::core::SharedCore;
use crate::cluster::recovery::probe;
use crate::cluster::recovery::rejoin::strangers;
use crate::machine::access::probe::director_with_another_ca;
use crate::raft::{self, RaftSetupError};

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A director that waits for a bootstrap may in fact have lost its store.
const LOST: &str = "If a cluster existed before, recover it instead: see docs/how-to/recovery.md";
const ANSWER_WITHIN: Duration = Duration::from_millis(500);
/// The time allowed from the first Raft message until the cluster name is committed.
const FOUNDED_WITHIN: Duration = Duration::from_secs(5);

/// Each probe for another CA is a failed TLS handshake at a healthy director, so it is rare.
const PROBE_CA_EVERY: Duration = Duration::from_secs(2);

/// Servers that have lost their directors reconnect within this time.
const SERVERS_CALL_WITHIN: Duration = Duration::from_millis(1_500);

/// Returns when this director belongs to a cluster.
pub(crate) async fn found_with_all(core: &SharedCore) -> Result<(), RaftSetupError> {
    let first = core.config.directors.iter().min_by_key(|it| it.id).expect("the configuration was checked");
    let started = Instant::now();
    // A vote request initialises Raft even if this director is not a member.
    let mut used_since = None;
    let (mut other_ca, mut probed) = (None, started);
    while !core.consensus.founded() {
        if core.consensus.raft.is_initialized().await.unwrap_or(true)
            && used_since.get_or_insert_with(Instant::now).elapsed() < FOUNDED_WITHIN
        {
            tokio::time::sleep(LOOK_EVERY).await;
            continue;
        }
        if let Some(keys) = core.security.keys.as_ref().filter(|_| probed.elapsed() >= PROBE_CA_EVERY) {
            other_ca =
                director_with_another_ca(&core.config, Some(keys.authorities().presenting().fingerprint())).await;
            probed = Instant::now();
            continue;
        }
        let waits_for = match obstacle(core, other_ca.as_ref()).await {
            None if first.name == core.own && used_since.is_none() => {
                if started.elapsed() < SERVERS_CALL_WITHIN {
                    tokio::time::sleep_until(started + SERVERS_CALL_WITHIN).await;
                } else {
                    raft::found(&core.consensus.raft, &core.config).await?;
                    tracing::info!(
                        "cluster bootstrapped; now set `join = true` on every director to prevent a second bootstrap"
                    );
                }
                continue;
            }
            None => {
                format!("waiting for director {} to bootstrap the cluster; it must not have `join = true`", first.name)
            }
            Some(obstacle) => obstacle,
        };
        if core.waits_for.lock().text != waits_for {
            tracing::warn!("this director is not in a cluster yet: {waits_for}");
            let reason = if other_ca.is_some() { Reason::CaMismatch } else { Reason::NotBootstrapped };
            *core.waits_for.lock() = problem(reason, waits_for);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}

/// Why the bootstrap must wait. `None` if all initial directors are up and empty, and no server remembers a cluster.
/// `other_ca` is a director that presents a different CA.
async fn obstacle(core: &SharedCore, other_ca: Option<&Name>) -> Option<String> {
    for founder in core.config.directors.iter().filter(|it| it.id != core.own_id) {
        let name = &founder.name;
        match store_is_used(core, name).await {
            Ok(false) => {}
            Ok(true) => {
                return Some(format!(
                    "director {name} belongs to a cluster or has been contacted by one. To bootstrap a new cluster, \
                     stop all directors, empty each data_dir, and start them again. {LOST}"
                ));
            }
            Err(LinkError::Refused { status, .. })
                if matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated) =>
            {
                return Some(format!("director {name} refuses this director: {}. {LOST}", status.message()));
            }
            Err(_) => return Some(why_unreachable(core, name, other_ca)),
        }
    }
    let unlisted = strangers(core.config.directors.iter().map(|it| it.rails()));
    let answers = probe::ask_once(&core.config.cluster, &unlisted, core.links.dial()).await;
    if let Some(answer) = answers.iter().find(|it| it.applied > 0) {
        return Some(format!(
            "the director at {} belongs to a cluster but is not in [[directors]] here; list all existing directors \
             and set `join = true`. {LOST}",
            answer.address
        ));
    }
    let server = core.reports.remembering.any(clock::now())?;
    Some(format!(
        "server {server} remembers a cluster that no director has. Check that `data_dir` is correct and its disk is \
         mounted. If that cluster is permanently lost, delete epochs.json in each server's `state_dir` and restart \
         its agent"
    ))
}

fn why_unreachable(core: &SharedCore, founder: &Name, other_ca: Option<&Name>) -> String {
    let silent = format!("a bootstrap needs all listed directors, and director {founder} does not answer");
    match other_ca {
        None if core.security.keys.is_none() => format!("{silent}. {LOST}"),
        Some(other) => format!(
            "director {other} has another CA. If that director is a member of the cluster, run `twinrail token create \
             --director {}` there and `twinrail director join --config FILE` here, then restart this director. {LOST}",
            core.own
        ),
        None => {
            format!("{silent}; if it is new and needs the CA, run `twinrail token create --director {founder}`. {LOST}")
        }
    }
}

async fn store_is_used(core: &SharedCore, founder: &Name) -> Result<bool, LinkError> {
    let answer = core.links.call(founder, ANSWER_WITHIN, |channel| {
        let request = core.identity.request(DescribeStoreRequest::default());
        async move { RaftServiceClient::new(channel).describe_store(request).await }
    });
    answer.await.map(|answer| answer.get_ref().used)
}
