//! Path reports of servers that cannot reach the leader, relayed by other directors with every renewal of their leases.
//!
//! They count only while the leader has no path to the server, so a late report from before the paths recovered moves
//! no adapter.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_failover::Moment;
use twinrail_failover::detector::Detector;
use twinrail_proto::domain::{Name, Rail};

use crate::ServerPath;

/// A report expires after this time. It is normally repeated ten times a second.
const LASTS: Duration = Duration::from_secs(1);

/// The servers that other directors report as cut off from this director, each with the time of the last report.
#[derive(Debug, Default)]
pub struct RelayedPaths(BTreeMap<Name, Moment>);

impl RelayedPaths {
    /// Passes relayed reports to the detector, and expires old ones. Returns whether a server is newly reported.
    pub fn hear(
        &mut self,
        detector: &mut Detector,
        said: impl IntoIterator<Item = (Name, Vec<ServerPath>)>,
        server_rails: &dyn Fn(&Name) -> Vec<Rail>,
        now: Moment,
    ) -> bool {
        for (server, _) in self.0.extract_if(.., |_, &mut said| said + LASTS < now) {
            detector.forget_server(&server);
        }
        let mut news = false;
        for (server, paths) in said {
            if !server_rails(&server).is_empty() {
                continue;
            }
            for (director, rail, up) in paths {
                detector.on_report(&server, &director, rail, up, now);
            }
            news |= self.0.insert(server, now).is_none();
        }
        news
    }

    /// Drops the relayed reports of servers that have a path to this director again, and marks those paths as up. Such
    /// a server reports its other paths itself.
    pub fn forgo(
        &mut self,
        detector: &mut Detector,
        own: &Name,
        server_rails: &dyn Fn(&Name) -> Vec<Rail>,
        now: Moment,
    ) {
        if self.0.keys().all(|it| server_rails(it).is_empty()) {
            return;
        }
        let known = detector.reach(now);
        for (server, _) in self.0.extract_if(.., |server, _| !server_rails(server).is_empty()) {
            // The server's session has ended since, which cleared its relayed paths. Adding only this path would
            // suggest that the server reaches no other director.
            if known.directors_of(&server).is_none_or(BTreeSet::is_empty) {
                continue;
            }
            for rail in server_rails(&server) {
                detector.on_report(&server, own, rail, true, now);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use twinrail_failover::detector::{Event, Timing};

    use super::*;
    use crate::tests::name;

    fn at(ms: u64) -> Moment {
        Moment::from_millis(ms)
    }

    type Said = Vec<(Name, Vec<ServerPath>)>;

    /// d1 leads. d2 relays a report in which s1 reaches only d2.
    fn told() -> (RelayedPaths, Detector, Said) {
        let mut detector = Detector::new(name("d1"), Timing::default());
        detector.set_directors(["d1", "d2"].map(name), at(0));
        let paths = Rail::ALL.into_iter().flat_map(|rail| ["d1", "d2"].map(|it| (name(it), rail, it == "d2")));
        (RelayedPaths::default(), detector, vec![(name("s1"), paths.collect())])
    }

    fn unheard(_: &Name) -> Vec<Rail> {
        Vec::new()
    }

    fn heard(_: &Name) -> Vec<Rail> {
        Rail::ALL.to_vec()
    }

    fn reached(detector: &Detector, ms: u64) -> Vec<String> {
        let reach = detector.reach(at(ms));
        reach.directors_of(&name("s1")).into_iter().flatten().map(Name::to_string).collect()
    }

    #[test]
    fn a_server_that_this_director_does_not_hear_is_believed_through_another() {
        let (mut relayed_paths, mut detector, said) = told();
        assert!(relayed_paths.hear(&mut detector, said.clone(), &unheard, at(10)));
        assert!(!relayed_paths.hear(&mut detector, said.clone(), &unheard, at(60)), "it is no news any more");
        let lost = Event::PathsLost { server: name("s1"), director: name("d1"), since: at(10) };
        assert_eq!(detector.tick(at(90)), [lost]);
        assert_eq!(reached(&detector, 90), ["d2"]);
    }

    #[test]
    fn a_word_that_is_late_is_not_believed() {
        let (mut relayed_paths, mut detector, said) = told();
        assert!(!relayed_paths.hear(&mut detector, said.clone(), &heard, at(10)));
        assert_eq!((detector.tick(at(500)), reached(&detector, 500)), (vec![], vec![]));
    }

    #[test]
    fn a_server_that_is_heard_again_is_not_cut_off() {
        let (mut relayed_paths, mut detector, said) = told();
        relayed_paths.hear(&mut detector, said.clone(), &unheard, at(10));
        relayed_paths.forgo(&mut detector, &name("d1"), &unheard, at(20));
        assert!(detector.next_deadline().is_some(), "it is not heard yet");
        relayed_paths.forgo(&mut detector, &name("d1"), &heard, at(30));
        assert_eq!((detector.tick(at(500)), reached(&detector, 500)), (vec![], vec!["d1".to_owned(), "d2".to_owned()]));
    }

    #[test]
    fn a_server_of_which_nothing_is_known_any_more_does_not_reach_this_director_alone() {
        let (mut relayed_paths, mut detector, said) = told();
        relayed_paths.hear(&mut detector, said.clone(), &unheard, at(10));
        detector.forget_server(&name("s1"));
        relayed_paths.forgo(&mut detector, &name("d1"), &heard, at(30));
        assert_eq!(reached(&detector, 30), Vec::<String>::new());
    }

    #[test]
    fn what_nobody_says_any_more_is_forgotten() {
        let (mut relayed_paths, mut detector, said) = told();
        relayed_paths.hear(&mut detector, said.clone(), &unheard, at(10));
        relayed_paths.hear(&mut detector, [], &unheard, at(1_010));
        assert_eq!(reached(&detector, 1_010), ["d2"]);
        relayed_paths.hear(&mut detector, [], &unheard, at(1_011));
        assert_eq!(reached(&detector, 1_011), Vec::<String>::new());
    }
}
