//! Starts, stops and looks at a profile's service: a systemd unit or a script from the server's configuration.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use tokio::time::{timeout, timeout_at};
use twinrail_common::clock;
use twinrail_common::config::ApplicationConfig;
use twinrail_common::status::reason::problem;
use twinrail_datapath::reset_inherited_settings;
use twinrail_failover::Moment;
use twinrail_failover::application::Timeouts;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::cgroup::Cgroup;
use super::command::{IfCancelled, QUERY_TIMEOUT, after, run, tail};
use super::network::Network;
use super::start_script::{self, StartScript};
use super::surroundings::Surroundings;
use super::systemctl::{Properties, control_unit, journal, kill_unit, stop_unit};
use super::{check, drop_in, logs};

/// The start of a process blocks its parent until the program is loaded, so a shell loads the script.
const STOP_WRAPPER: &str = r#"exec "$0" stop"#;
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
    /// See [`Surroundings::original`].
    pub original: Option<Name>,
    /// Without prefix lengths, separated by spaces.
    pub addresses: String,
    /// A script's control group. The next agent, or `server leave`, may run in another group than the one above it.
    #[serde(default)]
    pub cgroup: Option<Cgroup>,
    #[serde(default)]
    pub network: Network,
    /// The [`Network::id`] with which it was started.
    pub network_id: Option<u64>,
    pub memory_limit: Option<u64>,
    /// See [`super::steering`]. A service that an earlier release has started keeps its ways until its next start.
    #[serde(default)]
    pub is_steered: bool,
}

#[derive(Debug, PartialEq)]
pub enum Processes {
    /// `invocation` changes when systemd restarts a unit.
    Running { invocation: String },
    /// The unit is active without a process, or the script's control group is empty.
    None,
    /// The unit is not active. The text has its state.
    Ended(String),
}

impl Service {
    pub fn timeouts(&self) -> Timeouts {
        Timeouts {
            command: Duration::from_secs(self.config.timeout_s),
            kill_after: Duration::from_secs(self.config.kill_after_s),
        }
    }

