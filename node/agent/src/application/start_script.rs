//! A script's `start` outlives the agent. Its wrapper writes its process ID and then its exit status to a file, from
//! which the next agent continues.

#![expect(clippy::disallowed_methods, reason = "the agent's records, and /proc")]

use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use twinrail_proto::domain::Name;

/// Arguments: the script, the file for the members of its control group, and [`StartScript::file`].
pub const WRAPPER: &str = r#"{ echo $$ > "$1"; echo $$ > "$2"; } 2> /dev/null
"$0" start
status=$?
{ echo $status >> "$2"; } 2> /dev/null
exit $status"#;
const POLL_EVERY: Duration = Duration::from_millis(50);

pub struct StartScript {
    pub file: PathBuf,
}

impl StartScript {
    pub fn of(records: &Path, profile: &Name) -> Self {
        Self { file: records.join(format!("{profile}.starting")) }
    }

    pub fn is_running(&self) -> bool {
        self.wrapper().is_some()
    }

    pub async fn wait(&self) {
        while self.is_running() {
            tokio::time::sleep(POLL_EVERY).await;
        }
    }

    /// Kills a script that is still running, and forgets it. Returns the exit status of one that has ended.
    pub fn end(&self) -> Option<i32> {
        if let Some(group) = self.wrapper() {
            _ = kill_process_group(group, Signal::KILL);
        }
        let status = self.line(1);
        _ = std::fs::remove_file(&self.file);
        status
    }

    /// Another process may have got the ID, but not the arguments.
    fn wrapper(&self) -> Option<Pid> {
        let pid = Pid::from_raw(self.line(0)?)?;
        let arguments = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).ok()?;
        arguments.split('\0').any(|argument| Path::new(argument) == self.file).then_some(pid)
    }

    fn line(&self, index: usize) -> Option<i32> {
        std::fs::read_to_string(&self.file).ok()?.lines().nth(index)?.parse().ok()
    }
}
