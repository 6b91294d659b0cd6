//! Profiles of virtual machines, and their live moves.

use twinrail_proto::domain::{Binding, BindingPhase, Name, Prepared, Profile, ProfileMove, Template};

use super::bindings::releasable;
use super::checks::invalid;
use super::move_records;
use crate::state::Rejection;
use crate::state::draft::Draft;
use crate::state::stored_resource::StoredResource;

/// Repeating a preparation changes nothing, because QEMU may already use the target's devices. A pending move is
/// replaced.
pub(super) fn prepare(draft: &mut Draft<'_>, profile: &Name, to: &Name) -> Result<(), Rejection> {
    let (present, since) = (draft.require::<Profile>(profile)?, draft.revision);
    if !present.application.vm {
        return Err(Rejection::NotVm { profile: profile.clone() });
    }
    if present.prepared().is_none_or(|it| it.server != *to) {
        let binding = releasable(draft, profile, Some(to), None)?;
        (binding.pending, binding.prepared) = (None, Some(Prepared { server: to.clone(), since }));
    }
    Ok(())
}

/// Begins the ordinary release to the prepared target.
pub(super) fn switch(draft: &mut Draft<'_>, profile: &Name, binding: Binding) -> Result<(), Rejection> {
    let to = binding.target().cloned();
    let record = ProfileMove { to: to.clone(), live: true, ..move_records::new(draft, binding.server.clone()) };
    draft.edit::<Profile>(profile)?.binding = Some(Binding { phase: BindingPhase::Releasing { to }, ..binding });
    move_records::keep(draft, profile, record)
}

/// Runs after every operation, because templates and adapters change profiles too.
pub(super) fn check_edited(draft: &Draft<'_>) -> Result<(), Rejection> {
    for it in draft.edited::<Template>().filter(|it| it.application.vm) {
        if !it.application.mounts.is_empty() || it.vnics.values().any(|it| !it.settings.ip_pools.is_empty()) {
            return Err(host_settings(&Template::key(&it.name).to_string()));
        }
    }
    for it in draft.edited::<Profile>() {
        let has_addresses = || it.vnics.values().any(|it| !it.addresses.is_empty());
        if it.application.vm && (!it.application.mounts.is_empty() || has_addresses()) {
            return Err(host_settings(&Profile::key(&it.name).to_string()));
        }
        if (it.application.vm || it.boots()) && it.application.settings.own_network {
            let field = format!("{}.own_network", Profile::key(&it.name));
            let problem = "a virtual machine or a diskless server already has its own network";
            return Err(invalid(&field, problem.to_owned()));
        }
        let before = draft.record().profiles.get(&it.name).map(|it| &it.value);
        // A batch can create or change a profile, and then deploy it.
        let was_deployed = before.map_or(draft.renamed.is_some(), |before| before.binding.is_some());
        if was_deployed && changes_devices(before, it) {
            return Err(Rejection::VmDeployed { profile: it.name_there().clone() });
        }
    }
    Ok(())
}

/// A guest's definition names its devices and sockets, so these names must be the same on the next server.
fn changes_devices(before: Option<&Profile>, after: &Profile) -> bool {
    let Some(binding) = &after.binding else { return false };
    // A new binding has former names only if its server has reported them after a restore.
    let has_same_names = |it: &Binding| it.since != binding.since || it.renamed == binding.renamed;
    match before {
        Some(before) if before.application.vm != after.application.vm => true,
        Some(before) => after.application.vm && !before.binding.as_ref().is_none_or(has_same_names),
        None => after.application.vm,
    }
}

fn host_settings(owner: &str) -> Rejection {
    let problem = "a virtual machine cannot have mounts, addresses or IP pools, because they apply to the server; \
                   configure the guest instead";
    invalid(&format!("{owner}.vm"), problem.to_owned())
}
