//! The hardware watchdog, which resets a server whose agent fails to end a service before its permit does.
//!
//! It is armed only while a service runs under a permit. Each renewal sets its timeout to the time that is left, so it
//! keeps running across a restart of the agent.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use twinrail_common::clock;
use twinrail_common::status::reason::problem;
use twinrail_datapath::WatchdogDevice;
use twinrail_failover::Moment;
use twinrail_proto::grpc::v1::Reason;

use super::Shared;
use super::permits::reset_at;

/// Allows for a late wake-up, so that the reset is early rather than late.
const MARGIN: Duration = Duration::from_millis(50);
const RETRY: Duration = Duration::from_secs(10);

pub async fn run(path: PathBuf, shared: Arc<Shared>) {
    let mut entries = shared.permits.entries();
    let mut device = None;
    // The first turn always opens the device: that checks it, and takes over the previous agent's timer.
    let mut is_checked = false;
    loop {
        let deadline = reset_at(&entries.borrow_and_update());
        let result = match deadline {
            Some(deadline) => arm(&path, &mut device, deadline).await,
            None if is_checked && device.is_none() => Ok(()),
            None => device.take().map_or_else(|| disarm(&path), WatchdogDevice::disarm),
        };
        is_checked = result.is_ok();
        let failure = result.err().map(|error| {
            let text = format!("cannot use the watchdog {}: {error}; a hung agent is not covered", path.display());
            problem(Reason::WatchdogFailed, text)
        });
        shared.set_problems(".watchdog", Vec::from_iter(failure));
        _ = timeout(RETRY, entries.changed()).await;
    }
}

/// Stops the timer, if a previous agent left it running.
pub fn disarm(path: &Path) -> io::Result<()> {
    let device = WatchdogDevice::open(path)?;
    device.reset_after(60)?;
    device.disarm()
}

/// Timeouts are whole seconds, so the timer is set once more when a whole number of seconds is left.
async fn arm(path: &Path, device: &mut Option<WatchdogDevice>, deadline: Moment) -> io::Result<()> {
    let device = match device {
        Some(device) => device,
        None => device.insert(WatchdogDevice::open(path)?),
    };
    let left = (deadline - MARGIN).since(clock::now());
    let seconds = left.as_secs() as u16;
    if seconds == 0 {
        return Ok(());
    }
    device.reset_after(seconds)?;
    sleep(left - Duration::from_secs(seconds.into())).await;
    if clock::now() + Duration::from_secs(seconds.into()) > deadline {
        return Ok(());
    }
    match device.reset_after(seconds)? {
        chosen if chosen > seconds.into() => Err(io::Error::other(format!("it rounds {seconds} s up to {chosen} s"))),
        _ => Ok(()),
    }
}
