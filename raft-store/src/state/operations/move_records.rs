//! The record of a profile's move, and its receipt.

use twinrail_proto::domain::{FailoverCause, MoveProblem, MoveState, Name, PhaseTime, Profile, ProfileMove};

use super::receipts;
use crate::state::Rejection;
use crate::state::draft::Draft;
use crate::state::limits::{MAX_PHASES, MAX_PROBLEM_TEXT};

/// Starts the record of a planned move. If the profile is already leaving, only the target changes.
pub(super) fn begin(draft: &mut Draft<'_>, profile: &Name, to: Option<&Name>) -> Result<(), Rejection> {
    let present = draft.require::<Profile>(profile)?;
    let Some(binding) = &present.binding else { return Ok(()) };
    let (from, to) = (binding.server.clone(), to.cloned());
    let record = match present.unfinished_move() {
        Some(record) if record.state == MoveState::InProgress && record.from == from => {
            ProfileMove { to, ..record.clone() }
        }
        _ => {
            supersede(draft, profile, "another move was requested")?;
            ProfileMove { to, ..new(draft, from) }
        }
    };
    keep(draft, profile, record)
}

/// Ends the unfinished move as cancelled, if there is one.
pub(super) fn supersede(draft: &mut Draft<'_>, profile: &Name, why: &str) -> Result<(), Rejection> {
    let Some(record) = draft.require::<Profile>(profile)?.unfinished_move().cloned() else { return Ok(()) };
    let problem = MoveProblem { reason: "REASON_MOVE_CANCELLED".to_owned(), text: why.to_owned() };
    finish(draft, profile, record, Some(&problem))
}

/// Notes that the old server has released the profile. The move ends here unless there is an application to start;
/// after a live move it is already running.
pub(super) fn on_released(draft: &mut Draft<'_>, profile: &Name) -> Result<(), Rejection> {
    let present = draft.require::<Profile>(profile)?;
    let Some(record) = present.unfinished_move().cloned() else { return Ok(()) };
    let since = draft.record().profiles.get(profile).map_or(draft.now, |it| it.modified_at);
    let record = with_steps(record, &[PhaseTime { phase: "release".to_owned(), ms: draft.now.saturating_sub(since) }]);
    if present.binding.is_some() && present.has_application() && !record.live {
        keep(draft, profile, record)
    } else {
        finish(draft, profile, record, None)
    }
}

pub(super) fn new(draft: &Draft<'_>, from: Name) -> ProfileMove {
    let (to, server_lost, live, steps, problem, failure) = Default::default();
    ProfileMove { from, to, state: MoveState::InProgress, server_lost, live, began: draft.now, steps, problem, failure }
}

pub(super) fn of_loss(draft: &Draft<'_>, from: Name, silent_ms: u64) -> ProfileMove {
    let steps = vec![PhaseTime { phase: "detection".to_owned(), ms: silent_ms }];
    ProfileMove { server_lost: true, steps, ..new(draft, from) }
}

pub(super) fn with_steps(mut record: ProfileMove, steps: &[PhaseTime]) -> ProfileMove {
    record.steps.extend_from_slice(steps);
    record.steps.truncate(MAX_PHASES);
    record
}

/// Ends the move and files its receipt. The first problem remains the cause; the text of a second one, from the move
/// back, is appended.
pub(super) fn finish(
    draft: &mut Draft<'_>,
    profile: &Name,
    record: ProfileMove,
    problem: Option<&MoveProblem>,
) -> Result<(), Rejection> {
    let problem = match (record.problem.clone(), problem.map(cut)) {
        (Some(first), Some(second)) => {
            Some(MoveProblem { text: format!("{}. Then {}", first.text, second.text), ..first })
        }
        (first, second) => first.or(second),
    };
    let state = if problem.is_some() { MoveState::Failed } else { MoveState::Done };
    file(draft, profile, ProfileMove { state, problem, ..record })
}

pub(super) fn file(draft: &mut Draft<'_>, profile: &Name, record: ProfileMove) -> Result<(), Rejection> {
    let cause = FailoverCause::ProfileMove { profile: profile.clone(), record: Box::new(record.clone()) };
    receipts::create_for_move(draft, cause, &record);
    keep(draft, profile, record)
}

pub(super) fn keep(draft: &mut Draft<'_>, profile: &Name, record: ProfileMove) -> Result<(), Rejection> {
    draft.edit::<Profile>(profile)?.last_move = Some(Box::new(record));
    Ok(())
}

/// Truncates the text and replaces control characters: it comes from a server, and ends up on an operator's terminal.
pub(super) fn cut(MoveProblem { reason, text }: &MoveProblem) -> MoveProblem {
    let text = text.chars().take(MAX_PROBLEM_TEXT).map(|it| if it.is_control() { ' ' } else { it });
    MoveProblem { reason: reason.clone(), text: text.collect() }
}
