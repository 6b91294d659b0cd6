//! Which profiles are undeployed to make room for a takeover, when nothing else fits.
//!
//! Only a profile of a lower priority is stopped, and only if the takeover then fits. The takeover waits until it has left.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use twinrail_proto::domain::{BindingPhase, MoveState, Name, Priority, Profile};

use super::host::{Host, memory_of, priority_of, server_of};

/// For each profile, the highest priority among the deployed profiles that start after it.
#[derive(Debug, Default)]
pub(super) struct Needs<'a>(BTreeMap<&'a Name, Priority>);

impl<'a> Needs<'a> {
    pub fn add(&mut self, dependent: &'a Profile) {
        for name in &dependent.application.settings.after {
            let highest = self.0.entry(name).or_insert(Priority::Low);
            *highest = priority_of(dependent).min(*highest);
        }
    }

    /// The profiles that must leave the host for this one, of which none is superfluous. `None`: that does not help.
    pub fn victims(&self, host: &Host<'a>, profile: &'a Profile) -> Option<Vec<&'a Profile>> {
        let is_candidate = |other: &&Profile| {
            let importance = self.0.get(&other.name).map_or(priority_of(other), |need| priority_of(other).min(*need));
            importance > priority_of(profile) && server_of(other) == Some(&host.server.name) && can_leave(other)
        };
        let mut victims: Vec<&Profile> = host.occupants.iter().copied().filter(is_candidate).collect();
        if victims.is_empty() {
            return None;
        }
        let mut rest = host.clone();
        rest.occupants.retain(|other| !is_candidate(other));
        rest.check_by_role(profile).ok()?;
        // Those that come first are spared if possible.
        victims.sort_by_key(|other| (is_going(other), priority_of(other), memory_of(other)));
        victims.retain(|other| {
            rest.occupants.push(other);
            let is_in_the_way = rest.check_by_role(profile).is_err();
            rest.occupants.pop_if(|_| is_in_the_way);
            is_in_the_way
        });
        Some(victims)
    }
}

/// The lowest value is the best: the least important profiles, and then the fewest.
pub(super) fn harm(victims: &[&Profile]) -> impl Ord + use<> {
    let running = || victims.iter().filter(|victim| !is_going(victim));
    (running().map(|victim| Reverse(priority_of(victim))).max(), running().count())
}

/// Whether the profile is being stopped or released already.
pub fn is_going(profile: &Profile) -> bool {
    let mut binding = profile.binding.iter();
    binding.any(|binding| binding.phase != BindingPhase::Active || binding.stopping_since().is_some())
}

/// An application that could not be stopped the last time would only be interrupted again and again.
fn can_leave(profile: &Profile) -> bool {
    let last = profile.last_move.as_deref();
    let has_refused = last.is_some_and(|record| record.is_preemption() && record.state == MoveState::Failed);
    let is_moving = profile.unfinished_move().is_some() || profile.binding.iter().any(|binding| binding.is_leaving());
    // Nothing stops a guest that an operator has started.
    let is_unmanaged = profile.application.vm && profile.application.service.is_none();
    is_going(profile) || !(has_refused || is_moving || is_unmanaged || profile.application.settings.maintenance)
}
