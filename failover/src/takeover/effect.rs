use std::collections::BTreeSet;
use std::time::Duration;

use twinrail_proto::domain::Epoch;

use super::{Identity, LoginNumber, LoginRefusal, Lun, Phase};

/// What is to be done, in this order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Begin a login, through the security stage: one that starts in the operational stage skips reinstatement.
    LogIn {
        login: LoginNumber,
        identity: Identity,
    },
    /// Ask for a lease grant now, with a request sent after this effect; then [`super::Event::Confirmed`] with this number.
    /// Renewals that are sent later serve as well.
    Confirm {
        number: u64,
    },
    /// Send REPORT LUNS (SPC-4, clause 6.33).
    ReportLuns,
    /// Send TEST UNIT READY (SPC-4, clause 6.47).
    TestUnitReady(Lun),
    /// Send LUN RESET (SAM-5, clause 7.7).
    ResetLun(Lun),
    /// Send what is unanswered for these LUNs as [`super::plan_replay`] says, then say [`super::Heard::Replayed`].
    Replay(BTreeSet<Lun>),
    /// New commands to these LUNs go out from now on. Those to a LUN that is shown, but was not admitted, wait.
    Admit(BTreeSet<Lun>),
    /// These LUNs are not shown any more: no command to them goes out until they are admitted again.
    Withdraw(BTreeSet<Lun>),
    /// Hold all new and replayed commands until the initiator is admitted again. Commands in flight continue as long as
    /// their session does.
    Hold,
    /// Cut the connection without a word and hold: nothing more goes out. What was in flight has an unknown outcome.
    Stop,
    LogOut,
    /// Report that this director has released the vHBA and sends no more commands.
    Released(Epoch),
    /// Only logged, counted and shown.
    Report(Report),
}

/// What an operator wants to know.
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
