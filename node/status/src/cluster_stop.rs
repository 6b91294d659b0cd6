//! The progress of `cluster stop` and `cluster start`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_proto::domain::{Name, Profile};
use twinrail_proto::grpc::v1::{ProfileState, Reason};
use twinrail_raft_store::state::{State, Versioned};

use super::observed::{Application, Cause, ServerReport, report_of};
use super::progress::Progress;
use super::verdict::{status, status_or};

/// Long enough for the servers to boot, if the start is requested as soon as the directors answer.
const STARTS_WITHIN: Duration = Duration::from_secs(600);
/// A server retries a failed start several times within this.
const RECOVERS_WITHIN: Duration = Duration::from_secs(30);

type Reports = BTreeMap<Name, ServerReport>;

/// The spared profiles that can stop now. A service whose stop has failed may still need them, but a silent server holds
/// nothing up.
pub fn next_to_halt(state: &State, servers: &Reports) -> Vec<Name> {
    let active = deployed(state).filter(|stored| is_active(state, servers, stored));
    let needed: BTreeSet<&Name> = active.flat_map(|stored| &stored.value.application.settings.after).collect();
    let spared = state.cluster_stop().into_iter().flat_map(|stop| &stop.spared);
    spared.filter(|name| !needed.contains(name)).cloned().collect()
}

/// `None`: all applications have stopped, as far as their servers report. Their disks are still to be checked.
pub fn of_stop(state: &State, servers: &Reports) -> Option<Progress> {
    let left = deployed(state).filter(|stored| is_active(state, servers, stored)).count();
    let mut failures = deployed(state).filter_map(|stored| match report_of(servers, stored)? {
        report
            if report.is_halted
                && let Application::Failed { cause, .. } = &report.application =>
        {
            Some(of_profile(&stored.value, cause))
        }
        _ => None,
    });
    (left > 0).then(|| Progress::Unfinished(format!("stopping profiles, {left} left"), failures.next()))
}

/// `waited`: for how long something has kept a profile from working.
pub fn of_start<'s>(state: &'s State, servers: &Reports, waited: Duration) -> Progress {
    let judge = |stored: &'s Versioned<Profile>| {
        let report = report_of(servers, stored).filter(|report| !report.is_halted);
        let server = &stored.value.binding.as_ref()?.server;
        let judged = match servers.contains_key(server) {
            true => status(&stored.value, report),
            false => {
                status_or(&stored.value, Err(Cause::new(Reason::ServerOffline, format!("server {server} is offline"))))
            }
        };
        Some((stored, judged)).filter(|(_, status)| !status.works())
    };
    let left: Vec<_> = deployed(state).filter_map(judge).collect();
    let is_follower = |cause: &Cause| cause.reason() == Reason::WaitingForProfile;
    let mut causes = left.iter().filter_map(|(stored, status)| Some(of_profile(&stored.value, status.cause.as_ref()?)));
    let is_stuck = left
        .iter()
        .all(|(_, status)| status.state == ProfileState::Failed || status.cause.as_ref().is_some_and(is_follower));
    let first = causes.clone().find(|cause| !is_follower(cause));
    let count = left.len();
    match first.or_else(|| causes.next().filter(|_| is_stuck)) {
        _ if left.is_empty() => Progress::Succeeded,
        Some(cause) if waited >= if is_stuck { RECOVERS_WITHIN } else { STARTS_WITHIN } => {
            Progress::Failed(Cause::new(cause.reason(), format!("{} (profiles that do not work: {count})", cause.text)))
        }
        // The wait for a dependency counts here, because nothing else is starting.
        Some(cause) if is_follower(&cause) => {
            Progress::Unfinished(starting(count), Some(Cause::new(Reason::ProfileUnavailable, cause.text)))
        }
        cause => Progress::Unfinished(starting(count), cause),
    }
}

fn starting(left: usize) -> String {
    format!("starting profiles, {left} left")
}

fn deployed(state: &State) -> impl Iterator<Item = &Versioned<Profile>> + Clone {
    state.profiles().iter().map(|(_, stored)| &**stored).filter(|stored| stored.value.binding.is_some())
}

/// Whether the profile's application is running, is stopping, or has failed to stop.
fn is_active(state: &State, servers: &Reports, stored: &Versioned<Profile>) -> bool {
    let profile = &stored.value;
    let is_heard = profile.binding.as_ref().is_some_and(|binding| servers.contains_key(&binding.server));
    let has_ended =
        report_of(servers, stored).is_some_and(|report| report.is_halted && report.application == Application::Ready);
    state.halted_since(&profile.name).is_none() || profile.application.needs_stop() && is_heard && !has_ended
}

fn of_profile(profile: &Profile, cause: &Cause) -> Cause {
    Cause::new(cause.reason(), format!("profile {}: {}", profile.name, cause.text))
}
