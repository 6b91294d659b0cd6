//! Turns findings into a stable list with a history.
//!
//! ```text
//!   absent ──found──▶ pending ──found for its delay──▶ open ──not found for CLEAR_AFTER──▶ cleared
//!      ▲                 │                              ▲                                     │
//!      └──────gone───────┘                              └──────within REOPEN_WITHIN───────────┘
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use twinrail_control::Now;
use twinrail_failover::Moment;
use twinrail_proto::domain::{ClusterProblem, Name, ProblemKey, Severity, UnixMillis};
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::State;
use twinrail_raft_store::state::limits::{MAX_CLEARED_PROBLEMS, MAX_OPEN_PROBLEMS};

use super::advice::next_step;
use super::findings::{CLUSTER, Finding, Findings};
use super::key::{is_recorded, reason};
use super::observed::printable;
use super::spread::Spread;

/// Failovers, elections and restarts of agents are over before this.
pub const OPEN_AFTER: Duration = Duration::from_secs(3);
/// The time for which a profile may be unavailable without a known cause or a request.
const UNAVAILABLE_AFTER: Duration = Duration::from_secs(10);
/// Bridges the gaps in a fault that comes and goes.
const CLEAR_AFTER: Duration = Duration::from_secs(5);
/// A problem that returns within this time reuses its entry, so that it cannot displace the history.
const REOPEN_WITHIN: UnixMillis = 10 * 60 * 1_000;
const MAX_EARLIER_OCCURRENCES: usize = 50;
/// The shortest time between two commands of one leader that store problems, however many change.
const STORE_EVERY: Duration = Duration::from_secs(60);
/// The problems in one such command. The others wait for the next.
const STORE_AT_ONCE: usize = 100;

/// What clients see. The leader sends it to the other directors.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Problems {
    /// The most severe first.
    pub open: Vec<ClusterProblem>,
    /// The last to clear first.
    pub cleared: Vec<ClusterProblem>,
    /// The open problems that were not found in the last check, and are about to clear.
    pub recovering: BTreeSet<Name>,
    /// The outages that are not listed yet, each with its start and duration so far. Otherwise frequent elections would
    /// restart their delays for ever.
    pub pending: Vec<(ProblemKey, UnixMillis, Duration)>,
    /// The number of open problems beyond the limit.
    pub omitted: usize,
    /// When open problems last spread to another profile or adapter.
    pub worsened: BTreeMap<Name, UnixMillis>,
}

impl Problems {
    /// The critical problems that the last check found.
    pub fn outages(&self) -> impl Iterator<Item = &ClusterProblem> {
        let critical = self.open.iter().take_while(|problem| problem.key.severity == Severity::Critical);
        critical.filter(|problem| !self.recovering.contains(&problem.name))
    }

    /// The problems that have spread since they were acknowledged.
    pub fn beyond_acknowledgement(&self, state: &State) -> Vec<ClusterProblem> {
        let has_spread = |ClusterProblem { name, .. }: &&ClusterProblem| {
            self.worsened.get(name).zip(state.acknowledgement(name)).is_some_and(|(time, given)| given.at <= *time)
        };
        // The withdrawal must also work before an upgrade is finalised.
        let named = |problem: &ClusterProblem| ClusterProblem { earlier: Vec::new(), ..problem.abridged() };
        self.open.iter().filter(has_spread).map(named).collect()
    }

    pub fn no_quorum(&self) -> Option<&ClusterProblem> {
        self.open.iter().find(|problem| reason(&problem.key) == Reason::NoQuorum)
    }
}

#[derive(Debug)]
pub struct List {
    sightings: BTreeMap<ProblemKey, Sighting>,
    /// Each open problem, with the time at which it was last found.
    open: BTreeMap<ProblemKey, (ClusterProblem, Now)>,
    cleared: Vec<ClusterProblem>,
    spread: Spread,
    last_update: Moment,
    store_at: Moment,
}

