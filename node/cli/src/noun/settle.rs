//! Waits until a profile is ready: every adapter has a home and a device on the server. The API responds earlier, as
//! soon as the request is committed.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use tonic::Code;
use twinrail_proto::grpc::v1;

use crate::failure::Failure;
use crate::session::{Session, list_all};
use crate::text::{NOTHING, short};

/// Polling interval. A move takes tens of milliseconds.
const LOOK_AGAIN: Duration = Duration::from_millis(50);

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
}

/// Waits until the profile reaches the goal or the timeout expires.
pub(crate) async fn settle(session: &Session, name: &str, goal: &Goal) -> Result<v1::Profile, Failure> {
    settle_adapter(session, name, None, goal).await
}

/// Reads a profile. If `adapter` is given, omits the other adapters.
async fn look(session: &Session, profile: &str, adapter: Option<&str>) -> Result<v1::Profile, Failure> {
    let mut profile = get(session, profile, false).await?;
    if let Some(adapter) = adapter {
        ignore_pending(&mut profile);
        profile.vnics.retain(|_, it| it.name == adapter);
        profile.vhbas.retain(|_, it| it.name == adapter);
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

async fn settle_adapter(
    session: &Session,
    name: &str,
    adapter: Option<&str>,
    goal: &Goal,
) -> Result<v1::Profile, Failure> {
    let mut end = Instant::now() + session.timeout();
    let mut sure = matches!(goal, Goal::Nowhere);
    loop {
        let profile = look(session, name, adapter).await?;
        match progress(&profile, goal) {
            Progress::There if sure => return Ok(profile),
            // Check twice: directors may not yet have noticed that a new LAN's port is missing.
            Progress::There => {
                sure = true;
                sleep(3 * LOOK_AGAIN).await;
            }
            Progress::Overtaken(problem) => return Err(Failure::NotInForce(problem)),
            // A flush that makes progress may take longer than the timeout; the server gives up on one that stalls.
            Progress::Missing(_) if profile.binding.as_ref().is_some_and(|it| is_flushing(it.blockers.iter())) => {
                sleep(LOOK_AT_PENDING).await;
                end = Instant::now() + session.timeout();
            }
            Progress::Missing(_) if is_pending(&profile) && Instant::now() >= end => {
                let blockers = profile.binding.iter().flat_map(|it| &it.blockers);
                return Err(Failure::NotInForce(pending_text(&profile, blockers)));
            }
            Progress::Missing(_) if is_pending(&profile) => sleep(LOOK_AT_PENDING).await,
            Progress::Missing(what) if Instant::now() >= end => {
                let waited = humantime::format_duration(session.timeout());
                return Err(Failure::NotInForce(format!("the change is committed, but after {waited} {what}")));
            }
            Progress::Missing(_) => sleep(LOOK_AGAIN).await,
        }
    }
}

/// Follows a change to one adapter. With `wait`, returns when the adapter is ready. Otherwise warns if it is not ready
/// after [`MOMENT`]. Returns false if the profile is not deployed or its state is unknown.
pub(crate) async fn follow(session: &Session, profile: &str, adapter: &str, wait: bool) -> Result<bool, Failure> {
    if session.dry_run() {
        return Ok(false);
    }
    if !wait {
        // The change is committed, so a failed status query is not an error.
        return Ok(matches!(timeout(2 * MOMENT, say_what_waits(session, profile, adapter)).await, Ok(Ok(true))));
    }
    match goal(&look(session, profile, Some(adapter)).await?) {
        Some(goal) => settle_adapter(session, profile, Some(adapter), &goal).await.map(|_| true),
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
        if let Ok(Ok(told)) = timeout(3 * MOMENT, who_waits(session, MOMENT, concerns)).await {
            told.iter().for_each(|it| eprintln!("not ready yet: {it}"));
        }
        return Ok(());
    }
    let told = who_waits(session, session.timeout(), concerns).await?;
    if told.is_empty() {
        return Ok(());
    }
    let waited = humantime::format_duration(session.timeout());
    Err(Failure::NotInForce(format!("the change is committed, but after {waited} {}", told.join("\n  "))))
}

/// Polls until all affected profiles are ready or `within` has passed. Returns the remaining problems.
async fn who_waits(
    session: &Session,
    within: Duration,
    concerns: impl Fn(&v1::Profile) -> bool,
) -> Result<Vec<String>, Failure> {
    let waits = |it: &v1::Profile| {
        let mut profile = it.clone();
        ignore_pending(&mut profile);
        match goal(&profile).map(|goal| progress(&profile, &goal)) {
            Some(Progress::Missing(what)) => Some(what),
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
        // Directors take a moment to notice a missing port.
        if start.elapsed() < if profiles.is_empty() { MOMENT / 2 } else { within } {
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

async fn say_what_waits(session: &Session, name: &str, adapter: &str) -> Result<bool, Failure> {
    let end = Instant::now() + MOMENT;
    loop {
        let profile = look(session, name, Some(adapter)).await?;
        match goal(&profile).map(|goal| progress(&profile, &goal)) {
            Some(Progress::Missing(_)) if Instant::now() < end => sleep(LOOK_AGAIN).await,
            // The server may not have noticed the change yet.
            Some(Progress::There) if Instant::now() + MOMENT < end + 3 * LOOK_AGAIN => sleep(LOOK_AGAIN).await,
            Some(Progress::Missing(what)) => {
                eprintln!("not ready yet (use --wait to wait for it): {what}");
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
            Progress::Missing(format!("server {} has not released the profile yet", short(&it.server)))
        }
        (Some(it), Goal::On(server)) if releasing(it) && it.target == *server => {
            Progress::Missing(format!("server {} has not released the profile yet", short(&it.server)))
        }
        (Some(it), Goal::On(server)) if !releasing(it) && it.server == *server => {
            devices(profile, &short(server)).or_else(|| homes(profile)).map_or(Progress::There, Progress::Missing)
        }
        _ => Progress::Overtaken(format!(
            "another command has cancelled or replaced this change; profile {} is now at: {}",
            short(&profile.name),
            binding(profile)
        )),
    }
}

/// Reports the first adapter without a home. Used when the director gives no more specific reason.
fn homes(profile: &v1::Profile) -> Option<String> {
    let vnics = profile.vnics.values().map(|it| (&it.name, &it.home));
    let vhbas = profile.vhbas.values().map(|it| (&it.name, &it.home));
    let homeless = |home: &Option<v1::Home>| home.as_ref().is_none_or(|home| home.director.is_empty());
    let (name, _) = vnics.chain(vhbas).find(|(_, home)| homeless(home))?;
    Some(format!("no director serves {} yet", short(name)))
}

/// Reports all devices that are not ready. Adapters without a device status are skipped.
fn devices(profile: &v1::Profile, server: &str) -> Option<String> {
    let vnics = profile.vnics.values().map(|it| (&it.name, &it.device));
    let vhbas = profile.vhbas.values().map(|it| (&it.name, &it.device));
    let told = vnics.chain(vhbas).filter_map(|(name, device)| Some((name, device.as_ref()?)));
    let mut missing = Vec::new();
    // Group the adapters by reason.
    let mut waiting: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (name, v1::Device { problem, .. }, state) in told.map(|(name, device)| (short(name), device, device.state())) {
        match state {
            v1::DeviceState::Unspecified | v1::DeviceState::Up | v1::DeviceState::Down => {}
            v1::DeviceState::Failed => missing.push(format!("server {server}'s agent cannot create {name}: {problem}")),
            v1::DeviceState::Pending if problem.is_empty() => {
                missing.push(format!("server {server}'s agent has not created {name}"));
            }
            v1::DeviceState::Pending => waiting.entry(problem).or_default().push(name),
        }
    }
    missing.extend(waiting.into_iter().map(|(problem, names)| {
        let verb = if names.len() == 1 { "is waiting" } else { "are waiting" };
        format!("{} {verb}: {problem}", names.join(", "))
    }));
    (!missing.is_empty()).then(|| missing.join("\n  "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn device(state: v1::DeviceState, problem: &str) -> Option<v1::Device> {
        Some(v1::Device { state: state.into(), problem: problem.into(), ..Default::default() })
    }

    fn profile(binding: Option<(&str, v1::BindingState, &str)>, home: &str) -> v1::Profile {
        let vnic = v1::Vnic {
            name: "profiles/web-1/vnics/eth0".into(),
            home: Some(v1::Home { director: home.into(), ..Default::default() }),
            ..Default::default()
        };
        let binding = binding.map(|(server, state, target)| v1::Binding {
            server: server.into(),
            state: state.into(),
            target: target.into(),
            ..Default::default()
        });
        v1::Profile {
            name: "profiles/web-1".into(),
            vnics: [("eth0".into(), vnic)].into(),
            binding,
            ..Default::default()
        }
    }

    #[test]
    fn a_profile_is_there_when_it_is_bound_and_carried() {
        use v1::BindingState::{Active, Releasing};
        let to_s2 = Goal::On("servers/s2".into());
        let at = |binding, home, goal: &Goal| progress(&profile(binding, home), goal);
        assert_eq!(at(Some(("servers/s2", Active, "")), "directors/d1", &to_s2), Progress::There);
        assert_eq!(at(None, "", &Goal::Nowhere), Progress::There);
        for (binding, goal, part) in [
            (Some(("servers/s2", Active, "")), &to_s2, "no director serves web-1/eth0"),
            (Some(("servers/s1", Releasing, "servers/s2")), &to_s2, "s1 has not released the profile"),
            (Some(("servers/s1", Releasing, "")), &Goal::Nowhere, "s1 has not released the profile"),
        ] {
            let Progress::Missing(what) = at(binding, "", goal) else { panic!("{part}") };
            assert!(what.contains(part), "{what}");
        }
    }

    #[test]
    fn a_profile_is_not_there_before_its_devices_are() {
        use v1::DeviceState::{Failed, Pending, Up};
        let to_s2 = Goal::On("servers/s2".into());
        let mut profile = profile(Some(("servers/s2", v1::BindingState::Active, "")), "directors/d1");
        for (state, problem, missing) in [
            (Pending, "", "server s2's agent has not created web-1/eth0"),
            (
                Pending,
                "the agent of s2 is not attached to d1",
                "web-1/eth0 is waiting: the agent of s2 is not attached to d1",
            ),
            (Failed, "the name is taken", "server s2's agent cannot create web-1/eth0: the name is taken"),
        ] {
            profile.vnics.get_mut("eth0").unwrap().device = device(state, problem);
            assert_eq!(progress(&profile, &to_s2), Progress::Missing(missing.to_owned()));
        }
        profile.vnics.get_mut("eth0").unwrap().device = device(Up, "");
        assert_eq!(progress(&profile, &to_s2), Progress::There);
    }

    #[test]
    fn all_that_is_missing_is_told_once() {
        use v1::DeviceState::{Failed, Pending};
        let mut profile = profile(Some(("servers/s2", v1::BindingState::Active, "")), "directors/d1");
        let eth0 = v1::Vnic { device: device(Pending, "not attached"), ..profile.vnics["eth0"].clone() };
        let eth1 = v1::Vnic { name: "profiles/web-1/vnics/eth1".to_owned(), ..eth0.clone() };
        let name = "profiles/web-1/vnics/eth2".to_owned();
        let eth2 = v1::Vnic { name, device: device(Failed, "no such luck"), ..eth0.clone() };
        profile.vnics = [("eth0".into(), eth0), ("eth1".into(), eth1), ("eth2".into(), eth2)].into();
        let missing = "server s2's agent cannot create web-1/eth2: no such luck\n  web-1/eth0, web-1/eth1 are \
            waiting: not attached";
        assert_eq!(devices(&profile, "s2").as_deref(), Some(missing));
    }

    #[test]
    fn who_is_overtaken_is_told_and_does_not_wait() {
        use v1::BindingState::{Active, Releasing};
        let to_s2 = Goal::On("servers/s2".into());
        for (binding, goal) in [
            (None, &to_s2),
            (Some(("servers/s3", Active, "")), &to_s2),
            (Some(("servers/s1", Releasing, "servers/s3")), &to_s2),
            (Some(("servers/s1", Releasing, "")), &to_s2),
            (Some(("servers/s1", Active, "")), &Goal::Nowhere),
            (Some(("servers/s1", Releasing, "servers/s2")), &Goal::Nowhere),
        ] {
            assert!(matches!(progress(&profile(binding, ""), goal), Progress::Overtaken(_)), "{binding:?}");
        }
    }
}
