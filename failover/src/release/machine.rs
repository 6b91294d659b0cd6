use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{Name, Revision};

use super::{AGENT_GRACE, RETRY, Releasing, WITHHOLD_AFTER};
use crate::Moment;
use crate::lease::Grantor;

/// The inputs that all releases share.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct World {
    /// All directors of the cluster, because any of them may have been serving any adapter a moment ago.
    pub carriers: BTreeSet<Name>,
    /// The revision that each director's datapath is known to have applied.
    pub applied: BTreeMap<Name, Revision>,
    /// Servers whose agent is attached.
    pub attached: BTreeSet<Name>,
}

/// The progress of one profile's release.
#[derive(Clone, Debug, Hash)]
pub(super) struct Machine {
    pub from: Name,
    /// The profile's revision. Directors' tables and agents' acknowledgements count only from this revision on.
    pub revision: Revision,
    since: Moment,
    pub acknowledged: bool,
    /// The directors whose lease has ended since the release began. They stay fenced even with a new lease, because a
    /// returning director must apply all earlier commits before it serves again.
    ended: BTreeSet<Name>,
    proposed: Option<Moment>,
}

impl Machine {
    pub fn new(releasing: &Releasing, now: Moment) -> Self {
        Self {
            from: releasing.from.clone(),
            revision: releasing.revision,
            since: now,
            acknowledged: false,
            ended: BTreeSet::new(),
            proposed: None,
        }
    }

    /// Whether this is still the same release. After a change of server or revision, the profile may have moved away
    /// and back in changes that were applied together, so the reports collected so far no longer count.
    pub fn is_about(&self, releasing: &Releasing) -> bool {
        self.from == releasing.from && self.revision == releasing.revision
    }

    pub fn on_acknowledged(&mut self, server: &Name, revision: Revision) {
        self.acknowledged |= *server == self.from && revision >= self.revision;
    }

    /// Whether the completion is to be proposed now.
    pub fn tick(&mut self, world: &World, leases: &Grantor, now: Moment) -> bool {
        let unfenced: Vec<Name> = self.unfenced(world).cloned().collect();
        self.ended.extend(unfenced.into_iter().filter(|it| leases.certainly_ended(it, now).is_ok()));
        let due = self.proposed.is_none_or(|at| now >= at + RETRY) && self.has_let_go(world, now);
        if due {
            self.proposed = Some(now);
        }
        due
    }

    pub fn deadline(&self, world: &World, leases: &Grantor) -> Option<Moment> {
        if let Some(proposed) = self.proposed {
            return Some(proposed + RETRY);
        }
        if self.acknowledged {
            return Some(self.since);
        }
        let fenced = self.unfenced(world).map(|it| leases.ends_at(it)).max();
        Some(fenced.unwrap_or(self.since).max(self.agent_deadline(world)))
    }

    pub fn withholds_from(&self, world: &World, director: &Name, now: Moment) -> bool {
        let in_the_way = !self.acknowledged && self.unfenced(world).any(|it| it == director);
        in_the_way && now >= self.since + WITHHOLD_AFTER
    }

    fn has_let_go(&self, world: &World, now: Moment) -> bool {
        let fenced = || self.unfenced(world).next().is_none();
        self.acknowledged || (fenced() && now >= self.agent_deadline(world))
    }

    fn agent_deadline(&self, world: &World) -> Moment {
        if world.attached.contains(&self.from) { self.since + AGENT_GRACE } else { self.since }
    }

    /// The directors that may still be serving the old server.
    fn unfenced<'a>(&'a self, world: &'a World) -> impl Iterator<Item = &'a Name> {
        let applied = |it: &Name| world.applied.get(it).is_some_and(|&revision| revision >= self.revision);
        world.carriers.iter().filter(move |it| !applied(it) && !self.ended.contains(*it))
    }
}
