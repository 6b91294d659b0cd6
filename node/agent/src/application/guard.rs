//! The device daemon's part in a permit: it kills a protected service whose agent hangs or is not running.
//!
//! It follows the files that the agent keeps for its successor, so it needs nothing from a process that hangs.

use std::convert::Infallible;
use std::path::PathBuf;
use std::time::Duration;

use tokio::task::JoinSet;
use twinrail_common::clock;
use twinrail_common::config::ServerConfig;
use twinrail_proto::domain::Name;

use super::command::QUERY_TIMEOUT;
use super::setup::Setup;
use super::{permits, records};

/// Far less than the shortest permit. Timers do not count the time in which the machine is suspended.
const READ_EVERY: Duration = Duration::from_secs(1);

pub struct PermitGuard {
    records: PathBuf,
}

impl PermitGuard {
    pub fn new(config: &ServerConfig, machine_id: &str) -> Self {
        Self { records: records(config, machine_id) }
    }

    /// Whether a service has a permit, or has lost it too recently to be gone.
    pub fn is_needed(&self) -> bool {
        let now = clock::now();
        permits::saved(&self.records).any(|(_, permit)| now < permit.daemon_kills_at() + READ_EVERY + QUERY_TIMEOUT)
    }

    pub async fn enforce(&self) -> Infallible {
        let mut enforced = Vec::new();
        // One kill that hangs must not delay another.
        let mut kills = JoinSet::new();
        loop {
            let now = clock::now();
            let (expired, valid): (Vec<_>, Vec<_>) =
                permits::saved(&self.records).partition(|(_, permit)| permit.daemon_kills_at() <= now);
            for (profile, _) in expired.iter().filter(|expired| !enforced.contains(*expired)) {
                kills.spawn(kill(self.records.clone(), profile.clone()));
            }
            enforced = expired;
            while kills.try_join_next().is_some() {}
            let next = valid.iter().map(|(_, permit)| permit.daemon_kills_at()).fold(now + READ_EVERY, Ord::min);
            clock::sleep_until(Some(next)).await;
        }
    }
}

/// The record stays as it is. The agent finds the expired permit, and stops the service in the usual way.
async fn kill(records: PathBuf, profile: Name) {
    let Some(service) = Setup::load(&records, &profile).service else { return };
    tracing::error!(%profile, "the permit has ended, and the agent has not stopped the service; killing it");
    if let Err(problem) = service.kill(&records).await {
        tracing::error!(%profile, "{}", problem.text);
    }
}
