//! The server agent's decision logic: it tracks the adapters of this server and the home that each one follows.
//!
//! ```text
//!              assigned           a newer route, not yet confirmed by its home
//!   (absent) ────────▶ Following ─────────────────────────────────────────────▶ Pending
//!       ▲                │  ▲ ▲                                                    │
//!       │                │  │ │   the new home reports that it serves,              │
//!       │                │  │ └── or the old home has no path up,                ◀──┤
//!       │                │  └──── or FOLLOW_GRACE has passed                       │
//!       └────────────────┴─────────────────────────────────────────────────────────┘
//!           released, or no longer assigned
//! ```
//!
//! Each director sends the server's assignment when *it* has applied a change, so an update arrives several times, from
//! the new and the old home in any order. If the agent switches too early, the new home refuses its frames. If it
//! switches too late, the old home has already stopped. So the agent waits for the new home's own report, but at most
//! for the grace period.
//!
//! Guarantees:
//! * A newly bootstrapped cluster has its own epochs, so the agent refuses its assignments while it remembers an
//!   earlier cluster.
//! * The agent refuses an assignment older than the newest that it accepted, and an epoch older than the newest that it
//!   saw for that adapter. [`Memory`] keeps this true after a restart.
//! * A release is acknowledged only after its devices are removed and that is saved to disk ([`Effect::Persist`] comes
//!   in between). The acknowledgement may be lost, so it is repeated for every assignment that still requests the
//!   release.
//! * Traffic never waits for the disk: [`Effect::Persist`] is ordered after all switches.
//! * An adapter that gets its first home, or is left without a home, switches at once: there is nothing to wait for.
//! * A prepared adapter has no home. Its frames wait until the home of its next epoch reports, as after any other
//!   change.

mod adapter;

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_proto::domain::{AdapterId, Epoch, Name, Rail, Revision, UnixMillis};

use crate::Moment;
use adapter::{Followed, Paths, Told};

/// How long to wait for the new home's own report after the agent has learned of a new route. Directors apply a commit
/// within a few milliseconds of each other. Meanwhile, frames wait in their device. A home that is slower than this
/// refuses the frames that arrive too early.
pub const FOLLOW_GRACE: Duration = Duration::from_millis(45);

/// The profiles and adapters of this server, according to one director.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assignment {
    /// The director that sent the assignment.
    pub from: Name,
    /// When its cluster was bootstrapped, or 0 if that was not recorded.
    pub founded: UnixMillis,
    /// The revision that the director had applied when it sent the assignment.
    pub revision: Revision,
    pub profiles: Vec<AssignedProfile>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignedProfile {
    pub profile: Name,
    /// The profile's own revision, for the acknowledgement.
    pub revision: Revision,
    pub phase: Phase,
    pub adapters: Vec<AssignedAdapter>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Active,
    /// The agent must remove the profile's devices and acknowledge the release.
    Releasing,
    /// This server is the target of a live move: create the devices, and follow no home.
    Prepared,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignedAdapter {
    pub adapter: AdapterId,
    pub route: Route,
    pub successors: Vec<Name>,
    /// Whether the sender is the route's home, and its datapath already serves the adapter in the route's epoch.
    pub carrying: bool,
}

/// Where an adapter's traffic goes. While there is no home, the traffic is not forwarded.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Route {
    pub home: Option<Name>,
    pub epoch: Epoch,
}

/// The state that must survive a restart of the agent. Its size is bounded by that of one assignment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Memory {
    /// The bootstrap time of the cluster that the agent follows, or 0 if unknown.
    pub founded: UnixMillis,
    pub revision: Revision,
    /// The highest epoch seen for each adapter in the last accepted assignment.
    pub epochs: BTreeMap<AdapterId, Epoch>,
}

impl Memory {
    /// The bootstrap time of the only cluster that the agent accepts, or 0 if it accepts any cluster.
    pub fn bound_to(&self) -> UnixMillis {
        if self.epochs.is_empty() { 0 } else { self.founded }
    }

    fn admits(&mut self, founded: UnixMillis) -> bool {
        if founded == 0 || founded == self.founded {
            return true;
        }
        if self.founded == 0 {
            self.founded = founded;
            return true;
        }
        let free = self.bound_to() == 0;
        if free {
            *self = Self { founded, ..Self::default() };
        }
        free
    }
}

