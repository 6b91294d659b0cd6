//! The failure detector: it finds failed directors, and servers that have lost all paths to an alive director.
//!
//! ```text
//!   datapath: PathUp, PathDown ──▶ one `Watched` per director ──▶ Lost, Returned
//!                                        │ health
//!   agents: path reports ────────▶ one pair per (server, director) ──▶ PathsLost
//! ```
//!
//! | conclusion | condition | default |
//! |---|---|---|
//! | a director has failed | both its paths have been down for `lost_after` | 80 ms |
//! | a director is silent, but has not failed yet | both its paths have been down for a quarter of that | 20 ms |
//! | a failed director has returned | a path has been up for `hold_down` | 300 ms |
//! | a director never appeared | no path has come up for `never_heard` | 3 s |
//! | no adapter may fail over | less than a majority is reachable | at once |
//! | failovers wait for missing directors | the majority has just returned, see [`Detector::gathering`] | up to 1.5 s |
//! | a server has lost its paths | both its paths to an *alive* director have been down for `lost_after` | 80 ms |
//!
//! Guarantees: a failed director is reported once, and so is its return. A (server, director) pair is reported once for
//! each loss of its paths. While a director is suspect or failed, the servers' reports about it are deferred, so that
//! its failure causes one plan, not one per server. A wrong verdict costs only time, because safety comes from epochs
//! and leases.

mod director;
mod pairs;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_proto::domain::{self, Name, Rail};

use crate::placement::Reach;
use crate::{Health, Moment};
pub use director::{PathChange, PeerState};
use director::{Verdict, Watched};
use pairs::Pairs;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// How long both paths must be down before the peer is lost. This time is in addition to `down_after`.
    pub lost_after: Duration,
    /// The silence after which a path is down. The datapath notices at its next hello, up to `hello_interval` later.
    pub down_after: Duration,
    pub hello_interval: Duration,
    /// How long a path must be up before the peer counts as back, so that a flapping link moves no adapters.
    pub hold_down: Duration,
    /// How long to wait for a director that has not been seen since watching began. This is long, because directors
    /// start one by one after a total power loss, and the first must not take the adapters of those still starting.
    pub never_heard: Duration,
    /// The grace period after quorum returns. Directors come back one by one, and the first must not take all adapters.
    /// Longer than address resolution on a rail that was down (1 s) plus `hold_down`.
    pub gathering: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            lost_after: Duration::from_millis(80),
            down_after: Duration::from_millis(30),
            hello_interval: Duration::from_millis(10),
            hold_down: Duration::from_millis(300),
            never_heard: Duration::from_secs(3),
            gathering: Duration::from_millis(1500),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// `last_seen` is the last sign of life on any path or, for a director that was never seen, when watching began.
    Lost {
        director: Name,
        last_seen: Moment,
    },
    Returned {
        director: Name,
    },
    /// The server lost both paths to an alive director. `since` is when the second path went down.
    PathsLost {
        server: Name,
        director: Name,
        since: Moment,
    },
}

#[derive(Debug)]
pub struct Detector {
    timing: Timing,
    me: Name,
    directors: BTreeMap<Name, Watched>,
    /// The directors that vote. An empty set means that all of them do.
    voters: BTreeSet<Name>,
    pairs: Pairs,
    /// The last time at which the directors that had not failed were less than a majority.
    short_at: Option<Moment>,
}

impl Detector {
    /// `me` is the watching director, which always counts as alive.
    pub fn new(me: Name, timing: Timing) -> Self {
        Self {
            timing,
            me,
            directors: BTreeMap::new(),
            voters: BTreeSet::new(),
            pairs: Pairs::default(),
            short_at: None,
        }
    }

    /// Adopts the cluster's timing. The new timeouts also apply to a silence that has already begun.
    pub fn set_timing(&mut self, cluster: domain::Timing) {
        let (lost_after, hello_interval) = (cluster.director_lost_after(), cluster.hello_interval());
        let down_after = hello_interval * cluster.missed_hellos;
        self.timing = Timing { lost_after, down_after, hello_interval, ..self.timing };
    }

    /// Sets the directors to watch, from the replicated state. Directors that were already watched keep their history.
    pub fn set_directors(&mut self, names: impl IntoIterator<Item = Name>, now: Moment) {
        let names: BTreeSet<Name> = names.into_iter().filter(|it| *it != self.me).collect();
        self.directors.retain(|it, _| names.contains(it));
        self.pairs.retain_directors(|it| *it == self.me || names.contains(it));
        for name in names {
            self.directors.entry(name).or_insert_with(|| Watched::new(now));
        }
    }

    /// Sets the voters. A director that was added and never started is watched but has no vote. Before this call, all
    /// vote.
    pub fn set_voters(&mut self, names: BTreeSet<Name>) {
        self.voters = names;
    }

    /// A path between this director and another one changed. Directors that are not watched are ignored.
    pub fn on_path(&mut self, director: &Name, rail: Rail, change: PathChange, now: Moment) {
        self.note_majority(now);
        let Some(watched) = self.directors.get_mut(director) else { return };
        watched.on_path(rail, change, now, &self.timing);
        if watched.health() == Health::Alive {
            self.pairs.resume(director, now);
        }
    }

