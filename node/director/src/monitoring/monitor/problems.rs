//! The loop that keeps the list of problems.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::timeout;
use twinrail_common::clock;
use twinrail_control::Now;
use twinrail_proto::domain::{ClusterProblem, Name, Severity, UnixMillis};
use twinrail_raft_store::state::compatibility::Vocabulary;
use twinrail_raft_store::state::{Operation, State, TaskChange};

use super::observe::observe;
use super::reports::{Answer, Question, ask, collect};
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::{Core, SharedCore};
use crate::reports::problems::{Current, ProfileStates, STARTING, Snapshot};
use twinrail_status::disks::DiskWatch;
use twinrail_status::key::reason;
use twinrail_status::list::{List, OPEN_AFTER, Problems};
use twinrail_status::observed::Observed;
use twinrail_status::{detect, profiles, tasks};

const INTERVAL: Duration = Duration::from_secs(1);
/// How long a director with a lease uses the leader's list without a confirmation.
const TRUSTED_FOR: Duration = Duration::from_secs(5);
/// The same without a lease, when the leader is probably gone.
const TRUSTED_WITHOUT_LEASE: Duration = Duration::from_secs(2);

pub async fn watch_problems(core: SharedCore) {
    let cluster = Cluster::new(core.clone());
    let mut ticks = clock::every(INTERVAL);
    let mut recorder = None;
    let mut quorum_since = None;
    loop {
        ticks.tick().await;
        let has_lease = core.control.lease_left().is_some();
        quorum_since = has_lease.then(|| quorum_since.unwrap_or_else(|| core.consensus.cluster_time()));
        let received = core.reports.monitor.current.lock().received;
        if let Some(at) = received {
            recorder = None;
            let trusted_for = if has_lease { TRUSTED_FOR } else { TRUSTED_WITHOUT_LEASE };
            if !core.consensus.leads() && clock::now().since(at) < trusted_for {
                continue;
            }
        }
        recorder.get_or_insert_with(|| ProblemRecorder::new(&core)).update(&cluster, quorum_since).await;
    }
}

/// The memory of a director while it computes the list itself.
struct ProblemRecorder {
    list: List,
    disks: DiskWatch,
}

impl ProblemRecorder {
    fn new(core: &Core) -> Self {
        let now = now(core);
        let mut list = List::new(&core.reports.monitor.snapshot().problems, now);
        list.merge(core.state.read().stored_problems().values(), now);
        Self { list, disks: DiskWatch::default() }
    }

    async fn update(&mut self, cluster: &Cluster, quorum_since: Option<UnixMillis>) {
        let core = cluster.core();
        let before = core.reports.monitor.snapshot();
        let was_leading = core.reports.monitor.is_leading();
        let servers = core.state.read().servers().keys().cloned().collect();
        let answers = collect(cluster, servers, was_leading.then_some(before.version)).await;
        let versions: Vec<(Name, u64)> = answers.iter().map(|(name, answer)| (name.clone(), answer.version)).collect();
        let outage = unobserved_outage(&answers, core.members.all().len());
        let mut observed = observe(cluster, answers);
        let now = now(core);
        observed.failing_disks = self.disks.update(&observed, now.moment);
        let has_quorum = observed.no_quorum.is_none();
        let leads = has_quorum && core.consensus.leads();
        if leads && !was_leading {
            let state = core.state.read();
            self.list.merge(state.stored_problems().values(), now);
            if let Some(started) = outage.filter(|started| *started < now.wall && state.cluster_stop().is_none()) {
                self.list.add_past_outage(&state, started, now);
            }
            core.reports.monitor.quorum_before_start.lock().take();
        }
        let findings = detect(&core.state.read(), &observed);
        let problems = self.list.update(findings, has_quorum, now);
        let profile_states = leads.then(|| profile_states(&core.state.read(), &observed, &problems));
        let snapshot = next_snapshot(core, &before, problems, has_quorum);
        {
            let mut current = core.reports.monitor.current.lock();
            // The leader's list has arrived meanwhile.
            if !leads && current.snapshot.version != before.version {
                return;
            }
            *current = Current { snapshot: snapshot.clone(), received: None, profile_states };
        }
        log_changes(&before.problems, &snapshot.problems);
        if leads {
            self.distribute(core, &snapshot, versions, quorum_since).await;
            end_outdated_records(core, &observed, &snapshot.problems).await;
            self.store(core).await;
        }
    }

