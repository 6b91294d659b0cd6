//! Starts and stops a profile's service: a systemd unit or a script from the server's configuration.

use std::fs::OpenOptions;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::process::Command;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::command::{run, tool};
use crate::config::ApplicationConfig;
use crate::reason::problem;

/// The agent is exempt from the OOM killer, and a service must not inherit that.
const WRAPPER: &str = r#"{ echo 0 > /proc/self/oom_score_adj; } 2> /dev/null; exec "$0" "$@""#;
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// Everything that is needed to stop the service, even after the configuration or the profile has changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    pub config: ApplicationConfig,
    pub profile: Name,
    pub mount_directory: PathBuf,
    /// Without prefix lengths, separated by spaces.
    pub addresses: String,
}

impl Service {
    /// `logs`: the directory for a script's output.
    pub async fn start(&self, logs: &Path) -> Result<(), Problem> {
        self.run("start", logs).await.map_err(|text| problem(Reason::ServiceFailed, text))
    }

    pub async fn stop(&self, logs: &Path) -> Result<(), Problem> {
        self.run("stop", logs).await.map_err(|text| problem(Reason::StopFailed, text))
    }

    /// Only units are checked. Restarting them is left to systemd.
    pub async fn check(&self) -> Result<(), Problem> {
        let Some(unit) = self.config.unit_for(&self.profile) else { return Ok(()) };
        let active =
            tool(Command::new("systemctl").args(["is-active", "--quiet", "--", &unit]), "", QUERY_TIMEOUT).await;
        let text = format!("unit {unit} is not active; see `systemctl status {unit}` on the server");
        active.map(drop).map_err(|_| problem(Reason::ServiceFailed, text))
    }

    async fn run(&self, verb: &str, logs: &Path) -> Result<(), String> {
        let timeout = Duration::from_secs(self.config.timeout_s);
        let done = match (self.config.unit_for(&self.profile), &self.config.script) {
            (Some(unit), _) => control_unit(verb, &unit, timeout).await,
            (None, Some(script)) => self.run_script(script, verb, logs, timeout).await,
            (None, None) => unreachable!("the configuration was checked"),
        };
        done.map_err(|cause| format!("cannot {verb} service '{}': {cause}", self.config.name))
    }

    async fn run_script(&self, script: &Path, verb: &str, logs: &Path, timeout: Duration) -> Result<(), String> {
        // A new file each time: a running daemon may still write to the previous one.
        let log = logs.join(format!("{}.{verb}.log", self.profile));
        _ = std::fs::remove_file(&log);
        let output = OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(&log);
        let output = output.map_err(|error| format!("cannot create {}: {error}", log.display()))?;
        let mut command = Command::new("/bin/sh");
        command.args(["-c", WRAPPER]).arg(script).arg(verb).current_dir("/");
        command.env("TWINRAIL_PROFILE", self.profile.as_str()).env("TWINRAIL_ADDRESSES", &self.addresses);
        command.env("TWINRAIL_MOUNTS", &self.mount_directory);
        run(&mut command, "", timeout, output).await.map(drop).map_err(|cause| format!("{} {cause}", script.display()))
    }
}

/// systemctl says only that a job failed; the unit's own error is in the journal.
async fn control_unit(verb: &str, unit: &str, timeout: Duration) -> Result<(), String> {
    let Err(cause) = tool(Command::new("systemctl").args(["--no-ask-password", verb, "--", unit]), "", timeout).await
    else {
        return Ok(());
    };
    let mut journal = Command::new("journalctl");
    journal.args(["--quiet", "--no-pager", "--output=cat", "--lines=6", "--since=-5min", &format!("--unit={unit}")]);
    match tool(&mut journal, "", QUERY_TIMEOUT).await {
        Ok(lines) if !lines.is_empty() => Err(format!("{cause} Its journal ends: {lines}")),
        _ => Err(cause),
    }
}
