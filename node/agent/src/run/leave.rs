//! The end of a server's applications, while no agent runs.

use twinrail_common::config::ServerConfig;

use crate::application::stop_all;
use crate::device_daemon::remove_abandoned_disks;
use crate::error::AgentError;
use crate::state::directory::{LINGERS, lock, machine_id};

/// Stops all services and unmounts their file systems. Returns what failed.
///
/// I/O on a mount waits without a limit. So a profile whose disk does not answer keeps its mounts and its record, for
/// another call after the device daemon has stopped.
#[expect(clippy::disallowed_methods, reason = "the agent's state directory")]
pub async fn stop_applications(config: &ServerConfig) -> Result<Vec<String>, AgentError> {
    if !config.state_dir.exists() {
        return Ok(Vec::new());
    }
    let _lock = lock(&config.state_dir, LINGERS).await?;
    let machine_id = machine_id(&config.state_dir)?;
    remove_abandoned_disks(config, &machine_id).await;
    Ok(stop_all(config, &machine_id).await)
}
