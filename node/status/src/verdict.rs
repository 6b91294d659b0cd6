//! Whether a profile works. The API, the list of problems and the tasks all take the answer from here, and clients copy it.
//!
//! ```text
//!   the agent's reports, the homes ──▶ device_fault ──▶ report ──▶ status ──▶ Profile.status, problems, tasks
//!                                           └──▶ Device.state   └──▶ other directors
//! ```

use std::collections::BTreeMap;

use twinrail_proto::domain::{Adapter, AdapterId, Binding, BindingPhase, Name, Profile, Revision};
use twinrail_proto::grpc::v1::{self, ApplicationState, ApplicationStatus, ProfileState, Reason, StepState};
use twinrail_raft_store::state::State;

use super::luns::{self, VhbaReport};
use super::observed::{Application, Cause, ProfileReport};

/// What an agent has reported of an adapter's device.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Device {
    #[default]
    Unreported,
    Up,
    /// Why the agent cannot create it, or why it passes no traffic.
    Failed(Cause),
}

/// What one director knows of a deployed adapter.
#[derive(Clone, Debug, Default)]
pub struct AdapterFacts {
    pub device: Device,
    /// `None` for a vNIC.
    pub vhba: Option<VhbaReport>,
    /// Whether the director that the server uses for the adapter can serve it.
    pub is_served: bool,
    /// That director, if it is not the home.
    pub stand_in: Option<Name>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ProfileStatus {
    pub state: ProfileState,
    /// The state in a few words, for a list.
    pub summary: String,
    /// The deepest known reason why the profile does not work.
    pub cause: Option<Cause>,
}

impl ProfileStatus {
    /// Whether the profile is on its server as the operator wants it, which may be stopped.
    pub fn works(&self) -> bool {
        matches!(self.state, ProfileState::Ready | ProfileState::Stopped)
    }
}

impl From<ProfileStatus> for v1::ProfileStatus {
    fn from(ProfileStatus { state, summary, cause }: ProfileStatus) -> Self {
        Self { state: state.into(), summary, cause: cause.map(Into::into) }
    }
}

/// The state of a device that is not up, and the cause.
pub fn device_fault(profile: &Profile, adapter: AdapterId, facts: &AdapterFacts) -> Option<(v1::DeviceState, Cause)> {
    let cause = match &facts.device {
        Device::Failed(cause) if matches!(cause.reason(), Reason::LinkDown | Reason::WrongMac) => {
            return Some((v1::DeviceState::Down, cause.clone()));
        }
        Device::Failed(cause) => return Some((v1::DeviceState::Failed, cause.clone())),
        _ if !facts.is_served => Cause::new(Reason::NoHome, "no director serves it"),
        Device::Unreported => Cause::new(Reason::DeviceNotReported, ""),
        Device::Up => luns::fault(profile, profile.vhba_with_id(adapter)?, facts.vhba.as_ref()?)?,
    };
    Some((v1::DeviceState::Pending, cause))
}

/// Judges each part of a deployed profile. `application` is `None` if the profile has none.
pub fn report(
    state: &State,
    (profile, revision): (&Profile, Revision),
    adapters: &BTreeMap<AdapterId, AdapterFacts>,
    application: Option<&ApplicationStatus>,
) -> ProfileReport {
    let is_halted = profile.application.needs_stop() && state.halted_since(&profile.name).is_some();
    let mut report = ProfileReport { revision, is_halted, ..ProfileReport::default() };
    for (&id, facts) in adapters {
        report.faults.extend(device_fault(profile, id, facts).map(|(_, cause)| (id, cause)));
        report.stand_ins.extend(facts.stand_in.clone().map(|director| (id, director)));
        if let Some((vhba, seen)) = profile.vhba_with_id(id).zip(facts.vhba.as_ref()) {
            report.disks.insert(id, luns::counters(seen));
            report.warnings.extend(luns::warnings(state, profile, vhba, seen));
        }
    }
    if let Some(status) = application {
        report.application = judge_application(status, is_halted || profile.is_stopped());
        report.warnings.extend(status.warnings.iter().cloned().map(Cause::from));
    }
    report
}

fn judge_application(status: &ApplicationStatus, should_be_stopped: bool) -> Application {
    let step_in = |state| status.steps.iter().find(|step| step.state() == state);
    let step = step_in(StepState::Failed).or(step_in(StepState::InProgress)).or(status.steps.last());
    let step = step.cloned().unwrap_or_default();
    let wanted = if should_be_stopped { ApplicationState::Stopped } else { ApplicationState::Running };
    match status.state() {
        state if state == wanted => Application::Ready,
        ApplicationState::Unspecified => Application::Unreported,
        ApplicationState::Failed => Application::Failed {
            cause: step.problem.unwrap_or_default().into(),
            gave_up: status.recovery_problem.clone().map(Cause::from),
        },
        _ => Application::Busy { step: step.name, waits_for: step.problem.map(Cause::from) },
    }
}

/// The verdict on the whole profile, from the report on its current revision or the reason why there is none.
pub fn status_or(profile: &Profile, report: Result<&ProfileReport, Cause>) -> ProfileStatus {
    let Some(binding) = &profile.binding else {
        return ProfileStatus { state: ProfileState::Undeployed, summary: "not deployed".to_owned(), cause: None };
    };
    let (state, summary, cause) = match report {
        Ok(report) => on_server(profile, binding, report),
        Err(cause) if cause.reason() == Reason::ServerOffline => (ProfileState::Down, words(&cause), Some(cause)),
        Err(cause) => (ProfileState::Waiting, "pending".to_owned(), Some(cause)),
    };
    match &binding.phase {
        BindingPhase::Active => ProfileStatus { state, summary, cause },
        BindingPhase::Releasing { to } => {
            let summary = to.as_ref().map_or("leaving".to_owned(), |server| format!("moving to {server}"));
            ProfileStatus { state: ProfileState::Leaving, summary, cause }
        }
    }
}

/// The same, where the reason for a missing report is not known.
pub fn status(profile: &Profile, report: Option<&ProfileReport>) -> ProfileStatus {
    status_or(profile, report.ok_or_else(|| unreported(profile.binding.as_ref())))
}

fn on_server(profile: &Profile, binding: &Binding, report: &ProfileReport) -> (ProfileState, String, Option<Cause>) {
    let faults = profile.adapters().filter_map(|adapter| {
        let cause = report.faults.get(&adapter.id)?;
        Some((state_of_fault(cause), adapter, cause))
    });
    let urgency = |state| [ProfileState::Failed, ProfileState::Down].iter().position(|it| *it == state).unwrap_or(2);
    let worst = faults.min_by_key(|(state, _, _)| urgency(*state));
    let fault = worst.as_ref().map(|(_, adapter, cause)| of_adapter(profile, adapter, cause));
    match (&report.application, worst) {
        (Application::Failed { cause, gave_up }, _) => {
            let summary = if gave_up.is_some() { "failed, no recovery" } else { "failed" };
            (ProfileState::Failed, summary.to_owned(), fault.or(Some(cause.clone())))
        }
        (_, Some((ProfileState::Waiting, adapter, _))) => {
            (ProfileState::Waiting, format!("{} pending", adapter.name), fault)
        }
        (_, Some((state, adapter, cause))) => (state, format!("{} {}", adapter.name, words(cause)), fault),
        (Application::Unreported, None) => {
            (ProfileState::Waiting, "pending".to_owned(), Some(unreported(Some(binding))))
        }
        (Application::Busy { waits_for, .. }, None) => {
            let is_stopping = report.is_halted
                || profile.is_stopped()
                || binding.pending.as_ref().is_some_and(|it| it.stopping_since.is_some());
            (ProfileState::Waiting, if is_stopping { "stopping" } else { "starting" }.to_owned(), waits_for.clone())
        }
        (Application::Ready, None) if report.is_halted => {
            let why = if profile.storage.halted_since().is_some() { "for a restore" } else { "with the cluster" };
            (ProfileState::Stopped, format!("stopped {why}"), None)
        }
        (Application::Ready, None) if profile.is_stopped() => (ProfileState::Stopped, "stopped".to_owned(), None),
        (Application::Ready, None) if profile.has_application() => (ProfileState::Ready, "running".to_owned(), None),
        (Application::Ready, None) => (ProfileState::Ready, "ready".to_owned(), None),
    }
}

fn state_of_fault(cause: &Cause) -> ProfileState {
    match cause.reason() {
        Reason::DeviceNotReported | Reason::HomeNotReady | Reason::ClaimPending => ProfileState::Waiting,
        // Only an operator can accept another volume, so there is nothing to wait for.
        Reason::VolumeChanged => ProfileState::Failed,
        _ => ProfileState::Down,
    }
}

fn of_adapter(profile: &Profile, adapter: &Adapter<'_>, fault: &Cause) -> Cause {
    let text = if fault.text.is_empty() { "the server has not created the device" } else { &fault.text };
    Cause::new(fault.reason(), format!("{}/{}: {text}", profile.name, adapter.name))
}

fn unreported(binding: Option<&Binding>) -> Cause {
    let server = binding.map_or("", |binding| binding.server.as_str());
    Cause::new(Reason::AgentNotAttached, format!("server {server} has not reported the profile"))
}

/// `link down`
fn words(cause: &Cause) -> String {
    let name = cause.reason().as_str_name().trim_start_matches("REASON_");
    name.to_lowercase().replace('_', " ").replace("lun", "LUN").replace("wrong mac", "wrong MAC")
}

/// What a profile that does not work is doing, as part of a sentence.
pub(super) fn activity(profile: &Profile, report: Option<&ProfileReport>) -> Option<String> {
    let status = status(profile, report);
    let server = &profile.binding.as_ref().filter(|_| !status.works())?.server;
    Some(match report.map(|report| &report.application) {
        _ if status.state == ProfileState::Leaving => format!("leaving server {server}"),
        None | Some(Application::Unreported) => format!("waiting for a report from server {server}"),
        Some(Application::Busy { step, waits_for: _ }) => format!("at step `{step}` on server {server}"),
        Some(Application::Failed { .. }) => format!("failed on server {server}"),
        Some(Application::Ready) => format!("waiting for its adapters on server {server}"),
    })
}
