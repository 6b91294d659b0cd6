//! The health of a director's ports on LANs and SANs. A recovered port counts as up only after a delay, so that a
//! flapping port does not make adapters move. A LAN port counts as down at once. A SAN port counts as down only after
//! [`san_lost_after`], because a restarting array is unreachable for all directors, and by then they have all reported
//! that.
//!
//! ```text
//!          seen bad (a SAN: for a while)                      seen up            up for UP_AFTER
//!   Up ─────────────────────────────────────────▶ Down, NoCarrier, ────▶ Settling ────────────────▶ Up
//!    │                                             Missing         ◀────    ▲
//!    └──── seen bad (a SAN) ────────────────────────────────────────────────┘
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_proto::domain::{Name, UplinkState};

use crate::Moment;
use crate::lease::renew_every;

/// The interval at which a director polls its ports, with one system call each. It accounts for most of the traffic gap
/// after a port fails.
pub const LOOK_EVERY: Duration = Duration::from_millis(50);

/// How long a failed port must be up before it is used again. This exceeds link negotiation, the forwarding delay of
/// rapid spanning tree (under a second on an edge port), and the bouncing of a bad plug.
pub const UP_AFTER: Duration = Duration::from_secs(3);

/// How long a SAN must be unreachable before a director has lost it. Meanwhile the director keeps its vHBAs and gets no
/// new ones. The other directors learn of the problem at lease renewal, and probe the SAN themselves.
pub fn san_lost_after(lease: Duration) -> Duration {
    Duration::from_secs(3) + 2 * renew_every(lease)
}

/// A director's port on a LAN, with the state that [`Uplinks`] has determined for it.
#[derive(Clone, Copy, Debug)]
pub struct Port<'a> {
    pub director: &'a Name,
    pub lan: &'a Name,
    /// Whether the director may currently serve adapters.
    pub fit: bool,
    pub state: UplinkState,
}

/// The ports, as (director, LAN), that must not get adapters. These are the failed ports, and the settling ports on
/// LANs where a fit director has a port that is up. Otherwise a settling port is used, because it is better than no
/// port.
pub fn avoided<'a>(ports: &[Port<'a>]) -> BTreeSet<(&'a Name, &'a Name)> {
    let reliable = |it: &&Port<'a>| it.fit && it.state == UplinkState::Up;
    let served: BTreeSet<&Name> = ports.iter().filter(reliable).map(|it| it.lan).collect();
    let is_avoided = |it: &&Port<'a>| match it.state {
        UplinkState::Up => false,
        UplinkState::Settling => served.contains(it.lan),
        UplinkState::NoCarrier | UplinkState::Down | UplinkState::Missing => true,
    };
    ports.iter().filter(is_avoided).map(|it| (it.director, it.lan)).collect()
}

/// A director's LAN ports or its SAN ports, by network name.
#[derive(Debug, Default)]
pub struct Uplinks {
    ports: BTreeMap<Name, Uplink>,
    lost_after: Duration,
}

#[derive(Clone, Copy, Debug)]
struct Uplink {
    state: UplinkState,
    /// Whether the port was up at the last observation. `since` is when this last changed.
    good: bool,
    since: Moment,
}

impl Uplinks {
    /// Sets how long a failure must last before it counts.
    pub fn set_lost_after(&mut self, lost_after: Duration) {
        self.lost_after = lost_after;
    }

    /// Records the observed state of each network's port, and returns the ports that are new or whose resulting state
    /// has changed. Ports on networks that are missing from `seen` are forgotten.
    pub fn observe(&mut self, seen: &BTreeMap<Name, UplinkState>, now: Moment) -> Vec<(Name, UplinkState)> {
        self.ports.retain(|network, _| seen.contains_key(network));
        let mut changed = Vec::new();
        for (network, &seen) in seen {
            let known = self.ports.get(network).copied();
            let good = seen == UplinkState::Up;
            let since = known.filter(|it| it.good == good).map_or(now, |it| it.since);
            let state = self.judge(known.map(|it| it.state), seen, now.since(since));
            if known.is_none_or(|it| it.state != state) {
                changed.push((network.clone(), state));
            }
            self.ports.insert(network.clone(), Uplink { state, good, since });
        }
        changed
    }

    /// `lasted` is how long the port has been continuously up, or continuously failed.
    fn judge(&self, known: Option<UplinkState>, seen: UplinkState, lasted: Duration) -> UplinkState {
        use UplinkState::{Settling, Up};
        match (known, seen) {
            // A port that is up when first observed counts as up at once, so a starting director does not wait.
            (None | Some(Up), Up) => Up,
            (Some(_), Up) if lasted >= UP_AFTER => Up,
            (Some(_), Up) => Settling,
            (_, bad) if lasted >= self.lost_after => bad,
            (None | Some(Up | Settling), _) => Settling,
            (Some(_), bad) => bad,
        }
    }
}

