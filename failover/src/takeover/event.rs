use std::collections::BTreeSet;
use std::time::Duration;

use twinrail_proto::domain::{Epoch, Wwn};

/// The number of a logical unit: the eight bytes that REPORT LUNS lists (SAM-5, clause 4.7).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lun(pub [u8; 8]);

/// The initiator's identity. It is the same in every epoch, so that a login makes the target end the previous home's
/// session (RFC 7143, clause 6.3.5).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Identity {
    pub wwpn: Wwn,
    /// An iSCSI ISID (RFC 7143, clause 11.12.5) where the SAN is iSCSI.
    pub session: [u8; 6],
}

/// The step that ends all earlier commands at the target, as declared by the SAN's administrator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FencedBy {
    /// The response to LUN RESET. This is the safe choice for an array whose behaviour is unknown.
    LunReset,
    /// The login itself: the target responds only when every command of the former session has ended, as session
    /// reinstatement requires (RFC 7143, clause 6.3.5). LUNs that appear later in the session are still reset.
    Login,
}

/// Makes this director the vHBA's home for one epoch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Assignment {
    pub epoch: Epoch,
    pub identity: Identity,
    pub fenced_by: FencedBy,
}

/// Numbers the logins of one [`super::Takeover`], so that late events of an earlier session can be ignored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LoginNumber(pub u64);

/// Identifies one uninterrupted stay of a server's initiator at one director. Between two stays, another director may
/// have sent the vHBA's commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Stay(pub u64);

/// An input of the takeover state machine.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Event {
    /// The applied state names this director as the home. Repeating an assignment has no effect.
    Assigned(Assignment),
    /// The vHBA has a [grace](crate::grace), so its server may use other directors than the committed home. From now on,
    /// each login waits for [`Event::Attaching`].
    FollowServer,
    /// The bound server asks to attach in the assigned epoch.
    Attaching(Stay),
    /// This director may serve: it has a lease, and has applied everything that was committed when the lease began.
    LeaseLive,
    LeaseLapsed,
    /// Answers the [`super::Effect::Confirm`] with this number. A quorum round that began *after* that effect has
    /// granted a lease, and this director has applied everything that was committed by then. If a newer epoch was among
    /// those commits, [`Event::NewerEpoch`] has therefore already been delivered. After [`Event::FollowServer`], a server
    /// lease that was requested after the effect counts too.
    Confirmed {
        number: u64,
    },
    /// The applied state, an agent or a director reports this epoch without naming this director as the home.
    NewerEpoch(Epoch),
    /// A planned move: the home of this epoch must finish its commands in flight and release the vHBA.
    LetGo(Epoch),
    /// An event of the session or login attempt that the [`super::Effect::LogIn`] with this number started.
    Session {
        login: LoginNumber,
        heard: Heard,
    },
    /// Time has passed.
    Tick,
}

/// An event of one session with the array.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Heard {
    LoggedIn,
    LoginRefused {
        cause: LoginRefusal,
        retry_after: Option<Duration>,
    },
    /// The session driver abandoned the login after its timeout.
    LoginTimedOut,
    /// The logout was answered.
    LoggedOut,
    /// The session ended unexpectedly, for any reason.
    Lost,
    /// The response to REPORT LUNS: all LUNs that the array currently presents.
    LunsReported(BTreeSet<Lun>),
    /// A unit attention reported that the list of LUNs may have changed.
    LunsChanged,
    /// TEST UNIT READY ended with a unit attention.
    UnitAttention(Lun),
    /// TEST UNIT READY ended with GOOD or any other result except a unit attention, so no attention is pending. Whether
    /// the unit is ready concerns only the initiator.
    Ready(Lun),
    /// The LUN has been answering that it is busy for some time. The session driver does not retry by itself.
    Busy(Lun),
    Reset {
        lun: Lun,
        answer: ResetAnswer,
    },
    /// LUN RESET exceeded the session driver's timeout. The driver keeps waiting for the response.
    ResetUnanswered(Lun),
    /// Every command of the last [`super::Effect::Replay`] has been answered or returned to the initiator.
    Replayed,
    /// Every command sent in this session has been answered. This is reported after a hold, and before a logout that
    /// the array requested.
    Drained,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LoginRefusal {
    /// The target rejects this initiator until an operator changes the configuration.
    Denied,
    /// The target is temporarily not accepting logins.
    Unavailable,
}

/// How LUN RESET was answered (SAM-5, clause 7.7).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ResetAnswer {
    /// Every earlier command has been aborted or has completed.
    Complete,
    /// The reset was not executed, for any reason, so earlier commands may still be running.
    Rejected,
    NoSuchLun,
}
