//! The problems of deployed profiles. An outage is attributed to its deepest known cause: a director before an uplink,
//! an uplink before a session, and an adapter before the application that uses it.

use twinrail_proto::domain::Severity::{Critical, Info, Warning};
use twinrail_proto::domain::{
    Adapter, AdapterKind, Binding, BindingPhase, MoveState, Name, Profile, ResourceKey, ResourceKind,
};
use twinrail_proto::grpc::convert::{adapter_name, resource_name, write_move_problem};
use twinrail_proto::grpc::v1::{ProfileState, Reason};
use twinrail_raft_store::state::{State, Versioned};

use super::findings::{CLUSTER, Finding, Findings, severity_of};
use super::machines::add_uplink;
use super::observed::{Application, Cause, LanFault, Observed, ProfileReport, report_of};
use super::planned::is_under_way;
use super::verdict::{activity, status};

pub(super) fn check(state: &State, observed: &Observed, findings: &mut Findings) {
    for found in state.profiles().values() {
        let profile = &found.value;
        check_preemption(profile, findings);
        let Some(binding) = &profile.binding else { continue };
        let deployed = Deployed { state, profile, binding, observed };
        deployed.check_settings(findings);
        deployed.check_successors(findings);
        deployed.check_availability(report_of(&observed.servers, found), findings);
    }
    observed.lan_faults.iter().for_each(|fault| add_lan_fault(state, fault, findings));
    check_guarantees(state, findings);
}

/// Nothing deploys such a profile again.
fn check_preemption(profile: &Profile, findings: &mut Findings) {
    let record = profile.last_move.as_ref().filter(|record| profile.binding.is_none() && record.is_preemption());
    if let Some(cause) = record.and_then(|record| record.failure.as_ref()) {
        let text = format!("profile {} was undeployed: {}", profile.name, cause.text);
        findings
            .add(Warning, &resource_name(ResourceKind::Profile, &profile.name), Reason::Preempted, text)
            .affects(profile);
    }
}

/// Finds the outages of a profile that is served without a quorum.
pub(super) fn check_in_grace(state: &State, found: &Versioned<Profile>, observed: &Observed, findings: &mut Findings) {
    let profile = &found.value;
    if let Some(binding) = &profile.binding {
        Deployed { state, profile, binding, observed }
            .check_availability(report_of(&observed.servers, found), findings);
    }
}

/// A word for a profile that no critical problem affects.
pub fn state_of(found: &Versioned<Profile>, observed: &Observed) -> &'static str {
    let profile = &found.value;
    match status(profile, report_of(&observed.servers, found)).state {
        ProfileState::Undeployed => "undeployed",
        ProfileState::Leaving => "moving",
        _ if profile.unfinished_move().is_some() => "moving",
        ProfileState::Stopped => "stopped",
        ProfileState::Ready => "running",
        _ => "starting",
    }
}

pub fn network_of(adapter: &Adapter<'_>) -> ResourceKey {
    let kind = if adapter.kind == AdapterKind::Vnic { ResourceKind::Lan } else { ResourceKind::San };
    ResourceKey { kind, name: adapter.network.clone() }
}

struct Deployed<'a> {
    state: &'a State,
    profile: &'a Profile,
    binding: &'a Binding,
    observed: &'a Observed,
}

