//! Readiness and watchdog notifications (sd_notify(3)). Without a service manager that asks for them, they do nothing.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

use tokio::time::{Interval, sleep};

use crate::clock;

/// Child processes must not inherit these.
pub const VARIABLES: [&str; 3] = ["NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"];
/// A start that waits longer for the operator or for other machines no longer delays the boot.
const STARTS_WITHIN: Duration = Duration::from_secs(10);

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
pub fn stopping(within: Duration) {
    notify(&format!("STOPPING=1\nSTATUS=stopping the applications\nEXTEND_TIMEOUT_USEC={}", within.as_micros()));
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
