//! An operator's control of a profile's service, and what automatic moves leave in the state.

use twinrail_proto::domain::{MAX_RECOVERY_MOVES, Name, Profile, ProfileMove, Revision, Server};

use super::checks::invalid;
use crate::state::draft::Draft;
use crate::state::{Rejection, ServiceAction};

pub(super) fn control(
    draft: &mut Draft<'_>,
    profile: &Name,
    action: ServiceAction,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    draft.check_etag::<Profile>(profile, if_match)?;
    check_action(draft.require(profile)?, action)?;
    let revision = Some(draft.revision);
    let state = &mut draft.edit::<Profile>(profile)?.service_state;
    state.failed_on.clear();
    match action {
        ServiceAction::Settle => {}
        ServiceAction::Stop => state.stopped = true,
        ServiceAction::Start | ServiceAction::Restart => {
            state.stopped = false;
            state.started_at = revision;
        }
    }
    if action == ServiceAction::Restart {
        state.restarted_at = revision;
    }
    Ok(())
}

/// A start needs no service, because it also resets the limit on remounts.
fn check_action(profile: &Profile, action: ServiceAction) -> Result<(), Rejection> {
    let name = profile.name.clone();
    match (action, profile.prepared()) {
        (ServiceAction::Settle, _) => Ok(()),
        (_, Some(target)) => Err(Rejection::LiveMovePrepared { profile: name, target: target.server.clone() }),
        (ServiceAction::Start, _) if profile.has_application() => Ok(()),
        _ if profile.application.service.is_none() => Err(invalid("name", format!("profile '{name}' has no service"))),
        (ServiceAction::Restart, _) if profile.binding.is_none() => Err(Rejection::NotBound { profile: name }),
        _ => Ok(()),
    }
}

/// Counts a move away from a server on which the application has failed.
pub(super) fn note_failure(draft: &mut Draft<'_>, profile: &Name, server: &Name) -> Result<(), Rejection> {
    let failed_on = &mut draft.edit::<Profile>(profile)?.service_state.failed_on;
    if failed_on.len() >= MAX_RECOVERY_MOVES {
        let what = format!("automatic moves of profiles/{profile}");
        return Err(Rejection::LimitReached { field: None, what, limit: MAX_RECOVERY_MOVES });
    }
    failed_on.push(server.clone());
    Ok(())
}

/// Frees the spare on which the application has not started. The limit on moves does not prevent that.
pub(super) fn note_return(draft: &mut Draft<'_>, profile: &Name, spare: &Name, to: &Name) -> Result<(), Rejection> {
    let returning = draft.edit::<Profile>(profile)?;
    let failed_on = &mut returning.service_state.failed_on;
    if failed_on.len() < MAX_RECOVERY_MOVES {
        failed_on.push(spare.clone());
    }
    if returning.application.settings.spare_old_server {
        draft.edit::<Server>(to)?.spare = false;
    }
    Ok(())
}

/// Follows a release. An operator's move resets the limit on moves, and an automatic one may leave a new spare.
pub(super) fn on_left(draft: &mut Draft<'_>, profile: &Name, server: &Name) -> Result<(), Rejection> {
    let moved = draft.edit::<Profile>(profile)?;
    if !moved.unfinished_move().is_some_and(ProfileMove::is_automatic) {
        moved.service_state.failed_on.clear();
        return Ok(());
    }
    // The server's profiles leave one by one, and any of them may ask for this.
    let asks = |other: &Profile| {
        let has_left = other.last_move.as_ref().is_some_and(|record| record.is_automatic() && record.from == *server);
        has_left && other.application.settings.spare_old_server
    };
    let is_empty = draft.base.profiles_on(server).all(|other| other.name == *profile);
    if is_empty && !draft.require::<Server>(server)?.shared_spare && draft.all::<Profile>().any(asks) {
        draft.edit::<Server>(server)?.spare = true;
    }
    Ok(())
}