    async fn distribute(
        &mut self,
        core: &Core,
        snapshot: &Snapshot,
        mut versions: Vec<(Name, u64)>,
        quorum_since: Option<UnixMillis>,
    ) {
        versions.retain(|(name, version)| *name != core.own && *version != snapshot.version);
        if versions.is_empty() {
            return;
        }
        let question =
            Question { version: Some(snapshot.version), snapshot: Some(snapshot.clone()), ..Question::default() };
        let answers = join_all(versions.iter().map(|(name, _)| ask(core, name, &question))).await;
        // A leader that was down during a loss of the quorum learns of it from a director that was running.
        let losses = answers.iter().flatten().filter_map(|answer| answer.no_quorum.as_ref());
        self.list.merge(losses.filter(|loss| Some(loss.started) < quorum_since), now(core));
    }

    /// The history is not worth delaying the list for. A batch that is lost is offered again.
    async fn store(&mut self, core: &Core) {
        let now = now(core);
        let mut batch = self.list.take_unstored(core.state.read().stored_problems(), now);
        if core.state.read().level() < Vocabulary::RELEASE_0_6 {
            batch.iter_mut().for_each(|problem| problem.earlier.clear());
        }
        if !batch.is_empty() {
            _ = timeout(INTERVAL, core.consensus.propose_when_all_can_read(Operation::RecordProblems(batch))).await;
        }
    }
}

/// When the last quorum ended, if a majority of the directors has answered and each has waited for one since its start.
fn unobserved_outage(answers: &BTreeMap<Name, Answer>, directors: usize) -> Option<UnixMillis> {
    let times: Option<Vec<UnixMillis>> = answers.values().map(|answer| answer.quorum_before_start).collect();
    times.filter(|times| 2 * times.len() > directors)?.into_iter().max()
}

/// Ends the acknowledgements of problems that have spread, and the failures of tasks that have reached their goals. A
/// command that is lost is proposed again after the next check.
async fn end_outdated_records(core: &Core, observed: &Observed, problems: &Problems) {
    let spread = problems.beyond_acknowledgement(&core.state.read());
    let withdrawals =
        spread.into_iter().map(|problem| Operation::AcknowledgeProblem { problem: problem.into(), withdraw: true });
    let reached = tasks::reached_late(&core.state.read(), observed);
    let successes = (!reached.is_empty()).then_some(Operation::ChangeTask(TaskChange::GoalsReached(reached)));
    let proposals = withdrawals.chain(successes).map(|operation| core.consensus.propose_when_all_can_read(operation));
    _ = timeout(INTERVAL, join_all(proposals)).await;
}

fn now(core: &Core) -> Now {
    Now { moment: clock::now(), wall: core.consensus.cluster_time() }
}

fn next_snapshot(core: &Core, before: &Arc<Snapshot>, problems: Problems, has_quorum: bool) -> Arc<Snapshot> {
    let incomplete = if !has_quorum {
        format!("director {} has no quorum, and lists only what it knows", core.own)
    } else if clock::now().since(core.started) < OPEN_AFTER + INTERVAL {
        STARTING.to_owned()
    } else if problems.omitted > 0 {
        format!("the list is full, and {} further problems are omitted", problems.omitted)
    } else {
        String::new()
    };
    let computed_by = Some(core.own.clone());
    if before.problems == problems && before.incomplete == incomplete && before.computed_by == computed_by {
        return before.clone();
    }
    let version = clock::now().as_nanos() ^ core.own_id.reverse_bits();
    Arc::new(Snapshot { version, problems, computed_by, incomplete })
}

fn profile_states(state: &State, observed: &Observed, problems: &Problems) -> ProfileStates {
    let down: BTreeSet<&Name> = problems.outages().flat_map(|problem| &problem.profiles).collect();
    let word = |name, profile| if down.contains(name) { "outage" } else { profiles::state_of(profile, observed) };
    Arc::new(state.profiles().iter().map(|(name, profile)| (name.clone(), word(name, profile))).collect())
}

fn log_changes(before: &Problems, after: &Problems) {
    for ClusterProblem { name, key, .. } in only_in(after, before) {
        tracing::info!(%name, reason = ?reason(key), severity = ?key.severity, subject = key.subject, "problem opened");
    }
    for ClusterProblem { name, key, .. } in only_in(before, after) {
        tracing::info!(%name, reason = ?reason(key), subject = key.subject, "problem cleared");
    }
}

fn only_in<'a>(one: &'a Problems, other: &'a Problems) -> impl Iterator<Item = &'a ClusterProblem> {
    let is_absent =
        |problem: &&ClusterProblem| other.open.binary_search_by_key(&&problem.key, |open| &open.key).is_err();
    one.open.iter().filter(|problem| problem.key.severity != Severity::Info).filter(is_absent)
}
