//! The candidate that a server sends a vNIC's frames by, and the beacons that it decides on.
//!
//! Single beacons are not simulated. A server looks at each tick whose beacons reach it, so it takes a director for
//! silent after 10 to 20 ms.

use std::time::Duration;

use twinrail_failover::ahead::{HOME, RETURN_AFTER, choose};
use twinrail_proto::domain::{AdapterId, Epoch};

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

#[derive(Debug)]
pub(super) struct Choice {
    pub epoch: Epoch,
    /// The home, and then the successors that this server can switch to.
    pub candidates: Vec<u8>,
    pub chosen: u8,
    /// When it was made. That is its number, too.
    pub since: Nanos,
    /// The one that was chosen before in this epoch.
    before: Option<u8>,
}

impl Choice {
    pub fn at_home(epoch: Epoch, candidates: Vec<u8>, now: Nanos) -> Self {
        Self { epoch, chosen: candidates[HOME], candidates, since: now, before: None }
    }

    pub fn home(&self) -> u8 {
        self.candidates[HOME]
    }

    pub fn takes(&self, director: u8, epoch: Epoch, now: Nanos) -> bool {
        let just_left = self.before == Some(director) && now < self.since + TAKEN_AFTER_LEAVING;
        epoch == self.epoch && (director == self.chosen || just_left)
    }

    /// The choice is kept by name, because a new list gives the places to other directors.
    pub fn choose(&mut self, heard_for: &[Option<Duration>], now: Nanos) {
        let place = self.candidates.iter().position(|it| *it == self.chosen).unwrap_or(self.candidates.len());
        let chosen = self.candidates[choose(place, heard_for)];
        if chosen != self.chosen {
            (self.before, self.chosen, self.since) = (Some(self.chosen), chosen, now);
        }
    }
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
