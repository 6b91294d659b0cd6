//! How far a task has come.

use twinrail_proto::grpc::v1::Reason;

use super::observed::Cause;

#[derive(Clone, Debug, PartialEq)]
pub enum Progress {
    /// What is happening, and what that waits for.
    Unfinished(String, Option<Cause>),
    Succeeded,
    Failed(Cause),
}

impl Progress {
    /// Whether the time in this state counts towards the arrival timeout. A grace or another profile may take longer.
    pub fn can_time_out(&self) -> bool {
        let Self::Unfinished(_, Some(cause)) = self else { return false };
        !matches!(cause.reason(), Reason::WaitingForGrace | Reason::WaitingForProfile)
    }
}
