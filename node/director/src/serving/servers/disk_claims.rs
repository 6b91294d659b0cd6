//! Commits the [`Claims`] that an agent reports for its profiles, and describes them in its assignment.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};
use twinrail_control::writers::{self, Decision, SeenLuns};
use twinrail_proto::domain::{BindingPhase, Claims, FoundLun, MountSource, Name, Profile};
use twinrail_proto::grpc::convert::{
    read_address_claims, read_volumes, write_address_claims, write_disk_claims, write_volumes,
};
use twinrail_proto::grpc::internal::v1::AssignedClaims;
use twinrail_proto::grpc::v1::ApplicationState;
use twinrail_raft_store::state::{LunRefusal, Operation, State, Vocabulary};

use super::held::REGISTER_TIMEOUT;
use super::lun_rules::seen_luns;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::Core;

/// A follower waits this long before it proposes a claim, because the leader usually has the same report.
const FOLLOWER_PAUSE: Duration = Duration::from_millis(200);
/// The interval at which refused and failed claims are tried again.
const RETRY: Duration = Duration::from_secs(1);

/// Claims that an agent has reported, and that differ from the committed ones.
#[derive(Default)]
pub(super) struct Request {
    /// What can be committed now. `None`: only refused disks differ.
    operation: Option<Operation>,
    /// The refused disks of mounts, each with a description of its writer.
    writers: BTreeMap<String, String>,
    pub refused_luns: Vec<FoundLun>,
}

/// Acts on each device report of an agent. The server is that of the session, so it claims only for its own profiles.
pub(super) async fn follow_claims(cluster: &Cluster, server: &Name, reported: &Notify) -> Infallible {
    let core = cluster.core();
    loop {
        reported.notified().await;
        while !requests(core, server).is_empty() {
            core.reports.agents.notify(Some(&[server.clone()].into()));
            if !core.consensus.leads() {
                sleep(FOLLOWER_PAUSE).await;
            }
            for operation in requests(core, server).into_iter().filter_map(|request| request.operation) {
                let deadline = Instant::now() + REGISTER_TIMEOUT;
                if let Ok(applied) = cluster.apply(operation, format!("server {server}"), deadline).await {
                    core.consensus.applied(applied.revision).await;
                }
            }
            _ = timeout(RETRY, reported.notified()).await;
            // A refusal that has ended must leave the assignment.
            core.reports.agents.notify(Some(&[server.clone()].into()));
        }
    }
}

/// The claims in a profile's assignment.
pub(super) fn assigned(state: &State, profile: &Profile, request: &Request) -> Option<AssignedClaims> {
    let claims = &profile.binding.as_ref()?.claims;
    Some(AssignedClaims {
        disks: Some(write_disk_claims(&claims.disks)),
        addresses: Some(write_address_claims(&claims.addresses)),
        volumes: Some(write_volumes(&state.expected_mount_volumes(profile))),
        writers: request.writers.clone(),
    })
}

fn requests(core: &Core, server: &Name) -> Vec<Request> {
    let state = core.state.read();
    state.profiles_on(server).filter_map(|profile| request(core, &state, profile)).collect()
}

pub(super) fn request(core: &Core, state: &State, profile: &Profile) -> Option<Request> {
    let binding = profile.binding.as_ref().filter(|binding| binding.phase == BindingPhase::Active)?;
    let revision = state.profiles().get(&profile.name)?.modified;
    // Only a report on the profile's current revision counts, so that an old report cannot drop a claim that is in use.
    let report = core.reports.agents.application(&binding.server, profile.name_there());
    let report = report.filter(|report| report.revision == revision.0).unwrap_or_default();
    let committed = &binding.claims;
    let is_running = report.status.is_some_and(|status| status.state() == ApplicationState::Running);
    let service = profile.application.service.as_ref().filter(|_| state.level() >= Vocabulary::RELEASE_0_6);
    let digests =
        |service| core.reports.agents.digests(&binding.server, service).unwrap_or_else(|| committed.digests.clone());
    let mut claims = Claims {
        digests: service.map(digests).unwrap_or_default(),
        uid: if is_running { report.uid } else { committed.uid },
        disks: report.disks.map_or_else(|| committed.disks.clone(), |disks| disks.names.into_iter().collect()),
        addresses: report.addresses.as_ref().map_or_else(|| committed.addresses.clone(), read_address_claims),
    };
    let mut volumes = report.new_volumes.as_ref().map(read_volumes).unwrap_or_default();
    volumes.retain(|volume| lacks_volume(profile, volume.source));
    let seen = if state.level() >= Vocabulary::RELEASE_0_6 { seen_luns(core, profile) } else { SeenLuns::new() };
    let Decision { claims: mut luns, refused } = writers::decide(state, profile, &seen, &claims.disks);
    let describe_writer = |disk: &String| {
        let of_lun = refused.iter().find_map(|(found, refusal)| match refusal {
            LunRefusal::Writer(writer) if writers::is_on(disk, &found.volume) => Some(*writer),
            _ => None,
        });
        let writer = state.writer_of(disk).or(of_lun)?;
        Some((disk.clone(), format!("profile {} on server {}", writer.name, writer.binding.as_ref()?.server)))
    };
    let writers: BTreeMap<_, _> = claims.disks.difference(&committed.disks).filter_map(describe_writer).collect();
    if !writers.is_empty() {
        // New disks are granted together, so that two profiles cannot each hold a disk that the other waits for.
        claims.disks.retain(|disk| committed.disks.contains(disk));
        volumes.clear();
        luns = writers::decide(state, profile, &seen, &claims.disks).claims;
    }
    let has_changed = claims != *committed || !volumes.is_empty() || !luns.is_empty();
    let operation = has_changed.then(|| Operation::Claim {
        profile: profile.name.clone(),
        claims,
        if_match: revision,
        volumes,
        luns,
    });
    // A director without a quorum may not know that the other writer has left.
    let is_current = refused.is_empty() || core.control.read(|control| control.has_told_lease());
    let refused_luns = refused.into_iter().filter(|_| is_current).map(|(found, _)| found).collect();
    let request = Request { operation, writers, refused_luns };
    (has_changed || !request.writers.is_empty() || !request.refused_luns.is_empty()).then_some(request)
}

fn lacks_volume(profile: &Profile, source: MountSource) -> bool {
    profile.mount_sources().iter().any(|(_, used)| *used == source)
        && !profile.volumes.iter().any(|volume| volume.source == source && volume.name.is_some())
}
