//! Which servers a profile was taken from, so that a refill can bring it back.
//!
//! | a profile leaves a server | its list of servers |
//! |---|---|
//! | by an automatic move, or while that server is evacuated | gains that server |
//! | by an operator's move to a server that is not listed | is emptied |
//! | for a server that is listed | ends with that server |

use twinrail_proto::domain::{MoveState, Name, Profile, Server};

use crate::state::draft::Draft;
use crate::state::{Rejection, rules};

/// When a list is full, the newest server replaces the last one.
const MAX_DISPLACEMENTS: usize = 8;

pub(super) fn set_evacuated(draft: &mut Draft<'_>, server: &Name, evacuated: bool) -> Result<(), Rejection> {
    draft.edit::<Server>(server)?.evacuated = evacuated;
    Ok(())
}

/// Runs when a release ends, while the binding still names the old server.
pub(super) fn on_moved(draft: &mut Draft<'_>, profile: &Name, from: &Name, to: &Name) -> Result<(), Rejection> {
    if draft.rules < rules::DISPLACEMENTS || from == to {
        return Ok(());
    }
    let record = draft.require::<Profile>(profile)?.unfinished_move();
    let is_return = record.is_some_and(|record| record.state == MoveState::Returning);
    let is_automatic = record.is_some_and(|record| record.is_automatic());
    let is_displaced = is_automatic || draft.require::<Server>(from)?.evacuated;
    if !is_return && !is_automatic {
        on_chosen(draft, to)?;
    }
    let Some(binding) = &mut draft.edit::<Profile>(profile)?.binding else { return Ok(()) };
    let servers = &mut binding.displaced_from;
    match servers.iter().position(|server| server == to) {
        Some(index) => servers.truncate(index + 1),
        None if is_return => {}
        None if !is_displaced => servers.clear(),
        None if servers.contains(from) => {}
        None => {
            servers.truncate(MAX_DISPLACEMENTS - 1);
            servers.push(from.clone());
        }
    }
    Ok(())
}

/// An operator has put a profile on the server, so its maintenance is over.
pub(super) fn on_chosen(draft: &mut Draft<'_>, server: &Name) -> Result<(), Rejection> {
    if draft.require::<Server>(server)?.evacuated { set_evacuated(draft, server, false) } else { Ok(()) }
}
