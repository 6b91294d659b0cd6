use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_proto::domain::{Name, Revision};

use super::{AGENT_GRACE, Graces, RETRY, Releasing, WITHHOLD_AFTER};
use crate::Moment;
use crate::lease::{Grantor, grantor_wait};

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
    graces: BTreeMap<Name, Duration>,
    /// When the old server was first known to be confirmed off.
    server_off_since: Option<Moment>,
    /// The directors that have stopped since the release began. They stay fenced even with a new lease, because a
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
            graces: BTreeMap::new(),
            server_off_since: None,
            ended: BTreeSet::new(),
            proposed: None,
        }
    }

    /// Whether this is still the same release. After a change of server or revision, the profile may have moved away
    /// and back in changes that were applied together, so the reports collected so far no longer count.
    pub fn is_about(&self, releasing: &Releasing) -> bool {
        self.from == releasing.from && self.revision == releasing.revision
    }

    pub fn set_graces(&mut self, Graces { directors, server_is_off }: Graces, now: Moment) {
        self.graces = directors;
        self.server_off_since = server_is_off.then(|| self.server_off_since.unwrap_or(now));
    }

    pub fn on_acknowledged(&mut self, server: &Name, revision: Revision) {
        self.acknowledged |= *server == self.from && revision >= self.revision;
    }

    /// Whether the completion is to be proposed now.
    pub fn tick(&mut self, world: &World, leases: &Grantor, now: Moment) -> bool {
        let stopped = self.unfenced(world).filter(|director| now >= self.stopped_at(director, leases));
        let stopped: Vec<Name> = stopped.cloned().collect();
        self.ended.extend(stopped);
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
        let fenced = self.unfenced(world).map(|director| self.stopped_at(director, leases)).max();
        Some(fenced.unwrap_or(self.since).max(self.agent_deadline(world)))
    }

    pub fn withholds_from(&self, world: &World, director: &Name, now: Moment) -> bool {
        let in_the_way = !self.acknowledged && self.unfenced(world).any(|it| it == director);
        in_the_way && now >= self.since + WITHHOLD_AFTER
    }

    pub fn awaited_graces(&self, world: &World, leases: &Grantor) -> BTreeMap<Name, Moment> {
        let awaited = self.unfenced(world).filter(|director| !self.acknowledged && self.graces.contains_key(*director));
        awaited.map(|director| (director.clone(), self.stopped_at(director, leases))).collect()
    }

    /// When a director that gets no further quorum lease has certainly stopped serving the old server.
    fn stopped_at(&self, director: &Name, leases: &Grantor) -> Moment {
        let lease_end = leases.ends_at(director);
        let Some(grace) = self.graces.get(director) else { return lease_end };
        let grace_end = lease_end + grantor_wait(*grace);
        match self.server_off_since {
            Some(since) => leases.end_of_one_given(Some(since)).clamp(lease_end, grace_end),
            None => grace_end,
        }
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
