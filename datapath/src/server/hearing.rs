//! How a server hears one director, judged by the hellos and the beacons of both paths. No clock and no socket.
//!
//! | a path | is |
//! |---|---|
//! | up, beacons pass both ways | a rail of the tunnel |
//! | up, beacons passed lately, but three in a row are missing | silent |
//! | up, but neither beacons nor hellos have come since | silent, however long the path's timeout is |
//! | up, and there is no tunnel that works | a way through user space, if the director has a lease |
//! | down, or avoided for its low MTU | silent |
//!
//! A silent director keeps its last way: frames that are sent there in vain cost nothing, and this server's own pause
//! must not stop them.

use std::time::Duration;

use crate::kernel::{LATELY, MISSED_BEACONS};
use crate::peer::{TunnelState, prefer};
use crate::rail::Nanos;

/// A director that hears a server sends beacons within this number of intervals. If none comes, the tunnel is not trusted
/// any longer.
const FIRST_BEACON_WITHIN: Nanos = 20;

/// A suspicion counts when a later look confirms it. After a pause of this machine the beacons that waited come first.
pub(super) const CONFIRM_AFTER: Nanos = 1_000_000;

const GIVE_UP_AFTER: Nanos = 3_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// The director does not follow this server's choices. It serves only as the home, through user space.
    Fixed,
    /// It follows them: in the tunnel, or with both ends in user space. Bit 0 is rail A, bit 1 rail B.
    Steered(u8),
}

/// What is known of one path.
#[derive(Clone, Copy, Debug)]
pub(super) struct Signs {
    pub up: bool,
    /// Its grade is no worse than the other path's.
    pub is_best: bool,
    pub lacks_lease: bool,
    pub tunnel: TunnelState,
    /// When the last beacon came; 0: never.
    pub beacon: Nanos,
    /// When the last hello came.
    pub hello: Nanos,
    /// The longest time between two of the director's beacons.
    pub interval: Nanos,
}

#[derive(Clone, Debug)]
pub(super) struct Hearing {
    pub way: Way,
    /// Since when it was heard without a break.
    since: Option<Nanos>,
    silent_since: Option<Nanos>,
    suspected: [Option<Nanos>; 2],
    /// A path to it has been up.
    met: bool,
    /// Until then a director that has a tunnel is taken to hear this server's, and one that was not met is taken to live.
    trusted_until: Nanos,
    next_look: Option<Nanos>,
}

impl Hearing {
    /// `trusted_until`: in the future if an earlier agent's programs are carrying. This one goes on as they did.
    pub fn new(trusted_until: Nanos, now: Nanos) -> Self {
        let way = if now < trusted_until { Way::Steered(3) } else { Way::Fixed };
        Self {
            way,
            since: None,
            silent_since: None,
            met: false,
            suspected: [Some(0); 2],
            trusted_until,
            next_look: None,
        }
    }

    pub fn look(&mut self, paths: [Signs; 2], now: Nanos) {
        let (mut rails, mut user_space) = (0, false);
        self.next_look = None;
        if paths.iter().all(|it| it.beacon == 0) && paths.iter().any(|it| it.tunnel == TunnelState::Hears) {
            let interval = paths[0].interval.max(paths[1].interval);
            self.trusted_until = self.trusted_until.min(now + FIRST_BEACON_WITHIN * interval);
        }
        for (rail, path) in paths.into_iter().enumerate() {
            let beats = self.beats(rail, path, now);
            let proven = path.tunnel == TunnelState::Hears && path.beacon != 0 && now < path.beacon + LATELY;
            let trusted = now < self.trusted_until && matches!(path.tunnel, TunnelState::Deaf | TunnelState::Hears);
            if path.up && if proven { beats } else { trusted } {
                rails |= 1 << rail;
            }
            let has_fallen_silent =
                now >= path.beacon + LATELY && path.hello <= path.beacon + MISSED_BEACONS * path.interval;
            user_space |= path.up && !proven && !path.lacks_lease && (path.beacon == 0 || !has_fallen_silent);
        }
        let rails = prefer(rails, u8::from(paths[0].is_best) | u8::from(paths[1].is_best) << 1);
        let way = if rails != 0 { Some(Way::Steered(rails)) } else { user_space.then_some(Way::Fixed) };
        self.met |= paths.iter().any(|it| it.up);
        let way = way.or((!self.met && now < self.trusted_until).then_some(self.way));
        self.set(way, now);
    }

