//! Failover receipts: the record of what a plan did, to which the directors that executed it add their times.

use std::collections::BTreeMap;

use twinrail_proto::domain::{
    AdapterId, FailoverCause, FailoverReceipt, Home, Name, PhaseTime, ProfileMove, ReceiptMove, UnixMillis,
};

use crate::state::Rejection;
use crate::state::draft::Draft;
use crate::state::limits::{MAX_FAILOVERS, MAX_PHASES};

/// The result of an applied move, for the receipt.
pub(super) struct Moved {
    pub resource: String,
    pub from: Option<Name>,
    pub home: Home,
}

/// Files a receipt, named after the command's revision. Each move's resource, homes and epoch come from the state, not
/// from the planner.
pub(super) fn create(
    draft: &mut Draft<'_>,
    receipt: &FailoverReceipt,
    moved: &BTreeMap<AdapterId, Moved>,
) -> Result<(), Rejection> {
    let moves = receipt.moves.iter().map(|step| {
        let done = moved.get(&step.adapter).ok_or(Rejection::ReceiptMismatch { adapter: step.adapter })?;
        Ok(ReceiptMove {
            adapter: step.adapter,
            resource: done.resource.clone(),
            from: done.from.clone(),
            to: done.home.director.clone(),
            epoch: done.home.epoch,
            carrying: step.carrying,
            announced: step.announced,
            phases: Vec::new(),
        })
    });
    let moves = moves.collect::<Result<Vec<_>, Rejection>>()?;
    drop_oldest(draft);
    draft.create(FailoverReceipt { name: name(draft), committed: None, moves, ..receipt.clone() })
}

/// Files the receipt of a profile's move, which has ended.
pub(super) fn create_for_move(draft: &mut Draft<'_>, cause: FailoverCause, record: &ProfileMove) {
    let silent = record.steps.first().filter(|_| record.server_lost).map_or(0, |it| it.ms);
    drop_oldest(draft);
    draft.put(FailoverReceipt {
        name: name(draft),
        cause,
        decided_by: None,
        last_seen: record.began.saturating_sub(silent),
        detected: record.began,
        decided: record.began,
        committed: Some(record.began),
        moves: Vec::new(),
        trace_id: None,
    });
}

fn name(draft: &Draft<'_>) -> Name {
    Name::new(format!("f-{}", draft.revision)).expect("a letter, a hyphen and digits are a name")
}

fn drop_oldest(draft: &mut Draft<'_>) {
    let receipts = &draft.record().failovers;
    let oldest = receipts.iter().min_by_key(|(_, receipt)| receipt.created).map(|(name, _)| name.clone());
    if receipts.len() >= MAX_FAILOVERS
        && let Some(oldest) = oldest
    {
        draft.remove::<FailoverReceipt>(&oldest);
    }
}

/// For each adapter, the time at which it reached a stage of the failover.
type Seen = [(AdapterId, UnixMillis)];

/// Records when a new home began to serve and announced its adapters, how long the vHBAs' fences took, and when the
/// deciding director learned of the commit (a command cannot contain its own commit time). A value that is already
/// recorded is not overwritten.
pub(super) fn complete(
    draft: &mut Draft<'_>,
    failover: &Name,
    director: &Name,
    (carrying, announced): (&Seen, &Seen),
    phases: &[(AdapterId, Vec<PhaseTime>)],
    committed: Option<UnixMillis>,
) -> Result<(), Rejection> {
    let receipt = draft.edit::<FailoverReceipt>(failover)?;
    if receipt.decided_by.as_ref() == Some(director) {
        receipt.committed = receipt.committed.or(committed);
    }
    let mut steps: BTreeMap<AdapterId, &mut ReceiptMove> =
        receipt.moves.iter_mut().filter(|step| step.to.as_ref() == Some(director)).map(|it| (it.adapter, it)).collect();
    let missing = |adapter: AdapterId| {
        let (failover, director) = (failover.clone(), director.clone());
        Rejection::NotInReceipt { failover, director, adapter }
    };
    for &(adapter, at) in carrying {
        steps.get_mut(&adapter).ok_or_else(|| missing(adapter))?.carrying.get_or_insert(at);
    }
    for &(adapter, at) in announced {
        steps.get_mut(&adapter).ok_or_else(|| missing(adapter))?.announced.get_or_insert(at);
    }
    for (adapter, phases) in phases {
        let step = steps.get_mut(adapter).ok_or_else(|| missing(*adapter))?;
        if step.phases.is_empty() {
            step.phases = phases.iter().take(MAX_PHASES).cloned().collect();
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_receipt_s_name_is_a_name_for_every_revision() {
        for revision in [0, 1, u64::MAX] {
            assert!(Name::new(format!("f-{revision}")).is_ok());
        }
    }
}
