//! Each volume has at most one user, which knows it, and a volume with a user is never deleted.

use std::collections::BTreeSet;

use crate::state::State;

pub(super) fn check(state: &State) -> Vec<String> {
    let mut violations = Vec::new();
    let mut used = BTreeSet::new();
    for profile in state.profiles().values().map(|stored| &stored.value) {
        for (name, ..) in profile.storage.references() {
            if !used.insert(name) || state.volumes().get(name).is_none_or(|volume| volume.is_doomed) {
                violations.push(format!("volume {name} of {} is used twice, is unknown or is doomed", profile.name));
            }
        }
        for (name, mount) in profile.application.mounts.iter().filter(|(_, mount)| mount.size.is_some()) {
            let volume = profile.storage.volumes.get(name).and_then(|it| state.volumes().get(&it.volume));
            if volume.is_none_or(|it| Some(it.wanted_bytes) != mount.size || it.lun() != profile.lun_of(name, mount)) {
                violations.push(format!("mount {name} of {} differs from its volume", profile.name));
            }
        }
    }
    for (name, volume) in state.volumes() {
        if !state.sans().contains_key(&volume.san) || volume.wanted_initiator.is_some() && !used.contains(name) {
            violations.push(format!("volume {name} has no SAN, or is mapped for no profile"));
        }
    }
    violations
}
