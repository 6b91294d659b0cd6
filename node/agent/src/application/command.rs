//! Child processes with a timeout, whose output becomes the text of an error.

use std::fmt;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::process::Stdio;
use std::time::Duration;

use rustix::fs::{MemfdFlags, memfd_create};
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::Command;

use super::logs;
use super::network::Network;

/// How much of the end of a command's output is kept, in bytes.
const KEPT_OUTPUT: u64 = 600;
pub const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// The process group of a command that timed out or was cancelled. It must not act after the next command.
struct KillOnDrop(Option<Pid>);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            _ = kill_process_group(group, Signal::KILL);
        }
    }
}

/// What becomes of a command whose future is dropped.
#[derive(Clone, Copy, PartialEq)]
pub enum IfCancelled {
    Kill,
    Leave,
}

/// How a command has failed, and what it printed.
#[derive(Debug)]
pub struct Failure {
    pub ending: Ending,
    text: String,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Ending {
    NotRun,
    TimedOut,
    /// Without a status, a signal has ended it.
    Exited(Option<i32>),
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

/// Runs the command to its end and returns its output. It is killed when `timeout` returns, with the time that it had.
///
/// The output goes to a file and not to a pipe, because a daemon that the command starts may inherit it.
pub async fn run(
    command: &mut Command,
    input: &str,
    timeout: impl Future<Output = Duration>,
    output: File,
    if_cancelled: IfCancelled,
) -> Result<String, Failure> {
    let ended = async {
        command.stdin(holding(input)?).stdout(output.try_clone()?).stderr(output.try_clone()?);
        twinrail_common::process::systemd::VARIABLES.iter().for_each(|it| _ = command.env_remove(it));
        let mut child = command.process_group(0).spawn()?;
        let group = child.id().and_then(|it| Pid::from_raw(it as i32));
        let mut unfinished = KillOnDrop(group.filter(|_| if_cancelled == IfCancelled::Kill));
        let status = tokio::select! {
            biased;
            status = child.wait() => status?,
            limit = timeout => {
                drop(KillOnDrop(group));
                return Ok(Some((Ending::TimedOut, format!("did not finish within {} s", limit.as_secs()))));
            }
            never = logs::keep_trimming(&output) => match never {},
        };
        unfinished.0 = None;
        io::Result::Ok((!status.success()).then(|| (Ending::Exited(status.code()), format!("failed ({status})"))))
    };
    match (ended.await, tail(output)) {
        (Ok(None), text) => Ok(text),
        (Ok(Some((ending, how))), text) if text.is_empty() => Err(Failure { ending, text: how }),
        (Ok(Some((ending, how))), text) => Err(Failure { ending, text: format!("{how}: {text}") }),
        (Err(error), _) => Err(Failure { ending: Ending::NotRun, text: format!("cannot be run: {error}") }),
    }
}

/// A fixed timeout for [`run`].
pub async fn after(timeout: Duration) -> Duration {
    tokio::time::sleep(timeout).await;
    timeout
}

/// Runs a system tool. The error names it.
pub async fn tool(command: &mut Command, input: &str, timeout: Duration) -> Result<String, String> {
    run_tool(command, input, after(timeout)).await.map_err(|failure| failure.text)
}

pub async fn run_tool(
    command: &mut Command,
    input: &str,
    timeout: impl Future<Output = Duration>,
) -> Result<String, Failure> {
    let name = command.as_std().get_program().to_string_lossy().into_owned();
    run_named(&name, command, input, timeout).await
}

/// The same for a command whose program is only a wrapper.
pub async fn run_named(
    name: &str,
    command: &mut Command,
    input: &str,
    timeout: impl Future<Output = Duration>,
) -> Result<String, Failure> {
    let output = logs::temporary()
        .map_err(|error| Failure { ending: Ending::NotRun, text: format!("cannot run {name}: {error}") })?;
    let ended = run(command.env("LC_ALL", "C"), input, timeout, output, IfCancelled::Kill).await;
    ended.map_err(|Failure { ending, text }| Failure { ending, text: format!("{name} {text}") })
}

/// Runs a system tool that only reads, and returns all of its standard output, whatever its exit status is.
pub async fn query(program: &str, arguments: &[&str]) -> Result<String, String> {
    query_in(&Network::default(), program, arguments).await
}

pub async fn query_in(network: &Network, program: &str, arguments: &[&str]) -> Result<String, String> {
    let mut command = network.command(program);
    twinrail_common::process::systemd::VARIABLES.iter().for_each(|it| _ = command.env_remove(it));
    command.args(arguments).env("LC_ALL", "C").stdin(Stdio::null()).kill_on_drop(true);
    match tokio::time::timeout(QUERY_TIMEOUT, command.output()).await {
        Ok(Ok(output)) => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        Ok(Err(error)) => Err(format!("cannot run {program}: {error}")),
        Err(_) => Err(format!("{program} did not finish within {} s", QUERY_TIMEOUT.as_secs())),
    }
}

fn holding(text: &str) -> io::Result<Stdio> {
    if text.is_empty() {
        return Ok(Stdio::null());
    }
    let mut file = File::from(memfd_create("input", MemfdFlags::CLOEXEC)?);
    file.write_all(text.as_bytes())?;
    file.rewind()?;
    Ok(file.into())
}

/// The last lines of the file, as one line.
pub fn tail(mut file: File) -> String {
    let (length, mut bytes) = (file.metadata().map_or(0, |it| it.len()), Vec::new());
    _ = file
        .seek(SeekFrom::Start(length.saturating_sub(KEPT_OUTPUT)))
        .and_then(|_| file.take(KEPT_OUTPUT).read_to_end(&mut bytes));
    let text = String::from_utf8_lossy(&bytes).replace(|it: char| it.is_control(), " ");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn shell(script: &str, seconds: u64) -> Result<String, String> {
        tool(Command::new("sh").args(["-c", script]), "in\n", Duration::from_secs(seconds)).await
    }

    #[tokio::test]
    async fn errors_have_the_status_and_the_end_of_the_output() {
        assert_eq!(shell("cat; echo out", 60).await.unwrap(), "in out");
        assert_eq!(
            shell("printf 'port \\033in use' >&2; exit 3", 60).await.unwrap_err(),
            "sh failed (exit status: 3): port in use"
        );
        assert!(shell("seq 10000; false", 60).await.unwrap_err().ends_with("9999 10000"));
        assert_eq!(shell("sleep 60", 1).await.unwrap_err(), "sh did not finish within 1 s");
    }

    #[tokio::test]
    async fn a_daemon_that_keeps_the_output_open_is_not_waited_for() {
        let pid = shell("sleep 600 & echo $!", 60).await.unwrap();
        rustix::process::kill_process(Pid::from_raw(pid.parse().unwrap()).unwrap(), Signal::KILL).unwrap();
    }
}