    /// The same for a server without the kernel datapath, which gets no beacons.
    pub fn look_at_hellos(&mut self, prompt_rails: Option<u8>, reachable: bool, now: Nanos) {
        // A home that has never been prompt may be left too.
        if prompt_rails.is_some() && self.way == Way::Fixed {
            self.way = Way::Steered(3);
        }
        let way = prompt_rails.map_or(Way::Fixed, Way::Steered);
        self.set((reachable && way != Way::Steered(0)).then_some(way), now);
    }

    fn set(&mut self, way: Option<Way>, now: Nanos) {
        self.way = way.unwrap_or(self.way);
        self.since = way.map(|_| self.since.unwrap_or(now));
        self.silent_since = way.is_none().then(|| self.silent_since.unwrap_or(now));
    }

    /// Whether it has been silent for so long that a cluster with a quorum would have replaced it.
    pub fn is_given_up(&self, now: Nanos) -> bool {
        self.silent_since.is_some_and(|since| now >= since + GIVE_UP_AFTER)
    }

    /// None: it is silent.
    pub fn heard_for(&self, now: Nanos) -> Option<Duration> {
        self.since.map(|it| Duration::from_nanos(now.saturating_sub(it)))
    }

    /// When a path may fall silent.
    pub fn next_look(&self) -> Option<Nanos> {
        self.next_look
    }

