//! The guard: a process that deletes a director's NPIV ports when their lease or the director's process ends.
//!
//! The director records each port in a directory before it creates the port, and sends each lease's end to the guard's
//! standard input. The guard never removes a record, so it also finds a port that a stalled director creates late.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use twinrail_datapath::monotonic_ns;
use twinrail_datapath_sys::{Interest, wait_ready};

use super::leases::{Leases, Message};
use super::vport::PortName;

/// The interval of the guard's checks, and of retries of a deletion.
const INTERVAL: Duration = Duration::from_millis(100);
/// Attempts to delete a port after the director has ended. The next director process tries again.
const LAST_ATTEMPTS: usize = 100;

/// The director's connection to its guard. Dropping it makes the guard delete all ports and exit.
pub struct Guard(UnixStream);

impl Guard {
    pub fn spawn(mut command: Command, leases: &Leases) -> io::Result<Self> {
        let (own, theirs) = UnixStream::pair()?;
        own.set_nonblocking(true)?;
        let guard = Self(own);
        guard.send(leases.quorum_message())?;
        // A separate process group, so that a terminal's signals do not reach it.
        let mut child = command.process_group(0).stdin(OwnedFd::from(theirs)).stdout(Stdio::null()).spawn()?;
        std::thread::Builder::new().name("fc-guard".into()).spawn(move || child.wait())?;
        Ok(guard)
    }

    /// Fails if the guard has died, or has not read its input for a long time.
    pub fn send(&self, message: Message) -> io::Result<()> {
        (&self.0).write_all(message.as_flattened())
    }
}

/// The guard's main function. It returns when the director has ended.
pub fn run_guard(directory: &Path) -> io::Result<()> {
    let followed = follow_lease(directory);
    let mut ports = PortName::recorded(directory);
    for _ in 0..LAST_ATTEMPTS {
        ports = delete_all(ports);
        if ports.is_empty() {
            return followed;
        }
        std::thread::sleep(INTERVAL);
    }
    Err(io::Error::other(format!("cannot delete {} NPIV ports; see /sys/class/fc_vports", ports.len())))
}

fn follow_lease(directory: &Path) -> io::Result<()> {
    let mut input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mut leases = Leases::default();
    let mut check_at = Instant::now() + INTERVAL;
    loop {
        // All waiting messages are read before a check.
        let timeout = check_at.saturating_duration_since(Instant::now());
        let [ready] = wait_ready([(&input, Interest::READ)], Some(timeout))?;
        if ready.any() {
            let mut message = Message::default();
            if input.read_exact(message.as_flattened_mut()).is_err() {
                return Ok(());
            }
            leases.apply(message);
            continue;
        }
        let now = monotonic_ns();
        if leases.may_have_ended(now) {
            let ports = PortName::recorded(directory).into_iter();
            delete_all(ports.filter(|port| now >= leases.end_of(port.wwpn)).collect());
        }
        check_at = Instant::now() + INTERVAL;
    }
}

/// Deletes ports in parallel, because each waits for the fabric. Returns those that still exist.
fn delete_all(ports: Vec<PortName>) -> Vec<PortName> {
    std::thread::scope(|scope| {
        let start = |port: PortName| (port, std::thread::Builder::new().spawn_scoped(scope, move || port.delete()));
        let threads: Vec<_> = ports.into_iter().map(start).collect();
        let remaining = threads.into_iter().filter_map(|(port, thread)| {
            let deleted = thread.ok().and_then(|it| it.join().ok()).unwrap_or_else(|| port.delete());
            deleted.is_err().then_some(port)
        });
        remaining.collect()
    })
}