    /// Handles an agent's report about one of its server's paths. Reports about unknown directors are ignored.
    pub fn on_report(&mut self, server: &Name, director: &Name, rail: Rail, up: bool, now: Moment) {
        if *director == self.me || self.directors.contains_key(director) {
            self.pairs.on_report(server, director, rail, up, now, self.timing.lost_after);
        }
    }

    /// Forgets the paths of a server whose agent has detached. Memory use is thus bounded by the attached agents.
    pub fn forget_server(&mut self, server: &Name) {
        self.pairs.forget_server(server);
    }

    /// Returns the events whose timeouts have expired by `now`, those about directors first.
    pub fn tick(&mut self, now: Moment) -> Vec<Event> {
        let mut events = Vec::new();
        for (name, watched) in &mut self.directors {
            match watched.tick(now, &self.timing) {
                Some(Verdict::Lost { last_seen }) => events.push(Event::Lost { director: name.clone(), last_seen }),
                Some(Verdict::Returned) => {
                    self.pairs.resume(name, now);
                    events.push(Event::Returned { director: name.clone() });
                }
                None => {}
            }
        }
        self.note_majority(now);
        let (me, directors) = (&self.me, &self.directors);
        let lost = self.pairs.tick(now, |it| health_of(me, directors, it) == Health::Alive);
        events.extend(lost.into_iter().map(|(server, director, since)| Event::PathsLost { server, director, since }));
        events
    }

    /// Handles a lease grant from another director, the leader, for a request sent at `asked_at`. If this director
    /// lacked a majority only before that request, then it alone was cut off, and its grace period ends. The grace
    /// period continues if the leader is in one too (`leader_gathers`), because then all directors were cut off from
    /// each other.
    pub fn on_served(&mut self, asked_at: Moment, leader_gathers: bool) {
        self.short_at = self.short_at.filter(|short| leader_gathers || *short >= asked_at);
    }

    /// The end of the grace period, if quorum has just returned and some directors are still missing. No adapter should
    /// fail over before then. The period ends early when all directors are alive, or through [`Self::on_served`].
    pub fn gathering(&self, now: Moment) -> Option<Moment> {
        let until = self.short_at? + self.timing.gathering;
        let all_back = self.directors.values().all(|it| it.health() == Health::Alive);
        (now < until && !all_back).then_some(until)
    }

    /// Whether this director and those that it has a path to are a majority of the voters. Without a majority, no plan
    /// should be made: a plan for the first of many directors to fall silent could not be committed now, and would take
    /// effect when they have all returned.
    pub fn hears_majority(&self) -> bool {
        self.are_majority(Watched::is_heard)
    }

    fn note_majority(&mut self, now: Moment) {
        if !self.are_majority(|it| it.health() != Health::Failed) {
            self.short_at = Some(now);
        }
    }

    /// Whether the voters that satisfy `counts` are a majority. This director is always counted, if it votes.
    fn are_majority(&self, counts: impl Fn(&Watched) -> bool) -> bool {
        let votes = |name: &Name| self.voters.is_empty() || self.voters.contains(name);
        let own = usize::from(votes(&self.me));
        let others: Vec<&Watched> = self.directors.iter().filter(|(name, _)| votes(name)).map(|(_, it)| it).collect();
        let counted = own + others.iter().filter(|it| counts(it)).count();
        counted * 2 > own + others.len()
    }

    /// When to call `tick` next, or `None` if no timeout is running.
    pub fn next_deadline(&self) -> Option<Moment> {
        let directors = self.directors.values().filter_map(|it| it.deadline(&self.timing)).min();
        directors.into_iter().chain(self.pairs.next_deadline()).min()
    }

    /// The suspect directors, each with the time from which it counts as *silent*. Its successors then offer to stand in
    /// for its vHBAs.
    pub fn silent(&self) -> impl Iterator<Item = (&Name, Moment)> {
        self.directors.iter().filter_map(|(name, watched)| match watched.state() {
            PeerState::Suspect { since } => Some((name, since + self.timing.lost_after / 4)),
            _ => None,
        })
    }

    /// A director's health. An unknown director counts as lost.
    pub fn health(&self, director: &Name) -> Health {
        health_of(&self.me, &self.directors, director)
    }

    pub fn state(&self, director: &Name) -> Option<PeerState> {
        self.directors.get(director).map(Watched::state)
    }

    /// Which directors each server reaches, as reported. A path counts until it has been down for `lost_after`.
    pub fn reach(&self, now: Moment) -> Reach {
        self.pairs.reach(now, self.timing.lost_after)
    }
}

fn health_of(me: &Name, directors: &BTreeMap<Name, Watched>, name: &Name) -> Health {
    if name == me {
        return Health::Alive;
    }
    directors.get(name).map_or(Health::Failed, Watched::health)
}

#[cfg(test)]
mod tests;
