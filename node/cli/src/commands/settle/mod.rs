//! Waits until the directors' verdict on a profile (`Profile.status`) is that it works, and words what it still lacks. The
//! API responds earlier, as soon as the request is committed.

mod application;
mod arrival;
mod deadline;
mod deployment;

use std::time::Duration;

use prost_types::Timestamp;
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;
use twinrail_proto::grpc::v1;

use super::application::current_step;
use crate::failure::Failure;
use crate::session::{Session, list_all};
use crate::text::{NOTHING, short};

use arrival::{of_adapter, on_server};
pub use deadline::Deadline;

/// Polling interval. A move takes tens of milliseconds.
pub const LOOK_AGAIN: Duration = Duration::from_millis(25);

/// Time within which directors and agents normally notice a change.
const NOTICED_WITHIN: Duration = Duration::from_millis(150);

/// Polling interval for a pending release. Each poll makes the server inspect its disks.
const LOOK_AT_PENDING: Duration = Duration::from_millis(500);

/// Time within which a change to an adapter normally takes effect.
const MOMENT: Duration = Duration::from_secs(1);

/// Maximum number of unready profiles to report individually.
const MOST_TOLD: usize = 10;

/// The desired location of a profile.
#[derive(Debug)]
pub enum Goal {
    /// On this server, with a home for every adapter and a device that is up.
    On(String),
    Nowhere,
}

pub(crate) async fn get(session: &Session, name: &str, stale_ok: bool) -> Result<v1::Profile, Failure> {
    let request = v1::GetProfileRequest { name: name.to_owned(), stale_ok };
    Ok(session.profiles().get_profile(session.ask(request)).await?.into_inner())
}

/// `s1`, `s1 > s2` while it moves, `s1 > nowhere` while it is undeployed.
pub fn binding(profile: &v1::Profile) -> String {
    match &profile.binding {
        None => NOTHING.to_owned(),
        Some(binding) if binding.state() == v1::BindingState::Releasing => {
            let to = if binding.target.is_empty() { "nowhere".to_owned() } else { short(&binding.target) };
            format!("{} > {to}{}", short(&binding.server), if binding.pending { " (pending)" } else { "" })
        }
        Some(v1::Binding { server, live_move: Some(live), .. }) => {
            format!("{} > {} (prepared)", short(server), short(&live.target))
        }
        Some(binding) => short(&binding.server),
    }
}

fn is_pending(profile: &v1::Profile) -> bool {
    profile.binding.as_ref().is_some_and(|it| it.pending)
}

fn is_flushing<'a>(blockers: impl Iterator<Item = &'a v1::Disruption>) -> bool {
    let mut blockers = blockers.peekable();
    blockers.peek().is_some() && blockers.all(|it| it.reason() == v1::Reason::DiskFlushing)
}

/// Why a release is pending, and what to do about it.
pub fn pending_text<'a>(profile: &v1::Profile, blockers: impl Iterator<Item = &'a v1::Disruption> + Clone) -> String {
    let force = if is_flushing(blockers.clone()) { "" } else { "; to proceed now, repeat the command with --force" };
    let (name, binding) = (short(&profile.name), profile.binding.clone().unwrap_or_default());
    let change = if binding.target.is_empty() {
        "undeployment".to_owned()
    } else {
        format!("move to {}", short(&binding.target))
    };
    let blockers: String = blockers.map(|it| format!("\n  {}", it.text)).collect();
    format!(
        "the {change} is pending, and profile {name} stays on server {} for now{blockers}\n\
         It proceeds by itself as soon as it is safe. To cancel it, run `twinrail profile cancel {name}`{force}.",
        short(&binding.server)
    )
}

#[derive(Debug, PartialEq, Eq)]
enum Progress {
    There,
    /// Not ready yet, with the reason.
    Missing(String),
    /// Another command has changed the profile's destination.
    Overtaken(String),
    /// The application or its move has failed.
    Failed(String),
    /// The director gives no verdict: it has not been restarted into this release yet.
    Unknown,
}

const UNKNOWN: &str = "the change is committed, but the director is older than this program, and does not report whether \
    profiles are ready; see `twinrail cluster upgrade`";

/// What a command has changed.
#[derive(Clone, Copy, Debug)]
pub enum Change<'a> {
    Deployment {
        task: Option<&'a str>,
    },
    /// A move or undeployment. `earlier` is when the previous move began, whose record the profile may still have.
    Release {
        earlier: Option<Timestamp>,
    },
    /// The profile's mounts, service or other settings, or whether its service runs.
    Settings,
    Adapter(&'a str),
}

