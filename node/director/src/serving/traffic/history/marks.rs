//! The failovers and moves that concern a resource. Receipts do not record an adapter's server or network, so the
//! current ones are used.

use twinrail_proto::domain::{FailoverCause, FailoverReceipt, ReceiptMove, ResourceKind, UnixMillis};
use twinrail_proto::grpc::convert::{resource_name, timestamp};
use twinrail_proto::grpc::v1::history::Mark;
use twinrail_raft_store::state::State;

use super::Subject;
use crate::serving::traffic::failovers::describe;

pub fn find(state: &State, subject: &Subject, since: UnixMillis) -> Vec<Mark> {
    let receipts = state.failovers().values().map(|receipt| &receipt.value);
    let mut receipts: Vec<_> =
        receipts.filter(|receipt| receipt.detected >= since && concerns(state, receipt, subject)).collect();
    receipts.sort_by_key(|receipt| receipt.detected);
    let mark = |receipt: &FailoverReceipt| Mark {
        time: Some(timestamp(receipt.detected)),
        failover: resource_name(ResourceKind::Failover, &receipt.name),
        text: describe(&receipt.cause),
    };
    receipts.into_iter().map(mark).collect()
}

fn concerns(state: &State, receipt: &FailoverReceipt, subject: &Subject) -> bool {
    let FailoverCause::ProfileMove { profile, record } = &receipt.cause else {
        return receipt.moves.iter().any(|moved| move_concerns(state, moved, subject));
    };
    match subject {
        Subject::Adapter(id) => state.adapter(*id).is_some_and(|(owner, _)| owner.name == *profile),
        Subject::Server(server) => record.from == *server || record.to.as_ref() == Some(server),
        Subject::Network(..) | Subject::Uplink { .. } => false,
    }
}

fn move_concerns(state: &State, moved: &ReceiptMove, subject: &Subject) -> bool {
    let is_on = |kind, network| {
        state.adapter(moved.adapter).is_some_and(|(_, adapter)| (&adapter.kind, adapter.network) == (kind, network))
    };
    match subject {
        Subject::Adapter(id) => moved.adapter == *id,
        Subject::Server(server) => {
            let binding = state.adapter(moved.adapter).and_then(|(profile, _)| profile.binding.as_ref());
            binding.is_some_and(|binding| binding.server == *server)
        }
        Subject::Network(kind, network) => is_on(kind, network),
        Subject::Uplink { kind, network, director } => {
            [moved.from.as_ref(), moved.to.as_ref()].contains(&Some(director)) && is_on(kind, network)
        }
    }
}
