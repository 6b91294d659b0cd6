//! Enables the systemd unit of a machine that has just been set up.

use std::path::Path;
use std::process::Command;

use super::redeem::JoinError;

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

fn systemctl(arguments: [&str; 2], role: &str) -> Option<String> {
    let output = Command::new("systemctl").args(arguments).arg(format!("twinrail-{role}")).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}