impl Change<'_> {
    /// `profile` was read after the release was committed.
    pub fn release_of(profile: &v1::Profile) -> Self {
        Self::Release { earlier: application::earlier_move(profile) }
    }

    /// Whether the profile's status may still be that of the time before the change.
    fn is_in_place(self) -> bool {
        matches!(self, Self::Settings | Self::Adapter(_))
    }

    fn progress(self, profile: &v1::Profile, goal: &Goal) -> Progress {
        match (self, goal, &profile.binding) {
            (Self::Release { earlier }, ..) => {
                application::setback(profile, goal, earlier).unwrap_or_else(|| progress(profile, goal))
            }
            (Self::Adapter(_), Goal::On(server), Some(binding))
                if binding.server == *server && binding.state() == v1::BindingState::Active =>
            {
                of_adapter(profile, &short(server))
            }
            _ => progress(profile, goal),
        }
    }
}

/// Updates the outcome of a release that has completed.
pub fn mark_done(outcome: &mut v1::Outcome) {
    outcome.disruptions.retain(|it| !it.blocking);
    outcome.pending = false;
}

/// Waits until the profile reaches the goal, its application fails, or the timeout expires.
pub(crate) async fn settle(
    session: &Session,
    name: &str,
    change: Change<'_>,
    goal: &Goal,
    outcome: Option<&v1::Outcome>,
) -> Result<v1::Profile, Failure> {
    let result = settle_until(session, name, change, goal, outcome, &mut Deadline::new(session)).await;
    let profile = result.map_err(|failure| super::task::mention_in(failure, outcome))?;
    super::adapter::shared_disks(&profile).for_each(|text| note!("warning: {text}"));
    warn_of_risks(&profile, outcome);
    Ok(profile)
}

/// Prints the warnings of the application's status, except those that the change's `outcome` has already reported.
pub fn warn_of_risks(profile: &v1::Profile, outcome: Option<&v1::Outcome>) {
    let reported = outcome.map(|outcome| outcome.disruptions.as_slice()).unwrap_or_default();
    for warning in profile.application.iter().flat_map(|status| &status.warnings) {
        if !reported.iter().any(|disruption| disruption.reason == warning.reason) {
            note!("warning: {}", warning.text);
        }
    }
}

/// Reads a profile, and omits what the change does not affect.
async fn look(session: &Session, profile: &str, change: Change<'_>) -> Result<v1::Profile, Failure> {
    let mut profile = get(session, profile, false).await?;
    if change.is_in_place() {
        ignore_pending(&mut profile);
    }
    if let Change::Adapter(adapter) = change {
        profile.vnics.retain(|_, it| it.name == adapter);
        profile.vhbas.retain(|_, it| it.name == adapter);
        let has_addresses = profile.vnics.values().any(|it| !it.addresses.is_empty());
        profile.application.take_if(|it| !has_addresses || current_step(it).is_none_or(|it| it.name != "addresses"));
        profile.last_move = None;
    }
    Ok(profile)
}

/// While a release is pending, other changes take effect on the profile's current server.
fn ignore_pending(profile: &mut v1::Profile) {
    if let Some(binding) = profile.binding.as_mut().filter(|it| it.pending) {
        *binding = v1::Binding {
            server: binding.server.clone(),
            state: v1::BindingState::Active.into(),
            ..Default::default()
        };
    }
}

