use std::collections::BTreeSet;
use std::time::Duration;

use twinrail_proto::domain::Epoch;

use super::{Identity, LoginNumber, LoginRefusal, Lun, Phase};

/// An action for the caller. Effects must be executed in the order in which they are returned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Start a login. It must pass through the security stage, because a login that starts in the operational stage
    /// skips session reinstatement.
    LogIn {
        login: LoginNumber,
        identity: Identity,
    },
    /// Request a lease now, and answer its grant with [`super::Event::Confirmed`] and this number. Any request that is
    /// sent after this effect qualifies, including an ordinary renewal.
    Confirm {
        number: u64,
    },
    /// Send REPORT LUNS (SPC-4, clause 6.33).
    ReportLuns,
    /// Send TEST UNIT READY (SPC-4, clause 6.47).
    TestUnitReady(Lun),
    /// Send LUN RESET (SAM-5, clause 7.7).
    ResetLun(Lun),
    /// Replay the unanswered commands for these LUNs according to [`super::plan_replay`], then report
    /// [`super::Heard::Replayed`].
    Replay(BTreeSet<Lun>),
    /// Start sending new commands to these LUNs. Commands for a LUN that the array presents wait until it is admitted.
    Admit(BTreeSet<Lun>),
    /// The array no longer presents these LUNs. Send no command to them until they are admitted again.
    Withdraw(BTreeSet<Lun>),
    /// Hold all new and replayed commands until the initiator is admitted again. Commands in flight continue as long as
    /// their session does.
    Hold,
    /// Close the connection without a logout, and send nothing more. Commands in flight have an unknown outcome.
    Stop,
    LogOut,
    /// Report that this director has released the vHBA and sends no more commands.
    Released(Epoch),
    /// Log, count and display the report. No other action is needed.
    Report(Report),
}

/// A problem to report to the operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Report {
    /// The takeover keeps waiting.
    #[error("{phase} has taken {} s so far", waited.as_secs())]
    Slow { phase: Phase, waited: Duration },
    #[error("the login was refused ({cause:?}); retrying in {retry:?}")]
    LoginRefused { cause: LoginRefusal, retry: Duration },
    #[error("the login timed out; retrying in {retry:?}")]
    LoginUnanswered { retry: Duration },
    #[error("the session was lost during {phase}; restarting the fence")]
    SessionLost { phase: Phase },
    #[error("{0:?} is busy; holding its commands and retrying")]
    Busy(Lun),
    #[error("LUN RESET of {0:?} was rejected; holding its commands and retrying")]
    ResetRejected(Lun),
    #[error("LUN RESET of {0:?} has not been answered; holding its commands")]
    ResetUnanswered(Lun),
    #[error("the array listed {0:?}, but that LUN does not exist")]
    LunGone(Lun),
    #[error("the SAN presents {shown} LUNs; only the first {limit} are used")]
    TooManyLuns { shown: usize, limit: usize },
    #[error("the logout timed out; the connection was closed")]
    LogoutUnanswered,
    #[error("the vHBA was released with commands still outstanding")]
    Unfinished,
    #[error("received stale epoch {named}; the latest epoch is {newest}")]
    OldEpoch { named: Epoch, newest: Epoch },
}
