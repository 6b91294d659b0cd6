//! What an assignment means on a diskless server. `node/program/src/boot` describes the whole design.

use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterId, Name, OS_SERVICE};
use twinrail_proto::grpc::internal::v1::AssignedProfile;

use crate::application::Plans;
use crate::state::system::{Stay, System, reset};
use crate::vhba::Assigned;

/// Takes the profiles of an accepted assignment. Resets the machine if they lack the one that it has booted, and adds
/// each boot LUN to its profile's mounts.
pub fn follow(
    system: &System,
    profiles: &[AssignedProfile],
    vhbas: &mut BTreeMap<AdapterId, Assigned>,
    plans: &mut Plans,
) {
    if let Some(stay) = system.booted().filter(|stay| has_left(stay, profiles, system.is_running())) {
        tracing::warn!(profile = %stay.profile, "the profile has left this server; resetting the machine");
        reset();
    }
    for profile in profiles.iter().filter(|profile| profile.service == OS_SERVICE) {
        let boot_lun = profile.vhbas.iter().find_map(|vhba| Some((vhba.adapter, vhba.boot_lun?)));
        let Some((adapter, lun)) = boot_lun else { continue };
        if let Some(vhba) = vhbas.get_mut(&AdapterId(adapter)) {
            vhba.mounted = true;
        }
        if let Some(assigned) = profile.name.parse::<Name>().ok().and_then(|name| plans.get_mut(&name)) {
            assigned.plan.add_root(adapter, lun);
        }
    }
}

/// A system that has shut down waits for the end of its release, so that the agent can acknowledge it.
fn has_left(stay: &Stay, profiles: &[AssignedProfile], is_running: bool) -> bool {
    let is_booted = |it: &&AssignedProfile| it.name == stay.profile.as_str() && it.bound_since == stay.bound_since;
    profiles.iter().find(is_booted).is_none_or(|profile| profile.releasing && is_running)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_resets_when_its_profile_has_left_or_leaves_a_running_system() {
        let stay = Stay { profile: "db".parse().unwrap(), bound_since: 7 };
        for (name, bound_since, releasing, is_running, has_ended) in [
            ("db", 7, false, true, false),
            ("db", 7, false, false, false),
            ("db", 7, true, false, false),
            ("db", 7, true, true, true),
            ("db", 9, false, true, true),
            ("web", 7, false, false, true),
        ] {
            let profile = AssignedProfile { name: name.to_owned(), bound_since, releasing, ..Default::default() };
            assert_eq!(has_left(&stay, std::slice::from_ref(&profile), is_running), has_ended, "{profile:?}");
        }
        assert!(has_left(&stay, &[], false));
    }
}
