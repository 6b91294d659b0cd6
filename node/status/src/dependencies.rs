//! A profile that waits for another one is listed with the problem of that other profile.

use std::collections::BTreeSet;

use twinrail_proto::domain::Severity::Critical;
use twinrail_proto::domain::{Name, Profile, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::State;

use super::findings::Findings;
use super::observed::{Observed, ProfileReport, report_of};

/// Runs after the checks that find outages.
pub(super) fn check(state: &State, observed: &Observed, findings: &mut Findings) {
    let waits = |name: &Name| {
        let report = state.profiles().get(name).and_then(|found| report_of(&observed.servers, found));
        report.is_some_and(ProfileReport::waits_for_profile)
    };
    let profiles = state.profiles().values().map(|found| &found.value);
    for profile in profiles.filter(|profile| waits(&profile.name)) {
        let mut is_explained = false;
        for dependency in first_in_chains(state, profile, waits) {
            is_explained |= add_to_outage(dependency, profile, findings);
        }
        // The dependency has just come back, or the profile's server does not learn that it has.
        if !is_explained {
            let text = format!("profile {} is not available yet: it waits for another profile", profile.name);
            findings.add(Critical, &subject(profile), Reason::ProfileUnavailable, text).affects(profile);
        }
    }
}

/// The direct and indirect dependencies that do not themselves wait.
fn first_in_chains<'a>(state: &'a State, profile: &'a Profile, waits: impl Fn(&Name) -> bool) -> Vec<&'a Profile> {
    let mut visited = BTreeSet::new();
    let mut waiting = vec![profile];
    let mut first = Vec::new();
    while let Some(profile) = waiting.pop() {
        for name in profile.application.settings.after.iter().filter(|name| visited.insert(*name)) {
            let list = if waits(name) { &mut waiting } else { &mut first };
            list.extend(state.profiles().get(name).map(|found| &found.value));
        }
    }
    first
}

/// Returns whether the dependency is down.
fn add_to_outage(dependency: &Profile, waiting: &Profile, findings: &mut Findings) -> bool {
    let (state, command) = match dependency.binding {
        None => ("not deployed", format!("deploy {} --server SERVER", dependency.name)),
        Some(_) if dependency.is_stopped() => ("stopped", format!("start {}", dependency.name)),
        Some(_) => return findings.share_outages(&dependency.name, waiting),
    };
    let text = format!("profile {} is {state}, and other profiles wait for it", dependency.name);
    let finding = findings.add(Critical, &subject(dependency), Reason::WaitingForProfile, text).affects(waiting);
    finding.next_step = Some(format!("Run `twinrail profile {command}`, or stop the profiles that need it."));
    true
}

fn subject(profile: &Profile) -> String {
    resource_name(ResourceKind::Profile, &profile.name)
}
