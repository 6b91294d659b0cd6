//! The agents that are attached to this director, and their last reports.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_failover::Moment;
use twinrail_failover::detector::Detector;
use twinrail_failover::repair::Condition;
use twinrail_proto::domain::{MoveProblem, Name, Prepared, Rail, Revision};

/// A server's path to a director on a rail, and whether the server reports it as up.
pub type ServerPath = (Name, Rail, bool);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AgentEvent {
    Attached,
    /// All paths of the server. An agent repeats them every one to five seconds.
    Paths(Vec<ServerPath>),
    /// The server has removed the devices of a profile, as this revision of the profile demands.
    Released {
        profile: Name,
        revision: Revision,
    },
    /// All live moves to this server whose guests have resumed, by the revision of their preparation.
    Resumed(BTreeSet<Revision>),
    /// The applications of the server that have failed or are stable.
    Applications(Observations),
    Detached,
}

/// A server's reports on its applications, by the names under which it knows the profiles.
pub type Observations = BTreeMap<Name, Observed>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observed {
    /// The revision of the profile that the server has applied.
    pub revision: Revision,
    pub condition: Condition,
    pub failure: Option<MoveProblem>,
}

/// A server that reaches this director, but not the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CutOff {
    pub server: Name,
    pub paths: Vec<ServerPath>,
    /// This director hears the server now.
    pub heard: bool,
}

/// The change that an event made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum News {
    Nothing,
    Session,
    Paths,
    /// Like `Paths`, and the server now reaches a director that it did not reach before.
    Reach,
    Applications,
    Released,
}

#[derive(Debug, Default)]
pub struct Agents(BTreeMap<Name, Attached>);

#[derive(Debug, Default)]
struct Attached {
    session: u64,
    paths: Vec<ServerPath>,
    released: BTreeMap<Name, Revision>,
    applications: Observations,
    resumed: BTreeSet<Revision>,
}

impl Agents {
    /// Only a server's newest session counts: after a cut, the last reports of the old one may arrive after the first
    /// reports of the new one.
    pub fn on_event(
        &mut self,
        server: &Name,
        session: u64,
        event: AgentEvent,
        detector: &mut Detector,
        now: Moment,
    ) -> News {
        match (event, self.0.get_mut(server).filter(|it| it.session >= session)) {
            (AgentEvent::Attached, None) => {
                _ = self.0.insert(server.clone(), Attached { session, ..Attached::default() })
            }
            (AgentEvent::Attached, Some(_)) | (_, None) => return News::Nothing,
            (_, Some(agent)) if agent.session != session => return News::Nothing,
            (AgentEvent::Detached, Some(_)) => _ = self.0.remove(server),
            (AgentEvent::Paths(paths), Some(agent)) => {
                paths.iter().for_each(|(director, rail, up)| detector.on_report(server, director, *rail, *up, now));
                let before = std::mem::replace(&mut agent.paths, paths);
                let was_reached = |director| before.iter().any(|(to, _, up)| to == director && *up);
                let reaches_more = agent.paths.iter().any(|(director, _, up)| *up && !was_reached(director));
                return match before == agent.paths {
                    true => News::Nothing,
                    false if reaches_more => News::Reach,
                    false => News::Paths,
                };
            }
            (AgentEvent::Released { profile, revision }, Some(agent)) => {
                let before = agent.released.insert(profile, revision);
                return if before == Some(revision) { News::Nothing } else { News::Released };
            }
            (AgentEvent::Applications(applications), Some(agent)) => {
                agent.applications = applications;
                return News::Applications;
            }
            (AgentEvent::Resumed(resumed), Some(agent)) => {
                agent.resumed = resumed;
                return News::Nothing;
            }
        }
        // The paths of an earlier session may be from before a cut.
        detector.forget_server(server);
        News::Session
    }

    pub fn is_attached(&self, server: &Name) -> bool {
        self.0.contains_key(server)
    }

    pub fn is_current(&self, server: &Name, session: u64) -> bool {
        self.0.get(server).is_some_and(|agent| agent.session == session)
    }

    /// The revision of a profile as of which the server has released it.
    pub fn released(&self, server: &Name, profile: &Name) -> Option<Revision> {
        self.0.get(server)?.released.get(profile).copied()
    }

    /// Only the target's own report counts, so a server cannot request the switch of another server's move.
    pub fn has_resumed(&self, target: &Prepared) -> bool {
        self.0.get(&target.server).is_some_and(|agent| agent.resumed.contains(&target.since))
    }

    /// The servers that report an application as failed or stable.
    pub fn applications(&self) -> impl Iterator<Item = (&Name, &Observations)> {
        let all = self.0.iter().map(|(server, agent)| (server, &agent.applications));
        all.filter(|(_, applications)| !applications.is_empty())
    }

    pub fn is_cut_off(&self, server: &Name, director: &Name) -> bool {
        self.0.get(server).is_some_and(|it| it.is_cut_off_from(director))
    }

    /// The servers that are cut off from this director, each with its report.
    pub fn cut_off_from<'a>(&'a self, director: &'a Name) -> impl Iterator<Item = (&'a Name, &'a [ServerPath])> {
        self.0.iter().filter(|(_, it)| it.is_cut_off_from(director)).map(|(server, it)| (server, it.paths.as_slice()))
    }
}

impl Attached {
    /// Whether the server reports all its paths to this director as down.
    fn is_cut_off_from(&self, director: &Name) -> bool {
        let mut paths = self.paths.iter().filter(|(to, _, _)| to == director).peekable();
        paths.peek().is_some() && paths.all(|(_, _, up)| !up)
    }
}

#[cfg(test)]
mod tests {
    use twinrail_failover::detector::Timing;

    use super::*;
    use crate::tests::name;

    struct Attaching(Agents, Detector);

    impl Attaching {
        fn new() -> Self {
            Self(Agents::default(), Detector::new(name("d1"), Timing::default()))
        }

        fn send(&mut self, session: u64, event: AgentEvent) -> News {
            self.0.on_event(&name("s1"), session, event, &mut self.1, Moment::from_millis(1))
        }

        /// Whether the server reaches the director, long after its last report.
        fn reaches(&self) -> bool {
            let reach = self.1.reach(Moment::from_millis(1_000));
            reach.directors_of(&name("s1")).is_some_and(|it| it.contains(&name("d1")))
        }
    }

    fn rail_a(up: bool) -> AgentEvent {
        AgentEvent::Paths(vec![(name("d1"), Rail::A, up)])
    }

    /// A thousand agents repeat them every second, and each would start a turn of the leader.
    #[test]
    fn repeated_paths_are_no_news() {
        let mut agent = Attaching::new();
        let events = [AgentEvent::Attached, rail_a(true), rail_a(true), rail_a(false)];
        assert_eq!(events.map(|it| agent.send(1, it)), [News::Session, News::Reach, News::Nothing, News::Paths]);
    }

    #[test]
    fn a_session_that_was_replaced_changes_nothing() {
        let mut agent = Attaching::new();
        agent.send(1, AgentEvent::Attached);
        agent.send(1, rail_a(true));
        assert!(agent.reaches());
        agent.send(2, AgentEvent::Attached);
        assert!(!agent.reaches(), "the new session has not reported yet");
        agent.send(2, rail_a(true));
        for late in [rail_a(false), AgentEvent::Detached, AgentEvent::Attached] {
            assert_eq!(agent.send(1, late), News::Nothing);
            assert!(agent.reaches());
        }
        agent.send(2, rail_a(false));
        assert!(!agent.reaches(), "the new session counts");
    }
}
