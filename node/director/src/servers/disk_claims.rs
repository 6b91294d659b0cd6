//! Commits the [`Claims`] that an agent reports for its profiles, and describes them in its assignment.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};
use twinrail_proto::domain::{BindingPhase, Claims, MountSource, Name, Profile, Revision, Volume};
use twinrail_proto::grpc::convert::{
    read_address_claims, read_volumes, write_address_claims, write_disk_claims, write_volumes,
};
use twinrail_proto::grpc::internal::v1::AssignedClaims;
use twinrail_proto::grpc::v1::ApplicationState;
use twinrail_raft_store::state::{Operation, State, Vocabulary};

use super::held::REGISTER_TIMEOUT;
use crate::calls::cluster::Cluster;
use crate::core::Core;

/// A follower waits this long before it proposes a claim, because the leader usually has the same report.
const FOLLOWER_PAUSE: Duration = Duration::from_millis(200);
/// The interval at which refused and failed claims are tried again.
const RETRY: Duration = Duration::from_secs(1);

/// Claims that an agent has reported, and that differ from the committed ones.
struct Request {
    profile: Name,
    revision: Revision,
    /// What can be committed now. `None`: only refused disks differ.
    claims: Option<Claims>,
    volumes: Vec<Volume>,
    /// The refused disks, each with a description of its writer.
    writers: BTreeMap<String, String>,
}

/// Acts on each device report of an agent. The server is that of the session, so it claims only for its own profiles.
pub(super) async fn follow_claims(cluster: &Cluster, server: &Name, reported: &Notify) -> Infallible {
    let core = cluster.core();
    loop {
        reported.notified().await;
        while !requests(core, server).is_empty() {
            core.agents.notify(Some(&[server.clone()].into()));
            if !core.leads() {
                sleep(FOLLOWER_PAUSE).await;
            }
            for Request { profile, revision, claims, volumes, .. } in requests(core, server) {
                let Some(claims) = claims else { continue };
                let operation = Operation::Claim { profile, claims, if_match: revision, volumes };
                let deadline = Instant::now() + REGISTER_TIMEOUT;
                if let Ok(applied) = cluster.apply(operation, format!("server {server}"), deadline).await {
                    core.applied(applied.revision).await;
                }
            }
            _ = timeout(RETRY, reported.notified()).await;
        }
    }
}

/// The claims in a profile's assignment.
pub(super) fn assigned(core: &Core, state: &State, profile: &Profile) -> Option<AssignedClaims> {
    let claims = &profile.binding.as_ref().filter(|_| state.level() >= Vocabulary::RELEASE_0_4)?.claims;
    Some(AssignedClaims {
        disks: Some(write_disk_claims(&claims.disks)),
        addresses: Some(write_address_claims(&claims.addresses)),
        volumes: (state.level() >= Vocabulary::RELEASE_0_5).then(|| write_volumes(&profile.volumes)),
        writers: request(core, state, profile).map(|request| request.writers).unwrap_or_default(),
    })
}

fn requests(core: &Core, server: &Name) -> Vec<Request> {
    let state = core.state.read();
    state.profiles_on(server).filter_map(|profile| request(core, &state, profile)).collect()
}

/// Only a report on the profile's current revision counts, so that an old report cannot drop a claim that is in use.
fn request(core: &Core, state: &State, profile: &Profile) -> Option<Request> {
    let binding = profile.binding.as_ref().filter(|binding| binding.phase == BindingPhase::Active)?;
    let revision = state.profiles().get(&profile.name)?.modified;
    let report = core.agents.application(&binding.server, profile.name_there())?;
    if report.revision != revision.0 || state.level() < Vocabulary::RELEASE_0_4 {
        return None;
    }
    let committed = &binding.claims;
    let is_running = report.status.is_some_and(|status| status.state() == ApplicationState::Running);
    let mut claims = Claims {
        uid: if is_running { report.uid } else { committed.uid },
        disks: report.disks.map_or_else(|| committed.disks.clone(), |disks| disks.names.into_iter().collect()),
        addresses: report.addresses.as_ref().map_or_else(|| committed.addresses.clone(), read_address_claims),
    };
    let mut volumes = report.new_volumes.as_ref().map(read_volumes).unwrap_or_default();
    volumes.retain(|volume| lacks_volume(profile, volume.source));
    if claims == *committed && volumes.is_empty() {
        return None;
    }
    let describe_writer = |disk: &String| {
        let writer = state.writer_of(disk)?;
        Some((disk.clone(), format!("profile {} on server {}", writer.name, writer.binding.as_ref()?.server)))
    };
    let writers: BTreeMap<_, _> = claims.disks.difference(&committed.disks).filter_map(describe_writer).collect();
    if !writers.is_empty() {
        // New disks are granted together, so that two profiles cannot each hold a disk that the other waits for.
        claims.disks.retain(|disk| committed.disks.contains(disk));
        volumes.clear();
    }
    let claims = (claims != *committed || !volumes.is_empty()).then_some(claims);
    Some(Request { profile: profile.name.clone(), revision, claims, volumes, writers })
}

fn lacks_volume(profile: &Profile, source: MountSource) -> bool {
    profile.mount_sources().iter().any(|(_, used)| *used == source)
        && !profile.volumes.iter().any(|volume| volume.source == source && volume.name.is_some())
}
