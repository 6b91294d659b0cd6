//! The director's part in [`twinrail_control::repair`].

use twinrail_control::repair::{Observations, Observed, Recoveries};
use twinrail_failover::repair::Condition;
use twinrail_proto::domain::{MoveProblem, Name, Revision};
use twinrail_proto::grpc::internal::v1::ApplicationReport;
use twinrail_proto::grpc::v1::{ApplicationStatus, StepState};
use twinrail_raft_store::state::{MoveStep, Operation};

use crate::cluster::core::Core;
use crate::reports::applications::condition;

/// The problem of the first step that has failed.
pub fn failure(status: &ApplicationStatus, server: &Name) -> Option<MoveProblem> {
    let cause = status.steps.iter().find(|step| step.state() == StepState::Failed)?.problem.clone().unwrap_or_default();
    Some(MoveProblem {
        reason: cause.reason().as_str_name().to_owned(),
        text: format!("server {server}: {}", cause.text),
    })
}

pub(super) fn observations(reports: &[ApplicationReport], server: &Name) -> Observations {
    let read = |report: &ApplicationReport| {
        let condition = Some(condition(report)).filter(|condition| *condition != Condition::default())?;
        let failure = failure(report.status.as_ref()?, server);
        Some((report.profile.parse().ok()?, Observed { revision: Revision(report.revision), condition, failure }))
    };
    reports.iter().filter_map(read).collect()
}

/// The operation is rejected if its profile has changed since the report. The next turn decides again.
pub(crate) async fn recover(core: &Core, due: &Recoveries) {
    let operation = {
        let state = core.state.read();
        state.with_premises(Vec::from_iter(due.next_operation(&state, &core.reports.running_agents(&state)))).pop()
    };
    let Some((operation, premise)) = operation else { return };
    match (core.consensus.propose_planned(operation.clone(), premise).await, operation) {
        (Ok(Ok(_)), Operation::AdvanceMove { profile, step: MoveStep::Relocate { spare, failure, .. }, .. }) => {
            tracing::warn!(%profile, %spare, failure = failure.text, "application failed; moving it to a spare");
        }
        (Ok(Ok(_)), Operation::AdvanceMove { profile, step: MoveStep::Revert { to, failure, .. }, .. }) => {
            tracing::warn!(%profile, %to, failure = failure.text, "application failed on its spare; moving it back");
        }
        (Ok(Err(error)), _) => tracing::info!(%error, "a decision about a failed application was rejected"),
        _ => {}
    }
}