impl Deployed<'_> {
    fn subject(&self) -> String {
        resource_name(ResourceKind::Profile, &self.profile.name)
    }

    fn server(&self) -> String {
        resource_name(ResourceKind::Server, &self.binding.server)
    }

    fn check_settings(&self, findings: &mut Findings) {
        let profile = self.profile;
        let name = &profile.name;
        if profile.is_stopped() {
            let text = format!("an operator has stopped the service of profile {name}");
            findings.add(Info, &self.subject(), Reason::ApplicationStopped, text).affects(profile);
        }
        if profile.application.settings.maintenance {
            let text = format!("profile {name} is in maintenance, so it is neither checked nor recovered");
            findings.add(Info, &self.subject(), Reason::Maintenance, text).affects(profile);
        } else if let Some(cause) = self.observed.uncovered.get(name).cloned().or_else(|| self.why_stranded()) {
            let text = format!("profile {name} cannot move to a spare: {}", cause.text);
            findings.add(Warning, CLUSTER, cause.reason(), text).affects(profile);
        }
    }

    fn why_stranded(&self) -> Option<Cause> {
        let record = self.profile.last_move.as_ref().filter(|record| record.state == MoveState::Stayed)?;
        let is_lost = record.from == self.binding.server && !self.observed.servers.contains_key(&record.from);
        record.problem.as_ref().filter(|_| is_lost).map(|problem| write_move_problem(problem).into())
    }

    fn check_successors(&self, findings: &mut Findings) {
        for adapter in self.profile.adapters().filter(|adapter| adapter.home.fit_successors().next().is_none()) {
            let uplinks = match adapter.kind {
                AdapterKind::Vnic => self.state.lans().get(adapter.network).map(|lan| lan.value.uplinks.len()),
                AdapterKind::Vhba => self.state.sans().get(adapter.network).map(|san| san.value.directors().count()),
            };
            if uplinks > Some(1) && self.is_served(&adapter) {
                let text = "adapters cannot fail over, because no other director is able to serve them";
                findings.add(Warning, CLUSTER, Reason::NoSuccessor, text).affects_adapter(self.profile, &adapter);
            }
        }
    }

    fn is_served(&self, adapter: &Adapter<'_>) -> bool {
        let home = adapter.home.director.as_ref().and_then(|name| self.observed.directors.get(name));
        home.is_some_and(|home| home.uplinks.get(&network_of(adapter)).is_some_and(Option::is_none))
    }

    fn check_availability(&self, report: Option<&ProfileReport>, findings: &mut Findings) {
        if let Some(report) = report.filter(|_| self.binding.phase == BindingPhase::Active) {
            self.check_report(report, findings);
        }
        // The list shows this only if it lasts, and no other problem explains it.
        let activity = activity(self.profile, report);
        if let Some(activity) = activity.filter(|_| !report.is_some_and(ProfileReport::waits_for_profile)) {
            let text = format!("profile {} is not available yet: {activity}", self.profile.name);
            findings
                .add(Critical, &self.subject(), Reason::ProfileUnavailable, text)
                .affects(self.profile)
                .is_planned =
                report.is_some_and(|report| is_under_way(self.state, self.profile, report, self.observed.now));
        }
    }

    fn check_report(&self, report: &ProfileReport, findings: &mut Findings) {
        let mut is_explained = false;
        for adapter in self.profile.adapters() {
            let fault = report.faults.get(&adapter.id).or(self.observed.failing_disks.get(&adapter.id));
            let has_quorum = self.observed.no_quorum.is_none();
            let home = if has_quorum { adapter.home.director.as_ref() } else { report.director_in_use(&adapter) };
            if let Some(finding) = self.add_outage(&adapter, home, fault, findings) {
                finding.affects_adapter(self.profile, &adapter);
                is_explained = true;
            } else if let Some(cause) = self.observed.slow_disks.get(&adapter.id) {
                let text = format!("{}/{}: {}", self.profile.name, adapter.name, cause.text);
                let finding = findings.add(Warning, &network_of(&adapter).to_string(), cause.reason(), text);
                finding.affects_adapter(self.profile, &adapter);
            }
        }
        is_explained |= report.waits_for_profile();
        let place = || format!("profile {} on server {}", self.profile.name, self.binding.server);
        if let Application::Failed { cause, gave_up } = &report.application
            && !is_explained
        {
            let outlook = gave_up.as_ref().map(|outlook| format!(" ({})", outlook.text)).unwrap_or_default();
            let text = format!("{} has failed{outlook}: {}", place(), cause.text);
            findings.add(Critical, &self.subject(), cause.reason(), text).affects(self.profile);
        }
        // A service fails its check until it has started. `ProfileUnavailable` reports that time if it is long.
        let is_busy = matches!(report.application, Application::Busy { .. });
        let is_own_cause = |warning: &&Cause| match warning.reason() {
            Reason::CheckFailed => !is_explained && !is_busy,
            Reason::LunUnusable | Reason::FileSystemBlocked | Reason::GatewaySilent => !is_explained,
            _ => true,
        };
        for warning in report.warnings.iter().filter(is_own_cause) {
            // The agent tolerates a few failed checks before it acts, but the service's clients already see them.
            let severity = match warning.reason() {
                Reason::CheckFailed | Reason::GatewaySilent => Critical,
                Reason::FileSystemFull | Reason::FileSystemDamaged | Reason::FileSystemBlocked => Critical,
                reason => severity_of(reason),
            };
            let text = format!("{}: {}", place(), warning.text);
            findings.add(severity, &self.subject(), warning.reason(), text).affects(self.profile);
        }
    }

    /// Adds the cause of an adapter's outage. `None` if it has no outage, or is merely not ready yet.
    fn add_outage<'f>(
        &self,
        adapter: &Adapter<'_>,
        home: Option<&Name>,
        fault: Option<&Cause>,
        findings: &'f mut Findings,
    ) -> Option<&'f mut Finding> {
        let Some(home) = home else {
            let network = network_of(adapter);
            let text = format!("{}/{}: {}", self.profile.name, adapter.name, self.observed.homeless.get(&network)?);
            return Some(findings.add(Critical, &network.to_string(), Reason::NoHome, text));
        };
        let director = self.observed.directors.get(home)?;
        if let Some(cause) = &director.failure {
            return Some(findings.add(
                Critical,
                &resource_name(ResourceKind::Director, home),
                cause.reason(),
                &cause.text,
            ));
        }
        if self.is_cut_off_from(home) {
            let text =
                format!("server {} has no path to director {home}, which serves its adapters", self.binding.server);
            return Some(findings.add(Critical, &self.server(), Reason::PathDown, text));
        }
        let fault = fault?;
        let network = network_of(adapter);
        if director.uplinks.get(&network).is_some_and(Option::is_some) {
            return add_uplink(Critical, home, &network, self.observed, findings);
        }
        let session = self.observed.sessions.get(&adapter.id).and_then(|session| session.problem.as_ref());
        let session = session.map(|text| Cause::new(Reason::SanSessionFailed, format!("director {home} {text}")));
        let cause = session.as_ref().unwrap_or(fault);
        let text = format!("{}/{}: {}", self.profile.name, adapter.name, cause.text);
        Some(findings.add(Critical, &self.culprit(adapter, cause.reason())?, cause.reason(), text))
    }

    fn is_cut_off_from(&self, home: &Name) -> bool {
        let paths = self.observed.servers.get(&self.binding.server).into_iter().flat_map(|server| &server.paths);
        let mut to_home = paths.filter(|(director, _, _)| director == home).peekable();
        to_home.peek().is_some() && to_home.all(|(_, _, up)| !up)
    }

    /// The resource at which an adapter's fault must be fixed.
    fn culprit(&self, adapter: &Adapter<'_>, reason: Reason) -> Option<String> {
        use Reason::*;
        match reason {
            DeviceNotReported | HomeNotReady | NoHome => None,
            DeviceDaemonHung | LunExportFailed => Some(self.server()),
            SanSessionFailed | LunDiscoveryFailed | LunMissing | LunUnusable | DiskStalled | DiskErrors => {
                Some(network_of(adapter).to_string())
            }
            _ => Some(adapter_name(&self.profile.name, adapter.kind, adapter.name)),
        }
    }
}

