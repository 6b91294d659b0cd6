//! The order of a rolling reboot, and where the profiles go meanwhile.
//!
//! Each move restarts an application, so a profile should move once, to a machine that needs no reboot any more. Machines
//! with few profiles therefore go first. A profile stays on its target if that and its own server are shared spares. Any
//! other server has a role that the profile would take away, so the profile moves back.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_failover::spares::{Agents, Decision, is_protected};
use twinrail_proto::domain::{Binding, Name, Profile, Reboot, RollMachine};
use twinrail_raft_store::state::State;

use crate::Outline;
use crate::moves::table::Stage;

#[derive(Clone, Debug, PartialEq)]
pub enum Fate {
    Moves {
        to: Name,
        returns: bool,
    },
    /// It has no application that could run elsewhere.
    Stays,
    /// Why it cannot move.
    Stuck(String),
}

/// By profile.
pub type Evacuation = BTreeMap<Name, Fate>;

/// How far a reboot has come.
#[derive(Clone, Copy)]
pub struct Position<'a> {
    /// Begins with the current machine.
    pub remaining: &'a [RollMachine],
    pub rebooted: &'a BTreeSet<Name>,
}

pub fn sort(state: &State, machines: &mut [RollMachine], leader: Option<&Name>) {
    machines.sort_by_cached_key(|machine| {
        let profiles = machine.server().map_or(0, |server| state.profiles_on(server).count());
        (profiles, machine.director().is_some_and(|director| Some(director) == leader))
    });
}

/// What happens to the profiles of each remaining machine, if nothing else changes.
pub fn forecast(state: &State, agents: &Agents, remaining: &[RollMachine], so_far: Reboot) -> Vec<Evacuation> {
    let Reboot { mut rebooted, mut returning, .. } = so_far;
    let mut moved = BTreeMap::<Name, Profile>::new();
    let visit = |index: usize| {
        let position = Position { remaining: &remaining[index..], rebooted: &rebooted };
        let evacuation = plan(state, &Outline::of(state).with_profiles(moved.values()), agents, position);
        let server = remaining[index].server();
        let returned = std::mem::take(&mut returning).into_iter().filter_map(|name| Some((name, server?)));
        let left = evacuation.iter().filter_map(|(name, fate)| match fate {
            Fate::Moves { to, returns: false } => Some((name.clone(), to)),
            _ => None,
        });
        for (name, to) in returned.chain(left) {
            let Some(stored) = state.profiles().get(&name) else { continue };
            let profile = moved.entry(name).or_insert_with(|| stored.value.clone());
            let arrive = |binding: Binding| Binding { claims: binding.claims, ..Binding::active(to.clone(), None) };
            profile.binding = profile.binding.take().map(arrive);
        }
        rebooted.extend(server.cloned());
        evacuation
    };
    (0..remaining.len()).map(visit).collect()
}

/// What happens to the profiles of the current machine.
pub fn evacuation(state: &State, agents: &Agents, position: Position<'_>) -> Evacuation {
    plan(state, &Outline::of(state), agents, position)
}

fn plan(state: &State, outline: &Outline<'_>, agents: &Agents, position: Position<'_>) -> Evacuation {
    let Some(server) = position.remaining.first().and_then(RollMachine::server) else { return Evacuation::new() };
    let (mut evacuation, mut movable) = (Evacuation::new(), Vec::new());
    for profile in outline.profiles_on(server) {
        match fixed_fate(profile) {
            Some(fate) => _ = evacuation.insert(profile.name.clone(), fate),
            None => movable.push(profile),
        }
    }
    if movable.is_empty() {
        return evacuation;
    }
    let is_shared = |name: &Name| state.servers().get(name).is_some_and(|stored| stored.value.shared_spare);
    let decide = |agents: &Agents| -> Evacuation {
        let fate = |Decision { profile, target, .. }: Decision<'_>| {
            let moves = |to: &Name| Fate::Moves { to: to.clone(), returns: !is_shared(server) || !is_shared(to) };
            (profile.name.clone(), target.map_or_else(|problem| Fate::Stuck(problem.text), moves))
        };
        outline.fleet(agents).evacuate(&movable, None).into_iter().map(fate).collect()
    };
    let all = without_digests(agents, position.rebooted);
    let waiting: BTreeSet<&Name> = position.remaining.iter().filter_map(RollMachine::server).collect();
    let mut lasting = all.clone();
    lasting.retain(|name, _| is_shared(name) && !waiting.contains(name));
    let once = Some(decide(&lasting)).filter(|plan| plan.values().all(|fate| matches!(fate, Fate::Moves { .. })));
    evacuation.extend(once.unwrap_or_else(|| decide(&all)));
    evacuation
}

/// `None`: the profile moves if a spare can take it.
fn fixed_fate(profile: &Profile) -> Option<Fate> {
    let stuck = |cause: &str| Some(Fate::Stuck(cause.to_owned()));
    if profile.application.settings.maintenance {
        stuck("it is in maintenance")
    } else if Stage::of(profile).is_some() || profile.binding.as_ref().is_some_and(Binding::is_leaving) {
        stuck("its last move has not ended")
    } else if profile.application.service.is_some() || is_protected(profile) {
        None
    } else if profile.application.vm {
        stuck("its virtual machine moves only with `twinrail profile move --live`")
    } else {
        Some(Fate::Stays)
    }
}

/// A hook may have upgraded an application's files. That difference is intended.
fn without_digests(agents: &Agents, rebooted: &BTreeSet<Name>) -> Agents {
    let mut agents = agents.clone();
    let patched = agents.iter_mut().filter(|(server, _)| rebooted.contains(*server));
    patched.flat_map(|(_, offer)| offer.applications.values_mut()).for_each(|defined| defined.digests.clear());
    agents
}

#[cfg(test)]
mod tests;