pub(crate) async fn settle_until(
    session: &Session,
    name: &str,
    change: Change<'_>,
    goal: &Goal,
    outcome: Option<&v1::Outcome>,
    deadline: &mut Deadline,
) -> Result<v1::Profile, Failure> {
    let (start, mut sure, mut reported) = (Instant::now(), matches!(goal, Goal::Nowhere), None);
    loop {
        let task = match change {
            Change::Deployment { task: Some(name) } => Some(super::task::get(session, name, false).await?),
            _ => None,
        };
        let (profile, now) = (look(session, name, change).await?, Instant::now());
        let is_busy =
            application::is_busy(&profile) || task.as_ref().is_some_and(|task| task.state() == v1::TaskState::Running);
        if is_busy {
            deadline.extend_for_application(now);
        }
        if !is_pending(&profile) {
            deadline.extend_for_lease(session, now).await;
        }
        let mut progress = change.progress(&profile, goal);
        let task = match outcome.filter(|outcome| progress == Progress::Unknown && !outcome.task.is_empty()) {
            Some(outcome) if task.is_none() => Some(super::task::get(session, &outcome.task, false).await?),
            _ => task,
        };
        if let Some(task) = &task {
            progress = deployment::progress(task, progress);
            sure = true;
        }
        match progress {
            Progress::There if sure || profile.application.is_some() && !change.is_in_place() => return Ok(profile),
            // Check twice: directors may not yet have noticed that a new LAN's port is missing.
            Progress::There => {
                sure = true;
                sleep(NOTICED_WITHIN).await;
            }
            Progress::Unknown => return Err(Failure::NotInForce(UNKNOWN.to_owned())),
            Progress::Overtaken(problem) => return Err(Failure::NotInForce(problem)),
            // The change may be the fix for this failure.
            Progress::Failed(_) if change.is_in_place() && now < start + MOMENT => sleep(LOOK_AGAIN).await,
            Progress::Failed(problem) => return Err(Failure::Stopped(problem)),
            // A flush that makes progress may take longer than the timeout; the server gives up on one that stalls.
            Progress::Missing(_) if profile.binding.as_ref().is_some_and(|it| is_flushing(it.blockers.iter())) => {
                sleep(LOOK_AT_PENDING).await;
                deadline.restart(Instant::now());
            }
            Progress::Missing(what) if deadline.has_passed(now) => return Err(timed_out(&profile, deadline, &what)),
            Progress::Missing(_) if is_pending(&profile) => sleep(LOOK_AT_PENDING).await,
            Progress::Missing(what) => {
                if is_busy && now >= start + 2 * MOMENT && reported.as_ref() != Some(&what) {
                    note!("waiting: {}", reported.insert(what));
                }
                sleep(LOOK_AGAIN).await;
            }
        }
    }
}

fn timed_out(profile: &v1::Profile, deadline: &Deadline, missing: &str) -> Failure {
    Failure::NotInForce(if is_pending(profile) {
        pending_text(profile, profile.binding.iter().flat_map(|it| &it.blockers))
    } else if profile.application.is_some() {
        let (expired, name) = (deadline.expired(missing), short(&profile.name));
        format!("{expired}\nThe change continues in the background. Follow it with `twinrail profile show {name}`.")
    } else {
        deadline.expired(missing)
    })
}

/// Follows a change to a profile's settings or to one adapter. With `wait`, returns when it is ready. Otherwise warns
/// if it is not ready after [`MOMENT`]. Returns false if the profile is not deployed or its state is unknown.
pub(crate) async fn follow(session: &Session, profile: &str, change: Change<'_>, wait: bool) -> Result<bool, Failure> {
    if session.dry_run() {
        return Ok(false);
    }
    if !wait {
        // The change is committed, so a failed status query is not an error.
        return Ok(matches!(timeout(2 * MOMENT, say_what_waits(session, profile, change)).await, Ok(Ok(true))));
    }
    match goal(&look(session, profile, change).await?) {
        Some(goal) => settle(session, profile, change, &goal, None).await.map(|_| true),
        None => Ok(false),
    }
}

/// The profile's destination or current server, if it has one.
fn goal(profile: &v1::Profile) -> Option<Goal> {
    let binding = profile.binding.as_ref()?;
    let server = if binding.state() == v1::BindingState::Releasing { &binding.target } else { &binding.server };
    (!server.is_empty()).then(|| Goal::On(server.clone()))
}

/// Follows a change to a resource that profiles use. With `wait`, returns when all affected profiles are ready.
/// Otherwise warns about those that are not ready after [`MOMENT`].
pub(crate) async fn follow_all(
    session: &Session,
    wait: bool,
    concerns: impl Fn(&v1::Profile) -> bool,
) -> Result<(), Failure> {
    if session.dry_run() {
        return Ok(());
    }
    if !wait {
        // The change is committed, so a failed status query is not an error.
        if let Ok(Ok(told)) =
            timeout(3 * MOMENT, who_waits(session, &mut Deadline::after(MOMENT), wait, concerns)).await
        {
            told.iter().for_each(|it| note!("not ready yet: {it}"));
        }
        return Ok(());
    }
    let mut deadline = Deadline::new(session);
    let told = who_waits(session, &mut deadline, wait, concerns).await?;
    if told.is_empty() {
        return Ok(());
    }
    Err(Failure::NotInForce(deadline.expired(&told.join("\n  "))))
}

