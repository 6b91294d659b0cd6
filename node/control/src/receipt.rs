//! The receipt of a plan: what it moves and why, for `twinrail failover list`. Its name and epochs are filled in when
//! it is committed, and the times of its execution when the new homes report them.

use twinrail_proto::domain::{
    AdapterKind, Epoch, FailoverCause, FailoverReceipt, HomeMove, Name, ReceiptMove, UnixMillis,
};
use twinrail_raft_store::state::State;

/// When a director, path or port was last seen working, and when its loss was detected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loss {
    pub last_seen: UnixMillis,
    pub detected: UnixMillis,
}

/// Describes the moves for a receipt, from the state on which they were planned. Omits those that change only
/// successors.
pub fn receipt_moves(state: &State, moves: &[HomeMove]) -> Vec<ReceiptMove> {
    let moves = moves.iter().filter_map(|it| {
        let (profile, adapter) = state.adapter(it.adapter)?;
        if adapter.home.director == it.to {
            return None;
        }
        let kind = match adapter.kind {
            AdapterKind::Vnic => "vnics",
            AdapterKind::Vhba => "vhbas",
        };
        Some(ReceiptMove {
            adapter: it.adapter,
            resource: format!("profiles/{}/{kind}/{}", profile.name, adapter.name),
            from: adapter.home.director.clone(),
            to: it.to.clone(),
            epoch: Epoch(0),
            carrying: None,
            announced: None,
            phases: Vec::new(),
        })
    });
    moves.collect()
}

/// Returns `None` if no adapter had a home before: that is a first placement, not a failover. A planned move has no
/// `loss`, so its times begin at `now`.
pub fn receipt(
    decided_by: &Name,
    cause: FailoverCause,
    loss: Option<Loss>,
    moves: Vec<ReceiptMove>,
    now: UnixMillis,
    trace_id: Option<String>,
) -> Option<Box<FailoverReceipt>> {
    let loss = loss.unwrap_or(Loss { last_seen: now, detected: now });
    moves.iter().any(|it| it.from.is_some()).then(|| {
        Box::new(FailoverReceipt {
            name: "f-0".parse().expect("a valid name"),
            cause,
            decided_by: Some(decided_by.clone()),
            last_seen: loss.last_seen,
            detected: loss.detected,
            decided: now,
            committed: None,
            moves,
            trace_id,
        })
    })
}
