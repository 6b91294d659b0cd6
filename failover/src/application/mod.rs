//! What a server does next for one profile's application.
//!
//! ```text
//!   Goal, Host, time ──▶ Supervisor::next ──▶ Action ──▶ the agent, or the simulator
//!                              ▲                                │
//!                              └─────────── Outcome ────────────┘
//! ```
//!
//! The supervisor is level-triggered. It works in rounds, and a round ends with [`Action::Rest`]. Each call goes
//! through this table from the top, and the first row that applies gives the action:
//!
//! | finding | action |
//! |---|---|
//! | the permit has expired | `Fence`, `RemoveAddresses` |
//! | the profile has left, or has been on another server meanwhile | `Fence` if a permit is in use; `Remove` |
//! | a protected service may be running, or has stopped | `HoldPermit`, or `ReleasePermit` |
//! | a stop has begun | the next action of that stop: see `supervisor::stop` |
//! | the profile is about to leave | a stop, `Unmount` |
//! | the mounts or the service differ from the plan, or an operator asks for a stop or restart | a stop, `DropMounts` |
//! | a permit or a device is missing | `Rest` |
//! | a file system has failed, and its disk answers | a stop, `DropMounts`, within a limit |
//! | otherwise | `StopUnmanaged`, `ConfigureAddresses`, `Mount` |
//! | in maintenance, a mount or a start is due that no operator has asked for | `Rest` |
//! | the service has failed | a stop or `Rest`: see `supervisor::failures` |
//! | the service is not started, and its dependencies run | `Start`, `Monitor` |

mod progress;
mod supervisor;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{MoveProblem, Name};

use crate::Moment;
use crate::repair::Condition;
pub use progress::{Progress, State, Step, StepName, StepState};
pub use supervisor::Supervisor;

/// The interval between the rounds of a supervisor, and the pause before a failed step is retried.
pub const CHECK_EVERY: Duration = Duration::from_secs(2);

pub type Problem = MoveProblem;

/// Names of `twinrail.v1.Reason`.
pub mod reason {
    pub const CHECK_FAILED: &str = "REASON_CHECK_FAILED";
    pub const CLAIM_PENDING: &str = "REASON_CLAIM_PENDING";
    pub const LIVE_MOVE_PREPARED: &str = "REASON_LIVE_MOVE_PREPARED";
    pub const MOUNT_FAILED: &str = "REASON_MOUNT_FAILED";
    pub const NO_PERMIT: &str = "REASON_NO_PERMIT";
    pub const RECOVERY_EXHAUSTED: &str = "REASON_RECOVERY_EXHAUSTED";
    pub const SERVICE_FAILED: &str = "REASON_SERVICE_FAILED";
    pub const WAITING_FOR_PROFILE: &str = "REASON_WAITING_FOR_PROFILE";

    /// The failures before a start that another server may not have.
    pub const LOCAL_OBSTACLES: [&str; 9] = [
        "REASON_DEVICE_NAME_TAKEN",
        "REASON_DEVICE_FAILED",
        "REASON_LUN_EXPORT_FAILED",
        "REASON_ADDRESS_FAILED",
        MOUNT_FAILED,
        "REASON_APPLICATION_UNKNOWN",
        "REASON_APPLICATION_IN_USE",
        "REASON_UNIT_UNMANAGED",
        "REASON_STATE_DIR_UNWRITABLE",
    ];
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// This agent has had no assignment yet. Only the permit is enforced.
    Unknown,
    Here(Goal),
    /// The profile is not on this server any more.
    Gone,
}

/// What the cluster wants of the application.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Goal {
    /// Changes with the addresses, the mounts and the name of the service.
    pub version: u64,
    /// The revision at which the profile came to this server.
    pub bound_since: u64,
    /// Not 0: the profile is about to leave.
    pub stopping_since: u64,
    pub has_addresses: bool,
    pub has_mounts: bool,
    pub has_service: bool,
    pub has_dependencies: bool,
    /// Another server is the target of a live move.
    pub prepared_elsewhere: bool,
    /// The service may run only under a permit.
    pub needs_permit: bool,
    /// How often a failed service is restarted. `None`: its failure is only reported.
    pub restart_limit: Option<u32>,
    pub maintenance: bool,
    /// An operator has stopped the service.
    pub stopped: bool,
    /// The revision of an operator's last start or restart, and that of the last restart.
    pub started_at: u64,
    pub restarted_at: u64,
}

impl Goal {
    /// Whether checks and repairs are suspended. In a live move, the guest leaves this server before its profile does.
    pub fn is_suspended(&self) -> bool {
        self.maintenance || self.prepared_elsewhere
    }
}

