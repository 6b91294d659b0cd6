//! A deployment has the result of its task. The profile's status only supplies the wording and the exit status.

use twinrail_proto::grpc::v1::{self, TaskState};

use super::Progress;
use crate::commands::task::status;

/// `of_profile` was read after the task.
pub fn progress(task: &v1::Task, of_profile: Progress) -> Progress {
    match (task.state(), of_profile) {
        (TaskState::Succeeded, _) => Progress::There,
        // A profile that waits for a device can still become ready, so the command waits until its own timeout.
        (TaskState::Failed | TaskState::Cancelled, Progress::Unknown) => Progress::Failed(status(task)),
        (TaskState::Failed | TaskState::Cancelled, progress) => progress,
        (_, Progress::Missing(text) | Progress::Failed(text) | Progress::Overtaken(text)) => Progress::Missing(text),
        (_, Progress::There | Progress::Unknown) => {
            Progress::Missing(format!("its task is unfinished: {}", status(task)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_task_overrules_the_view_of_the_answering_director() {
        let task = |state: TaskState| v1::Task { state: state.into(), ..Default::default() };
        let failed = || Progress::Failed("it has exited".to_owned());
        assert_eq!(
            progress(&task(TaskState::Succeeded), Progress::Missing("not attached".to_owned())),
            Progress::There
        );
        assert!(matches!(progress(&task(TaskState::Waiting), Progress::There), Progress::Missing(_)));
        assert!(matches!(progress(&task(TaskState::Running), failed()), Progress::Missing(_)));
        assert_eq!(progress(&task(TaskState::Failed), failed()), failed());
    }
}