    fn beats(&mut self, rail: usize, Signs { beacon, interval, .. }: Signs, now: Nanos) -> bool {
        let overdue_at = beacon + MISSED_BEACONS * interval;
        let suspected = &mut self.suspected[rail];
        *suspected = (beacon == 0 || now >= overdue_at).then(|| suspected.unwrap_or(now));
        let until = suspected.map_or(overdue_at, |since| since + CONFIRM_AFTER);
        if now < until {
            self.next_look = Some(self.next_look.map_or(until, |it| it.min(until)));
        }
        now < until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Nanos = 1_000_000;
    const START: Nanos = 5_000 * MS;

    fn path(beacon_ms: u64) -> Signs {
        Signs {
            up: true,
            is_best: true,
            lacks_lease: false,
            tunnel: TunnelState::Hears,
            beacon: START + beacon_ms * MS,
            hello: START + beacon_ms * MS,
            interval: 3 * MS,
        }
    }

    /// The way after a look, if the director is heard.
    fn look(hearing: &mut Hearing, paths: [Signs; 2], ms: u64) -> Option<Way> {
        hearing.look(paths, START + ms * MS);
        hearing.heard_for(START + ms * MS).map(|_| hearing.way)
    }

    #[test]
    fn a_rail_and_then_the_director_fall_silent_after_ten_milliseconds() {
        let hearing = &mut Hearing::new(0, START);
        assert_eq!(look(hearing, [path(0), path(0)], 1), Some(Way::Steered(3)));
        assert_eq!(hearing.next_look(), Some(START + 9 * MS));
        assert_eq!(look(hearing, [path(0), path(9)], 9), Some(Way::Steered(3)));
        assert_eq!(look(hearing, [path(0), path(9)], 10), Some(Way::Steered(2)));
        assert_eq!(look(hearing, [path(0), path(9)], 18), Some(Way::Steered(2)));
        assert_eq!(look(hearing, [path(0), path(9)], 19), None);
        assert_eq!((hearing.way, hearing.next_look()), (Way::Steered(2), None));
    }

    #[test]
    fn a_worse_rail_takes_over_as_fast_as_an_equal_one() {
        let worse = |ms| Signs { is_best: false, ..path(ms) };
        let hearing = &mut Hearing::new(0, START);
        assert_eq!(look(hearing, [path(0), worse(0)], 1), Some(Way::Steered(1)));
        look(hearing, [path(0), worse(9)], 9);
        assert_eq!(look(hearing, [path(0), worse(9)], 10), Some(Way::Steered(2)));
    }

    #[test]
    fn a_director_that_starts_without_a_quorum_stays_silent() {
        let restarted = [Signs { lacks_lease: true, ..path(0) }; 2];
        let hearing = &mut Hearing::new(0, START);
        assert_eq!(look(hearing, restarted, 2_000), None);
        assert_eq!([4_999, 5_000].map(|ms| hearing.is_given_up(START + ms * MS)), [false, true]);
    }

    #[test]
    fn with_long_timeouts_only_a_later_hello_shows_that_just_the_tunnel_has_failed() {
        let hearing = &mut Hearing::new(0, START);
        assert_eq!(look(hearing, [path(0); 2], 2_000), None);
        let with_hello = Signs { hello: START + 750 * MS, ..path(0) };
        assert_eq!(look(hearing, [with_hello; 2], 2_001), Some(Way::Fixed));
    }

    #[test]
    fn a_director_with_slower_beacons_gets_more_time() {
        let paths = [Signs { interval: 30 * MS, ..path(0) }; 2];
        let hearing = &mut Hearing::new(0, START);
        look(hearing, paths, 1);
        assert_eq!(hearing.next_look(), Some(START + 90 * MS));
        assert_eq!(look(hearing, paths, 90), Some(Way::Steered(3)));
        assert_eq!(look(hearing, paths, 91), None);
    }

    #[test]
    fn a_pause_of_the_server_itself_silences_nobody() {
        let hearing = &mut Hearing::new(0, START);
        look(hearing, [path(0), path(0)], 1);
        assert_eq!(look(hearing, [path(0), path(0)], 50), Some(Way::Steered(3)));
        assert_eq!(look(hearing, [path(50), path(50)], 51), Some(Way::Steered(3)));
        assert_eq!(hearing.heard_for(START + 51 * MS), Some(Duration::from_millis(50)));
    }

    #[test]
    fn without_a_tunnel_that_works_both_ways_frames_go_through_user_space() {
        for tunnel in [TunnelState::Absent, TunnelState::Deaf] {
            let paths = [Signs { tunnel, ..path(0) }; 2];
            assert_eq!(look(&mut Hearing::new(0, START), paths, 1), Some(Way::Fixed));
        }
        let paths = [Signs { beacon: 0, ..path(0) }; 2];
        assert_eq!(look(&mut Hearing::new(0, START), paths, 1), Some(Way::Fixed));
        // The beacons of a director that a partition has cut off may still come by multicast.
        assert_eq!(look(&mut Hearing::new(0, START), [Signs { up: false, ..path(0) }; 2], 1), None);
    }

    /// Otherwise a restart would move vNICs to whichever director says hello first.
    #[test]
    fn an_agent_that_inherits_devices_waits_for_the_first_hello_of_a_director() {
        let unmet = [Signs { tunnel: TunnelState::Absent, beacon: 0, up: false, ..path(0) }; 2];
        let hearing = &mut Hearing::new(START + 100 * MS, START);
        assert_eq!(look(hearing, unmet, 99), Some(Way::Steered(3)));
        assert_eq!(look(hearing, unmet, 100), None);
        let hearing = &mut Hearing::new(START + 100 * MS, START);
        look(hearing, [path(0); 2], 1);
        assert_eq!(look(hearing, unmet, 2), None);
    }

    #[test]
    fn an_inherited_tunnel_by_which_no_beacon_comes_is_soon_given_up() {
        let mute = [Signs { beacon: 0, ..path(0) }; 2];
        let hearing = &mut Hearing::new(START + 1000 * MS, START);
        assert_eq!(look(hearing, mute, 1), Some(Way::Steered(3)));
        assert_eq!(look(hearing, mute, 61), Some(Way::Fixed));
    }

    #[test]
    fn an_agent_that_inherits_devices_trusts_the_tunnel_for_a_while() {
        let deaf = Signs { tunnel: TunnelState::Deaf, beacon: 0, ..path(0) };
        let hearing = &mut Hearing::new(START + 100 * MS, START);
        assert_eq!(hearing.way, Way::Steered(3));
        assert_eq!(look(hearing, [deaf, Signs { up: false, ..deaf }], 1), Some(Way::Steered(1)));
        assert_eq!(look(hearing, [deaf; 2], 100), Some(Way::Fixed));
    }
}
