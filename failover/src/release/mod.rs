//! The planned move of a profile between servers. The leader decides when the old server has released it.
//!
//! ```text
//!   ReleaseProfile committed            let go                       CompleteRelease committed
//!   ───────────────────────▶ Waiting ─────────────▶ Completing ───────────────────────▶ (gone)
//!                               │                     │    ▲
//!                               │                     └────┘ not committed within RETRY: proposed again
//!                               └─▶ WITHHOLD_AFTER: directors that are not fenced get no new lease
//!
//!   let go  =  the old server's agent has acknowledged
//!           or every director is fenced, and the agent is detached or had AGENT_GRACE to acknowledge
//!   fenced  =  the director's datapath has applied this release, or it has certainly stopped
//!   stopped =  its lease has ended, and so has its grace or the last lease from a server that is confirmed off
//! ```
//!
//! Guarantees (safety rule "Release before activation"):
//! * The new server is never activated while the old one may still send or receive: either the old server's agent has
//!   removed the devices, or no director serves them any more.
//! * *Every* director counts, not only the current homes. A home that has just failed may merely be cut off from the
//!   leader, and still be serving under its lease. Its adapters have a new home, but the old server still uses the old
//!   one.
//! * A director that is reachable but does not apply the release does not block the move for ever: after
//!   [`WITHHOLD_AFTER`] the leader grants it no further lease ([`Releases::withholds_from`]), which then certainly
//!   ends.
//! * Late acknowledgements have no effect: they name a revision, and one from before this release is too low. If the
//!   profile changes during the release (another target), the release starts again, and agents and directors report
//!   again.
//!
//! A new leader starts empty and collects everything again: [`Releases::sync`] from the state, revisions from the
//! directors, acknowledgements from the agents (they acknowledge every assignment that requests a release).

mod machine;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_proto::domain::{BindingPhase, Name, Profile, Revision};

use crate::Moment;
use crate::lease::Grantor;
use machine::{Machine, World};

/// How long an attached agent has to acknowledge, once all directors have stopped. Removing its devices takes
/// milliseconds. After this time the move continues anyway, since the devices are already disconnected.
pub const AGENT_GRACE: Duration = Duration::from_secs(1);

/// How long a director may take to apply a release before it is refused further leases. A healthy director needs
/// milliseconds, and one with a stalled disk some tens of milliseconds.
pub const WITHHOLD_AFTER: Duration = Duration::from_secs(1);

/// How long a proposed completion may take before it is proposed again. A commit takes milliseconds; one that was lost
/// with an election would otherwise leave the profile without a server.
pub const RETRY: Duration = Duration::from_millis(200);

/// A profile that is being released, according to the replicated state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Releasing {
    pub profile: Name,
    /// The server that releases the profile.
    pub from: Name,
    /// The revision of the profile.
    pub revision: Revision,
}

impl Releasing {
    /// `None` if the profile is not being released.
    pub fn of_profile(profile: &Profile, revision: Revision) -> Option<Self> {
        let binding = profile.binding.as_ref()?;
        let is_releasing = matches!(binding.phase, BindingPhase::Releasing { .. });
        is_releasing.then(|| Self { profile: profile.name.clone(), from: binding.server.clone(), revision })
    }
}

/// What may let directors serve a releasing profile after their quorum leases have ended: see [`crate::grace`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Graces {
    /// The longest grace that each director may be using. A director without a grace is omitted.
    pub directors: BTreeMap<Name, Duration>,
    /// An operator has confirmed that the old server is off, so it gives no further server lease.
    pub server_is_off: bool,
}

/// The server to which a releasing profile moves. `None` if it is being undeployed, or is not being released.
pub fn target(profile: &Profile) -> Option<&Name> {
    match &profile.binding.as_ref()?.phase {
        BindingPhase::Releasing { to } => to.as_ref(),
        BindingPhase::Active => None,
    }
}

