//! Decides which events this director sends. Every director queues all events, and the leader sends them. A follower
//! discards an event once the leader must have either delivered it or reported `WEBHOOK_FAILED`, so a new leader still
//! has everything that its predecessor may have left undelivered.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use twinrail_control::Now;
use twinrail_failover::Moment;
use twinrail_proto::grpc::convert::timestamp;
use twinrail_proto::grpc::v1::{ClusterProblem, ProblemList, Reason, Severity};

use super::event::{Event, is_local};

/// A follower keeps an event until it has seen a working leader for this time.
pub const REPLAY_WINDOW: Duration = Duration::from_secs(60);
/// A longer delay is reported as a problem, early enough to reach the followers within [`REPLAY_WINDOW`].
const MAX_DELAY: Duration = Duration::from_secs(30);
/// Enough for a full list of problems to open and clear. Beyond it, the oldest event is dropped.
const MAX_QUEUED: usize = 2000;

#[derive(Default)]
pub struct Outbox {
    /// Why the last delivery failed.
    pub last_error: Option<String>,
    min_severity: Severity,
    /// By occurrence.
    open: BTreeMap<String, ClusterProblem>,
    queue: VecDeque<(Moment, Event)>,
    is_leading: bool,
    /// Since when another director has been leading without a problem with its webhook.
    relieved_since: Option<Moment>,
    dropped: usize,
}

impl Outbox {
    pub fn new(min_severity: Severity) -> Self {
        Self { min_severity, ..Self::default() }
    }

    /// `list` includes the cleared problems.
    pub fn observe(&mut self, list: &ProblemList, is_leading: bool, now: Now) {
        self.is_leading = is_leading;
        let is_from_leader = is_leading || list.incomplete.is_empty();
        self.queue_changes(list, is_from_leader, now);
        let is_failing = self.open.values().any(|problem| problem.reason() == Reason::WebhookFailed);
        let is_relieved = is_from_leader && !is_leading && !is_failing;
        self.relieved_since = is_relieved.then(|| self.relieved_since.unwrap_or(now.moment));
        let is_old = |since| now.moment.since(since) >= REPLAY_WINDOW;
        if self.relieved_since.is_some_and(is_old) {
            self.queue.retain(|(queued, event)| event.is_local() || !is_old(*queued));
        }
        if !is_leading && self.next().is_none() {
            self.last_error = None;
        }
    }

    /// A list that is not the leader's is evidence only of this director's own quorum.
    fn queue_changes(&mut self, list: &ProblemList, is_from_leader: bool, now: Now) {
        let is_known = |problem: &ClusterProblem| is_from_leader || is_local(problem);
        let mut ended: BTreeMap<_, _> = self.open.extract_if(.., |_, problem| is_known(problem)).collect();
        let mut opened = Vec::new();
        // The leader's list shows a loss of the quorum for a few seconds after it has ended.
        let is_open = |problem: &&ClusterProblem| problem.clear_time.is_none() && is_local(problem) != is_from_leader;
        for problem in list.problems.iter().filter(is_open) {
            // The number of the occurrence would repeat if all directors restarted before it was stored.
            let occurrence = format!("{}/{}", problem.name, problem.start_time.unwrap_or_default().seconds);
            match ended.remove(&occurrence) {
                None => opened.push(Event::of_problem(&occurrence, problem)),
                Some(known) if problem.worsen_time.is_some() && problem.worsen_time != known.worsen_time => {
                    opened.push(Event::of_worsening(&occurrence, problem));
                }
                Some(_) => {}
            }
            self.open.insert(occurrence, problem.clone());
        }
        for (occurrence, mut problem) in ended {
            let listed = list.problems.iter().find(|listed| listed.name == problem.name);
            problem.clear_time = listed.and_then(|listed| listed.clear_time).or(Some(timestamp(now.wall)));
            let continues = |other: &&ClusterProblem| {
                other.severity() == Severity::Critical
                    && other.profiles.iter().any(|name| problem.profiles.contains(name))
            };
            let event = Event::of_problem(&occurrence, &problem).with_remaining(self.open.values().find(continues));
            self.push(event, now.moment);
        }
        for event in opened {
            self.push(event, now.moment);
        }
    }

    pub fn push(&mut self, event: Event, now: Moment) {
        if event.severity() < self.min_severity {
            return;
        }
        if self.queue.len() == MAX_QUEUED {
            self.queue.pop_front();
            self.dropped += 1;
        }
        self.queue.push_back((now, event));
    }

    /// The event to send. It stays queued until it is removed.
    pub fn next(&self) -> Option<&Event> {
        self.queue.iter().map(|(_, event)| event).find(|event| self.is_leading || event.is_local())
    }

    pub fn remove(&mut self, id: &str) {
        if let Some(position) = self.queue.iter().position(|(_, event)| event.id == id) {
            self.queue.remove(position);
        }
    }

