//! Readiness and watchdog notifications (sd_notify(3)), and systemd's jobs. Without a service manager, there are none.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use tokio::time::{Interval, sleep, timeout};

use crate::clock;

/// Child processes must not inherit these.
pub const VARIABLES: [&str; 3] = ["NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"];
/// A start that waits longer for the operator or for other machines no longer delays the boot.
const STARTS_WITHIN: Duration = Duration::from_secs(10);
const ANSWERS_WITHIN: Duration = Duration::from_secs(10);

pub fn is_supervised() -> bool {
    std::env::var_os("NOTIFY_SOCKET").is_some()
}

/// Whether this process serves the root disk. systemd does not kill such a process at shutdown, and recognises it by the
/// `@` in front of its name (systemd's `ROOT_STORAGE_DAEMONS.md`).
pub fn serves_root_disk() -> bool {
    std::env::args_os().next().is_some_and(|name| name.as_encoded_bytes().starts_with(b"@"))
}

/// The name for a child process that must last as long as this process.
pub fn lasting_name(name: &str) -> String {
    if serves_root_disk() { format!("@{name}") } else { name.to_owned() }
}

pub fn ready() {
    notify("READY=1\nSTATUS=running");
}

/// Announces a stop that may take this long.
pub fn stopping(status: &str, within: Duration) {
    notify(&format!("STOPPING=1\nSTATUS={status}\nEXTEND_TIMEOUT_USEC={}", within.as_micros()));
}

/// Runs one of systemd's programs, and returns its output.
pub(super) async fn run(program: &str, arguments: &[&str]) -> Result<String, String> {
    let mut command = Command::new(program);
    VARIABLES.iter().for_each(|name| _ = command.env_remove(name));
    command.args(arguments).stdin(Stdio::null()).kill_on_drop(true);
    let output = timeout(ANSWERS_WITHIN, command.output()).await.unwrap_or_else(|late| Err(late.into()));
    let output = output.map_err(|error| format!("cannot run {program}: {error}"))?;
    match output.status.success() {
        true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        false => Err(format!("{program} has failed: {}", String::from_utf8_lossy(&output.stderr).trim())),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MachineShutdown {
    Reboot,
    PowerOff,
}

/// What systemd is starting and stopping. A signal does not tell a restart from a shutdown, but these do.
#[derive(Default)]
pub struct Jobs(String);

impl Jobs {
    pub async fn list() -> Self {
        if !is_supervised() {
            return Self::default();
        }
        let listed = run("systemctl", &["list-jobs", "--no-legend", "--full"]).await;
        Self(listed.inspect_err(|error| tracing::warn!(error, "cannot list systemd's jobs")).unwrap_or_default())
    }

    pub fn shutdown(&self) -> Option<MachineShutdown> {
        let stays_off = self.has("poweroff.target", "start") || self.has("halt.target", "start");
        let kind = if stays_off { MachineShutdown::PowerOff } else { MachineShutdown::Reboot };
        self.has("shutdown.target", "start").then_some(kind)
    }

    pub fn stops(&self, unit: &str) -> bool {
        self.has(unit, "stop")
    }

    fn has(&self, unit: &str, verb: &str) -> bool {
        self.0.lines().any(|line| line.split_whitespace().skip(1).take(2).eq([unit, verb]))
    }
}

fn notify(message: &str) {
    let Ok(path) = std::env::var("NOTIFY_SOCKET") else { return };
    let address =
        path.strip_prefix('@').map_or_else(|| SocketAddr::from_pathname(&path), SocketAddr::from_abstract_name);
    let sent = UnixDatagram::unbound().and_then(|socket| {
        socket.set_nonblocking(true)?;
        socket.send_to_addr(message.as_bytes(), &address?)
    });
    if let Err(error) = sent {
        tracing::warn!(%error, "cannot notify systemd");
    }
}

pub struct Watchdog(Option<Interval>);

impl Watchdog {
    pub fn from_environment() -> Self {
        let timeout = std::env::var("WATCHDOG_USEC").ok().and_then(|it| it.parse().ok()).filter(|it| *it > 0);
        let ticks = timeout.map(|it| clock::every(Duration::from_micros(it) / 8));
        Self(ticks)
    }

    /// A branch for the `select!` of the loop whose progress proves that the process works.
    pub async fn feed(&mut self) {
        let Some(ticks) = &mut self.0 else { return std::future::pending().await };
        ticks.tick().await;
        notify("WATCHDOG=1");
    }
}

/// Runs a step of the start that may wait indefinitely.
pub async fn waiting_for<T>(what: &str, step: impl Future<Output = T>) -> T {
    let (mut step, mut watchdog) = (Box::pin(step), Watchdog::from_environment());
    let mut announce = Box::pin(async {
        sleep(STARTS_WITHIN).await;
        notify(&format!("READY=1\nSTATUS=waiting for {what}"));
        std::future::pending().await
    });
    loop {
        tokio::select! {
            done = &mut step => return done,
            () = &mut announce => {}
            () = watchdog.feed() => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jobs_tell_a_restart_from_a_stop_a_reboot_and_a_power_off() {
        for (listed, stops, shutdown) in [
            ("", false, None),
            ("91 a.service restart running\n92 b.service stop running\n", false, None),
            ("91 a.service stop running\n", true, None),
            (
                "9  reboot.target start waiting\n104 shutdown.target start waiting\n",
                false,
                Some(MachineShutdown::Reboot),
            ),
            (
                "9 poweroff.target start waiting\n4 shutdown.target start waiting",
                false,
                Some(MachineShutdown::PowerOff),
            ),
        ] {
            let jobs = Jobs(listed.to_owned());
            assert_eq!((jobs.stops("a.service"), jobs.shutdown()), (stops, shutdown), "{listed}");
        }
    }
}