/// A recent finding. Gaps shorter than [`CLEAR_AFTER`] do not reset it, so a fault that flaps quickly is listed too.
#[derive(Clone, Copy, Debug)]
struct Sighting {
    first: UnixMillis,
    last: Moment,
    /// The time for which it was found, without the gaps.
    total: Duration,
}

impl List {
    /// Continues the list that another director, or an earlier process, has kept.
    pub fn new(problems: &Problems, now: Now) -> Self {
        let sighting = |(key, first, total)| (key, Sighting { first, last: now.moment, total });
        let open = problems.open.iter().map(|problem| (problem.key.clone(), (problem.clone(), now))).collect();
        Self {
            sightings: problems.pending.iter().cloned().map(sighting).collect(),
            last_update: now.moment,
            open,
            cleared: problems.cleared.clone(),
            spread: Spread::new(problems.worsened.clone()),
            // Otherwise a series of elections would keep every change from being stored.
            store_at: now.moment + if *problems == Problems::default() { STORE_EVERY } else { OPEN_AFTER },
        }
    }

    /// Adds the problems and occurrences that this list lacks. An open one is cleared unless it is found again.
    pub fn merge<'a>(&mut self, problems: impl Iterator<Item = &'a ClusterProblem>, now: Now) {
        let known: BTreeMap<Name, _> = self.all().map(|problem| (problem.name.clone(), problem.cleared)).collect();
        let is_new = |problem: &&ClusterProblem| {
            known.get(&problem.name).is_none_or(|cleared| cleared.is_some_and(|at| at < problem.started))
        };
        for problem in problems.filter(is_new) {
            self.cleared.retain(|earlier| earlier.name != problem.name);
            if problem.cleared.is_some() {
                self.cleared.push(problem.clone());
            } else if self.open.get(&problem.key).is_none_or(|(open, _)| open.started > problem.started) {
                self.open.insert(problem.key.clone(), (problem.clone(), now));
            }
        }
    }

    /// Records a loss of the quorum that no director has observed to its end, because all of them have restarted.
    /// Without a deployed profile, as during the installation, that is no outage.
    pub fn add_past_outage(&mut self, state: &State, started: UnixMillis, now: Now) {
        let (severity, reason) = (Severity::Critical, Reason::NoQuorum);
        let key = ProblemKey { severity, subject: CLUSTER.to_owned(), reason: reason.into(), part: String::new() };
        let deployed = state.profiles().iter().filter(|(_, profile)| profile.value.binding.is_some());
        if deployed.clone().next().is_none() {
            return;
        }
        // An occurrence that was stored as open is the same outage.
        let earlier = self.open.remove(&key).map(|(problem, _)| problem).unwrap_or_else(|| self.begin(&key, started));
        let problem = ClusterProblem {
            profiles: deployed.map(|(name, _)| name.clone()).collect(),
            text: "the cluster had no quorum, and all its running directors were stopped or lost power".to_owned(),
            started: started.min(earlier.started),
            cleared: Some(now.wall),
            ..earlier
        };
        self.cleared.push(problem.abridged());
    }

    /// Without a quorum, most things are not checked, so their problems stay open.
    pub fn update(&mut self, mut findings: Findings, has_quorum: bool, now: Now) -> Problems {
        let checked = std::mem::take(&mut findings.checked_profiles);
        let unobserved = std::mem::take(&mut findings.unobserved);
        let findings = findings.into_causes();
        self.note(&findings, now);
        let (symptoms, causes): (Vec<_>, Vec<_>) =
            findings.into_iter().partition(|(key, _)| reason(key) == Reason::ProfileUnavailable);
        for (key, finding) in causes {
            if self.sightings[&key].total >= delay(&key) || self.open.contains_key(&key) {
                self.keep_open(key, finding, now);
            }
        }
        self.add_unexplained(symptoms, now);
        self.clear(now, |problem| {
            let ClusterProblem { key, profiles, .. } = problem;
            let is_checked_outage =
                key.severity == Severity::Critical && !profiles.is_empty() && profiles.is_subset(&checked);
            (has_quorum || key.subject.starts_with("directors/") || is_checked_outage) && !unobserved.hides(problem)
        });
        let names: BTreeSet<&Name> = self.open.values().map(|(problem, _)| &problem.name).collect();
        self.spread.forget(|name| names.contains(name), CLEAR_AFTER, now);
        self.cleared.sort_by_key(|problem| std::cmp::Reverse(problem.cleared));
        self.cleared.truncate(MAX_CLEARED_PROBLEMS);
        let recovering = self.open.values().filter(|(_, last_found)| last_found.moment != now.moment);
        Problems {
            recovering: recovering.map(|(problem, _)| problem.name.clone()).collect(),
            open: self.listed().cloned().collect(),
            cleared: self.cleared.clone(),
            pending: self.pending().take(MAX_OPEN_PROBLEMS).collect(),
            omitted: self.open.len().saturating_sub(MAX_OPEN_PROBLEMS),
            worsened: self.spread.times.clone(),
        }
    }

    fn note(&mut self, found: &BTreeMap<ProblemKey, Finding>, now: Now) {
        let interval = now.moment.since(std::mem::replace(&mut self.last_update, now.moment));
        for (key, finding) in found {
            let interval = if finding.is_planned { Duration::ZERO } else { interval };
            let sighting = match self.sightings.get(key) {
                Some(earlier) => Sighting { last: now.moment, total: earlier.total + interval, ..*earlier },
                None => Sighting { first: now.wall, last: now.moment, total: Duration::ZERO },
            };
            self.sightings.insert(key.clone(), sighting);
        }
        self.sightings.retain(|_, sighting| now.moment.since(sighting.last) < CLEAR_AFTER);
    }

    /// An outage can outlast its cause, or pass through several causes of which none lasts long enough to be listed.
    fn add_unexplained(&mut self, symptoms: Vec<(ProblemKey, Finding)>, now: Now) {
        let mut recently_down = BTreeSet::new();
        let mut explained = BTreeSet::new();
        for (problem, last_found) in self.open.values().filter(|(open, _)| open.key.severity == Severity::Critical) {
            let is_cause = reason(&problem.key) != Reason::ProfileUnavailable;
            let stays_open = now.moment.since(last_found.moment) < CLEAR_AFTER;
            let profiles = if is_cause && stays_open { &mut explained } else { &mut recently_down };
            profiles.extend(problem.profiles.iter().cloned());
        }
        for (key, finding) in symptoms {
            let is_due =
                self.sightings[&key].total >= UNAVAILABLE_AFTER || !finding.profiles.is_disjoint(&recently_down);
            if is_due && key.severity == Severity::Critical && finding.profiles.is_disjoint(&explained) {
                self.keep_open(key, finding, now);
            }
        }
    }

    fn keep_open(&mut self, key: ProblemKey, finding: Finding, now: Now) {
        let known = self.open.remove(&key).map(|(problem, _)| problem);
        let was_open = known.is_some();
        let earlier = known.unwrap_or_else(|| self.begin(&key, self.sightings[&key].first));
        let problem = ClusterProblem {
            text: printable(&finding.text),
            next_step: finding.next_step.unwrap_or_else(|| next_step(reason(&key), &key.subject)),
            profiles: finding.profiles,
            adapters: finding.adapters,
            ..earlier.clone()
        };
        if was_open || earlier.occurrences > 1 {
            self.spread.compare(&earlier, &problem, now);
        }
        // The cause had another severity until now.
        for severity in [Severity::Critical, Severity::Warning, Severity::Info] {
            self.close(&ProblemKey { severity, ..key.clone() });
        }
        self.open.insert(key, (problem, now));
    }

    fn begin(&mut self, key: &ProblemKey, started: UnixMillis) -> ClusterProblem {
        let is_recent = |problem: &ClusterProblem| problem.cleared.is_some_and(|at| started < at + REOPEN_WITHIN);
        if let Some(index) = self.cleared.iter().position(|problem| problem.key == *key && is_recent(problem)) {
            let mut problem = self.cleared.remove(index);
            problem.earlier.extend(problem.cleared.take().map(|cleared| (problem.started, cleared)));
            problem.earlier.drain(..problem.earlier.len().saturating_sub(MAX_EARLIER_OCCURRENCES));
            return ClusterProblem { started, occurrences: problem.occurrences.saturating_add(1), ..problem };
        }
        let mut hasher = DefaultHasher::new();
        (&key.subject, key.reason, &key.part, started).hash(&mut hasher);
        ClusterProblem {
            name: Name::new(format!("p-{:08x}", hasher.finish() as u32)).expect("letters and digits are a name"),
            key: key.clone(),
            profiles: BTreeSet::new(),
            adapters: BTreeSet::new(),
            text: String::new(),
            next_step: String::new(),
            started,
            cleared: None,
            occurrences: 1,
            earlier: Vec::new(),
        }
    }

    fn clear(&mut self, now: Now, was_checked: impl Fn(&ClusterProblem) -> bool) {
        let mut gone = Vec::new();
        for (key, (problem, last_found)) in &mut self.open {
            if !was_checked(problem) {
                *last_found = now;
            } else if now.moment.since(last_found.moment) >= CLEAR_AFTER
                || is_recorded(key) && last_found.moment != now.moment
            {
                gone.push(key.clone());
            }
        }
        gone.iter().for_each(|key| self.close(key));
    }

    fn close(&mut self, key: &ProblemKey) {
        if let Some((problem, last_found)) = self.open.remove(key) {
            self.cleared.push(ClusterProblem { cleared: Some(last_found.wall), ..problem.abridged() });
        }
    }

    /// The problems to store now: those that have opened or cleared. A change of the text alone is not stored.
    pub fn take_unstored(&mut self, stored: &BTreeMap<Name, ClusterProblem>, now: Now) -> Vec<ClusterProblem> {
        if now.moment < self.store_at {
            return Vec::new();
        }
        let is_stored = |problem: &ClusterProblem| match stored.get(&problem.name) {
            Some(old) => old.cleared == problem.cleared && old.occurrences == problem.occurrences,
            // The state has dropped it, or would drop it at once.
            None => problem.cleared.is_some() && is_displaced(problem, stored),
        };
        let known: BTreeSet<&Name> = self.all().map(|problem| &problem.name).collect();
        let forgotten = stored.values().filter(|old| old.cleared.is_none() && !known.contains(&old.name));
        let forgotten = forgotten.map(|old| ClusterProblem { cleared: Some(now.wall), ..old.clone() });
        let changed = self.all().filter(|problem| !is_stored(problem)).map(ClusterProblem::abridged);
        let batch: Vec<ClusterProblem> = forgotten.chain(changed).take(STORE_AT_ONCE).collect();
        if !batch.is_empty() {
            self.store_at = now.moment + STORE_EVERY;
        }
        batch
    }

    fn pending(&self) -> impl Iterator<Item = (ProblemKey, UnixMillis, Duration)> {
        let is_pending = |key: &ProblemKey| key.severity == Severity::Critical && !self.open.contains_key(key);
        let pending = self.sightings.iter().filter(move |(key, _)| is_pending(key));
        // With the limit, a lasting outage does not change the list every second.
        pending.map(|(key, sighting)| (key.clone(), sighting.first, sighting.total.min(UNAVAILABLE_AFTER)))
    }

    fn listed(&self) -> impl Iterator<Item = &ClusterProblem> {
        self.open.values().map(|(problem, _)| problem).take(MAX_OPEN_PROBLEMS)
    }

    fn all(&self) -> impl Iterator<Item = &ClusterProblem> {
        self.listed().chain(&self.cleared)
    }
}

fn is_displaced(problem: &ClusterProblem, stored: &BTreeMap<Name, ClusterProblem>) -> bool {
    stored.values().filter(|other| other.cleared >= problem.cleared).count() >= MAX_CLEARED_PROBLEMS
}

/// There is no delay for a failed task, or for a fault that took its own timeout to find.
fn delay(key: &ProblemKey) -> Duration {
    match reason(key) {
        Reason::CheckFailed | Reason::DiskStalled | Reason::TaskFailed => Duration::ZERO,
        _ => OPEN_AFTER,
    }
}
