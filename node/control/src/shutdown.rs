//! What the cluster does when machines shut down. [`twinrail_failover::shutdown`] decides how long they wait.

use std::collections::BTreeSet;

use twinrail_failover::spares::{Agents, Offer, is_protected};
use twinrail_failover::{Health, permit};
use twinrail_proto::domain::{BindingPhase, Name, Profile, UnixMillis};
use twinrail_raft_store::state::{MoveStep, Operation, State};

use crate::moves::table::Stage;
use crate::what_if::{Fate, Machines, ProfileForecast, stranded, what_if};
use crate::{Quorum, World};

/// Shutdowns that follow each other within this time, while the first server stays off, are those of a whole site.
const SITE_SHUTS_DOWN_WITHIN: UnixMillis = 30 * 60 * 1_000;

/// Whether the quorum, or the last possible home of an adapter, would go with these directors.
pub fn are_needed(state: &State, mut world: World, quorum: &Quorum, leaving: &BTreeSet<Name>) -> bool {
    world.health.extend(leaving.iter().map(|director| (director.clone(), Health::Failed)));
    !quorum.without(leaving).exists() || !stranded(state, &world).is_empty()
}

/// The profiles that lose their disks with these directors, and must stop before. The I/O of a service can outlast a
/// reboot, but its permit cannot.
pub fn doomed(
    state: &State,
    world: World,
    quorum: &Quorum,
    agents: Agents,
    leaving: &BTreeSet<Name>,
    powers_off: bool,
) -> BTreeSet<Name> {
    if !are_needed(state, world.clone(), quorum, leaving) {
        return BTreeSet::new();
    }
    let forecast =
        what_if(state, world, quorum, agents, Machines { directors: leaving.clone(), ..Machines::default() });
    let has_quorum = forecast.quorum.exists();
    let stopping = forecast.profiles.iter().filter(|entry| entry.fate == Fate::Stops && !entry.involves_preemption());
    let stopping = stopping.map(|entry| entry.profile);
    let is_doomed =
        |profile: &&Profile| !profile.vhbas.is_empty() && (powers_off || !has_quorum && permit::is_needed(profile));
    stopping.filter(is_doomed).map(|profile| profile.name.clone()).collect()
}

/// What the leader knows when a server shuts down.
pub struct Scene<'a> {
    pub world: World,
    pub quorum: &'a Quorum,
    /// The servers that keep running.
    pub agents: &'a Agents,
    /// All machines that are shutting down.
    pub leaving: Machines,
    pub now: UnixMillis,
}

/// The moves that a takeover would make after the loss of all leaving machines, for the profiles of these servers.
pub fn handovers(state: &State, scene: Scene<'_>, servers: &BTreeSet<Name>) -> Vec<Operation> {
    let Scene { world, quorum, agents, leaving, now } = scene;
    let mut running = agents.clone();
    running.extend(leaving.servers.iter().map(|server| (server.clone(), Offer::default())));
    let hand_over = |ProfileForecast { profile, fate, .. }: ProfileForecast<'_>| {
        let (Fate::Moves(spare) | Fate::Waits(spare)) = fate else { return None };
        let binding = profile.binding.as_ref().filter(|binding| binding.phase == BindingPhase::Active)?;
        let is_free = is_protected(profile) && Stage::of(profile).is_none() && !is_chased(profile, agents, now);
        // The operating system of a diskless server reboots with its profile.
        (is_free && !profile.boots() && servers.contains(&binding.server)).then(|| Operation::AdvanceMove {
            profile: profile.name.clone(),
            step: MoveStep::HandOver { spare },
            if_match: Some(state.profiles()[&profile.name].modified),
        })
    };
    let forecast = state.cluster_stop().is_none().then(|| what_if(state, world, quorum, running, leaving));
    // A reboot is no reason to undeploy another profile.
    let entries = forecast.into_iter().flat_map(|forecast| forecast.profiles);
    entries.filter(|entry| !entry.involves_preemption()).filter_map(hand_over).collect()
}

/// Whether the profile has just come from another server that shut down, and is still off.
fn is_chased(profile: &Profile, agents: &Agents, now: UnixMillis) -> bool {
    profile.last_move.as_deref().is_some_and(|record| {
        record.is_handover() && !agents.contains_key(&record.from) && now < record.began + SITE_SHUTS_DOWN_WITHIN
    })
}

#[cfg(test)]
mod tests;
