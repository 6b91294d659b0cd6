//! Invariant: no server exceeds its capacity or has two devices of one name, counting profiles on their way to it.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{BindingPhase, Name};

use crate::state::State;
use crate::state::index::occupied;

pub(super) fn check(state: &State) -> Vec<String> {
    let mut problems = Vec::new();
    let mut used: BTreeMap<&Name, usize> = BTreeMap::new();
    let mut devices: BTreeSet<(&Name, Name)> = BTreeSet::new();
    for profile in state.profiles().values().map(|versioned| &versioned.value) {
        for server in occupied(profile) {
            *used.entry(server).or_default() += profile.vnics.len() + profile.vhbas.len();
            let clash = profile.devices().find(|name| !devices.insert((server, name.clone())));
            problems.extend(clash.map(|name| format!("{server} has two devices {name}")));
        }
        let Some(binding) = &profile.binding else { continue };
        // A release may end on the same server, after its machine was replaced.
        if binding.target() == Some(&binding.server) && binding.phase == BindingPhase::Active {
            problems.push(format!("{} moves to the server that it is on", profile.name));
        }
        if binding.stopping_since().is_some() && profile.unfinished_move().is_none() {
            problems.push(format!("{} is being stopped without a move", profile.name));
        }
        if let Some(prepared) = &binding.prepared
            && (binding.pending.is_some() || binding.target() != Some(&prepared.server) || !profile.application.vm)
        {
            problems.push(format!("{} is prepared on {} without a live move there", profile.name, prepared.server));
        }
        if binding.pending.is_some() && binding.phase != BindingPhase::Active {
            problems.push(format!("{} has a pending release and one in progress", profile.name));
        }
    }
    for (server, used) in used {
        let room = state.servers().get(server).map_or(0, |server| server.value.max_adapters as usize);
        if used > room {
            problems.push(format!("{server} has {used} adapters and room for {room}"));
        }
    }
    problems
}
