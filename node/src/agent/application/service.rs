//! Starts and stops a profile's service: a systemd unit or a script from the server's configuration.

use std::fs::OpenOptions;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::process::Command;
use tokio::time::{sleep, timeout, timeout_at};
use twinrail_failover::Moment;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::cgroup::Cgroup;
use super::command::{QUERY_TIMEOUT, run, tool};
use crate::clock;
use crate::config::ApplicationConfig;
use crate::reason::problem;

/// Joins the control group, and runs the script. The agent is exempt from the OOM killer, and a service must not
/// inherit that.
const WRAPPER: &str = r#"{ echo 0 > /proc/self/oom_score_adj; echo $$ > "$2"; } 2> /dev/null; exec "$0" "$1""#;
/// The interval at which a stopping service's control group is checked.
const POLL_EVERY: Duration = Duration::from_millis(20);
/// The time that a script gets after its processes were killed. It is shorter than the watchdog's margin.
const CLEANS_UP_WITHIN: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, PartialEq)]
enum Action {
    Start,
    Stop,
    /// A script gets `stop` with `TWINRAIL_KILL=1`, because older scripts know only two arguments.
    Kill,
}

impl Action {
    fn verb(self) -> &'static str {
        if self == Self::Start { "start" } else { "stop" }
    }
}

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
        self.run(Action::Start, logs).await.map_err(|text| problem(Reason::ServiceFailed, text))
    }

    pub async fn stop(&self, logs: &Path) -> Result<(), Problem> {
        self.run(Action::Stop, logs).await.map_err(|text| problem(Reason::StopFailed, text))?;
        self.cgroup(logs).inspect(Cgroup::remove);
        Ok(())
    }

    /// Stops the service, and returns whether all its processes have ended by the deadline.
    pub async fn stop_by(&self, deadline: Moment, logs: &Path) -> bool {
        let stopped = async {
            self.stop(logs).await.inspect_err(|problem| tracing::warn!("{}", problem.text)).ok()?;
            while self.cgroup(logs).is_some_and(|cgroup| cgroup.has_processes()) {
                sleep(POLL_EVERY).await;
            }
            self.cgroup(logs).inspect(Cgroup::remove);
            Some(())
        };
        clock::now() < deadline && timeout_at(clock::deadline(deadline), stopped).await == Ok(Some(()))
    }

    /// Sends SIGKILL to the service's processes. Those that wait for I/O exit later, but run no more code.
    pub async fn kill(&self, logs: &Path) -> Result<(), Problem> {
        // A script may manage something outside its control group, such as a virtual machine, so it is always called.
        let kill = self.run(Action::Kill, logs);
        if self.cgroup(logs).is_some_and(|cgroup| cgroup.kill()) {
            _ = timeout(CLEANS_UP_WITHIN, kill).await;
            return Ok(());
        }
        kill.await.map_err(|text| problem(Reason::StopFailed, text))
    }

    /// `logs` is named after the machine's ID, which keeps the groups of several agents apart.
    fn cgroup(&self, logs: &Path) -> Option<Cgroup> {
        self.config.script.as_ref()?;
        Cgroup::named(&format!("twinrail{}-{}", logs.file_name()?.display(), self.profile))
    }

    /// Only units are checked. Restarting them is left to systemd.
    pub async fn check(&self) -> Result<(), Problem> {
        let Some(unit) = self.config.unit_for(&self.profile) else { return Ok(()) };
        let active =
            tool(Command::new("systemctl").args(["is-active", "--quiet", "--", &unit]), "", QUERY_TIMEOUT).await;
        let text = format!("unit {unit} is not active; see `systemctl status {unit}` on the server");
        active.map(drop).map_err(|_| problem(Reason::ServiceFailed, text))
    }

    async fn run(&self, action: Action, logs: &Path) -> Result<(), String> {
        let verb = action.verb();
        let timeout = if action == Action::Kill { QUERY_TIMEOUT } else { Duration::from_secs(self.config.timeout_s) };
        let done = match (self.config.unit_for(&self.profile), &self.config.script) {
            (Some(unit), _) if action == Action::Kill => kill_unit(&unit).await,
            (Some(unit), _) => control_unit(verb, &unit, timeout).await,
            (None, Some(script)) => self.run_script(script, action, logs, timeout).await,
            (None, None) => unreachable!("the configuration was checked"),
        };
        done.map_err(|cause| format!("cannot {verb} service '{}': {cause}", self.config.name))
    }

    async fn run_script(&self, script: &Path, action: Action, logs: &Path, timeout: Duration) -> Result<(), String> {
        let verb = action.verb();
        // A new file each time: a running daemon may still write to the previous one.
        let log = logs.join(format!("{}.{verb}.log", self.profile));
        _ = std::fs::remove_file(&log);
        let output = OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(&log);
        let output = output.map_err(|error| format!("cannot create {}: {error}", log.display()))?;
        let mut command = Command::new("/bin/sh");
        let cgroup = self.cgroup(logs).filter(|_| action == Action::Start).and_then(|cgroup| cgroup.create());
        command.args(["-c", WRAPPER]).arg(script).arg(verb).arg(cgroup.unwrap_or("/dev/null".into())).current_dir("/");
        command.envs((action == Action::Kill).then_some(("TWINRAIL_KILL", "1")));
        command.env("TWINRAIL_PROFILE", self.profile.as_str()).env("TWINRAIL_ADDRESSES", &self.addresses);
        command.env("TWINRAIL_MOUNTS", &self.mount_directory);
        run(&mut command, "", timeout, output).await.map(drop).map_err(|cause| format!("{} {cause}", script.display()))
    }
}

/// The stop job keeps systemd from restarting the unit.
async fn kill_unit(unit: &str) -> Result<(), String> {
    let queued = tool(Command::new("systemctl").args(["stop", "--no-block", "--", unit]), "", QUERY_TIMEOUT).await;
    tool(Command::new("systemctl").args(["kill", "--signal=SIGKILL", "--", unit]), "", QUERY_TIMEOUT).await?;
    queued.map(drop)
}

/// systemctl says only that a job failed; the unit's own error is in the journal.
pub async fn control_unit(verb: &str, unit: &str, timeout: Duration) -> Result<(), String> {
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
