//! What a service has built on a raw disk, such as logical volumes and their file systems.
//!
//! The service removes these itself when it stops. It cannot do so once the disk fails all I/O, and its next start
//! would then take the dead devices for working ones.

use std::path::Path;
use std::time::Duration;

use tokio::process::Command;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use super::command::tool;
use crate::vhba::usage::{Use, uses};
use crate::vhba::{disk_sequence, remaining_stack};

/// Each probe reads the descriptors of all processes.
const PROBE_EVERY: Duration = Duration::from_millis(250);

/// Fails with the uses of the device, unless they end within `patience`.
pub async fn await_idle(device: &Path, patience: Duration) -> Result<(), String> {
    let deadline = Instant::now() + patience;
    loop {
        let device = device.to_owned();
        let found = spawn_blocking(move || uses(Some(&device), None)).await.expect("probing a disk does not panic");
        if found.is_empty() {
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(found.iter().map(Use::to_string).collect::<Vec<_>>().join(", "));
        }
        sleep(PROBE_EVERY).await;
    }
}

/// Whether the name `node` may have been given to another disk since it had this [`disk_sequence`].
pub fn is_replaced(node: &Path, sequence: Option<u64>) -> bool {
    sequence.is_none() || disk_sequence(node).is_some_and(|current| Some(current) != sequence)
}

/// Unmounts the file systems on the device, and removes the device-mapper devices above it. One that is still open
/// fails all I/O from now on, and disappears when it is closed. `timeout` applies to each command.
pub async fn dismantle(device: &Path, timeout: Duration) {
    for member in remaining_stack(device) {
        let path = member.stacked.clone().map_or(member.node(), Into::into);
        // These fail if the disk is gone, or if nothing is mounted.
        _ = tool(Command::new("blockdev").arg("--flushbufs").arg(&path), "", timeout).await;
        let mut unmount = Command::new("umount");
        _ = tool(unmount.args(["--internal-only", "--all-targets", "--lazy"]).arg(&path), "", timeout).await;
        let Some(name) = &member.mapped else { continue };
        let mut remove = Command::new("dmsetup");
        match tool(remove.args(["remove", "--force", "--deferred", "--", name]), "", timeout).await {
            Ok(_) => tracing::warn!(name, ?device, "removed a device-mapper device that was left on a raw disk"),
            Err(error) => tracing::error!(name, ?device, error, "cannot remove a device-mapper device from a raw disk"),
        }
    }
}