    /// The cause of `WEBHOOK_FAILED`.
    pub fn problem(&self, now: Moment) -> Option<String> {
        let is_late = self.is_leading && self.queue.front().is_some_and(|(queued, _)| now.since(*queued) > MAX_DELAY);
        let delay = || format!("events have been waiting for more than {} s", MAX_DELAY.as_secs());
        self.last_error.clone().or_else(|| is_late.then(delay))
    }

    pub fn take_dropped(&mut self) -> usize {
        std::mem::take(&mut self.dropped)
    }
}

#[cfg(test)]
mod tests {
    use Reason::{NoHome, NoQuorum, RailDown, WebhookFailed};
    use Role::{Follower, Isolated, Leader};

    use super::*;

    #[derive(PartialEq)]
    enum Role {
        Leader,
        Follower,
        Isolated,
    }

    fn at(seconds: u64) -> Moment {
        Moment::from_nanos(seconds * 1_000_000_000)
    }

    /// Returns the IDs of the events that are then sent.
    fn step(outbox: &mut Outbox, seconds: u64, role: Role, open: &[Reason]) -> String {
        let problem = |reason: &Reason| ClusterProblem {
            name: format!("{reason:?}"),
            reason: *reason as i32,
            start_time: Some(timestamp(1000)),
            ..ClusterProblem::default()
        };
        let incomplete = if role == Isolated { "no quorum" } else { "" }.to_owned();
        let list = ProblemList { problems: open.iter().map(problem).collect(), computed_by: "d1".into(), incomplete };
        outbox.observe(&list, role == Leader, Now { moment: at(seconds), wall: seconds * 1000 });
        let mut sent = Vec::new();
        while let Some(event) = outbox.next().cloned() {
            outbox.remove(&event.id);
            sent.push(event.id);
        }
        sent.join(" ")
    }

    #[test]
    fn a_new_leader_repeats_only_recent_events_and_clears_older_problems() {
        let outbox = &mut Outbox::default();
        assert_eq!(step(outbox, 0, Follower, &[RailDown]), "");
        assert_eq!(step(outbox, 70, Follower, &[RailDown, NoHome]), "");
        assert_eq!(step(outbox, 80, Leader, &[RailDown, NoHome]), "NoHome/1/problem.opened");
        assert_eq!(step(outbox, 81, Leader, &[NoHome]), "RailDown/1/problem.cleared");
        assert_eq!(step(outbox, 82, Leader, &[NoHome]), "");
    }

    #[test]
    fn a_follower_keeps_events_that_the_leader_cannot_deliver() {
        let outbox = &mut Outbox::default();
        step(outbox, 0, Follower, &[NoHome]);
        step(outbox, 10, Follower, &[NoHome, WebhookFailed]);
        step(outbox, 900, Follower, &[NoHome, WebhookFailed]);
        step(outbox, 901, Follower, &[NoHome]);
        assert!(step(outbox, 902, Leader, &[NoHome]).starts_with("NoHome/1/problem.opened"));
    }

    #[test]
    fn an_isolated_director_reports_only_its_quorum() {
        let outbox = &mut Outbox::default();
        step(outbox, 0, Follower, &[NoHome]);
        assert_eq!(step(outbox, 5, Isolated, &[NoQuorum, RailDown]), "NoQuorum/1/problem.opened");
        assert_eq!(step(outbox, 900, Follower, &[NoQuorum, NoHome]), "NoQuorum/1/problem.cleared");
        assert_eq!(step(outbox, 901, Leader, &[NoHome]), "NoHome/1/problem.opened");
    }

    #[test]
    fn each_spread_is_one_event_if_the_problem_is_severe_enough() {
        for (severity, expected) in
            [(Severity::Warning, &["opened", "worsened", "worsened"][..]), (Severity::Info, &[])]
        {
            let mut outbox = Outbox::new(Severity::Warning);
            for worsened in [None, Some(5), Some(5), Some(9)] {
                let worsen_time = worsened.map(timestamp);
                let problems = vec![ClusterProblem { severity: severity.into(), worsen_time, ..Default::default() }];
                outbox.observe(&ProblemList { problems, ..Default::default() }, true, Now { moment: at(0), wall: 0 });
            }
            let mut ids: Vec<&str> = outbox.queue.iter().map(|(_, event)| event.id.as_str()).collect();
            ids.dedup();
            assert_eq!(Vec::from_iter(ids.iter().filter_map(|id| id.rsplit('.').next())), expected);
        }
    }

    #[test]
    fn a_backlog_is_bounded_and_reported() {
        let mut outbox = Outbox { is_leading: true, ..Outbox::default() };
        for number in 0..MAX_QUEUED + 2 {
            outbox.push(Event::of_problem(&number.to_string(), &ClusterProblem::default()), at(0));
        }
        assert_eq!(outbox.take_dropped(), 2);
        assert_eq!(outbox.next().unwrap().id, "2/problem.opened");
        assert!(outbox.problem(at(30)).is_none() && outbox.problem(at(31)).is_some());
    }
}
