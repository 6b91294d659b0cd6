//! The operating system that a diskless server runs, as the boot scripts record it in the state directory.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::Name;

use super::directory::{FileError, replace};

/// Exists if this kernel is a profile's.
const BOOTED: &str = "booted.json";
/// Exists from when the system gets its root disk until it has shut down.
const RUNNING: &str = "running";
/// The system has shut down in order to reboot.
const REBOOT: &str = "reboot";

/// One deployment of a profile on this server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stay {
    pub profile: Name,
    pub bound_since: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct System {
    state_dir: PathBuf,
}

impl System {
    pub fn new(state_dir: &Path) -> Self {
        Self { state_dir: state_dir.to_owned() }
    }

    /// From whose LUN this kernel was loaded. `None`: the machine runs the boot image.
    pub fn booted(&self) -> Option<Stay> {
        serde_json::from_slice(&std::fs::read(self.state_dir.join(BOOTED)).ok()?).ok()
    }

    pub fn set_booted(&self, stay: &Stay) -> Result<(), FileError> {
        replace(&self.state_dir, BOOTED, &serde_json::to_vec(stay).expect("it is a name and a number"))
    }

    pub fn is_running(&self) -> bool {
        self.state_dir.join(RUNNING).exists()
    }

    pub fn wants_reboot(&self) -> bool {
        !self.is_running() && self.state_dir.join(REBOOT).exists()
    }
}

/// Restarts the machine through its firmware at once. Nothing is flushed, because the disks may be fenced.
pub fn reset() {
    if let Err(error) = std::fs::write("/proc/sysrq-trigger", "b") {
        tracing::error!(%error, "cannot reset the machine");
    }
}
