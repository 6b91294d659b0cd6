//! What this director knows of servers and sessions, and the request for what another director knows.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use twinrail_datapath::{Machine, RefusedClaim, monotonic_ns};
use twinrail_proto::domain::{AdapterId, ClusterProblem, Name, PathGrades, Profile, Rail, UnixMillis};
use twinrail_proto::grpc::convert::read_path_grades;
use twinrail_proto::grpc::internal::v1::monitor_service_client::MonitorServiceClient;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::State;
use twinrail_status::observed::{Cause, Claim, ServerReport, Session, Verdict};

use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::Core;
use crate::raft::{MAX_MESSAGE, decode, encode};
use crate::reports::handle::Reports;
use crate::reports::problems::Snapshot;

/// A director answers from memory.
const TIMEOUT: Duration = Duration::from_secs(1);
/// A host repeats its claim only when it has traffic.
const CLAIM_COUNTS_FOR: Duration = Duration::from_secs(300);
/// They share one problem. `vhba show` has the others.
const MAX_SAN_WARNINGS: usize = 3;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Question {
    /// The servers that the caller cannot observe itself.
    pub servers: BTreeSet<Name>,
    /// From the leader: the version of its list.
    pub version: Option<u64>,
    /// From the leader, if the callee lacks that version.
    pub(super) snapshot: Option<Snapshot>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Answer {
    pub servers: BTreeMap<Name, ServerReport>,
    pub sessions: BTreeMap<AdapterId, Session>,
    pub restricted: BTreeMap<AdapterId, Verdict>,
    pub claims: Vec<Claim>,
    /// The remaining grace of each profile for which the director has a server lease.
    pub graces: BTreeMap<Name, Duration>,
    /// Problems of the director that its peers do not learn otherwise.
    pub problems: Vec<Cause>,
    /// Of its paths to other directors.
    pub grades: Vec<(Name, Rail, PathGrades)>,
    /// The version of the list that the director has now.
    pub version: u64,
    /// The loss of the quorum in the director's own list, if the leader has just sent its list.
    pub no_quorum: Option<ClusterProblem>,
    /// See `Monitor::quorum_before_start`.
    pub quorum_before_start: Option<UnixMillis>,
    /// The director's machine is shutting down.
    pub is_leaving: bool,
}

/// The answers of all directors that give one. The others are asked only about servers that are not attached here.
pub async fn collect(cluster: &Cluster, mut servers: BTreeSet<Name>, version: Option<u64>) -> BTreeMap<Name, Answer> {
    let core = cluster.core();
    let own = answer(cluster, &servers);
    servers.retain(|server| !own.servers.contains_key(server));
    let question = &Question { servers, version, snapshot: None };
    let members = core.members.all();
    let others = members.keys().filter(|name| **name != core.own);
    let answers =
        join_all(others.map(|name| async move { Some((name.clone(), ask(core, name, question).await?)) })).await;
    answers.into_iter().flatten().chain([(core.own.clone(), own)]).collect()
}

/// The reports on these servers, from any director to which they are attached.
pub async fn reports_on(cluster: &Cluster, servers: BTreeSet<Name>) -> BTreeMap<Name, ServerReport> {
    let reports = server_reports(cluster, &servers);
    if reports.len() == servers.len() {
        return reports;
    }
    collect(cluster, servers, None).await.into_values().flat_map(|answer| answer.servers).collect()
}

/// `None` if the director is down.
pub async fn ask(core: &Core, director: &Name, question: &Question) -> Option<Answer> {
    let payload = encode("a request for observations", question).ok()?;
    let call = |channel| {
        let request = core.identity.request(payload.clone());
        async move { MonitorServiceClient::new(channel).max_decoding_message_size(MAX_MESSAGE).observe(request).await }
    };
    decode("observations", core.links.call(director, TIMEOUT, call).await.ok()?.get_ref()).ok()
}

pub fn answer(cluster: &Cluster, servers: &BTreeSet<Name>) -> Answer {
    let core = cluster.core();
    let is_setting =
        |cause: &Cause| matches!(cause.reason(), Reason::TimingOverridden | Reason::OldNameInConfiguration);
    let settings = cluster.own_problems().into_iter().map(Cause::from).filter(is_setting);
    let webhook = core.reports.monitor.webhook_error.lock().clone().map(|text| Cause::new(Reason::WebhookFailed, text));
    let backup = core.reports.monitor.backup_error.lock().clone().map(|text| Cause::new(Reason::BackupFailed, text));
    let graces = cluster.core().reports.graces_left(&cluster.local_state());
    let restricted = core.reports.monitor.restricted.lock().clone();
    Answer {
        servers: server_reports(cluster, servers),
        graces,
        grades: own_grades(core),
        sessions: sessions(core),
        restricted,
        claims: recent_claims(core),
        problems: settings.chain(webhook).chain(backup).chain(san_warnings(core)).collect(),
        version: core.reports.monitor.snapshot().version,
        no_quorum: None,
        quorum_before_start: *core.reports.monitor.quorum_before_start.lock(),
        is_leaving: core.reports.shutdowns.is_leaving(),
    }
}

fn recent_claims(core: &Core) -> Vec<Claim> {
    let since = monotonic_ns().saturating_sub(CLAIM_COUNTS_FOR.as_nanos() as u64);
    let recent = core.frames.refused_claims().into_iter().filter(|claim| claim.at >= since);
    recent.map(|RefusedClaim { claimant, address, owner, .. }| Claim { claimant, address, owner }).collect()
}

fn own_grades(core: &Core) -> Vec<(Name, Rail, PathGrades)> {
    let table = core.links.paths().borrow();
    let paths = table.iter().filter(|path| path.up && matches!(path.peer, Machine::Director(_)));
    paths.filter_map(|path| Some((path.peer.name().clone(), path.rail, path.quality?.grades))).collect()
}

/// Many vHBAs usually have the same warning.
fn san_warnings(core: &Core) -> impl Iterator<Item = Cause> {
    let facts = core.vhbas.shared.facts().into_iter();
    let texts: BTreeSet<String> = facts.flat_map(|(_, facts)| facts.warnings).collect();
    texts.into_iter().take(MAX_SAN_WARNINGS).map(|text| Cause::new(Reason::SanPortWarning, text))
}

fn sessions(core: &Core) -> BTreeMap<AdapterId, Session> {
    let sessions = core.vhbas.shared.facts().into_iter().map(|(id, facts)| {
        let has_failed = !facts.admitted && !facts.problem.is_empty();
        let problem = has_failed.then(|| format!("has no session with {}: {}", facts.target, facts.problem));
        (id, Session { problem, outstanding: facts.in_flight })
    });
    sessions.filter(|(_, session)| session.problem.is_some() || session.outstanding > 0).collect()
}

/// Omits the servers that are not attached here. The state is locked for one server at a time, so that a large cluster
/// does not delay a failover.
pub fn server_reports(cluster: &Cluster, servers: &BTreeSet<Name>) -> BTreeMap<Name, ServerReport> {
    let core = cluster.core();
    let attached = servers.iter().filter(|name| core.reports.hears(name) && core.reports.agents.attached(name));
    attached
        .filter_map(|name| Some((name.clone(), server_report(&core.reports, &cluster.local_state(), name)?)))
        .collect()
}

fn server_report(reports: &Reports, state: &State, name: &Name) -> Option<ServerReport> {
    let problems = reports.server_problems(&state.servers().get(name)?.value).into_iter();
    let report = |profile: &Profile| {
        let revision = state.profiles()[&profile.name].modified;
        let application = reports.application_status(state, profile, revision);
        reports.profile_report(state, (profile, revision), name, application.as_ref())
    };
    // The leader finds the culprit by comparing the paths of all machines.
    let is_of_paths = |reason| matches!(reason, Reason::PathDown | Reason::PathDegraded);
    let paths = reports.paths_of(name);
    let grades = |(director, rail, _): &(Name, Rail, bool)| {
        let quality = reports.agents.path_quality(name, director, *rail)?;
        Some((director.clone(), *rail, read_path_grades(&quality)))
    };
    Some(ServerReport {
        problems: problems.filter(|problem| !is_of_paths(problem.reason())).map(Cause::from).collect(),
        grades: paths.iter().filter_map(grades).collect(),
        paths,
        profiles: state.profiles_on(name).map(|profile| (profile.name.clone(), report(profile))).collect(),
    })
}