/// A result to commit: the server has released the profile.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Complete {
    pub profile: Name,
    pub from: Name,
    /// The profile's revision on which this decision is based.
    pub revision: Revision,
}

#[derive(Clone, Debug, Default, Hash)]
pub struct Releases {
    machines: BTreeMap<Name, Machine>,
    world: World,
}

impl Releases {
    /// Updates the releasing profiles and the directors from the replicated state. Call this after every applied change
    /// to either. `carriers` must list all directors, whatever their role, because a role may just have changed.
    /// Releases do not wait for unlisted directors, so a director must not leave the state before its lease has
    /// certainly ended.
    pub fn sync(&mut self, releasing: Vec<Releasing>, carriers: BTreeSet<Name>, now: Moment) {
        let mut before = std::mem::take(&mut self.machines);
        self.world.applied.retain(|it, _| carriers.contains(it));
        self.world.carriers = carriers;
        for it in releasing {
            let known = before.remove(&it.profile).filter(|known| known.is_about(&it));
            let machine = known.unwrap_or_else(|| Machine::new(&it, now));
            self.machines.insert(it.profile, machine);
        }
    }

    /// Sets the graces of a release. Call this after each [`Self::sync`], and before [`Self::tick`].
    pub fn set_graces(&mut self, profile: &Name, graces: Graces, now: Moment) {
        if let Some(machine) = self.machines.get_mut(profile) {
            machine.set_graces(graces, now);
        }
    }

    /// The directors whose grace delays a release, each with the time at which it has certainly stopped.
    pub fn awaited_graces(&self, profile: &Name, leases: &Grantor) -> BTreeMap<Name, Moment> {
        self.machines.get(profile).map(|machine| machine.awaited_graces(&self.world, leases)).unwrap_or_default()
    }

    /// Records whether a server's agent is attached.
    pub fn on_agent(&mut self, server: &Name, attached: bool) {
        if attached {
            self.world.attached.insert(server.clone());
        } else {
            self.world.attached.remove(server);
        }
    }

    /// Records that a server's agent has removed the profile's devices, as requested by an assignment with this profile
    /// revision. This is ignored if [`Self::sync`] has not reported the release yet. That is harmless: the agent
    /// acknowledges again at its next assignment, or the directors' reports complete the release.
    pub fn on_acknowledged(&mut self, profile: &Name, server: &Name, revision: Revision) {
        if let Some(machine) = self.machines.get_mut(profile) {
            machine.on_acknowledged(server, revision);
        }
    }

    /// Records that a director's *datapath* uses the tables of this revision. Unknown directors are ignored.
    pub fn on_applied(&mut self, director: &Name, revision: Revision) {
        if self.world.carriers.contains(director) {
            let applied = self.world.applied.entry(director.clone()).or_default();
            *applied = revision.max(*applied);
        }
    }

    /// The completions to propose now.
    pub fn tick(&mut self, leases: &Grantor, now: Moment) -> Vec<Complete> {
        let mut completions = Vec::new();
        for (profile, machine) in &mut self.machines {
            if machine.tick(&self.world, leases, now) {
                let (from, revision) = (machine.from.clone(), machine.revision);
                completions.push(Complete { profile: profile.clone(), from, revision });
            }
        }
        completions
    }

    /// Whether the old server's agent has acknowledged the release of this profile.
    pub fn is_acknowledged(&self, profile: &Name) -> bool {
        self.machines.get(profile).is_some_and(|machine| machine.acknowledged)
    }

    /// When to call `tick` next, unless a report arrives first.
    pub fn next_deadline(&self, leases: &Grantor) -> Option<Moment> {
        self.machines.values().filter_map(|it| it.deadline(&self.world, leases)).min()
    }

    /// Whether to refuse this director a lease, because it has blocked a release for too long.
    pub fn withholds_from(&self, director: &Name, now: Moment) -> bool {
        self.machines.values().any(|it| it.withholds_from(&self.world, director, now))
    }
}

#[cfg(test)]
mod tests;
