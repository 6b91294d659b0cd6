//! What the times of a peer's beacons show about one path.

use std::sync::atomic::Ordering::Relaxed;

use twinrail_proto::domain::Rail;

use crate::kernel::{Beacon, MISSED_BEACONS, SERVER_BEACON_INTERVAL, SHORTEST_BEACON_INTERVAL, unicast_interval};
use crate::peer::{PeerEntry, PeerTable};
use crate::rail::Nanos;

/// A machine sends its beacons on both rails within this time.
const TOGETHER: Nanos = 1_000_000;

/// Stands in for the eBPF program that receives beacons. With it, a scale test runs many agents in one process, and
/// their directors treat them as servers with the kernel datapath.
pub trait BeaconSource: Send + Sync {
    /// When the last multicast beacon came from this address; 0: never.
    fn heard(&self, from: std::net::IpAddr, now: Nanos) -> Nanos;
    /// `wake` must be called whenever the beacons from an address stop or start, because the agent does not poll.
    fn subscribe(&self, wake: Box<dyn Fn() + Send + Sync>);
}

pub(crate) fn copy_from(source: &dyn BeaconSource, peers: &PeerTable, now: Nanos) {
    for (cell, addresses) in peers.cells() {
        for rail in Rail::ALL {
            cell.set_heard(rail, Beacon::Multicast, source.heard(addresses.on(rail), now));
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Watch {
    /// 0: never.
    pub last: Nanos,
    /// The beacons have stopped, so the path may have failed.
    pub is_overdue: bool,
    /// A beacon has just arrived only on the other rail.
    pub has_gap: bool,
}

impl Watch {
    pub fn of_director(director: &PeerEntry, rail: Rail, now: Nanos) -> Self {
        let (last, lag) = last_and_lag(director, rail, now);
        let interval = director_interval(director, rail);
        Self {
            last,
            is_overdue: last != 0 && now >= last + MISSED_BEACONS * interval,
            has_gap: is_gap(lag, interval) && interval == director_interval(director, rail.other()),
        }
    }

    /// A busy server may be late on both rails, so only the difference between them counts.
    pub fn of_server(server: &PeerEntry, rail: Rail, now: Nanos) -> Self {
        let (last, lag) = last_and_lag(server, rail, now);
        Self { last, is_overdue: lag > SERVER_BEACON_INTERVAL * 3 / 2, has_gap: is_gap(lag, SERVER_BEACON_INTERVAL) }
    }
}

/// The longest time between two of a director's beacons to the group.
pub(crate) fn multicast_interval(director: &PeerEntry, rail: Rail) -> Nanos {
    let path = &director.paths[rail.index()];
    path.beacon_interval.load(Relaxed).max(SHORTEST_BEACON_INTERVAL) * path.patience_factor()
}

/// The same for the kind of beacons that this server receives.
pub(crate) fn director_interval(director: &PeerEntry, rail: Rail) -> Nanos {
    let path = &director.paths[rail.index()];
    let interval = multicast_interval(director, rail);
    let heard = |kind| director.cell.as_ref().map_or(0, |cell| cell.heard(rail, kind));
    let multicast = heard(Beacon::Multicast);
    if multicast == 0 || heard(Beacon::Unicast) > multicast + MISSED_BEACONS * interval {
        interval.max(unicast_interval(path.slow_interval()) * path.patience_factor())
    } else {
        interval
    }
}

/// The time of the last beacon, and by how much that of the other rail is newer.
fn last_and_lag(peer: &PeerEntry, rail: Rail, now: Nanos) -> (Nanos, Nanos) {
    let heard = |rail| peer.cell.as_ref().map_or(0, |cell| cell.heard_any(rail));
    let other = heard(rail.other());
    let last = heard(rail);
    let is_comparable = last != 0 && now >= other + TOGETHER;
    (last, if is_comparable { other.saturating_sub(last) } else { 0 })
}

fn is_gap(lag: Nanos, interval: Nanos) -> bool {
    (interval / 2..MISSED_BEACONS * interval).contains(&lag)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use twinrail_proto::domain::RailAddresses;

    use super::*;
    use crate::kernel::Cells;
    use crate::peer::Machine;

    const MS: Nanos = 1_000_000;

    /// A peer on slow paths, with the times of its beacons in milliseconds.
    fn peer(beacons: &[(Rail, Beacon, u64)]) -> PeerEntry {
        let cell = Cells::private().take().unwrap();
        beacons.iter().for_each(|&(rail, kind, ms)| cell.set_heard(rail, kind, ms * MS));
        let peer = PeerEntry {
            machine: Machine::Director("d1".parse().unwrap()),
            addresses: RailAddresses { a: [10, 0, 0, 1].into(), b: [10, 0, 1, 1].into() },
            paths: Arc::default(),
            cell: Some(cell),
        };
        peer.paths.iter().for_each(|path| path.slow_interval.store(800 * MS, Relaxed));
        peer
    }

    /// Whether rail A is overdue, and whether it has a gap.
    fn verdict(watch: fn(&PeerEntry, Rail, Nanos) -> Watch, [a, b, now]: [u64; 3]) -> (bool, bool) {
        let watch =
            watch(&peer(&[(Rail::A, Beacon::Multicast, a), (Rail::B, Beacon::Multicast, b)]), Rail::A, now * MS);
        (watch.is_overdue, watch.has_gap)
    }

    #[test]
    fn a_server_notices_one_missing_beacon_and_doubts_after_three() {
        let times = [[100, 100, 102], [100, 103, 103], [100, 103, 104], [100, 100, 109], [100, 900, 902], [0, 9, 99]];
        let expected = [(false, false), (false, false), (false, true), (true, false), (true, false), (false, false)];
        assert_eq!(times.map(|times| verdict(Watch::of_director, times)), expected);
    }

    #[test]
    fn a_director_does_not_doubt_a_server_that_is_late_on_both_rails() {
        let times = [[100, 100, 2_000], [100, 350, 400], [100, 600, 700]];
        assert_eq!(times.map(|times| verdict(Watch::of_server, times)), [(false, false), (false, true), (true, true)]);
    }

    #[test]
    fn unicast_beacons_get_more_time_only_where_multicast_is_missing() {
        let interval = |multicast, unicast| {
            let director = peer(&[(Rail::A, Beacon::Multicast, multicast), (Rail::A, Beacon::Unicast, unicast)]);
            director_interval(&director, Rail::A) / MS
        };
        assert_eq!([interval(100, 0), interval(100, 101), interval(100, 150), interval(0, 0)], [3, 3, 50, 50]);
    }
}
