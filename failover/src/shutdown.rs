//! Who waits for whom when machines shut down, so that any order loses no data.
//!
//! | who | waits |
//! |---|---|
//! | a director that the others cannot do without | while a server stops its applications, and for servers that may be about to: [`Stay`] |
//! | a server that would lose disks with such directors | not at all: it stops those applications while it still can: [`Farewell`] |
//! | a server with protected profiles | until they have moved to a spare, if the leader moves them: [`awaits_handover`] |

use std::collections::BTreeSet;
use std::time::Duration;

use twinrail_proto::domain::Name;

use crate::Moment;

/// How long a server may take to stop its applications and flush its disks.
pub const STOPS_WITHIN: Duration = Duration::from_secs(600);
/// The longest time for which a director delays its stop.
pub const LONGEST_STAY: Duration = STOPS_WITHIN.saturating_add(Duration::from_secs(60));
/// The machines of one UPS begin their shutdowns within this time of each other.
pub const BEGIN_WITHIN: Duration = Duration::from_secs(30);
/// The leader hands profiles over only after this time, in which the other servers check whether they shut down too.
pub const OTHERS_REPORT_WITHIN: Duration = Duration::from_secs(1);
/// By then the leader has begun a handover, or has decided against it.
const DECIDED_WITHIN: Duration = Duration::from_secs(3);
/// From the end of a server's stops to the end of its releases.
const HANDED_OVER_WITHIN: Duration = Duration::from_secs(30);

/// What a director knows of all servers together. The greatest one counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskUse {
    /// It is off, has no disks, or has unmounted them.
    Idle,
    InUse,
    /// It is stopping its applications, or flushing.
    Closing,
}

/// A director whose machine shuts down.
#[derive(Debug)]
pub struct Stay {
    began: Moment,
    /// When a server was last closing, or else `began`.
    last_closing: Moment,
}

impl Stay {
    pub fn new(now: Moment) -> Self {
        Self { began: now, last_closing: now }
    }

    /// `is_needed` must not count on other directors that shut down. Each director announces its own shutdown before it
    /// asks the others, so two never count on each other.
    pub fn continues(&mut self, is_needed: bool, servers: DiskUse, now: Moment) -> bool {
        if servers == DiskUse::Closing {
            self.last_closing = now;
        }
        let waits = servers != DiskUse::Idle && now < self.last_closing + BEGIN_WITHIN;
        is_needed && waits && now < self.began + LONGEST_STAY
    }
}

/// What one attached director says to a server.
#[derive(Clone, Debug, Default)]
pub struct Notice {
    pub has_quorum: bool,
    /// The profiles that lose their disks with the directors that are shutting down.
    pub doomed: BTreeSet<Name>,
}

/// The profiles that a server stops although it keeps running.
#[derive(Debug, Default)]
pub struct Farewell {
    profiles: BTreeSet<Name>,
    /// When a director last named one.
    named_at: Moment,
}

impl Farewell {
    /// They start again when the quorum is back. The directors that remain believe in the old one until their `lease` ends.
    pub fn update<'a>(&mut self, notices: impl Iterator<Item = &'a Notice> + Clone, lease: Duration, now: Moment) {
        let has_quorum = notices.clone().any(|notice| notice.has_quorum);
        // A director that is cut off from the others takes itself for the last one.
        let doomed = notices.filter(|notice| notice.has_quorum == has_quorum).flat_map(|notice| &notice.doomed);
        for profile in doomed {
            self.profiles.insert(profile.clone());
            self.named_at = now;
        }
        if has_quorum && now >= self.named_at + 2 * lease {
            self.profiles.clear();
        }
    }

    pub fn profiles(&self) -> &BTreeSet<Name> {
        &self.profiles
    }
}

/// What a server's assignment says about a handover. The greatest one counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Handover {
    #[default]
    Impossible,
    Possible,
    UnderWay,
}

/// Whether an agent that has stopped its applications stays. Its acknowledgement saves the spare from waiting for the end
/// of a permit.
pub fn awaits_handover(handover: Handover, announced: Moment, stopped: Moment, now: Moment) -> bool {
    match handover {
        Handover::Impossible => false,
        Handover::Possible => now < announced + DECIDED_WITHIN,
        Handover::UnderWay => now < stopped + HANDED_OVER_WITHIN,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{at, name};

    /// The second in which the director leaves.
    fn leaves_at(is_needed: bool, servers: impl Fn(u64) -> DiskUse) -> Option<u64> {
        let mut stay = Stay::new(at(0));
        (0..1000).find(|second| !stay.continues(is_needed, servers(*second), at(second * 1000)))
    }

    #[test]
    fn a_director_stays_only_while_it_is_of_use() {
        assert_eq!(leaves_at(false, |_| DiskUse::Closing), Some(0));
        assert_eq!(leaves_at(true, |_| DiskUse::Idle), Some(0));
        assert_eq!(leaves_at(true, |_| DiskUse::InUse), Some(30));
        assert_eq!(leaves_at(true, |_| DiskUse::Closing), Some(660));
        let closing_until_100 = |then| move |second| if second <= 100 { DiskUse::Closing } else { then };
        assert_eq!(leaves_at(true, closing_until_100(DiskUse::Idle)), Some(101));
        assert_eq!(leaves_at(true, closing_until_100(DiskUse::InUse)), Some(130));
    }

    #[test]
    fn a_farewell_lasts_until_the_quorum_is_back() {
        let notice =
            |has_quorum, dooms: bool| Notice { has_quorum, doomed: dooms.then(|| name("db")).into_iter().collect() };
        let mut farewell = Farewell::default();
        for (second, notices, is_stopped) in [
            (10, vec![], false),
            (11, vec![notice(false, true), notice(true, false)], false),
            (12, vec![notice(true, true), notice(true, false)], true),
            (13, vec![notice(true, false)], true),
            (50, vec![notice(false, false)], true),
            (60, vec![], true),
            (70, vec![notice(true, false)], false),
            (80, vec![notice(false, true)], true),
        ] {
            farewell.update(notices.iter(), Duration::from_secs(2), at(second * 1000));
            assert_eq!(!farewell.profiles().is_empty(), is_stopped, "at {second}");
        }
    }

    #[test]
    fn an_agent_waits_for_a_decision_briefly_and_for_a_handover_longer() {
        let ends =
            |handover| (10..100).find(|second| !awaits_handover(handover, at(9_000), at(10_000), at(second * 1000)));
        assert_eq!([Handover::Impossible, Handover::Possible, Handover::UnderWay].map(ends), [10, 12, 40].map(Some));
    }
}
