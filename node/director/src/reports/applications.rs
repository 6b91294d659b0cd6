//! The status of applications: the agent's report, and what the cluster does about a failure.

use twinrail_common::status::reason::problem;
use twinrail_control::fleet;
use twinrail_control::repair::{next_spare, wants_spare};
use twinrail_failover::repair::Condition;
use twinrail_failover::spares::is_protected;
use twinrail_proto::domain::{Name, Profile, Revision};
use twinrail_proto::grpc::convert::write_move_problem;
use twinrail_proto::grpc::internal::v1::ApplicationReport;
use twinrail_proto::grpc::v1::{ApplicationStatus, Problem, Reason};
use twinrail_raft_store::state::State;

use super::handle::Reports;

impl Reports {
    /// The status of a deployed profile's application. It has no state until the agent has reported on this revision.
    pub fn application_status(
        &self,
        state: &State,
        profile: &Profile,
        revision: Revision,
    ) -> Option<ApplicationStatus> {
        let server = &profile.binding.as_ref().filter(|_| profile.has_application())?.server;
        let report = self.agents.application(server, profile.name_there());
        let report = report.filter(|report| report.revision >= revision.0 && self.hears(server)).unwrap_or_default();
        let should_leave = wants_spare(profile, condition(&report));
        let mut status = printable(report.status.unwrap_or_default());
        status.recovery_problem = match should_leave {
            true => why_it_stays(self, state, profile, status.recovery_problem),
            false => status.recovery_problem.or_else(|| why_not_replaced(self, state, profile, server)),
        };
        status.warnings.extend(not_apart(state, profile, server));
        Some(status)
    }
}

/// The warning for a profile that is on this server, or is about to be, together with another of its group.
pub fn not_apart(state: &State, profile: &Profile, server: &Name) -> Option<Problem> {
    let settings = &profile.application.settings;
    let group = settings.apart.as_ref()?;
    let mut others = state.profiles_on(server).filter(|other| other.name != profile.name);
    let other = others.find(|other| settings.is_apart_from(&other.application.settings))?;
    let text = format!("server {server} also has profile {}, and group {group} is to be kept apart", other.name);
    Some(problem(Reason::NotApart, text))
}

/// `on_server`: why the server has given up, if it has.
fn why_it_stays(reports: &Reports, state: &State, profile: &Profile, on_server: Option<Problem>) -> Option<Problem> {
    let mut cause = write_move_problem(&next_spare(state, &reports.running_agents(state), profile).err()?);
    let on_server = on_server.map_or("the server is still trying".to_owned(), |problem| problem.text);
    cause.text = format!("{on_server}. The profile cannot move: {}", cause.text);
    Some(cause)
}

/// The same answer as in the cluster's coverage.
fn why_not_replaced(reports: &Reports, state: &State, profile: &Profile, server: &Name) -> Option<Problem> {
    if !is_protected(profile) || reports.hears(server) {
        return None;
    }
    let wait = reports.control.read(|control| control.withheld_replacements().get(server).copied())?;
    let agents = reports.running_agents(state);
    fleet(state, &agents).obstacle(profile, wait).as_ref().map(write_move_problem)
}

/// A server is not trusted to write to the operator's terminal.
fn printable(mut status: ApplicationStatus) -> ApplicationStatus {
    let clean = |text: &mut String| *text = text.replace(char::is_control, "?");
    let ApplicationStatus {
        state: _,
        steps,
        mount_directory,
        restarts: _,
        recovery_problem,
        warnings,
        check: _,
        last_failure,
        last_failure_time: _,
    } = &mut status;
    clean(mount_directory);
    steps.iter_mut().for_each(|step| clean(&mut step.name));
    let problems = steps.iter_mut().flat_map(|step| &mut step.problem).chain(recovery_problem).chain(warnings);
    problems.chain(last_failure).for_each(|problem| clean(&mut problem.text));
    status
}

pub fn condition(&ApplicationReport { is_stable, never_started, is_exhausted, .. }: &ApplicationReport) -> Condition {
    Condition { is_stable, never_started, is_exhausted }
}
