//! Controls and queries systemd units.

use std::time::{Duration, SystemTime};

use tokio::process::Command;
use twinrail_common::config::ApplicationConfig;

use super::cgroup::Cgroup;
use super::command::{QUERY_TIMEOUT, after, query, run_tool, tool};

/// Six lines of a journal must fit into the record of a move.
const LONGEST_JOURNAL_LINE: usize = 160;

/// The output of `systemctl show` for one unit.
pub struct Properties(pub String);

impl Properties {
    /// `names` are separated by commas.
    pub async fn of(unit: &str, names: &str) -> Result<Self, String> {
        let output = query("systemctl", &["show", "--property", names, "--", unit]).await?;
        if output.is_empty() {
            Err(format!("systemd does not report the state of unit {unit}"))
        } else {
            Ok(Self(output))
        }
    }

    /// Empty if the unit lacks the property.
    pub fn get(&self, name: &str) -> &str {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('=')).unwrap_or_default()
    }
}

/// Also ends the processes that the unit's `KillMode` leaves in its control group.
pub async fn stop_unit(unit: &str, config: &ApplicationConfig) -> Result<(), String> {
    let properties = Properties::of(unit, "ControlGroup").await;
    control_unit("stop", unit, after(Duration::from_secs(config.timeout_s))).await?;
    match properties.ok().and_then(|properties| Cgroup::at(properties.get("ControlGroup"))) {
        Some(cgroup) => cgroup.drain(Duration::from_secs(config.kill_after_s)).await,
        None => Ok(()),
    }
}

/// The stop job keeps systemd from restarting the unit.
pub async fn kill_unit(unit: &str) -> Result<(), String> {
    let queued = tool(Command::new("systemctl").args(["stop", "--no-block", "--", unit]), "", QUERY_TIMEOUT).await;
    tool(Command::new("systemctl").args(["kill", "--signal=SIGKILL", "--", unit]), "", QUERY_TIMEOUT).await?;
    queued.map(drop)
}

/// systemctl says only that a job failed; the unit's own error is in the journal.
pub async fn control_unit(verb: &str, unit: &str, timeout: impl Future<Output = Duration>) -> Result<(), String> {
    if verb == "start" {
        // Earlier failures may have reached the unit's own start limit. This fails if the unit is not loaded.
        _ = tool(Command::new("systemctl").args(["reset-failed", "--", unit]), "", QUERY_TIMEOUT).await;
    }
    let since = SystemTime::now();
    let Err(cause) =
        run_tool(Command::new("systemctl").args(["--no-ask-password", verb, "--", unit]), "", timeout).await
    else {
        return Ok(());
    };
    let lines = journal(unit, since).await;
    Err(if lines.is_empty() { cause.to_string() } else { format!("{cause} Its journal ends: {lines}") })
}

/// The last lines that the unit has logged since then.
pub async fn journal(unit: &str, since: SystemTime) -> String {
    let since = format!("--since={}", journal_time(since));
    // Without --reverse, --since would select the first lines instead of the last.
    let arguments = ["--quiet", "--output=cat", "--reverse", "--lines=6", &since, "--unit", unit];
    let lines = query("journalctl", &arguments).await.unwrap_or_default();
    let shortened = lines.lines().rev().map(|line| line.chars().take(LONGEST_JOURNAL_LINE).collect::<String>());
    shortened.collect::<Vec<_>>().join(" ")
}

pub fn journal_time(time: SystemTime) -> String {
    let time = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    format!("@{}.{:06}", time.as_secs(), time.subsec_micros())
}
