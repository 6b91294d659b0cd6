//! Finds the units of applications that run, or will run at boot, without Twinrail having started them.

#![expect(clippy::disallowed_methods, reason = "the agent's directory of mount points")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use twinrail_common::clock;
use twinrail_common::config::{ApplicationConfig, Definitions};
use twinrail_common::status::reason::problem;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::Shared;
use super::command::query;
use super::setup::Setup;
use super::systemctl::{Properties, stop_unit};

const CHECK_EVERY: Duration = Duration::from_secs(10);

/// A unit's state, from `systemctl show`.
#[derive(Debug, Default, PartialEq)]
struct UnitState {
    is_active: bool,
    is_enabled: bool,
}

pub async fn keep_checking(shared: Arc<Shared>) {
    let mut ticks = clock::every(CHECK_EVERY);
    loop {
        ticks.tick().await;
        let problems = unmanaged(&shared.catalog.current(), &shared.mount_dir, &shared.records).await;
        shared.set_problems(".units", problems);
    }
}

/// Of a template unit, only the instances of profiles that have been on this server are checked.
pub async fn unmanaged(defined: &Definitions, mount_dir: &Path, records: &Path) -> Vec<Problem> {
    let profiles: BTreeSet<Name> = Setup::profiles(records).into_iter().chain(directories(mount_dir)).collect();
    let units_of = |application: &ApplicationConfig| match application.is_exclusive() {
        true => Vec::from_iter(application.unit.clone()),
        false => profiles.iter().filter_map(|profile| application.unit_for(profile)).collect(),
    };
    let units: Vec<String> = defined.iter().flat_map(units_of).collect();
    // Read before and after the query, because a service may start or stop meanwhile.
    let mut managed = managed_units(records);
    let states = states(&units).await;
    managed.extend(managed_units(records));
    let describe = |(unit, state): (&String, UnitState)| {
        let (what, command) = match (state.is_enabled, state.is_active && !managed.contains(unit)) {
            (true, true) => ("is enabled and running without its profile", "disable --now"),
            (true, false) => ("is enabled, so it starts at boot without its disks", "disable"),
            (false, true) => ("is running without its profile", "stop"),
            (false, false) => return None,
        };
        Some(problem(Reason::UnitUnmanaged, format!("unit {unit} {what}; run `systemctl {command} {unit}`")))
    };
    units.iter().zip(states).filter_map(describe).collect()
}

/// Stops a unit that was started without the profile. It does not have the profile's data, and could overwrite that
/// data if it stopped after the mount.
pub async fn stop_unmanaged(application: &ApplicationConfig, profile: &Name) -> Result<(), Problem> {
    let Some(unit) = application.unit_for(profile) else { return Ok(()) };
    if !states(std::slice::from_ref(&unit)).await.iter().any(|state| state.is_active) {
        return Ok(());
    }
    tracing::warn!(%profile, unit, "stopping a unit that was running without its profile");
    stop_unit(&unit, application).await.map_err(|cause| {
        problem(Reason::UnitUnmanaged, format!("cannot stop unit {unit}, which runs without its profile: {cause}"))
    })
}

fn managed_units(records: &Path) -> BTreeSet<String> {
    let unit = |profile: Name| Setup::load(records, &profile).service?.config.unit_for(&profile);
    Setup::profiles(records).into_iter().filter_map(unit).collect()
}

fn directories(mount_dir: &Path) -> impl Iterator<Item = Name> {
    let paths = std::fs::read_dir(mount_dir).into_iter().flatten().flatten().map(|entry| entry.path());
    paths.filter_map(|path: PathBuf| path.file_name()?.to_str()?.parse().ok())
}

/// In the order of `units`. Empty without systemd.
async fn states(units: &[String]) -> Vec<UnitState> {
    if units.is_empty() {
        return Vec::new();
    }
    let mut arguments = vec!["show", "--property=ActiveState,UnitFileState", "--"];
    arguments.extend(units.iter().map(String::as_str));
    parse_states(&query("systemctl", &arguments).await.unwrap_or_default())
}

/// A unit that waits for its automatic restart counts as active.
fn parse_states(output: &str) -> Vec<UnitState> {
    let parse = |block: &str| {
        let properties = Properties(block.to_owned());
        UnitState {
            is_active: !matches!(properties.get("ActiveState"), "" | "inactive" | "failed"),
            is_enabled: properties.get("UnitFileState").starts_with("enabled"),
        }
    };
    output.split_terminator("\n\n").map(parse).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_are_read_in_the_order_of_the_units() {
        let output = "ActiveState=activating\nUnitFileState=disabled\n\n\
                      ActiveState=failed\nUnitFileState=enabled-runtime\n\n\
                      ActiveState=inactive\nUnitFileState=\n";
        let state = |is_active, is_enabled| UnitState { is_active, is_enabled };
        assert_eq!(parse_states(output), [state(true, false), state(false, true), state(false, false)]);
        assert_eq!(parse_states(""), []);
    }
}
