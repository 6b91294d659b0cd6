//! Takes and restores snapshots. Each step is committed only for the revision of the profile that was observed.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join_all;
use tokio::time::{Instant, sleep};
use twinrail_proto::domain::{DriverCall, JobKind, Name, Profile, Revision, StorageJob};
use twinrail_proto::grpc::convert::write_move_problem;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{JobStep, State, StorageChange, Versioned};
use twinrail_status::observed::{Application, Cause, report_of};

use super::steps::{self, commit, current_state, driver_of};
use crate::cluster::calls::cluster::Cluster;
use crate::control::inspection::freeze::{Freeze, FreezeError};
use crate::machine::driver::{Driver, DriverError};
use crate::monitoring::monitor::reports::reports_on;

/// A snapshot outlasts a few crashes, elections and failovers.
const ATTEMPTS: u32 = 2 * steps::ATTEMPTS;
/// The server limits the stop and the unmount itself, so this is for a server that is silent.
const SILENT_FOR: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(50);

/// Why an attempt at a snapshot has failed.
struct Setback {
    cause: Cause,
    may_pass: bool,
}

/// The profile whose job belongs to this task.
pub(super) fn owner(state: &State, task: Revision) -> Option<(&Versioned<Profile>, &StorageJob)> {
    let stored = state.profiles().get(state.tasks().get(&task)?.goal.profile()?)?;
    Some((stored, stored.value.storage.job.as_deref().filter(|job| job.task == task)?))
}

/// Returns when the job has ended, or this director no longer leads.
pub(super) async fn run(cluster: Cluster, task: Revision) {
    let mut last_cause = Cause::new(Reason::FreezeFailed, "each attempt was interrupted by a failover or an election");
    let mut heard_at = Instant::now();
    // The job counts only the attempts that were committed.
    let mut setbacks = 0;
    while let Some(state) = current_state(&cluster).await
        && let Some((stored, job)) = owner(&state, task)
    {
        let step = match job.kind {
            JobKind::Snapshot { attempts } if attempts.max(setbacks) >= ATTEMPTS => {
                Some(JobStep::Abandon(last_cause.clone().into()))
            }
            JobKind::Snapshot { .. } => match attempt(&cluster, &stored.value.name, task).await {
                Ok(step) => Some(step),
                Err(Setback { cause, may_pass: false }) => Some(JobStep::Abandon(cause.into())),
                Err(Setback { cause, may_pass: true }) => {
                    tracing::warn!(profile = %stored.value.name, "an attempt at a snapshot has failed: {}", cause.text);
                    last_cause = cause;
                    setbacks += 1;
                    sleep(steps::BETWEEN_ATTEMPTS).await;
                    None
                }
            },
            JobKind::Restore { .. } => next_of_restore(&cluster, &state, stored, job, &mut heard_at).await,
        };
        match step {
            Some(step) => _ = advance(&cluster, &stored.value.name, task, step).await,
            None => sleep(POLL).await,
        }
    }
}

async fn advance(cluster: &Cluster, profile: &Name, task: Revision, step: JobStep) -> Option<Revision> {
    commit(cluster, StorageChange::AdvanceJob { profile: profile.clone(), task, step }).await
}

/// Returns the step that completes the snapshot.
async fn attempt(cluster: &Cluster, profile: &Name, task: Revision) -> Result<JobStep, Setback> {
    // The job ends if its SAN has lost the driver.
    let state = cluster.local_state();
    let (stored, _) = owner(&state, task).ok_or_else(Setback::outdated)?;
    let mut drivers = BTreeMap::new();
    for (mount, attachment) in &stored.value.storage.volumes {
        drivers.insert(mount, driver_of(cluster, &state, &state.volumes()[&attachment.volume].san).await?);
    }

    let id = advance(cluster, profile, task, JobStep::Attempt).await.ok_or_else(Setback::outdated)?;
    let state = cluster.local_state();
    let (stored, job) = owner(&state, task).ok_or_else(Setback::outdated)?;
    let freeze = Freeze::of(&stored.value, id, true);
    let seconds = drivers.values().map(|driver| driver.config.freeze_s).min().unwrap_or_default();
    let take = async |mount: &Name, driver: &Driver| {
        let source = driver.name_of(&stored.value.storage.volumes[mount].volume);
        let call = DriverCall::Snapshot { name: driver.name_of(&job.volumes[mount]), source };
        let limit = if freeze.is_some() { Duration::from_secs(seconds) } else { driver.limit(&call) };
        driver.provide(&call, limit).await.map(|bytes| (mount.clone(), bytes))
    };
    if let Some(freeze) = &freeze {
        freeze.begin(cluster, seconds as u32).await?;
    }
    let calls: Vec<_> = job.volumes.keys().map(|mount| take(mount, &drivers[mount])).collect();
    let taken = try_join_all(calls).await;
    let pause = match &freeze {
        Some(freeze) => freeze.end(cluster).await,
        None => Ok(Duration::ZERO),
    };
    let bytes = taken?.into_iter().collect();
    Ok(JobStep::Complete { bytes, pause_ms: pause?.as_millis() as u64, if_match: stored.modified })
}

/// `None`: it is not time for a step.
async fn next_of_restore(
    cluster: &Cluster,
    state: &State,
    stored: &Versioned<Profile>,
    job: &StorageJob,
    heard_at: &mut Instant,
) -> Option<JobStep> {
    let abandon = |cause: Cause| {
        let text = format!("{}; the profile keeps its data", cause.text);
        Some(JobStep::Abandon(Cause::new(cause.reason(), text).into()))
    };
    let copies = || job.volumes.values().map(|copy| &state.volumes()[copy]);
    if let Some(problem) = copies().find_map(|copy| copy.problem.as_ref()) {
        return abandon(write_move_problem(problem).into());
    }
    if copies().any(|copy| copy.next_step().is_some()) {
        return None;
    }
    let switch = JobStep::Switch { if_match: stored.modified };
    let Some(binding) = &stored.value.binding else { return Some(switch) };
    if stored.value.storage.halted_since().is_none() {
        *heard_at = Instant::now();
        return Some(JobStep::Halt);
    }
    let reports = reports_on(cluster, [binding.server.clone()].into()).await;
    match report_of(&reports, stored).map(|report| &report.application) {
        Some(Application::Ready) => return Some(switch),
        Some(Application::Failed { cause, .. }) => return abandon(cause.clone()),
        Some(Application::Busy { .. }) => *heard_at = Instant::now(),
        None | Some(Application::Unreported) => {}
    }
    let silent = Cause::new(Reason::AgentNotAttached, format!("server {} does not answer", binding.server));
    abandon(silent).filter(|_| heard_at.elapsed() >= SILENT_FOR)
}

impl Setback {
    fn outdated() -> Self {
        Self { cause: Cause::new(Reason::FreezeFailed, "the leader has changed"), may_pass: true }
    }
}

impl From<DriverError> for Setback {
    fn from(DriverError { cause, has_crashed }: DriverError) -> Self {
        Self { cause, may_pass: has_crashed }
    }
}

impl From<FreezeError> for Setback {
    fn from(FreezeError { text, may_pass }: FreezeError) -> Self {
        Self { cause: Cause::new(Reason::FreezeFailed, text), may_pass }
    }
}
