//! The steps of a profile's move between servers.
//!
//! ```text
//!   planned:      Stop ──▶ Release ──▶ (CompleteRelease) ──▶ Finish
//!                   └──▶ Finish              └──▶ Return ──▶ Release ──▶ (CompleteRelease) ──▶ Finish
//!   lost server:  Replace ──▶ (CompleteRelease) ──▶ Finish,  or Stay
//!   failure:      Relocate or Revert ──▶ Release ──▶ (CompleteRelease) ──▶ Finish
//!   shutdown:     HandOver, and then the same
//!   room:         MakeRoom ──▶ Release ──▶ (CompleteRelease)
//!   live:         Prepare ──▶ Switch ──▶ (CompleteRelease)
//! ```
//!
//! Every way to another server passes through the ordinary release, which fences the old one.

use twinrail_proto::domain::{
    Binding, BindingPhase, MoveProblem, MoveState, Name, PendingRelease, Profile, ProfileMove, Revision,
};

use super::bindings::releasable;
use super::move_records::{begin, cut, file, finish, keep, new, of_loss, supersede, with_steps};
use super::{repair, vms};
use crate::state::draft::Draft;
use crate::state::{MoveStep, Rejection};

pub(super) fn advance(
    draft: &mut Draft<'_>,
    profile: &Name,
    step: &MoveStep,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    draft.check_etag::<Profile>(profile, if_match)?;
    let present = draft.require::<Profile>(profile)?;
    let binding = present.binding.clone().ok_or_else(|| Rejection::NotBound { profile: profile.clone() })?;
    let (record, is_stopping) = (present.unfinished_move().cloned(), binding.stopping_since().is_some());
    match (step, record, &binding.phase) {
        (MoveStep::Stop { to, force }, _, BindingPhase::Active) => {
            begin(draft, profile, to.as_ref())?;
            stop(draft, profile, to.as_ref(), *force)
        }
        (MoveStep::Stop { to, .. }, _, BindingPhase::Releasing { .. }) => {
            begin(draft, profile, to.as_ref())?;
            release(draft, profile, to.as_ref())
        }
        (MoveStep::Release { steps }, Some(record), BindingPhase::Active) if is_stopping => {
            keep(draft, profile, with_steps(record, steps))?;
            release(draft, profile, binding.target())
        }
        (MoveStep::Return { steps, problem }, Some(record), BindingPhase::Active)
            if !is_stopping && record.state == MoveState::InProgress =>
        {
            // Force the stop: a service that did not start may not stop either, and that must not block the move back.
            stop(draft, profile, Some(&record.from), true)?;
            let (state, problem) = (MoveState::Returning, Some(cut(problem)));
            keep(draft, profile, ProfileMove { state, problem, ..with_steps(record, steps) })
        }
        (MoveStep::Finish { steps, problem }, Some(record), BindingPhase::Active) => {
            draft.edit::<Profile>(profile)?.binding = Some(Binding { pending: None, ..binding });
            finish(draft, profile, with_steps(record, steps), problem.as_ref())
        }
        (MoveStep::Replace { spare, silent_ms }, _, BindingPhase::Active) => {
            supersede(draft, profile, "the server was lost")?;
            draft.edit::<Profile>(profile)?.binding.iter_mut().for_each(|it| it.prepared = None);
            release(draft, profile, Some(spare))?;
            keep(draft, profile, ProfileMove { to: Some(spare.clone()), ..of_loss(draft, binding.server, *silent_ms) })
        }
        (MoveStep::Stay { problem, silent_ms }, None, BindingPhase::Active) => {
            let (state, problem) = (MoveState::Stayed, Some(cut(problem)));
            file(draft, profile, ProfileMove { state, problem, ..of_loss(draft, binding.server, *silent_ms) })
        }
        (MoveStep::Relocate { spare, failure, force }, None, BindingPhase::Active) => {
            repair::note_failure(draft, profile, &binding.server)?;
            leave_after_failure(draft, profile, binding.server, spare, failure, *force)
        }
        (MoveStep::Revert { to, failure, force }, None, BindingPhase::Active) => {
            repair::note_return(draft, profile, &binding.server, to)?;
            leave_after_failure(draft, profile, binding.server, to, failure, *force)
        }
        (MoveStep::HandOver { spare }, None, BindingPhase::Active) => {
            let text = format!("server {} is shutting down", binding.server);
            let cause = MoveProblem { reason: ProfileMove::SHUTTING_DOWN.to_owned(), text };
            leave_after_failure(draft, profile, binding.server, spare, &cause, false)
        }
        (MoveStep::MakeRoom { needed_by }, None, BindingPhase::Active) => {
            let text = format!("profile {needed_by} has a higher priority, and needed the room on {}", binding.server);
            let failure = Some(MoveProblem { reason: ProfileMove::PREEMPTED.to_owned(), text });
            stop(draft, profile, None, false)?;
            keep(draft, profile, ProfileMove { failure, ..new(draft, binding.server) })
        }
        (MoveStep::Prepare { to }, None, BindingPhase::Active) => vms::prepare(draft, profile, to),
        (MoveStep::Prepare { .. }, ..) => Err(Rejection::MoveInProgress { profile: profile.clone() }),
        (MoveStep::Switch(target), _, BindingPhase::Active) if binding.prepared.as_ref() == Some(target) => {
            vms::switch(draft, profile, binding)
        }
        _ => Err(Rejection::StaleMove { profile: profile.clone() }),
    }
}

fn leave_after_failure(
    draft: &mut Draft<'_>,
    profile: &Name,
    from: Name,
    to: &Name,
    failure: &MoveProblem,
    force: bool,
) -> Result<(), Rejection> {
    stop(draft, profile, Some(to), force)?;
    keep(draft, profile, ProfileMove { to: Some(to.clone()), failure: Some(cut(failure)), ..new(draft, from) })
}

fn stop(draft: &mut Draft<'_>, profile: &Name, to: Option<&Name>, force: bool) -> Result<(), Rejection> {
    let revision = draft.revision;
    let binding = releasable(draft, profile, to, None)?;
    let stopping_since = binding.stopping_since().or(Some(revision));
    binding.pending = Some(PendingRelease { to: to.cloned(), force, stopping_since });
    Ok(())
}

fn release(draft: &mut Draft<'_>, profile: &Name, to: Option<&Name>) -> Result<(), Rejection> {
    let binding = releasable(draft, profile, to, None)?;
    (binding.phase, binding.pending) = (BindingPhase::Releasing { to: to.cloned() }, None);
    Ok(())
}
