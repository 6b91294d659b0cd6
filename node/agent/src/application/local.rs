//! What commands on the server do with its applications, from the records alone. They need no running agent.

use std::ffi::OsStr;

use twinrail_common::clock;
use twinrail_common::config::ServerConfig;
use twinrail_failover::application::Record;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::v1::Problem;

use super::network::Network;
use super::permits::{self, Permits};
use super::setup::Setup;
use super::surroundings::Surroundings;
use super::{mounts, records, units, watchdog};
use crate::state::directory::known_machine_id;

/// A command that sees what the service of a profile with its own network sees.
pub fn command_in(config: &ServerConfig, profile: &Name, program: &OsStr) -> Result<std::process::Command, String> {
    let records = records(config, &known_machine_id(&config.state_dir).unwrap_or_default());
    let network = Network::own(&records, profile);
    if network.id().is_none() {
        return Err(format!(
            "this server has no profile {profile} with its own network; see `twinrail profile show {profile}`"
        ));
    }
    let service = Setup::load(&records, profile).service;
    let original = service.as_ref().and_then(|service| service.original.as_ref());
    let mut command =
        Surroundings { network: &network, mount_dir: &config.mount_dir, profile, original }.command(program)?;
    command.envs(service.iter().flat_map(|service| service.variables()));
    Ok(command.into_std())
}

/// The units of this server's applications that are enabled, or running without a profile.
pub async fn unmanaged_units(config: &ServerConfig) -> Vec<Problem> {
    let records = records(config, &known_machine_id(&config.state_dir).unwrap_or_default());
    units::unmanaged(&config.definitions(), &config.mount_dir, &records).await
}

/// Stops all services and unmounts their file systems. The caller holds the lock of the state directory. Returns what
/// failed.
pub async fn stop_all(config: &ServerConfig, machine_id: &str) -> Vec<String> {
    let records = records(config, machine_id);
    let profiles = Setup::profiles(&records);
    let permits = Permits::load(&records, &profiles, clock::now());
    let stop = async |profile: Name| {
        let mut setup = Setup::load(&records, &profile);
        setup.keep_record(Record { started: false, ..setup.record });
        // No agent renews the permit any more.
        let stopped = match permits.in_use(&profile) {
            Some(permit) => setup.stop_or_kill(permit.kill_at()).await,
            None => setup.stop(setup.record.history.kill_after).await,
        };
        if stopped.is_ok() {
            permits.end_use(&profile);
        }
        if let Some(path) =
            config.watchdog.as_ref().filter(|_| permits::first_to_end(&permits.entries().borrow()).is_none())
        {
            watchdog::disarm(path).unwrap_or_else(|error| tracing::warn!(%error, "cannot stop the watchdog"));
        }
        let disks = setup.disks();
        let depart = async {
            let unmounted = if stopped.is_ok() { setup.unmount().await } else { Ok(()) };
            setup.service = None;
            _ = setup.remove(None).await;
            Surroundings {
                network: &Network::own(&records, &profile),
                mount_dir: &config.mount_dir,
                profile: &profile,
                original: None,
            }
            .remove();
            unmounted
        };
        let departed = tokio::select! {
            unmounted = depart => stopped.and(unmounted),
            () = mounts::stalled(&disks) => stopped,
        };
        departed.err().map(|problem| format!("profile {profile}: {}", problem.text))
    };
    futures::future::join_all(profiles.into_iter().map(stop)).await.into_iter().flatten().collect()
}
