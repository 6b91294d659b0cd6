//! The founding of a cluster: the first founder waits until all others are there with new stores, and records them as
//! members.
//!
//! A subset is not enough. If two of three machines were reinstalled, they would found a second cluster and exclude the
//! third, which has all the data.

use std::time::Duration;

use tokio::time::Instant;
use tonic::Code;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::DescribeStoreRequest;
use twinrail_proto::grpc::internal::v1::raft_service_client::RaftServiceClient;
use twinrail_proto::grpc::v1::Reason;

use super::living;
use super::rejoin::strangers;
use crate::clock;
use crate::director::access::probe::director_with_another_ca;
use crate::director::core::SharedCore;
use crate::director::raft::{self, RaftSetupError};
use crate::link::LinkError;
use crate::reason::problem;

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Whoever sees a cluster that is not founded may have lost one.
const LOST: &str =
    "If there was a cluster before, do not found another one: node/docs/recovery.md says how it comes back";
const ANSWER_WITHIN: Duration = Duration::from_millis(500);
/// From the first word of others to the cluster's name.
const FOUNDED_WITHIN: Duration = Duration::from_secs(5);

/// Each probe for another CA is a failed TLS handshake at a healthy director, so it is rare.
const PROBE_CA_EVERY: Duration = Duration::from_secs(2);

/// Servers that have lost their directors call again sooner than that.
const SERVERS_CALL_WITHIN: Duration = Duration::from_millis(1_500);

/// Returns when this director belongs to a cluster.
pub(crate) async fn found_with_all(core: &SharedCore) -> Result<(), RaftSetupError> {
    let first = core.config.directors.iter().min_by_key(|it| it.id).expect("the configuration was checked");
    let started = Instant::now();
    // Others may have asked for its vote, though it belongs to none of them.
    let mut used_since = None;
    let (mut other_ca, mut probed) = (None, started);
    while !core.founded() {
        if core.raft.is_initialized().await.unwrap_or(true)
            && used_since.get_or_insert_with(Instant::now).elapsed() < FOUNDED_WITHIN
        {
            tokio::time::sleep(LOOK_EVERY).await;
            continue;
        }
        if let Some(keys) = core.security.keys.as_ref().filter(|_| probed.elapsed() >= PROBE_CA_EVERY) {
            other_ca = director_with_another_ca(&core.config, Some(keys.authority.fingerprint())).await;
            probed = Instant::now();
            continue;
        }
        let waits_for = match obstacle(core, other_ca.as_ref()).await {
            None if first.name == core.own && used_since.is_none() => {
                if started.elapsed() < SERVERS_CALL_WITHIN {
                    tokio::time::sleep_until(started + SERVERS_CALL_WITHIN).await;
                } else {
                    raft::found(&core.raft, &core.config).await?;
                    tracing::info!(
                        "the cluster is founded: set `join = true` for each director now, so that none founds another one"
                    );
                }
                continue;
            }
            None => format!("director {} does that; it must not have `join = true`", first.name),
            Some(obstacle) => obstacle,
        };
        if core.waits_for.lock().text != waits_for {
            tracing::warn!("this director belongs to no cluster yet: {waits_for}");
            let reason = if other_ca.is_some() { Reason::CaMismatch } else { Reason::NotBootstrapped };
            *core.waits_for.lock() = problem(reason, waits_for);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}

/// What stands in the way of founding; None: all founders are there, nobody has a state, and no server knows of one.
/// `other_ca`: a director that presents another CA.
async fn obstacle(core: &SharedCore, other_ca: Option<&Name>) -> Option<String> {
    for founder in core.config.directors.iter().filter(|it| it.id != core.own_id) {
        let name = &founder.name;
        match store_is_used(core, name).await {
            Ok(false) => {}
            Ok(true) => {
                return Some(format!(
                    "director {name} belongs to one, or was there when one still ran: to found another one stop all directors, empty each data_dir, and \
                     start them. {LOST}"
                ));
            }
            Err(LinkError::Refused { status, .. })
                if matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated) =>
            {
                return Some(format!("director {name} refuses this one: {}. {LOST}", status.message()));
            }
            Err(_) => return Some(why_unreachable(core, name, other_ca)),
        }
    }
    let unlisted = strangers(core.config.directors.iter().map(|it| it.rails()));
    let answers = living::ask_once(&core.config.cluster, &unlisted, core.links.dial()).await;
    if let Some(answer) = answers.iter().find(|it| it.applied > 0) {
        return Some(format!(
            "the director at {} belongs to one, and is not in [[directors]] here: list the directors that are there, and set `join = true`. {LOST}",
            answer.address
        ));
    }
    let server = core.remembering.any(clock::now())?;
    Some(format!(
        "server {server} remembers a cluster that no director has: is `data_dir` right, and its disk mounted? Where that cluster is gone for good \
         delete epochs.json in the `state_dir` of each server, and restart its agent"
    ))
}

fn why_unreachable(core: &SharedCore, founder: &Name, other_ca: Option<&Name>) -> String {
    let silent = format!("all its directors must be there, and director {founder} does not answer");
    match other_ca {
        None if core.security.keys.is_none() => format!("{silent}. {LOST}"),
        Some(other) => format!(
            "director {other} has another CA. If that director is a member of the cluster, run `twinrail token create \
             --director {}` there and `twinrail director join --config FILE` here, then restart this director. {LOST}",
            core.own
        ),
        None => {
            format!("{silent}; if it is new and waits for the CA: `twinrail token create --director {founder}`. {LOST}")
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