/// An action for the caller. Effects must be executed in the order in which they are returned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    Switch {
        adapter: AdapterId,
        route: Route,
    },
    Remove {
        adapter: AdapterId,
    },
    Create {
        adapter: AdapterId,
        route: Route,
    },
    /// Write [`Agent::memory`] to disk. Only the acknowledgements that follow must wait for the write.
    Persist,
    AcknowledgeRelease {
        profile: Name,
        revision: Revision,
    },
    /// The agent refused an assignment, or a part of it. The caller only counts and logs this.
    Refuse(Refusal),
}

impl Effect {
    /// The effect's position in the execution order: switch traffic, remove devices, create devices (which may reuse
    /// the removed devices' names), write to disk, and finally acknowledge, which depends on that write.
    fn rank(&self) -> u8 {
        match self {
            Self::Switch { .. } => 0,
            Self::Remove { .. } => 1,
            Self::Create { .. } => 2,
            Self::Persist => 3,
            Self::AcknowledgeRelease { .. } | Self::Refuse(_) => 4,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("director {from} belongs to a different cluster with the same name")]
    OtherCluster { from: Name },
    /// This is normal, because directors apply commits at different speeds.
    #[error("director {from} sent an assignment of revision {revision}, but revision {newest} was already accepted")]
    OldRevision { from: Name, revision: Revision, newest: Revision },
    /// Happens only if the cluster's state was rolled back.
    #[error("director {from} sent stale epoch {epoch} for adapter {adapter}; the latest epoch is {newest}")]
    OldEpoch { from: Name, adapter: AdapterId, epoch: Epoch, newest: Epoch },
    /// Happens only if two directors disagree about the committed state.
    #[error("director {from} sent a conflicting home for adapter {adapter} in epoch {epoch}")]
    Conflict { from: Name, adapter: AdapterId, epoch: Epoch },
}

#[derive(Clone, Debug, Hash)]
pub struct Agent {
    memory: Memory,
    adapters: BTreeMap<AdapterId, Followed>,
    paths: Paths,
}

impl Agent {
    pub fn new(memory: Memory) -> Self {
        Self { memory, adapters: BTreeMap::new(), paths: Paths::default() }
    }

    /// Handles an assignment from a director. From an outdated assignment, only the sender's report of the adapters
    /// that it serves is used.
    pub fn on_assignment(&mut self, assignment: &Assignment, now: Moment) -> Vec<Effect> {
        let Assignment { from, founded, revision, profiles } = assignment;
        let known = self.memory.founded;
        if !self.memory.admits(*founded) {
            return vec![Effect::Refuse(Refusal::OtherCluster { from: from.clone() })];
        }
        let mut effects = Vec::new();
        let mut persist = self.memory.founded != known;
        if *revision < self.memory.revision {
            let (revision, newest) = (*revision, self.memory.revision);
            effects.push(Effect::Refuse(Refusal::OldRevision { from: from.clone(), revision, newest }));
        } else {
            persist |= self.accept(assignment, now, &mut effects);
        }
        effects.extend(persist.then_some(Effect::Persist));
        let carried = profiles.iter().flat_map(|it| &it.adapters).filter(|it| it.carrying);
        for it in carried.filter(|it| it.route.home.as_ref() == Some(from)) {
            let route = self.adapters.get_mut(&it.adapter).and_then(|followed| followed.on_serving(&it.route));
            effects.extend(route.map(|route| Effect::Switch { adapter: it.adapter, route }));
        }
        effects.sort_by_key(Effect::rank);
        effects
    }

    /// A path between this server and a director changed.
    pub fn on_path(&mut self, director: &Name, rail: Rail, up: bool, now: Moment) -> Vec<Effect> {
        self.paths.set(director, rail, up);
        self.tick(now)
    }

    /// Switches the adapters whose grace period has ended, or whose old home has become unreachable.
    pub fn tick(&mut self, now: Moment) -> Vec<Effect> {
        let mut effects = Vec::new();
        for (&adapter, followed) in &mut self.adapters {
            effects.extend(followed.on_time(&self.paths, now).map(|route| Effect::Switch { adapter, route }));
        }
        effects
    }

    /// When to call `tick` next, unless another event arrives first.
    pub fn next_deadline(&self) -> Option<Moment> {
        self.adapters.values().filter_map(Followed::deadline).min()
    }

    /// The datapath's complete table: every adapter that has a device on this server, with its current route.
    pub fn routes(&self) -> impl Iterator<Item = (AdapterId, &Route)> {
        self.adapters.iter().map(|(&adapter, followed)| (adapter, followed.route()))
    }