/// What the server observes without waiting. Everything else takes an action.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Host {
    /// The first device that is not ready, or whose director has no lease for the profile.
    pub outage: Option<Problem>,
    /// The number of outages that have begun. One may begin and end during an action.
    pub outages: u64,
    /// The number of reads and writes that the profile's disks have failed.
    pub disk_errors: u64,
    /// The dependencies that no director observes running.
    pub awaited: Vec<Name>,
    /// The planned addresses, and the planned mounts, are all set up.
    pub has_addresses: bool,
    pub has_mounts: bool,
    /// A mount differs from the plan or has another device, or the service is not the planned one or lacks a mount.
    pub is_outdated: bool,
    /// Set while a service may be running: from the beginning of its start until a stop has succeeded.
    pub service: Option<Timeouts>,
    /// The verdict of the monitor, if there is one.
    pub health: Option<Health>,
    pub permit_allows_start: bool,
    /// The server enforces the end of the permit, and delays the release of the profile.
    pub permit_is_held: bool,
    pub is_diskless: bool,
    /// The operating system of a diskless server has asked for a reboot.
    pub wants_reboot: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// For a start or a stop.
    pub command: Duration,
    /// For the stop of a service that has failed.
    pub kill_after: Duration,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Health {
    /// There is no verdict yet. The problem is that of the last check.
    Pending(Option<Problem>),
    /// The problem is a warning.
    Working(Option<Problem>),
    /// The service has exited or fails its check, while its disks answer.
    Failed(Problem),
    /// The service cannot be judged, because a disk or systemd does not answer, or a file system takes no writes.
    Unknown { problem: Problem, since: Moment },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Wait until then, or until the goal or the host changes.
    Rest(Moment),
    /// Wait for [`CHECK_EVERY`].
    Pause,
    /// Everything is undone: end the supervisor.
    Leave,
    /// Enforce the end of the permit from now on. A service without one gets a provisional permit.
    HoldPermit,
    ReleasePermit,
    /// Stop the service, and kill it if it has not stopped by the permit's deadline.
    Fence,
    RemoveAddresses,
    /// Stop the service, and drop the mounts and addresses, whatever fails.
    Remove {
        kill_after: Option<Duration>,
    },
    /// Fails if a file system is unmounted, read-only or shut down.
    CheckMounts,
    /// Fails unless the disks of the mounts can be read promptly, and their file systems take writes or are dead.
    CheckDisks,
    /// Fails if the service fails its check as often as it may, while its disks answer.
    CheckService,
    /// Stop the service's unit if something else has started it.
    StopUnmanaged,
    /// Probe, claim and configure the addresses that are not set up.
    ConfigureAddresses,
    /// Identify, claim and mount the disks that are not mounted.
    Mount,
    Start,
    /// Begin to observe the started service, without any earlier verdict.
    Monitor,
    /// With `kill_after`, kill the service if the stop fails or takes longer.
    Stop {
        kill_after: Option<Duration>,
    },
    /// Drop the mounts that are outdated or have failed, even if they are in use.
    DropMounts,
    /// Write out and unmount all file systems.
    Unmount,
}

impl Action {
    /// Whether it starts or stops the service, or removes mounts. Frozen file systems must be thawed for that.
    pub fn changes_application(self) -> bool {
        use Action::*;
        matches!(self, Fence | Remove { .. } | Start | Stop { .. } | DropMounts | Unmount)
    }

    /// Whether the end of the permit interrupts the action. The others are the response to that.
    pub fn is_interruptible(self) -> bool {
        !matches!(self, Self::Fence | Self::ReleasePermit | Self::RemoveAddresses | Self::Pause | Self::Leave)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    Done,
    Failed(Problem),
    /// Some addresses were refused, and the others are configured.
    Partly(Problem),
    /// The directors have not committed the claim on an address or a disk yet.
    AwaitsClaim,
    /// The permit has expired. The action may have had any part of its effect.
    Interrupted,
}

/// What the next agent continues from. It must be stored before each action begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    pub bound_since: u64,
    /// The service's last start succeeded, and no stop has been tried since.
    pub started: bool,
    pub history: History,
}

impl Record {
    /// What a server must still know after a reboot, so that it starts nothing in maintenance.
    pub fn after_boot(self) -> Self {
        let History { has_worked, worked_before_boot, started_at, .. } = self.history;
        if !has_worked && !worked_before_boot {
            return Self::default();
        }
        let history = History { worked_before_boot: true, started_at, ..History::default() };
        Self { bound_since: self.bound_since, started: false, history }
    }
}

/// What has become of the application since it came to this server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct History {
    /// Since the server's boot.
    pub has_worked: bool,
    pub worked_before_boot: bool,
    /// The service has not been seen working since its last start.
    pub is_starting: bool,
    /// Set if the service has failed: its next stop ends in a kill if it fails, or takes longer than this.
    pub kill_after: Option<Duration>,
    pub restarts: u32,
    /// The last request of an operator that was carried out: see [`Goal::started_at`].
    pub started_at: u64,
    /// That request has not led to a start yet.
    pub is_start_requested: bool,
}

/// What the server reports to the directors.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Report {
    pub progress: Progress,
    pub condition: Condition,
    pub restarts: u32,
    /// Which limit was reached.
    pub gave_up: Option<Problem>,
    pub warning: Option<Problem>,
}

fn problem(reason: &str, text: impl Into<String>) -> Problem {
    Problem { reason: reason.to_owned(), text: text.into() }
}
