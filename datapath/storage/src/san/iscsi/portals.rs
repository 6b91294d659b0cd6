use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use twinrail_datapath::Nanos;

use super::login::Agreement;
use crate::lock;

/// The portals by which directors log in to one target: the portal group of each, as far as it is known, and which have failed.
///
/// A login ends the former session of the same identity only within one group (RFC 7143, 4.4.2): an I_T nexus is the initiator's name, its
/// session id and the *target portal group*.
#[derive(Clone, Debug, Default)]
pub struct Portals {
    known: Arc<Mutex<Known>>,
}

#[derive(Debug)]
struct Known {
    others: Vec<SocketAddr>,
    groups: BTreeMap<SocketAddr, u16>,
    /// When sessions ended there that nobody wanted to end.
    failed: BTreeMap<SocketAddr, Nanos>,
    /// See [`Portals::set_stopped_after`].
    stopped_after: Duration,
}

impl Default for Known {
    fn default() -> Self {
        Self { others: Vec::new(), groups: BTreeMap::new(), failed: BTreeMap::new(), stopped_after: USUAL }
    }
}

/// A portal that has failed is not the first choice for so long.
const LEFT_FOR: Nanos = 60_000_000_000;

/// The usual lease, and what clocks may differ by.
const USUAL: Duration = Duration::from_millis(1_650);

impl Portals {
    /// By which other directors log in.
    pub fn set_others(&self, others: Vec<SocketAddr>) {
        lock(&self.known).others = others;
    }

    /// What a login has told. Arrays with one group only may leave it out.
    pub fn learn(&self, portal: SocketAddr, agreement: &Agreement) {
        lock(&self.known).groups.insert(portal, agreement.portal_group.unwrap_or_default());
    }

    /// Where the next login goes: to the first that has not failed lately; where all have, to the one that did so first.
    pub fn next_of(&self, own: &[SocketAddr], now: Nanos) -> Option<SocketAddr> {
        let known = lock(&self.known);
        let failed = |it: &&SocketAddr| known.failed.get(*it).filter(|at| now < at.saturating_add(LEFT_FOR)).copied();
        own.iter().min_by_key(failed).copied()
    }

    /// A session ended there, or did not begin.
    pub fn fail(&self, portal: SocketAddr, now: Nanos) {
        lock(&self.known).failed.insert(portal, now);
    }

    /// When a former home has certainly stopped, from the moment when another one takes over.
    pub fn set_stopped_after(&self, stopped_after: Duration) {
        lock(&self.known).stopped_after = stopped_after;
    }

    pub fn stopped_after(&self) -> Duration {
        lock(&self.known).stopped_after
    }

    /// Where a session may be that a login at `own` does not end: one of this director at another of its `addresses`, and where that is asked
    /// for, one of a former home.
    pub fn apart_from(&self, own: SocketAddr, addresses: &[SocketAddr], of_others: bool) -> Vec<SocketAddr> {
        let known = lock(&self.known);
        let others = known.others.iter().filter(|_| of_others);
        let same = |it: &SocketAddr| known.groups.contains_key(it) && known.groups.get(it) == known.groups.get(&own);
        let apart = |it: &&SocketAddr| **it != own && !same(it);
        let mut apart: Vec<SocketAddr> = addresses.iter().chain(others).filter(apart).copied().collect();
        apart.sort_unstable();
        apart.dedup();
        apart
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_portal_that_fails_is_left_for_the_next_and_comes_back() {
        let own: Vec<SocketAddr> = ["192.0.2.1:1", "192.0.2.2:1"].map(|it| it.parse().unwrap()).to_vec();
        let (portals, next) = (Portals::default(), |portals: &Portals, now| portals.next_of(&own, now).unwrap());
        assert_eq!(next(&portals, 1), own[0]);
        portals.fail(own[0], 1);
        assert_eq!(next(&portals, 2), own[1]);
        portals.fail(own[1], 3);
        assert_eq!(next(&portals, 4), own[0], "both have failed");
        portals.fail(own[0], 5);
        assert_eq!(next(&portals, 6), own[1]);
        assert_eq!(next(&portals, 6 + LEFT_FOR), own[0]);
        assert_eq!(portals.next_of(&[], 7), None);
    }
}
