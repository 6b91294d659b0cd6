//! The hardware watchdog, which resets a server whose agent fails to end a service before its permit does.
//!
//! It is armed only while a service runs under a permit. Each renewal sets its timeout to the time that is left, so it
//! keeps running across a restart of the agent.

mod device;
#[cfg(test)]
mod tests;
mod timer;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::sleep;
use twinrail_common::clock;
use twinrail_common::status::reason::problem;
use twinrail_proto::grpc::v1::Reason;

use super::Shared;
use super::permits::first_to_end;
use device::Hardware;
use timer::Timer;

const RETRY: Duration = Duration::from_secs(10);

pub async fn run(path: PathBuf, shared: Arc<Shared>) {
    let mut entries = shared.permits.entries();
    let mut timer = Timer::new(Hardware::at(&path));
    loop {
        let permit = first_to_end(&entries.borrow_and_update());
        // Each call to an IPMI watchdog waits for the BMC.
        let Ok((result, returned)) = spawn_blocking(move || (timer.follow(permit, clock::now), timer)).await else {
            return;
        };
        timer = returned;
        let text = match &result {
            Ok(_) => permit.and_then(|permit| timer.early_reset(permit)),
            Err(error) => {
                Some(format!("cannot use the watchdog {}: {error}; a hung agent is not covered", path.display()))
            }
        };
        shared.set_problems(".watchdog", Vec::from_iter(text.map(|text| problem(Reason::WatchdogFailed, text))));
        if std::mem::replace(&mut *shared.watchdog.lock(), timer.driver().to_owned()) != timer.driver() {
            shared.news.notify_one();
        }
        match result {
            Ok(again_at) => tokio::select! {
                _ = entries.changed() => {}
                () = clock::sleep_until(again_at) => {}
            },
            Err(_) => sleep(RETRY).await,
        }
    }
}

/// Stops the timer, if a previous agent left it running.
pub fn disarm(path: &Path) -> io::Result<()> {
    Timer::new(Hardware::at(path)).follow(None, clock::now).map(drop)
}