    pub fn surroundings(&self) -> Surroundings<'_> {
        let mount_dir = self.mount_directory.parent().unwrap_or(&self.mount_directory);
        Surroundings { network: &self.network, mount_dir, profile: &self.profile, original: self.original.as_ref() }
    }

    /// False also if the namespace was removed under the service.
    pub fn is_in(&self, network: &Network) -> bool {
        self.network == *network && self.network_id == network.id()
    }

    /// `logs`: the directory for a script's output.
    pub async fn start(&self, logs: &Path) -> Result<(), Problem> {
        self.run(Action::Start, logs).await.map_err(|text| problem(Reason::ServiceFailed, text))
    }

    /// Succeeds only when the control group is empty.
    pub async fn stop(&self, logs: &Path) -> Result<(), Problem> {
        self.run(Action::Stop, logs).await.map_err(|text| problem(Reason::StopFailed, text))?;
        let Some(cgroup) = self.cgroup(logs) else { return Ok(()) };
        let failed =
            |cause| problem(Reason::StopFailed, format!("cannot stop service '{}': {cause}", self.config.name));
        cgroup.drain(Duration::from_secs(self.config.kill_after_s)).await.map_err(failed)?;
        cgroup.remove();
        Ok(())
    }

    /// Stops the service, and returns whether all its processes have ended by the deadline.
    pub async fn stop_by(&self, deadline: Moment, logs: &Path) -> bool {
        let stopped = async { self.stop(logs).await.inspect_err(|problem| tracing::warn!("{}", problem.text)).ok() };
        clock::now() < deadline && timeout_at(clock::deadline(deadline), stopped).await == Ok(Some(()))
    }

    /// Stops a service that has failed, and kills it if the stop fails or outlasts `grace`.
    pub async fn stop_failed(&self, grace: Duration, logs: &Path) -> Result<(), Problem> {
        let short = Duration::from_secs(self.config.kill_after_s);
        if !grace.is_zero() && timeout(grace, self.stop(logs)).await == Ok(Ok(())) {
            return Ok(());
        }
        tracing::warn!(profile = %self.profile, "killing a failed service that did not stop");
        self.kill(logs).await?;
        // The next start needs the ports and locks of the old processes, and the script's cleanup.
        if let Some(cgroup) = self.cgroup(logs) {
            cgroup.empties_within(short).await;
        }
        _ = timeout(short, self.stop(logs)).await;
        Ok(())
    }

    /// Whether a script that has just returned left a process behind.
    pub fn script_left_processes(&self, logs: &Path) -> bool {
        self.cgroup(logs).is_some_and(|cgroup| cgroup.has_live_process())
    }

    fn script_has_processes(&self, logs: &Path) -> bool {
        self.cgroup(logs).is_some_and(|cgroup| cgroup.has_processes())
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
    pub fn cgroup(&self, logs: &Path) -> Option<Cgroup> {
        self.config.script.as_ref()?;
        let name = format!("twinrail{}-{}", logs.file_name()?.display(), self.profile);
        // A group that has processes, as the agent's does, cannot limit the memory of those below it.
        let new = || if self.memory_limit.is_some() { Cgroup::at(&name) } else { Cgroup::named(&name) };
        self.cgroup.clone().or_else(new)
    }

    /// The control group of the unit or the script, if it exists now.
    pub async fn present_cgroup(&self, logs: &Path) -> Option<Cgroup> {
        let cgroup = match self.config.unit_for(&self.profile) {
            Some(unit) => Cgroup::at(Properties::of(&unit, "ControlGroup").await.ok()?.get("ControlGroup")),
            None => self.cgroup(logs),
        };
        cgroup.filter(Cgroup::exists)
    }

    /// The last part of the path of the control group that has the service's processes.
    pub fn cgroup_name(&self, logs: &Path) -> Option<String> {
        self.config.unit_for(&self.profile).or_else(|| self.cgroup(logs)?.name())
    }

    pub async fn processes(&self, logs: &Path) -> Result<Processes, Problem> {
        let Some(unit) = self.config.unit_for(&self.profile) else {
            let running = Processes::Running { invocation: String::new() };
            return Ok(if self.script_has_processes(logs) { running } else { Processes::None });
        };
        let properties = Properties::of(&unit, "ActiveState,SubState,Result,InvocationID,MainPID,DropInPaths").await;
        let properties = properties.map_err(|text| problem(Reason::ServiceUnmonitored, text))?;
        if self.network.is_own() && drop_in::was_left_out(&properties) {
            return Ok(Processes::Ended(format!(
                "unit {unit} was started without its drop-in, on the server's network"
            )));
        }
        Ok(match (properties.get("ActiveState"), properties.get("SubState")) {
            ("active", "running") | ("reloading" | "refreshing", _) => {
                Processes::Running { invocation: properties.get("InvocationID").to_owned() }
            }
            ("active", _) => Processes::None,
            (state, _) => {
                Processes::Ended(format!("unit {unit} is not active ({state}, {})", properties.get("Result")))
            }
        })
    }

    /// The warning for a service without processes.
    pub fn unmonitored(&self) -> Problem {
        let text = match self.config.unit_for(&self.profile) {
            Some(unit) => format!(
                "unit {unit} has no process, so it cannot be monitored or killed; name the unit that has the processes"
            ),
            None => {
                format!("service '{}' has no known process, so only a check can notice its failure", self.config.name)
            }
        };
        problem(Reason::ServiceUnmonitored, text)
    }

    /// A sentence to append to an error, with the end of what the service has logged since it was started.
    #[expect(clippy::disallowed_methods, reason = "the agent's records")]
    pub async fn last_output(&self, logs: &Path, start_time: Option<SystemTime>) -> String {
        let output = match self.config.unit_for(&self.profile).zip(start_time) {
            Some((unit, since)) => journal(&unit, since).await,
            None => File::open(self.log(logs, Action::Start)).map(tail).unwrap_or_default(),
        };
        if output.is_empty() { output } else { format!(". Its output ends: {output}") }
    }

    /// The environment of a script or a check.
    pub fn variables(&self) -> [(&'static str, String); 3] {
        [
            ("TWINRAIL_PROFILE", self.profile.to_string()),
            ("TWINRAIL_ADDRESSES", self.addresses.clone()),
            ("TWINRAIL_MOUNTS", self.surroundings().mounts().display().to_string()),
        ]
    }

    fn log(&self, logs: &Path, action: Action) -> PathBuf {
        logs::path(logs, &self.profile, action.verb())
    }

    fn limit(&self, action: Action) -> Duration {
        if action == Action::Kill { QUERY_TIMEOUT } else { self.timeouts().command }
    }

    /// Returns when the action has taken too long. A start continues while the check reports that it is in progress.
    async fn timeout(&self, action: Action) -> Duration {
        let limit = self.limit(action);
        let mut waited = after(limit).await;
        while action == Action::Start && self.reports_starting().await {
            waited += after(limit).await;
        }
        waited
    }

    async fn reports_starting(&self) -> bool {
        let Some(config) = self.config.check.as_ref().filter(|check| check.starting_status.is_some()) else {
            return false;
        };
        let address = self.addresses.split(' ').find_map(|address| address.parse().ok());
        matches!(
            check::run(config, address, &self.variables(), &self.surroundings()).await,
            Err(check::Failure::Starting(_))
        )
    }

    async fn run(&self, action: Action, logs: &Path) -> Result<(), String> {
        let verb = action.verb();
        let done = match (self.config.unit_for(&self.profile), &self.config.script) {
            (Some(unit), _) if action == Action::Kill => kill_unit(&unit).await,
            (Some(unit), _) if action == Action::Stop => stop_unit(&unit, &self.config).await,
            (Some(unit), _) => self.start_unit(&unit, logs).await,
            (None, Some(script)) => self.run_script(script, action, logs).await,
            (None, None) => unreachable!("the configuration was checked"),
        };
        done.map_err(|cause| format!("cannot {verb} service '{}': {cause}", self.config.name))
    }

    async fn start_unit(&self, unit: &str, logs: &Path) -> Result<(), String> {
        match drop_in::install(unit, &self.surroundings(), self.memory_limit, logs).await {
            // The agent steers the unit's connections a moment after its start, or reports that it cannot.
            Err(cause) if !self.network.is_own() => tracing::warn!(unit, "{cause}"),
            installed => installed?,
        }
        control_unit("start", unit, self.timeout(Action::Start)).await
    }

    /// Creates a script's control group, with its limit.
    pub fn prepare_cgroup(&self, logs: &Path) -> Option<Cgroup> {
        let cgroup = self.cgroup(logs).filter(Cgroup::create)?;
        if let Some(Err(error)) = self.memory_limit.map(|bytes| cgroup.limit_memory(bytes)) {
            tracing::warn!(profile = %self.profile, %error, "cannot limit a service's memory; that needs cgroup v2 alone");
        }
        Some(cgroup)
    }

    async fn run_script(&self, script: &Path, action: Action, directory: &Path) -> Result<(), String> {
        let failed = |cause| format!("{} {cause}", script.display());
        let start = StartScript::of(directory, &self.profile);
        if action == Action::Start
            && let Some(result) = self.continue_start(&start, directory).await
        {
            return result.map_err(failed);
        }
        // A start must not act after the stop.
        start.end();
        // A full file system must not prevent a stop.
        let output = logs::open(&self.log(directory, action)).or_else(|_| logs::temporary());
        let output = output.map_err(|error| format!("cannot create a file for its output: {error}"))?;
        let mut command = self.surroundings().command("/bin/sh")?;
        let if_cancelled = if action == Action::Start {
            let members =
                self.cgroup(directory).map_or("/dev/null".into(), |cgroup| cgroup.path().join("cgroup.procs"));
            command.args(["-c", start_script::WRAPPER]).arg(script).arg(members).arg(&start.file);
            IfCancelled::Leave
        } else {
            command.args(["-c", STOP_WRAPPER]).arg(script);
            IfCancelled::Kill
        };
        command.current_dir("/").envs((action == Action::Kill).then_some(("TWINRAIL_KILL", "1")));
        command.envs(self.variables()).env("TWINRAIL_TIMEOUT_S", self.limit(action).as_secs().to_string());
        reset_inherited_settings(command.as_std_mut());
        let ended = run(&mut command, "", self.timeout(action), output, if_cancelled).await;
        start.end();
        ended.map(drop).map_err(|cause| failed(cause.to_string()))
    }

    /// The result of the start that a previous agent has left. `None`: the script must be run.
    async fn continue_start(&self, start: &StartScript, directory: &Path) -> Option<Result<(), String>> {
        if !start.is_running() {
            return (start.end() == Some(0) && self.script_left_processes(directory)).then_some(Ok(()));
        }
        tracing::info!(profile = %self.profile, "waiting for the start script that the previous agent ran");
        let waited = tokio::select! {
            () = start.wait() => None,
            limit = self.timeout(Action::Start) => Some(limit),
        };
        let how = match (start.end(), waited) {
            (Some(0), _) => return Some(Ok(())),
            (Some(status), _) => format!("failed (exit status: {status})"),
            (None, Some(limit)) => format!("did not finish within {} s", limit.as_secs()),
            (None, None) => "was killed".to_owned(),
        };
        Some(Err(how + &self.last_output(directory, None).await))
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    /// Its `start` notes each run, and then waits for a file with its exit status.
    const SCRIPT: &str = r#"#!/bin/sh
        [ "$1" = start ] || exit 0
        echo run >> "$0.runs"
        until [ -s "$0.status" ]; do sleep 0.02; done
        exit "$(cat "$0.status")""#;

    /// Returns a service whose start is in progress, and was left by its agent.
    async fn abandoned(directory: &Path) -> Service {
        let script = directory.join("script");
        std::fs::write(directory.join("text"), SCRIPT).unwrap();
        // A copy that this process has written could still be open in another test's child, and would not run.
        std::process::Command::new("cp").arg(directory.join("text")).arg(&script).status().unwrap();
        std::fs::set_permissions(&script, PermissionsExt::from_mode(0o755)).unwrap();
        let config = serde_json::json!({ "name": "web", "script": script });
        let record =
            serde_json::json!({ "config": config, "profile": "shop", "mount_directory": "/none", "addresses": "" });
        let service: Service = serde_json::from_value(record).unwrap();
        let has_begun = async {
            while !script.with_extension("runs").exists() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::select! {
            ended = service.start(directory) => panic!("{ended:?}"),
            () = has_begun => service.clone(),
        }
    }

    #[tokio::test]
    async fn the_next_agent_waits_for_a_start_script_and_gets_its_result() {
        for (status, is_started) in [("0", true), ("3", false)] {
            let directory = tempfile::tempdir().unwrap();
            let (directory, service) = (directory.path(), abandoned(directory.path()).await);
            let finish = async { std::fs::write(directory.join("script.status"), status).unwrap() };
            let (result, ()) = tokio::join!(biased; service.start(directory), finish);
            assert_eq!(result.is_ok(), is_started, "{result:?}");
            assert_eq!(std::fs::read_to_string(directory.join("script.runs")).unwrap(), "run\n");
        }
    }

    #[tokio::test]
    async fn a_stop_ends_the_start_script_of_the_previous_agent() {
        let directory = tempfile::tempdir().unwrap();
        let service = abandoned(directory.path()).await;
        let start = StartScript::of(directory.path(), &service.profile);
        let record = std::fs::read(&start.file).unwrap();
        service.stop(directory.path()).await.unwrap();
        std::fs::write(&start.file, record).unwrap();
        timeout(Duration::from_secs(60), start.wait()).await.unwrap();
    }
}
