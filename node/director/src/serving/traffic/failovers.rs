//! Reads failover receipts for the history, the metrics and the webhook.

use twinrail_control::note;
use twinrail_proto::domain::{FailoverCause, FailoverReceipt, Revision, UnixMillis};
use twinrail_raft_store::state::{Shared, State, Versioned};

/// Returns each receipt once.
pub struct NewReceipts {
    /// A director that starts also applies old log entries, whose receipts are not new.
    since: UnixMillis,
    seen: Revision,
}

impl NewReceipts {
    pub fn since(since: UnixMillis) -> Self {
        Self { since, seen: Revision::default() }
    }

    /// Oldest first.
    pub fn take<'a>(&mut self, state: &'a State) -> Vec<&'a Shared<Versioned<FailoverReceipt>>> {
        let seen = std::mem::replace(&mut self.seen, state.revision());
        let receipts = state.failovers().values();
        let mut new: Vec<_> =
            receipts.filter(|receipt| receipt.created > seen && receipt.created_at >= self.since).collect();
        new.sort_by_key(|receipt| receipt.created);
        new
    }
}

pub fn describe(cause: &FailoverCause) -> String {
    if *cause == FailoverCause::Operator {
        return "moved by an operator".to_owned();
    }
    let FailoverCause::ProfileMove { profile, record } = cause else { return note(cause) };
    let from = &record.from;
    let trigger = match (record.server_lost, &record.failure) {
        (true, _) => format!("server {from} lost: "),
        (false, Some(_)) if record.is_handover() => format!("server {from} shut down: "),
        (false, Some(cause)) if record.is_preemption() => format!("{}: ", cause.text),
        (false, Some(_)) => "application failed: ".to_owned(),
        (false, None) => String::new(),
    };
    let result = match (&record.to, &record.problem) {
        (Some(to), None) => format!("moved from {from} to {to}"),
        (Some(to), Some(problem)) => format!("failed to move from {from} to {to}: {}", problem.text),
        (None, None) => format!("left {from}"),
        (None, Some(problem)) => format!("stayed on {from}: {}", problem.text),
    };
    format!("{trigger}profile {profile} {result}")
}
