//! The display of a profile's move between servers, for `profile`, `failover` and `event`.

use comfy_table::Table;
use twinrail_proto::grpc::v1;

use crate::output::table;
use crate::text::{short, word};

pub fn is_unfinished(record: &v1::ProfileMove) -> bool {
    matches!(record.state(), v1::MoveState::InProgress | v1::MoveState::Returning)
}

/// Whether the cluster began the move, and not an operator.
pub fn is_automatic(record: &v1::ProfileMove) -> bool {
    record.server_lost || record.failure.is_some()
}

/// `move from s1 to s2: done`. States that need attention are in capitals.
pub fn summary(record: &v1::ProfileMove) -> String {
    let (from, to) = (short(&record.from), short(&record.to));
    let state = word(record.state().as_str_name(), "MOVE_STATE_").replace('_', " ");
    let is_normal = matches!(record.state(), v1::MoveState::InProgress | v1::MoveState::Done);
    let state = if is_normal { state } else { state.to_uppercase() };
    match (record.server_lost, record.to.is_empty()) {
        (true, true) => format!("server {from} lost: {state}"),
        (true, false) => format!("server {from} lost, move to {to}: {state}"),
        (false, false) if is_handover(record) => format!("server {from} shut down, move to {to}: {state}"),
        (false, true) if is_preemption(record) => format!("undeployment from {from} to make room: {state}"),
        (false, true) if record.failure.is_some() => format!("application failed on {from}: {state}"),
        (false, false) if record.failure.is_some() => {
            format!("application failed on {from}, automatic move to {to}: {state}")
        }
        (false, true) => format!("undeployment from {from}: {state}"),
        (false, false) if record.live => format!("live move from {from} to {to}: {state}"),
        (false, false) => format!("move from {from} to {to}: {state}"),
    }
}

pub fn is_handover(record: &v1::ProfileMove) -> bool {
    record.failure.as_ref().is_some_and(|cause| cause.reason() == v1::Reason::ShuttingDown)
}

pub fn is_preemption(record: &v1::ProfileMove) -> bool {
    record.failure.as_ref().is_some_and(|cause| cause.reason() == v1::Reason::Preempted)
}

/// The time of each step and their total, if any step is complete.
pub fn step_table(record: &v1::ProfileMove) -> Option<Table> {
    let total = record.steps.iter().map(|it| it.ms).fold(0, u64::saturating_add);
    let steps = record.steps.iter().map(|it| (it.phase.as_str(), it.ms)).chain([("total", total)]);
    let rows = steps.map(|(step, ms)| vec![step.to_owned(), format!("{ms} ms")]);
    (!record.steps.is_empty()).then(|| table(&["STEP", "TIME"], rows))
}
