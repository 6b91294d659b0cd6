//! The SCSI enums that cross a rail unchanged. Their numbers are those on the wire.

use std::fmt;

/// How a command stands to the others of its task set (SAM-5, clause 8.9).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, derive_more::TryFrom)]
#[try_from(repr)]
#[repr(u8)]
pub enum TaskAttribute {
    /// In any order among other simple ones.
    #[default]
    Simple = 0,
    /// After all that came before it, before all that comes after it.
    Ordered = 1,
    /// Before all that waits.
    HeadOfQueue = 2,
    /// While an auto contingent allegiance lasts.
    Aca = 3,
}

/// How the transfer differed from what the initiator expected (SAM-5, clause 5.1; RFC 7143, 11.4.5.1), in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Residual {
    #[default]
    Exact,
    /// So much less was transferred than expected.
    Underflow(u32),
    /// So much more would have been transferred, had there been room (Data-In) or data (Data-Out).
    Overflow(u32),
}

impl Residual {
    /// Of a device that has `transferred` bytes for an initiator that expected `expected`.
    pub fn between(transferred: usize, expected: usize) -> Self {
        let bytes = u32::try_from(transferred.abs_diff(expected)).unwrap_or(u32::MAX);
        match transferred.cmp(&expected) {
            std::cmp::Ordering::Equal => Self::Exact,
            std::cmp::Ordering::Less => Self::Underflow(bytes),
            std::cmp::Ordering::Greater => Self::Overflow(bytes),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskFunction {
    /// Ends the command that this I_T nexus sent with this tag.
    AbortTask {
        tag: u64,
    },
    /// Ends all commands of this I_T nexus at the logical unit.
    AbortTaskSet,
    /// Ends all commands of all I_T nexuses at the logical unit.
    ClearTaskSet,
    ClearAca,
    /// Ends all commands at the logical unit, releases RESERVE(6), and tells every other I_T nexus by a unit attention.
    /// Once it is answered, no command that came before it touches the medium any more.
    LunReset,
}

/// How a task management function ended (SAM-5, clause 7.1, with what RFC 7143, 11.6.1 adds).
#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::TryFrom)]
#[try_from(repr)]
#[repr(u8)]
pub enum TaskAnswer {
    /// FUNCTION COMPLETE: done; the commands that it was to end do not exist any more.
    Complete = 0,
    /// The command with the given tag does not exist: it ended before, or never came.
    NoSuchTask = 1,
    /// INCORRECT LOGICAL UNIT NUMBER.
    NoSuchLun = 2,
    /// The device server does not have this function.
    NotSupported = 3,
    /// The initiator may not ask for it.
    NotAuthorized = 4,
    /// FUNCTION REJECTED, or an answer that is none of the above.
    Rejected = 5,
}

impl TaskAnswer {
    /// After this answer the commands that the function names are certainly dead or finished.
    pub fn is_complete(self) -> bool {
        self == Self::Complete
    }
}

impl fmt::Display for TaskAnswer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Complete => "function complete",
            Self::NoSuchTask => "no such task",
            Self::NoSuchLun => "no such logical unit",
            Self::NotSupported => "function not supported",
            Self::NotAuthorized => "not authorized",
            Self::Rejected => "function rejected",
        })
    }
}