    /// Like [`Self::routes`], but with each adapter's newest known route, even if it is still pending. This is for
    /// traffic that may go to a new home at once, because the home refuses whatever arrives too early.
    pub fn newest_routes(&self) -> impl Iterator<Item = (AdapterId, &Route)> {
        self.adapters.iter().map(|(&adapter, followed)| (adapter, followed.newest()))
    }

    /// The adapters whose route is outdated and whose new home has not reported yet. Both homes would refuse their
    /// frames, so the frames should wait in the devices. Prepared adapters wait too.
    pub fn waiting(&self) -> impl Iterator<Item = AdapterId> {
        self.adapters.iter().filter(|(_, followed)| followed.waits()).map(|(&adapter, _)| adapter)
    }

    /// The successors in an adapter's current route, best first: the directors that it may switch to if its home fails.
    pub fn successors(&self, adapter: AdapterId) -> &[Name] {
        self.adapters.get(&adapter).map_or(&[], Followed::successors)
    }

    pub fn memory(&self) -> &Memory {
        &self.memory
    }

    /// Returns whether the memory must be written to disk.
    fn accept(&mut self, assignment: &Assignment, now: Moment, effects: &mut Vec<Effect>) -> bool {
        let in_phase = |phase| assignment.profiles.iter().filter(move |it| it.phase == phase);
        let prepared: Vec<_> = in_phase(Phase::Prepared).flat_map(|it| &it.adapters).map(without_home).collect();
        let wanted: BTreeMap<AdapterId, &AssignedAdapter> =
            in_phase(Phase::Active).flat_map(|it| &it.adapters).chain(&prepared).map(|it| (it.adapter, it)).collect();
        let gone = self.adapters.extract_if(.., |adapter, _| !wanted.contains_key(adapter));
        effects.extend(gone.map(|(adapter, _)| Effect::Remove { adapter }));
        effects.extend(wanted.into_values().filter_map(|it| self.follow(&assignment.from, it, now)));
        for it in &prepared {
            self.adapters.entry(it.adapter).and_modify(Followed::prepare);
        }
        for it in in_phase(Phase::Releasing) {
            effects.push(Effect::AcknowledgeRelease { profile: it.profile.clone(), revision: it.revision });
        }
        let changed = self.remember(assignment.revision, &assignment.profiles);
        changed || in_phase(Phase::Releasing).count() > 0
    }

    fn follow(&mut self, from: &Name, told: &AssignedAdapter, now: Moment) -> Option<Effect> {
        let &AssignedAdapter { adapter, ref route, ref successors, carrying: _ } = told;
        let (epoch, newest) = (route.epoch, self.memory.epochs.get(&adapter).copied().unwrap_or_default());
        if epoch < newest {
            return Some(Effect::Refuse(Refusal::OldEpoch { from: from.clone(), adapter, epoch, newest }));
        }
        let Some(followed) = self.adapters.get_mut(&adapter) else {
            self.adapters.insert(adapter, Followed::new(route.clone(), successors.clone()));
            return Some(Effect::Create { adapter, route: route.clone() });
        };
        match followed.on_told(route, successors, &self.paths, now) {
            Told::Known => None,
            Told::Switch(route) => Some(Effect::Switch { adapter, route }),
            Told::Conflict => Some(Effect::Refuse(Refusal::Conflict { from: from.clone(), adapter, epoch })),
        }
    }

    /// Records the highest epoch of each assigned adapter, and forgets all other adapters: the revision check protects
    /// those from outdated assignments. Returns whether the epochs changed; a new revision alone is not worth a write.
    fn remember(&mut self, revision: Revision, profiles: &[AssignedProfile]) -> bool {
        let named = profiles.iter().flat_map(|it| &it.adapters);
        let before = std::mem::take(&mut self.memory.epochs);
        let newest =
            |it: &AssignedAdapter| before.get(&it.adapter).map_or(it.route.epoch, |&old| old.max(it.route.epoch));
        self.memory.epochs = named.map(|it| (it.adapter, newest(it))).collect();
        self.memory.revision = revision;
        self.memory.epochs != before
    }
}

fn without_home(told: &AssignedAdapter) -> AssignedAdapter {
    let route = Route { home: None, epoch: told.route.epoch };
    AssignedAdapter { adapter: told.adapter, route, successors: Vec::new(), carrying: false }
}

#[cfg(test)]
mod tests;