/// Polls until all affected profiles are ready or the deadline has passed. Returns the remaining problems.
async fn who_waits(
    session: &Session,
    deadline: &mut Deadline,
    wait: bool,
    concerns: impl Fn(&v1::Profile) -> bool,
) -> Result<Vec<String>, Failure> {
    let waits = |it: &v1::Profile| {
        let mut profile = it.clone();
        ignore_pending(&mut profile);
        match goal(&profile).map(|goal| progress(&profile, &goal)) {
            Some(Progress::Missing(what) | Progress::Failed(what)) => Some(what),
            Some(Progress::Unknown) if wait => Some(UNKNOWN.to_owned()),
            _ => None,
        }
    };
    let start = Instant::now();
    loop {
        let mut profiles = list_all!(session, profiles.list_profiles(ListProfilesRequest {}), profiles);
        profiles.retain(|it| concerns(it) && it.binding.is_some());
        if profiles.is_empty() {
            return Ok(Vec::new());
        }
        profiles.retain(|it| waits(it).is_some());
        if profiles.iter().any(application::is_busy) {
            deadline.extend_for_application(Instant::now());
        }
        let now = Instant::now();
        deadline.extend_for_lease(session, now).await;
        // Directors take a moment to notice a missing port.
        let keeps_waiting = if profiles.is_empty() { start.elapsed() < MOMENT / 2 } else { !deadline.has_passed(now) };
        if keeps_waiting {
            sleep(MOMENT / 4).await;
            continue;
        }
        let mut told = Vec::new();
        for profile in profiles.iter().take(MOST_TOLD) {
            // Only GetProfile includes the reason.
            told.extend(match get(session, &profile.name, false).await {
                Err(Failure::Refused(status)) if status.code() == Code::NotFound => None,
                profile => waits(&profile?),
            });
        }
        if profiles.len() > MOST_TOLD {
            told.push(format!(
                "{} more profiles are not ready; see `twinrail profile list`",
                profiles.len() - MOST_TOLD
            ));
        }
        return Ok(told);
    }
}

async fn say_what_waits(session: &Session, name: &str, change: Change<'_>) -> Result<bool, Failure> {
    let end = Instant::now() + MOMENT;
    loop {
        let profile = look(session, name, change).await?;
        match goal(&profile).map(|goal| change.progress(&profile, &goal)) {
            Some(Progress::Missing(_) | Progress::Failed(_)) if Instant::now() < end => sleep(LOOK_AGAIN).await,
            // The server may not have noticed the change yet.
            Some(Progress::There) if Instant::now() + MOMENT < end + NOTICED_WITHIN => sleep(LOOK_AGAIN).await,
            Some(Progress::Missing(what) | Progress::Failed(what)) => {
                note!("not ready yet (use --wait to wait for it): {what}");
                return Ok(true);
            }
            known => return Ok(known.is_some()),
        }
    }
}

fn progress(profile: &v1::Profile, goal: &Goal) -> Progress {
    let releasing = |it: &v1::Binding| it.state() == v1::BindingState::Releasing;
    match (&profile.binding, goal) {
        (None, Goal::Nowhere) => Progress::There,
        (Some(it), Goal::Nowhere) if releasing(it) && it.target.is_empty() => {
            Progress::Missing(departure(profile, &short(&it.server)))
        }
        (Some(it), Goal::On(server)) if releasing(it) && it.target == *server => {
            Progress::Missing(departure(profile, &short(&it.server)))
        }
        (Some(it), Goal::On(server)) if !releasing(it) && it.server == *server => on_server(profile, &short(server)),
        _ => application::automatic_move(profile).unwrap_or_else(|| overtaken(profile)),
    }
}

fn departure(profile: &v1::Profile, server: &str) -> String {
    match &profile.outage {
        Some(outage) if outage.reason() == v1::Reason::WaitingForGrace => outage.text.clone(),
        _ => application::departure(profile, server),
    }
}

fn overtaken(profile: &v1::Profile) -> Progress {
    Progress::Overtaken(format!(
        "another command has cancelled or replaced this change; profile {} is now at: {}",
        short(&profile.name),
        binding(profile)
    ))
}

#[cfg(test)]
mod tests;
