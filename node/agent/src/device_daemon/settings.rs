//! The settings that a running device daemon cannot change.
//!
//! A new daemon would close the disks. So while any is in use, the agent keeps the daemon, works with its values of these
//! settings, and reports them as pending.

use std::path::Path;

use tokio::time::timeout;
use twinrail_common::config::{ServerConfig, VhbaSettings, missing_security, parse_server};
use twinrail_proto::grpc::internal::v1::{HolderGreeting, HolderReport};

use super::socket::{ANSWERS_WITHIN, Connection};
use crate::vhba::usage;

/// Every release reads the configuration of the earlier ones.
pub(super) fn config_of(daemon: &HolderGreeting) -> Option<ServerConfig> {
    parse_server(Path::new("of the device daemon"), &text_of(daemon)).ok()
}

/// The daemon gets its keys from the agent, so a `[security]` that an earlier release did not require means nothing to it.
pub(super) fn text_of(daemon: &HolderGreeting) -> String {
    daemon.configuration.clone() + missing_security(&daemon.configuration)
}

/// The names of the settings that differ.
pub(super) fn differences(wanted: &ServerConfig, daemon: &ServerConfig) -> Vec<&'static str> {
    // Each order carries the timeouts and `poll`.
    let VhbaSettings {
        run_dir,
        io_timeout_s: _,
        array_timeout_s: _,
        device_nodes,
        scsi_disks,
        socket_mode,
        holder,
        poll: _,
    } = &wanted.vhba;
    let settings = [
        ("cluster", wanted.cluster != daemon.cluster),
        ("name", wanted.name != daemon.name),
        ("rail", wanted.rail != daemon.rail),
        ("verbs", wanted.verbs != daemon.verbs),
        ("vhba.run_dir", *run_dir != daemon.vhba.run_dir),
        ("vhba.device_nodes", *device_nodes != daemon.vhba.device_nodes),
        ("vhba.scsi_disks", *scsi_disks != daemon.vhba.scsi_disks),
        ("vhba.socket_mode", *socket_mode != daemon.vhba.socket_mode),
        ("vhba.holder", *holder != daemon.vhba.holder),
    ];
    settings.into_iter().filter(|(_, differs)| *differs).map(|(name, _)| name).collect()
}

/// The wanted configuration, with the daemon's values of these settings.
pub(super) fn postpone(wanted: ServerConfig, daemon: ServerConfig) -> ServerConfig {
    let VhbaSettings { io_timeout_s, array_timeout_s, poll, .. } = wanted.vhba;
    let vhba = VhbaSettings { io_timeout_s, array_timeout_s, poll, ..daemon.vhba };
    ServerConfig { cluster: daemon.cluster, name: daemon.name, rail: daemon.rail, verbs: daemon.verbs, vhba, ..wanted }
}

/// The daemon's report, if none of its disks is in use. Call it right after the greeting.
pub(super) async fn report_if_unused(connection: &mut Connection) -> Option<HolderReport> {
    let report: HolderReport = timeout(ANSWERS_WITHIN, connection.receive()).await.ok()?.ok()?;
    let probe = move || {
        let is_unused = report.vhbas.iter().flat_map(|vhba| &vhba.luns).all(|lun| {
            let [device, socket] = [&lun.device, &lun.export].map(|path| (!path.is_empty()).then(|| Path::new(path)));
            usage::uses(device, socket).is_empty()
        });
        is_unused.then_some(report)
    };
    tokio::task::spawn_blocking(probe).await.expect("probing a disk does not panic")
}

pub(super) fn describe(pending: &[&str]) -> String {
    format!(
        "the new value of `{}` is not applied, because that would close disks that are in use. Restart the agent when \
         no disk is in use, or reboot the server",
        pending.join("`, `")
    )
}
