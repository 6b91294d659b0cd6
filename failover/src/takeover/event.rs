use std::collections::BTreeSet;
use std::time::Duration;

use twinrail_proto::domain::{Epoch, Wwn};

/// The number of a logical unit: the eight bytes that REPORT LUNS lists (SAM-5, clause 4.7).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lun(pub [u8; 8]);

/// Who logs in, in every epoch alike, so that the target ends the session of the home before (RFC 7143, clause 6.3.5).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Identity {
    pub wwpn: Wwn,
    /// An iSCSI ISID (RFC 7143, clause 11.12.5) where the SAN is iSCSI.
    pub session: [u8; 6],
}

/// What makes every earlier command dead at the target, as the SAN's administrator declares it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FencedBy {
    /// LUN RESET, once it is answered: what holds for an array of which nothing is known.
    LunReset,
    /// The login itself: it is answered only when every command of the former session has ended (session reinstatement as
    /// RFC 7143, clause 6.3.5, asks for). LUNs that appear later in the session are reset all the same.
    Login,
}

/// This director is the vHBA's home.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Assignment {
    pub epoch: Epoch,
    pub identity: Identity,
    pub fenced_by: FencedBy,
}

/// Counts the logins of one [`super::Takeover`]; tells what was heard in one session from what comes late of another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LoginNumber(pub u64);

/// What happens to a vHBA at its home.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Event {
    /// The applied state names this director as home. The same again changes nothing.
    Assigned(Assignment),
    /// This director may carry: its lease runs, and what was committed when it began to run is applied.
    LeaseLive,
    LeaseLapsed,
    /// Answers [`super::Effect::Confirm`] with its number: a quorum round that began *after* that effect granted a lease, and
    /// everything that it found committed is applied here. So [`Event::NewerEpoch`] came before, if there is one.
    Confirmed {
        number: u64,
    },
    /// The applied state, an agent or a director reports this epoch without naming this director as the home.
    NewerEpoch(Epoch),
    /// A planned move: the home of this epoch must finish its commands in flight and release the vHBA.
    LetGo(Epoch),
    /// Something was heard in the session (or in the attempt) that [`super::Effect::LogIn`] with this number began.
    Session {
        login: LoginNumber,
        heard: Heard,
    },
    /// Time has passed.
    Tick,
}

/// What comes out of one session.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Heard {
    LoggedIn,
    LoginRefused {
        cause: LoginRefusal,
        retry_after: Option<Duration>,
    },
    /// The login was not answered within the time of the session's driver, which has given it up.
    LoginTimedOut,
    /// The logout was answered.
    LoggedOut,
    /// The session ended without being asked to, for whatever reason.
    Lost,
    /// The answer to REPORT LUNS: all that are shown now.
    LunsReported(BTreeSet<Lun>),
    /// A unit attention said that other LUNs may be shown now.
    LunsChanged,
    /// TEST UNIT READY ended with a unit attention.
    UnitAttention(Lun),
    /// TEST UNIT READY ended with GOOD or any other result except a unit attention, so no attention is pending. Whether
    /// the unit is ready concerns only the initiator.
    Ready(Lun),
    /// It answers that it is busy, and has done so for some time. It is not asked again by itself.
    Busy(Lun),
    Reset {
        lun: Lun,
        answer: ResetAnswer,
    },
    /// LUN RESET exceeded the session driver's timeout. The driver keeps waiting for the response.
    ResetUnanswered(Lun),
    /// Everything that the last [`super::Effect::Replay`] named was answered or given back.
    Replayed,
    /// Nothing that was sent in this session is unanswered; said after a hold, and before the end of a session
    /// that the array asked for.
    Drained,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LoginRefusal {
    /// The target rejects this initiator until an operator changes the configuration.
    Denied,
    /// The target does not take logins now.
    Unavailable,
}

/// How LUN RESET was answered (SAM-5, clause 7.7).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ResetAnswer {
    /// Every command that came before it is dead or finished.
    Complete,
    /// Not done, for whatever reason: no command is known to be dead.
    Rejected,
    NoSuchLun,
}
