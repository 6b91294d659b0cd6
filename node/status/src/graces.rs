//! The problems of the quorum grace: what continues without a quorum, and the moves that wait for a grace.

use std::time::Duration;

use twinrail_proto::domain::Severity::Critical;
use twinrail_proto::domain::{Name, Profile, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::{State, Versioned};

use super::findings::{CLUSTER, Findings};
use super::observed::{Cause, Observed, report_of};
use super::profiles::check_in_grace;

/// The one cause explains the state of every profile that does not continue. The others are checked as usual.
pub(super) fn check_without_quorum(state: &State, observed: &Observed, cause: &Cause, findings: &mut Findings) {
    let mut stopped = Vec::new();
    let mut left = Vec::new();
    for found in state.profiles().values().filter(|profile| profile.value.binding.is_some()) {
        match grace_left(found, observed) {
            Some(time) => {
                left.push(time);
                check_in_grace(state, found, observed, findings);
                findings.checked_profiles.insert(found.value.name.clone());
            }
            None => stopped.push(found.value.name.clone()),
        }
    }
    let consequence = match left.iter().min() {
        _ if cause.reason() != Reason::NoQuorum => String::new(),
        None => ". Unless the other directors have one, all vNICs and disks stop".to_owned(),
        Some(shortest) => format!(
            ", so nothing can be changed or started. Profiles that continue: {}, for at least {}. Profiles that have \
             stopped, because they have no quorum grace left or no director with one: {}",
            left.len(),
            roughly(*shortest),
            stopped.len()
        ),
    };
    let finding = findings.add(Critical, CLUSTER, cause.reason(), cause.text.clone() + &consequence);
    finding.profiles.extend(stopped);
}

/// `None` unless the server uses, for each adapter, a director that has a server lease for the profile.
fn grace_left(found: &Versioned<Profile>, observed: &Observed) -> Option<Duration> {
    let graces = observed.graces.get(&found.value.name)?;
    let report = report_of(&observed.servers, found)?;
    let longest = *graces.values().max()?;
    let at_its_director = |adapter| graces.get(report.director_in_use(&adapter)?).copied();
    found.value.adapters().map(at_its_director).try_fold(longest, |shortest, left| Some(shortest.min(left?)))
}

pub(super) fn check_releases(state: &State, observed: &Observed, findings: &mut Findings) {
    for (name, directors) in &observed.awaited_graces {
        let Some(profile) = state.profiles().get(name).map(|found| &found.value) else { continue };
        let (Some(binding), Some(longest)) = (&profile.binding, directors.values().max()) else { continue };
        let server = &binding.server;
        let directors = directors.keys().map(Name::as_str).collect::<Vec<_>>().join(" or ");
        let (change, machine) = match binding.former_machine {
            Some(_) => ("replacement of", "its previous machine"),
            None => ("move from", "the server"),
        };
        let text = format!(
            "the {change} server {server} waits for up to {}, because {machine} is silent, and director {directors} may \
             still be serving it during the quorum grace. If you know that {machine} or the directors are powered off, `twinrail server \
             confirm-off {server}` or `twinrail director confirm-off` ends the wait",
            roughly(*longest)
        );
        let finding =
            findings.add(Critical, &resource_name(ResourceKind::Server, server), Reason::WaitingForGrace, text);
        finding.affects(profile).next_step = Some(format!(
            "Reconnect a machine, or make sure that it is powered off. Then run `twinrail server confirm-off {server}`, or \
             `twinrail director confirm-off` for each named director."
        ));
    }
}

/// Rounds down, so that the text rarely changes and never promises too much.
fn roughly(time: Duration) -> String {
    match time.as_secs() {
        seconds @ 0..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} minutes", seconds / 60),
        seconds @ 7_200..172_800 => format!("{} hours", seconds / 3_600),
        seconds => format!("{} days {} hours", seconds / 86_400, seconds % 86_400 / 3_600),
    }
}
