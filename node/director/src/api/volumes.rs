//! The list of managed volumes: the cluster's records, compared with what the drivers list.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use twinrail_proto::domain::{ArrayVolume, Name, ResourceKind};
use twinrail_proto::grpc::convert::{reference, resource_name, timestamp, write_move_problem};
use twinrail_proto::grpc::v1::{self, VolumeState};
use twinrail_raft_store::state::{State, UnknownVolume};

use crate::cluster::calls::cluster::Cluster;
use crate::monitoring::monitor::storage::driver_of;

/// Less than clients with up to three endpoints wait for one before they ask the next.
const LIST_WITHIN: Duration = Duration::from_secs(2);

/// What the drivers list.
#[derive(Default)]
pub(super) struct Arrays {
    pub found: BTreeMap<Name, UnknownVolume>,
    /// The SANs that have answered.
    sans: Vec<Name>,
    pub problems: Vec<v1::Problem>,
}

impl Arrays {
    pub async fn ask(cluster: &Cluster, state: &State) -> Self {
        let ask = async |san: Name| {
            let listed = async { driver_of(cluster, state, &san).await?.list(LIST_WITHIN).await }.await;
            (san, listed)
        };
        let sans = state.sans().iter().filter(|(_, stored)| stored.value.driver.is_some());
        let questions: Vec<_> = sans.map(|(san, _)| ask(san.clone())).collect();
        let mut arrays = Self::default();
        for (san, answer) in join_all(questions).await {
            match answer {
                Ok(listed) => {
                    let at_san = |(name, listed)| (name, UnknownVolume { san: san.clone(), listed });
                    arrays.found.extend(listed.into_iter().map(at_san));
                    arrays.sans.push(san);
                }
                Err(error) => arrays.problems.push(error.cause.into()),
            }
        }
        arrays
    }
}

/// `before` was read before the drivers were asked, and `state` afterwards. So a volume that has come or gone in between is
/// neither missing nor unknown.
pub(super) fn list(before: &State, state: &State, arrays: &Arrays) -> BTreeMap<Name, v1::Volume> {
    let prefix = state.volume_prefix();
    let message = |name: &Name, san: &Name, size_bytes, state: VolumeState| v1::Volume {
        name: format!("volumes/{name}"),
        san: resource_name(ResourceKind::San, san),
        state: state.into(),
        size_bytes,
        array_name: format!("{prefix}{name}"),
        ..Default::default()
    };
    let unknown = arrays.found.iter().filter(|(name, _)| !before.volumes().contains_key(*name));
    let unknown =
        unknown.map(|(name, it)| (name.clone(), message(name, &it.san, it.listed.bytes, VolumeState::Unknown)));
    let mut volumes: BTreeMap<_, _> = unknown.collect();

    let mut users = BTreeMap::new();
    for (profile, stored) in state.profiles() {
        users.extend(
            stored.value.storage.references().map(|(volume, mount, snapshot)| (volume, (profile, mount, snapshot))),
        );
    }
    for (name, volume) in state.volumes() {
        let existed = before.volumes().get(name).is_some_and(|volume| volume.bytes > 0);
        let is_missing = match arrays.sans.contains(&volume.san) {
            true => existed && !arrays.found.contains_key(name),
            false => volume.is_missing,
        };
        let user = users.get(name);
        let written = v1::Volume {
            profile: reference(ResourceKind::Profile, user.map(|(profile, ..)| *profile)),
            mount: user.map(|(_, mount, _)| mount.to_string()).unwrap_or_default(),
            snapshot: user.and_then(|(.., snapshot)| snapshot.map(Name::to_string)).unwrap_or_default(),
            lun: volume.lun().map(|lun| lun.get().into()),
            problem: volume.problem.as_ref().map(write_move_problem),
            create_time: Some(timestamp(volume.created)),
            ..message(name, &volume.san, volume.bytes, state_of(volume, user.is_some(), is_missing))
        };
        volumes.insert(name.clone(), written);
    }
    volumes
}

fn state_of(volume: &ArrayVolume, is_used: bool, is_missing: bool) -> VolumeState {
    match is_used {
        _ if volume.is_doomed => VolumeState::Deleting,
        _ if is_missing => VolumeState::Missing,
        false => VolumeState::Unused,
        true if volume.bytes == 0 || volume.next_step().is_some() => VolumeState::Pending,
        true => VolumeState::InUse,
    }
}