/// The fault is an outage for the vNICs whose home has it or may have it, and a risk for the others.
fn add_lan_fault(state: &State, fault: &LanFault, findings: &mut Findings) {
    let LanFault { lan, director, cause, next_step, vnics } = fault;
    let lan = resource_name(ResourceKind::Lan, lan);
    let subject = director.as_ref().map_or(lan.clone(), |name| resource_name(ResourceKind::Director, name));
    let is_down = |adapter: &Adapter<'_>| director.is_none() || adapter.home.director == *director;
    let vnics = vnics.iter().filter_map(|id| state.adapter(*id));
    let is_outage = vnics.clone().any(|(_, adapter)| is_down(&adapter));
    let severity = if is_outage { Critical } else { severity_of(cause.reason()) };
    let finding = findings.add_part(severity, &subject, &lan, cause.reason(), &cause.text);
    finding.next_step.clone_from(next_step);
    for (profile, adapter) in vnics.filter(|(_, adapter)| !is_outage || is_down(adapter)) {
        finding.affects_adapter(profile, &adapter);
    }
}

fn check_guarantees(state: &State, findings: &mut Findings) {
    for (id, link) in state.suspended_guarantees() {
        if let Some(((profile, adapter), load)) = state.adapter(*id).zip(state.link_load(link)) {
            let text = format!("the guarantee is suspended for {}/{}: {load}", profile.name, adapter.name);
            let finding = findings.add(Warning, &link.machine().to_string(), Reason::GuaranteeSuspended, text);
            finding.affects_adapter(profile, &adapter);
        }
    }
}
