//! The current list of problems, shared by all parts of a director. Its locks are taken last.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use twinrail_failover::Moment;
use twinrail_proto::domain::{AdapterId, ClusterProblem, Name, ProblemKey, ResourceKind, Severity, UnixMillis};
use twinrail_proto::grpc::convert::{reference, resource_name, timestamp};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::State;

use twinrail_status::list::Problems;
use twinrail_status::observed::{Cause, Verdict};

pub(crate) const STARTING: &str = "the director has just started, and has not checked everything yet";

pub type ProfileStates = Arc<BTreeMap<Name, &'static str>>;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Snapshot {
    /// Differs whenever the rest does.
    pub version: u64,
    pub problems: Problems,
    pub computed_by: Option<Name>,
    pub incomplete: String,
}

#[derive(Default)]
pub struct Monitor {
    pub(crate) current: Mutex<Current>,
    pub(crate) webhook_error: Mutex<Option<String>>,
    pub(crate) backup_error: Mutex<Option<String>>,
    /// Of the vNICs whose home is this director: see `Observed::restricted`.
    pub(crate) restricted: Mutex<BTreeMap<AdapterId, Verdict>>,
    pub(crate) slow_disks: Mutex<BTreeMap<AdapterId, Cause>>,
    /// When this director last had a quorum before its start. It is cleared once a leader has taken that into account.
    pub(crate) quorum_before_start: Mutex<Option<UnixMillis>>,
}

#[derive(Default)]
pub(crate) struct Current {
    pub snapshot: Arc<Snapshot>,
    /// When a leader last confirmed the snapshot. `None` if this director computed it.
    pub received: Option<Moment>,
    /// Set if this director computed the snapshot as the leader.
    pub profile_states: Option<ProfileStates>,
}

impl Monitor {
    pub(crate) fn snapshot(&self) -> Arc<Snapshot> {
        self.current.lock().snapshot.clone()
    }

    /// Whether this director computed the list as a leader with a quorum.
    pub fn is_leading(&self) -> bool {
        self.current.lock().profile_states.is_some()
    }

    /// Empty except on the leader.
    pub fn profile_states(&self) -> ProfileStates {
        self.current.lock().profile_states.clone().unwrap_or_default()
    }

    pub fn set_webhook_error(&self, error: Option<String>) {
        *self.webhook_error.lock() = error;
    }

    /// Returns the previous error.
    pub fn set_backup_error(&self, error: Option<String>) -> Option<String> {
        std::mem::replace(&mut self.backup_error.lock(), error)
    }

    pub fn list(&self, state: &State, with_cleared: bool) -> v1::ProblemList {
        let snapshot = self.snapshot();
        let Snapshot { version: _, problems, computed_by, incomplete } = &*snapshot;
        let listed = problems.open.iter().chain(problems.cleared.iter().filter(|_| with_cleared));
        v1::ProblemList {
            problems: listed.map(|problem| write_problem(state, problems, problem)).collect(),
            computed_by: reference(ResourceKind::Director, computed_by.as_ref()),
            incomplete: if computed_by.is_some() { incomplete.clone() } else { STARTING.to_owned() },
        }
    }
}

fn write_problem(state: &State, problems: &Problems, problem: &ClusterProblem) -> v1::ClusterProblem {
    let ClusterProblem { name, key, profiles, adapters, text, next_step, started, cleared, occurrences, earlier } =
        problem.clone();
    let ProblemKey { severity, subject, reason, part } = key;
    let worsened = problems.worsened.get(&name).copied();
    // The leader is about to withdraw an earlier one.
    let acknowledgement = state.acknowledgement(&name).filter(|given| Some(given.at) > worsened);
    v1::ClusterProblem {
        name: format!("problems/{name}"),
        reason,
        severity: write_severity(severity).into(),
        subject,
        part,
        profiles: profiles.iter().map(|profile| resource_name(ResourceKind::Profile, profile)).collect(),
        adapters: adapters.into_iter().collect(),
        start_time: Some(timestamp(started)),
        clear_time: cleared.map(timestamp),
        text,
        next_step,
        occurrences,
        earlier_occurrences: earlier.into_iter().map(write_occurrence).collect(),
        worsen_time: worsened.map(timestamp),
        acknowledged_by: acknowledgement.map(|given| given.actor.clone()).unwrap_or_default(),
        acknowledge_time: acknowledgement.map(|given| timestamp(given.at)),
    }
}

fn write_occurrence((started, cleared): (UnixMillis, UnixMillis)) -> v1::cluster_problem::Occurrence {
    v1::cluster_problem::Occurrence { start_time: Some(timestamp(started)), clear_time: Some(timestamp(cleared)) }
}

pub fn write_severity(severity: Severity) -> v1::Severity {
    match severity {
        Severity::Critical => v1::Severity::Critical,
        Severity::Warning => v1::Severity::Warning,
        Severity::Info => v1::Severity::Info,
    }
}
