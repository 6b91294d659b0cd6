//! The steps with which a move begins, advances and ends.

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{MoveProblem, Name, PhaseTime, Prepared};

/// A step of a [`ProfileMove`](twinrail_proto::domain::ProfileMove). `steps` are durations to add to its record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MoveStep {
    /// Begins a planned move: the binding stays active while the server stops the application.
    Stop { to: Option<Name>, force: bool },
    /// The application has stopped: begins the release.
    Release { steps: Vec<PhaseTime> },
    /// The application did not start on the target: begins the move back.
    Return { steps: Vec<PhaseTime>, problem: MoveProblem },
    /// Ends the move and files its receipt. A release that has not begun is cancelled.
    Finish { steps: Vec<PhaseTime>, problem: Option<MoveProblem> },
    /// The server has been silent for `silent_ms`: begins the release to a spare.
    Replace { spare: Name, silent_ms: u64 },
    /// The server has been silent for `silent_ms`, but the profile cannot move: files a receipt.
    Stay { problem: MoveProblem, silent_ms: u64 },
    /// The application has failed on its server: begins a move to a spare, as `Stop` does.
    Relocate { spare: Name, failure: MoveProblem, force: bool },
    /// The application has never started on its spare: begins the move back to the server on which it first failed.
    Revert { to: Name, failure: MoveProblem, force: bool },
    /// The server is shutting down: begins a move to a spare, as `Stop` does.
    HandOver { spare: Name },
    /// The profile of a lost server, which has a higher priority, needs the room: begins an undeployment, as `Stop` does.
    MakeRoom { needed_by: Name },
    /// Begins a live move: the target creates its devices, and the binding stays active.
    Prepare { to: Name },
    /// The guest has resumed on the prepared target: begins the release.
    Switch(Prepared),
}
