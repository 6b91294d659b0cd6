//! The problems of managed volumes, and the progress of their tasks, as far as the state shows them.

use twinrail_proto::domain::{JobKind, ResourceKind, Severity, StorageAction, StorageGoal, VolumeStep};
use twinrail_proto::grpc::convert::{resource_name, write_move_problem};
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::State;

use super::findings::Findings;
use super::observed::{Cause, ProfileReport};
use super::progress::Progress;

/// A mount may go on working with a volume that the array has deleted, until the array closes it.
pub(super) fn check(state: &State, findings: &mut Findings) {
    for profile in state.profiles().values().map(|stored| &stored.value) {
        let is_missing = |volume| state.volumes().get(volume).is_some_and(|volume| volume.is_missing);
        for (volume, mount, snapshot) in profile.storage.references().filter(|(volume, ..)| is_missing(*volume)) {
            let user = snapshot.map_or(format!("mount {mount}"), |snapshot| format!("snapshot {snapshot}"));
            let text = format!("the array no longer has volume {volume}, of {user} of profile {}", profile.name);
            let subject = resource_name(ResourceKind::Profile, &profile.name);
            findings
                .add_part(Severity::Warning, &subject, volume.as_str(), Reason::VolumeMissing, text)
                .affects(profile);
        }
    }
}

pub(super) fn summary(goal: &StorageGoal) -> String {
    let subject = goal.profile().map_or("several profiles".to_owned(), |profile| format!("profile {profile}"));
    match &goal.action {
        StorageAction::Provision => format!("provide the volumes of {subject}"),
        StorageAction::Snapshot(name) => format!("take snapshot {name} of {subject}"),
        StorageAction::Restore(name) => format!("restore snapshot {name} of {subject}"),
        StorageAction::DeleteSnapshot(name) => format!("delete snapshot {name} of {subject}"),
        StorageAction::DeleteVolume(name) => format!("delete volume {name}"),
    }
}

/// `None`: the directors and the array have done their part.
pub(super) fn before_server(state: &State, goal: &StorageGoal) -> Option<Progress> {
    let unfinished = |text: String| Some(Progress::Unfinished(text, None));
    let profile = goal.profile().and_then(|name| state.profiles().get(name));
    let job = profile.and_then(|stored| stored.value.storage.job.as_deref());
    let has_job = job.is_some_and(|job| job.volumes.values().eq(&goal.volumes));
    if let StorageAction::Snapshot(_) = goal.action {
        return unfinished("taking the snapshot".to_owned());
    }
    let volumes = goal.volumes.iter().filter_map(|name| Some((name, state.volumes().get(name)?)));
    // A job ends its task itself, once it has been undone.
    if let Some(problem) = volumes.clone().find_map(|(_, volume)| volume.problem.as_ref()).filter(|_| !has_job) {
        let cause = Cause::from(write_move_problem(problem));
        let text = format!("{}; the change is committed, and the cluster keeps trying", cause.text);
        return Some(Progress::Failed(Cause::new(cause.reason(), text)));
    }
    if let Some((name, step)) = volumes.clone().find_map(|(name, volume)| Some((name, volume.next_step()?))) {
        return unfinished(format!("{} volume {name}", verb(&step)));
    }
    match job.filter(|_| has_job)?.kind {
        JobKind::Restore { .. } => unfinished("stopping the service and unmounting".to_owned()),
        JobKind::Snapshot { .. } => None,
    }
}

fn verb(step: &VolumeStep) -> &'static str {
    match step {
        VolumeStep::Create => "creating",
        VolumeStep::Copy { .. } => "copying to",
        VolumeStep::Map { .. } => "mapping",
        VolumeStep::Grow => "growing",
        VolumeStep::Unmap { .. } => "unmapping",
        VolumeStep::Delete => "deleting",
    }
}

/// Whether an operator has removed a mount before its volume was provided.
pub(super) fn is_given_up(state: &State, goal: &StorageGoal) -> bool {
    let is_wanted = |name| state.volumes().get(name).is_some_and(|volume| volume.wanted_bytes > 0);
    goal.action == StorageAction::Provision && !goal.volumes.iter().all(is_wanted)
}

pub(super) fn of_growth(report: Option<&ProfileReport>) -> Option<Progress> {
    report?.warnings.iter().find_map(|warning| match warning.reason() {
        Reason::FileSystemGrowing => Some(Progress::Unfinished(warning.text.clone(), None)),
        Reason::FileSystemNotGrown => Some(Progress::Failed(warning.clone())),
        _ => None,
    })
}
