//! Enables the systemd unit of a machine that has just been set up.

use std::path::Path;
use std::process::Command;

use super::redeem::{JoinError, cannot};

const DROP_IN_DIRECTORY: &str = "/etc/systemd/system/twinrail-director.service.d";
const DROP_IN: &str = include_str!("../../../samples/twinrail-director-namespace.conf");

/// Whether systemd has a unit that reads this configuration.
pub fn reads(role: &str, config: &Path) -> bool {
    let command = systemctl(["show", "--property=ExecStart"], role).unwrap_or_default();
    command.split_whitespace().any(|it| Path::new(it) == config)
}

/// Returns the message for the operator, or `None` if there is no such unit.
pub fn enable(role: &str, config: &Path) -> Result<Option<String>, JoinError> {
    if !reads(role, config) {
        return Ok(None);
    }
    systemctl(["enable", "--now"], role).ok_or_else(|| JoinError::Unit(format!("twinrail-{role}")))?;
    Ok(Some(format!("twinrail-{role}.service is running, and starts at boot")))
}

/// Makes the director's unit run in its network namespace.
pub fn use_namespace(config: &Path, start: bool) -> Result<(), JoinError> {
    if !reads("director", config) {
        return Ok(());
    }
    let path = Path::new(DROP_IN_DIRECTORY).join("namespace.conf");
    let written = std::fs::create_dir_all(DROP_IN_DIRECTORY).and_then(|()| std::fs::write(&path, DROP_IN));
    written.map_err(cannot("write", &path))?;
    let is_loaded = Command::new("systemctl").arg("daemon-reload").status().is_ok_and(|status| status.success());
    let is_ready = is_loaded && (!start || systemctl(["enable", "--now"], "namespace").is_some());
    is_ready.then_some(()).ok_or_else(|| JoinError::Unit("twinrail-namespace".to_owned()))
}

fn systemctl(arguments: [&str; 2], role: &str) -> Option<String> {
    let output = Command::new("systemctl").args(arguments).arg(format!("twinrail-{role}")).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}
