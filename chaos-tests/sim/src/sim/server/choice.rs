//! The candidate that a server sends a vNIC's frames by, and the beacons that it decides on.
//!
//! Single beacons are not simulated. A server looks at each tick whose beacons reach it, so it takes a director for
//! silent after 10 to 20 ms.

use std::time::Duration;

use twinrail_datapath::decisions::{Course, ReportSchedule, Way, Words};
use twinrail_failover::ahead::{HOME, RETURN_AFTER, choose};
use twinrail_proto::domain::{AdapterId, Epoch};
use twinrail_proto::rail;

use super::Server;
use crate::sim::bugs::Bug;
use crate::sim::context::Context;
use crate::sim::network::Node;
use crate::sim::queue::{MILLI, Nanos};

/// A director whose last beacon is older than this is silent.
const SILENT_AFTER: Nanos = 10 * MILLI;
/// For so long a server takes frames from the candidate that it has left.
const TAKEN_AFTER_LEAVING: Nanos = 100 * MILLI;

/// An unbroken row of a director's beacons.
#[derive(Clone, Copy, Debug)]
pub(super) struct Beacons {
    first: Nanos,
    last: Nanos,
}

/// The datapath's own [`Course`], which numbers the directors from 1.
#[derive(Debug)]
pub(super) struct Choice {
    course: Course,
    /// The home, and then the successors that this server can switch to.
    pub candidates: Vec<u8>,
    reports: Option<ReportSchedule>,
}

impl Choice {
    pub fn at_home(epoch: Epoch, candidates: Vec<u8>) -> Self {
        Self { course: Course::at_home(epoch, cell(candidates[HOME])), candidates, reports: None }
    }

    /// Each new epoch begins at home. A new list of successors leaves the choice as it is.
    pub fn follow(&mut self, epoch: Epoch, candidates: Vec<u8>, now: Nanos) {
        self.change_to(self.course.in_epoch(epoch, cell(candidates[HOME])), now);
        self.candidates = candidates;
    }

    pub fn epoch(&self) -> Epoch {
        self.course.epoch
    }

    pub fn chosen(&self) -> u8 {
        director(self.course.chosen)
    }

    pub fn takes(&self, director: u8, epoch: Epoch, now: Nanos) -> bool {
        let just_left = self.course.before.is_some_and(|(before, until)| before == cell(director) && now < until);
        epoch == self.epoch() && (director == self.chosen() || just_left)
    }

    /// The choice is kept by name, because a new list gives the places to other directors.
    pub fn choose(&mut self, heard_for: &[Option<Duration>], now: Nanos) {
        let place = self.candidates.iter().position(|it| *it == self.chosen()).unwrap_or(self.candidates.len());
        let chosen = cell(self.candidates[choose(place, heard_for)]);
        self.change_to(Course { chosen, ..self.course }, now);
    }

    /// The reports that are due, each with its director. `way_to` returns `None` for a director that is unreachable.
    pub fn due_reports(&mut self, way_to: impl Fn(u8) -> Option<Way>, now: Nanos) -> Vec<(u8, Option<rail::Choice>)> {
        let word = |&to: &u8| self.course.word(cell(to), to == self.chosen(), way_to(to)?);
        let words: Words = self.candidates.iter().filter_map(word).collect();
        let reports = self.reports.get_or_insert_with(|| ReportSchedule::new(self.course.epoch, words, now));
        reports.follow(self.course.epoch, words, now);
        let mut due = Vec::new();
        reports.send_due(Some(self.course.home), now, |word| due.push((director(word.director), word.choice)));
        due
    }

    fn change_to(&mut self, next: Course, now: Nanos) {
        self.course = self.course.change_to(next, false, TAKEN_AFTER_LEAVING, now);
    }
}

fn cell(director: u8) -> u32 {
    u32::from(director) + 1
}

fn director(cell: u32) -> u8 {
    (cell - 1) as u8
}

impl Server {
    /// A storm loses all beacons of a tick together, which makes a server switch more often than single losses would.
    pub(super) fn hear_beacons(&mut self, ctx: &Context) {
        for director in (0..ctx.params.directors).filter(|it| ctx.params.switches_ahead(self.me, *it)) {
            let sent = ctx.now < ctx.beacons_until[usize::from(director)];
            let reaches = ctx.network.passes_beacons(Node::Director(director), Node::Server(self.me), ctx.now);
            let beacons = &mut self.beacons[usize::from(director)];
            if sent && reaches && !self.rng.permille(ctx.network.weather.lost) {
                *beacons = Some(Beacons { first: beacons.map_or(ctx.now, |it| it.first), last: ctx.now });
            }
            beacons.take_if(|it| ctx.now > it.last + SILENT_AFTER);
        }
    }

    /// A home that does not support switching ahead counts as alive, so the server waits for the commit.
    pub(super) fn heard_for(&self, adapter: AdapterId, choice: &Choice, ctx: &Context) -> Vec<Option<Duration>> {
        let name = |director: u8| &ctx.names.directors[usize::from(director)];
        let candidates = Vec::from_iter(choice.candidates.iter().copied().map(name));
        let avoided = self.consents.avoided(adapter, &candidates, self.clock.moment(ctx.now));
        let heard_for = |&director: &u8| {
            if !ctx.params.switches_ahead(self.me, director) {
                return Some(RETURN_AFTER);
            }
            let Beacons { first, last } =
                self.beacons[usize::from(director)].filter(|_| !avoided.contains(name(director)))?;
            let heard_for = Duration::from_nanos(last - first);
            Some(if ctx.has(Bug::NoReturn) { heard_for.min(RETURN_AFTER / 2) } else { heard_for })
        };
        choice.candidates.iter().map(heard_for).collect()
    }
}