#[cfg(test)]
mod tests {
    use UplinkState::{Down, Missing, NoCarrier, Settling, Up};

    use super::*;

    fn lan() -> Name {
        Name::new("prod").unwrap()
    }

    /// The state changes that are reported for these observations. Times are in ms.
    fn said(seen: &[(u64, UplinkState)]) -> Vec<(u64, UplinkState)> {
        said_by(Uplinks::default(), seen)
    }

    fn said_by(mut uplinks: Uplinks, seen: &[(u64, UplinkState)]) -> Vec<(u64, UplinkState)> {
        let look = |&(at, state): &(u64, UplinkState)| {
            let changed = uplinks.observe(&BTreeMap::from([(lan(), state)]), Moment::from_millis(at));
            changed.into_iter().map(move |(_, state)| (at, state)).collect::<Vec<_>>()
        };
        seen.iter().flat_map(look).collect()
    }

    #[test]
    fn the_first_sight_counts_and_what_is_bad_counts_at_once() {
        assert_eq!(
            said(&[(0, Up), (1, Up), (2, NoCarrier), (3, Down), (4, Missing)]),
            [(0, Up), (2, NoCarrier), (3, Down), (4, Missing)]
        );
        assert_eq!(said(&[(0, Missing)]), [(0, Missing)]);
    }

    #[test]
    fn good_counts_when_it_has_lasted() {
        let seen = [(0, Up), (10, Down), (20, Up), (3019, Up), (3020, Up), (9000, Up)];
        assert_eq!(said(&seen), [(0, Up), (10, Down), (20, Settling), (3020, Up)]);
    }

    #[test]
    fn a_san_is_lost_when_it_has_been_away_for_a_while() {
        let seen = [(0, Up), (10, Down), (2000, Up), (2100, Down), (5099, Down), (5100, Down), (5200, Up), (8200, Up)];
        let of_sans = || Uplinks { lost_after: Duration::from_secs(3), ..Uplinks::default() };
        let said = said_by(of_sans(), &seen);
        assert_eq!(said, [(0, Up), (10, Settling), (5100, Down), (5200, Settling), (8200, Up)]);
        assert_eq!(said_by(of_sans(), &[(0, Down), (3000, Down)]), [(0, Settling), (3000, Down)]);
    }

    #[test]
    fn one_that_comes_and_goes_is_never_relied_upon() {
        let flaps: Vec<_> = (1..40).map(|it| (it * 1000, if it % 2 == 0 { Up } else { NoCarrier })).collect();
        assert!(said(&flaps).iter().all(|(_, state)| *state != Up));
    }

    #[test]
    fn a_lan_without_a_port_is_forgotten() {
        let mut uplinks = Uplinks::default();
        let down = BTreeMap::from([(lan(), Down)]);
        let up = BTreeMap::from([(lan(), Up)]);
        uplinks.observe(&down, Moment::from_millis(0));
        assert_eq!(uplinks.observe(&BTreeMap::new(), Moment::from_millis(1)), []);
        assert_eq!(uplinks.observe(&up, Moment::from_millis(2)), [(lan(), Up)]);
    }

    #[test]
    fn a_port_that_settles_is_better_than_none() {
        let [d1, d2, d3, lan, other] = ["d1", "d2", "d3", "prod", "test"].map(|it| Name::new(it).unwrap());
        let port = |director, lan, fit, state| Port { director, lan, fit, state };
        let settling = port(&d3, &lan, true, Settling);
        let of_d3 = |others: &[Port]| avoided(&[&[settling], others].concat()).contains(&(&d3, &lan));
        assert!(of_d3(&[port(&d1, &lan, true, Up)]), "d1's is relied upon");
        assert!(!of_d3(&[port(&d1, &lan, false, Up)]), "d1 is drained or lost");
        assert!(!of_d3(&[port(&d1, &other, true, Up)]), "d1's is on another LAN");
        assert!(!of_d3(&[port(&d1, &lan, true, Settling)]), "d1's is no better");
        assert!(!of_d3(&[]));
        for bad in [NoCarrier, Down, Missing] {
            assert_eq!(avoided(&[settling, port(&d2, &lan, true, bad)]), BTreeSet::from([(&d2, &lan)]), "{bad}");
        }
    }
}
