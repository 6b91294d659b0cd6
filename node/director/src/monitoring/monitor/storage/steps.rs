//! One driver call for one volume, and the record of its result.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use twinrail_proto::domain::{ArrayVolume, DriverCall, Name, Revision, VolumeStep};
use twinrail_raft_store::state::{Operation, State, StepResult, StorageChange};

use crate::cluster::calls::cluster::{Cluster, StateRef};
use crate::machine::driver::{Driver, DriverError};
use crate::serving::homes::rescan_at_home;

/// A driver that has crashed is called this often before the step counts as failed.
pub(super) const ATTEMPTS: u32 = 3;
pub(super) const BETWEEN_ATTEMPTS: Duration = Duration::from_secs(1);
const QUORUM_WITHIN: Duration = Duration::from_secs(5);

pub(super) async fn take_next(cluster: Cluster, name: Name) {
    let Some(state) = current_state(&cluster).await else { return };
    let Some((volume, step)) = state.volumes().get(&name).and_then(|it| Some((it, it.next_step()?))) else { return };
    let mut attempts = 1..ATTEMPTS;
    let result = loop {
        match call(&cluster, &state, &name, volume, &step).await {
            Err(error) if error.has_crashed && attempts.next().is_some() => sleep(BETWEEN_ATTEMPTS).await,
            Err(DriverError { cause, .. }) => {
                tracing::warn!(volume = %name, "{}", cause.text);
                break StepResult::Failed(cause.into());
            }
            Ok(result) => break result,
        }
    };
    if matches!(&result, StepResult::Failed(cause) if volume.problem.as_ref() == Some(cause)) {
        return;
    }
    // This comes before the record, so that a new leader repeats it with the call.
    if matches!(step, VolumeStep::Map { .. } | VolumeStep::Grow | VolumeStep::Unmap { .. }) {
        rescan(&cluster, volume).await;
    }
    commit(&cluster, StorageChange::RecordStep { volume: name, result }).await;
}

/// Records which of the SAN's volumes the array has lost, or has again.
pub(super) async fn compare(cluster: Cluster, san: Name) {
    let Some(state) = current_state(&cluster).await else { return };
    let listed = async {
        let driver = driver_of(&cluster, &state, &san).await?;
        driver.list(driver.limit(&DriverCall::List)).await
    };
    let listed: BTreeSet<Name> = match listed.await {
        Ok(listed) => listed.into_iter().map(|(name, _)| name).collect(),
        Err(error) => return tracing::warn!(%san, "{}", error.cause.text),
    };
    for (name, volume) in state.volumes().iter().filter(|(_, it)| it.san == san && it.bytes > 0 && !it.is_doomed) {
        let is_missing = !listed.contains(name);
        if volume.is_missing != is_missing {
            let result = StepResult::Listed { is_missing };
            commit(&cluster, StorageChange::RecordStep { volume: name.clone(), result }).await;
        }
    }
}

/// A director that has lost the leadership without knowing it must not act on what it remembers.
pub(super) async fn current_state(cluster: &Cluster) -> Option<StateRef> {
    cluster.read(false, Instant::now() + QUORUM_WITHIN).await.ok().filter(|_| cluster.core().consensus.leads())
}

/// Returns when this director has applied the change. `None`: it was rejected, or another director leads.
pub(super) async fn commit(cluster: &Cluster, change: StorageChange) -> Option<Revision> {
    let consensus = &cluster.core().consensus;
    let applied = consensus.propose_planned(Operation::ChangeStorage(change), None).await.ok()?.ok()?;
    consensus.applied(applied.revision).await;
    Some(applied.revision)
}

pub async fn driver_of(cluster: &Cluster, state: &State, san: &Name) -> Result<Driver, DriverError> {
    Driver::of(state, san, cluster.own(), &cluster.core().config.path).await
}

async fn call(
    cluster: &Cluster,
    state: &State,
    volume_name: &Name,
    volume: &ArrayVolume,
    step: &VolumeStep,
) -> Result<StepResult, DriverError> {
    let driver = driver_of(cluster, state, &volume.san).await?;
    let name = driver.name_of(volume_name);
    let bytes = volume.wanted_bytes;
    let call = match step.clone() {
        VolumeStep::Create => DriverCall::Create { name, bytes },
        VolumeStep::Copy { source } => DriverCall::Clone { name, source: driver.name_of(&source), bytes },
        VolumeStep::Grow => DriverCall::Grow { name, bytes },
        VolumeStep::Map { initiator } => {
            let (lun, is_visible_to_all) = driver.map(name, initiator.clone()).await?;
            return Ok(StepResult::Mapped { initiator, lun, is_visible_to_all });
        }
        VolumeStep::Unmap { initiator } => {
            driver.call(&DriverCall::Unmap { name, initiator: initiator.clone() }).await?;
            return Ok(StepResult::Unmapped { initiator });
        }
        VolumeStep::Delete => return driver.call(&DriverCall::Delete { name }).await.map(|_| StepResult::Deleted),
    };
    Ok(StepResult::Exists { bytes: driver.provide(&call, driver.limit(&call)).await? })
}

/// Not every array reports a change. A vHBA without a session finds it at its next login.
async fn rescan(cluster: &Cluster, volume: &ArrayVolume) {
    let state = cluster.local_state();
    let Some((mapping, san)) = volume.mapping.as_ref().zip(state.sans().get(&volume.san)) else { return };
    let vhbas = state.profiles().values().flat_map(|stored| stored.value.vhbas.values());
    let mut homed = vhbas.filter(|vhba| vhba.san == volume.san && vhba.home.director.is_some());
    let found = homed.find(|vhba| san.value.initiator(vhba.wwpn) == mapping.initiator);
    if let Some((adapter, home)) = found.and_then(|vhba| Some((vhba.id, vhba.home.director.clone()?))) {
        _ = rescan_at_home(cluster, adapter, &home).await;
    }
}
