//! Properties of a problem that follow from its key.

use twinrail_proto::domain::ProblemKey;
use twinrail_proto::grpc::v1::Reason;

pub fn reason(key: &ProblemKey) -> Reason {
    Reason::try_from(key.reason).unwrap_or(Reason::Unknown)
}

/// Whether the problem follows from the replicated state alone. It cannot flap, and clears at once.
pub(super) fn is_recorded(key: &ProblemKey) -> bool {
    use Reason::*;
    matches!(
        reason(key),
        TaskFailed
            | ClusterStopped
            | DirectorDrained
            | ApplicationStopped
            | Maintenance
            | UpgradeUnfinalized
            | NotBootstrapped
            | NotJoined
            | SubnetConflict
    )
}
