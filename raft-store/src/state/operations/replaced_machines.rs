//! A server's profiles pass the release rules before another machine runs them under the same name.
//!
//! | the server's machine | its profiles |
//! |---|---|
//! | is forgotten | stay deployed, and remember that machine |
//! | is that machine again | continue, with their mounts and waiting writes |
//! | is another machine | are released, and then deployed on the same server again |

use twinrail_proto::domain::{BindingPhase, Name, Profile, Server};

use super::move_records;
use crate::state::draft::Draft;
use crate::state::{Rejection, State};

/// Runs after every operation, so that it covers each way in which a server can get another machine.
pub(super) fn settle(draft: &mut Draft<'_>) -> Result<(), Rejection> {
    let base = draft.base;
    let change = |server: &Server| {
        let before = &base.servers().get(&server.name)?.value;
        (before.machine_id != server.machine_id).then(|| (before, server.machine_id.clone()))
    };
    for (before, machine) in draft.edited::<Server>().filter_map(change).collect::<Vec<_>>() {
        for profile in base.profiles_on(&before.name) {
            let Some(binding) = &mut draft.edit::<Profile>(&profile.name)?.binding else { continue };
            let former = binding.former_machine.take().or(before.machine_id.clone());
            binding.former_machine = former.filter(|former| Some(former) != machine.as_ref());
            if binding.former_machine.is_some() && machine.is_some() && binding.phase == BindingPhase::Active {
                release(draft, &profile.name)?;
            }
        }
    }
    Ok(())
}

/// A move or undeployment that was waiting for the former machine now proceeds.
fn release(draft: &mut Draft<'_>, profile: &Name) -> Result<(), Rejection> {
    let Some(binding) = &mut draft.edit::<Profile>(profile)?.binding else { return Ok(()) };
    binding.prepared = None;
    if let Some(pending) = binding.pending.take() {
        return super::bindings::release(draft, profile, pending.to.as_ref(), None);
    }
    binding.phase = BindingPhase::Releasing { to: Some(binding.server.clone()) };
    move_records::supersede(draft, profile, "the server's machine was replaced")
}

impl State {
    /// Whether a machine that has lost this server's name may still be running one of its profiles.
    pub fn has_former_machine(&self, server: &Name) -> bool {
        self.profiles_on(server).flat_map(|profile| &profile.binding).any(|binding| binding.former_machine.is_some())
    }
}
