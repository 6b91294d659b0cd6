//! The liveness of other directors and of the servers' paths: the detector, its inputs, and the losses that it found.

use std::collections::BTreeMap;

use twinrail_failover::detector::{Detector, Event, PathChange, Timing};
use twinrail_failover::{Health, Moment};
use twinrail_proto::domain::{self, Name, Rail, UnixMillis};

use crate::receipt::Loss;
use crate::relayed_paths::RelayedPaths;
use crate::{CutOff, Losses, Member, Now, Path, Peer, ServerPath};

#[derive(Debug)]
pub struct Liveness {
    pub detector: Detector,
    own: Name,
    /// The cluster's directors, with the state of each rail (up or down) as last given to the detector.
    directors: BTreeMap<Name, [bool; 2]>,
    /// The latest state of the paths to directors, including directors that are not members yet.
    paths: Vec<Path>,
    /// For each server, the rails on which its path to this director is up.
    servers: BTreeMap<Name, Vec<Rail>>,
    /// The result of the last evaluation: whether a majority was reachable, and the health of each director.
    verdicts: (bool, Vec<Health>),
    look_at: Option<Moment>,
    losses: Losses,
    relayed_paths: RelayedPaths,
}

impl Liveness {
    pub fn new(own: Name) -> Self {
        Self {
            detector: Detector::new(own.clone(), Timing::default()),
            own,
            directors: BTreeMap::new(),
            paths: Vec::new(),
            servers: BTreeMap::new(),
            verdicts: (false, Vec::new()),
            look_at: None,
            losses: Losses::default(),
            relayed_paths: RelayedPaths::default(),
        }
    }

    pub fn set_timing(&mut self, timing: domain::Timing) {
        self.detector.set_timing(timing);
        self.look_again();
    }

    pub fn look_again(&mut self) {
        self.look_at = Some(Moment::default());
    }

    pub fn next_deadline(&self) -> Option<Moment> {
        self.look_at
    }

    /// A director that is removed is forgotten. If its name is added again, that is a new director.
    pub fn on_members(&mut self, members: &BTreeMap<Name, Member>, now: Moment) {
        let up = |name| self.directors.get(name).copied().unwrap_or_default();
        self.directors = members.keys().map(|it| (it.clone(), up(it))).collect();
        self.losses.directors.retain(|it, _| members.contains_key(it));
        self.detector.set_directors(members.keys().cloned(), now);
        self.detector.set_voters(members.iter().filter(|(_, it)| it.votes).map(|(name, _)| name.clone()).collect());
        self.report_paths(now);
    }

    pub fn on_paths(&mut self, paths: Vec<Path>, now: Moment) {
        (self.paths, self.servers) = Default::default();
        for path in paths {
            match path.peer {
                Peer::Director(_) => self.paths.push(path),
                Peer::Server(server) if path.up => self.servers.entry(server).or_default().push(path.rail),
                Peer::Server(_) => {}
            }
        }
        self.report_paths(now);
    }

    /// Passes the paths that have changed to the detector.
    fn report_paths(&mut self, now: Moment) {
        for &Path { ref peer, rail, up, last_heard, .. } in &self.paths {
            if let Peer::Director(director) = peer
                && let Some(known) = self.directors.get_mut(director)
                && std::mem::replace(&mut known[rail.index()], up) != up
            {
                let change = if up { PathChange::Up } else { PathChange::Down { last_heard } };
                self.detector.on_path(director, rail, change, now);
            }
        }
        self.look_again();
    }

    /// Runs the detector if it is due. Returns its events, which may be empty if only a director's health or the
    /// reachability of a majority has changed, or `None` if nothing has.
    pub fn verdicts(&mut self, now: Now) -> Option<Vec<Event>> {
        self.look_at.filter(|it| *it <= now.moment)?;
        self.relayed_paths.forgo(&mut self.detector, &self.own, &|it| rails(&self.servers, it), now.moment);
        let events = self.detector.tick(now.moment);
        self.look_at = self.detector.next_deadline();
        events.iter().for_each(|it| self.note(it, now));
        let healths = self.directors.keys().map(|it| self.detector.health(it)).collect();
        let before = std::mem::replace(&mut self.verdicts, (self.detector.hears_majority(), healths));
        (!events.is_empty() || self.verdicts != before).then_some(events)
    }

    /// The losses that may require new homes. Each lost path is returned only once.
    pub fn losses(&mut self) -> Losses {
        Losses { directors: self.losses.directors.clone(), paths: std::mem::take(&mut self.losses.paths) }
    }

    /// Whether a path to the server is up.
    pub fn hears(&self, server: &Name) -> bool {
        self.servers.contains_key(server)
    }

    /// Wraps a server's path report for relaying to the leader.
    pub fn cut_off(&self, (server, paths): (&Name, &[ServerPath])) -> CutOff {
        CutOff { server: server.clone(), paths: paths.to_vec(), heard: self.hears(server) }
    }

    /// Processes the reports that another director relays. Returns whether they include a new server.
    pub fn hear_relayed(&mut self, cut_off: Vec<CutOff>, now: Moment) -> bool {
        if !cut_off.is_empty() {
            self.look_again();
        }
        let reports = cut_off.into_iter().map(|it| (it.server, it.paths));
        self.relayed_paths.hear(&mut self.detector, reports, &|it| rails(&self.servers, it), now)
    }

    fn note(&mut self, event: &Event, now: Now) {
        let since = |last_seen: Moment| {
            let silent = now.moment.since(last_seen).as_millis() as UnixMillis;
            Loss { last_seen: now.wall.saturating_sub(silent), detected: now.wall }
        };
        match event {
            Event::Lost { director, last_seen } => {
                self.losses.directors.insert(director.clone(), since(*last_seen));
            }
            Event::Returned { director } => {
                self.losses.directors.remove(director);
            }
            Event::PathsLost { server, director, since: lost } => {
                self.losses.paths.insert((server.clone(), director.clone()), since(*lost));
            }
        }
    }
}

fn rails(servers: &BTreeMap<Name, Vec<Rail>>, server: &Name) -> Vec<Rail> {
    servers.get(server).cloned().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{at, members, name, paths};

    #[test]
    fn a_director_that_was_removed_and_is_added_again_under_its_name_is_heard() {
        let mut liveness = Liveness::new(name("d1"));
        liveness.on_paths(paths(&[("d2", true)], 1), at(1).moment);
        // The paths to d2 stay up throughout.
        for (ms, directors) in [(1, &["d1", "d2"][..]), (100, &["d1"]), (200, &["d1", "d2"])] {
            liveness.on_members(&members(directors), at(ms).moment);
            liveness.verdicts(at(ms));
        }
        liveness.look_again();
        liveness.verdicts(at(10_000));
        assert_eq!(liveness.detector.health(&name("d2")), Health::Alive);
    }
}
