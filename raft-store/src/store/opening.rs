//! The checks on opening an existing store. Everything is read once, and any inconsistency counts as damage.
//!
//! A director whose store lost data must not vote again: it may have been decisive for a commit or an election. So
//! these conditions are checked, and nothing is repaired:
//!
//! * every record has its checksum, and decodes;
//! * the log has no hole: it begins right after what was purged, ids grow, and it reaches what was known as committed;
//! * a snapshot reaches at least as far as the log was purged;
//! * the vote is at least as new as the newest entry.
//!
//! The records cannot show that the end of the log is missing; the disk detects that (see `disk::mark`).

use std::sync::Arc;

use openraft::entry::RaftEntry;
use openraft::{EntryPayload, LogIdOptionExt};
use twinrail_proto::domain::Revision;

use super::disk::{Change, Disk, Record};
use super::log_view::LogView;
use super::state_machine::StateMachine;
use super::{StoreError, keys, record};
use crate::state::Audience;
use crate::types::{Entry, LogId, Vote};

/// Entries are read in portions of so many, so that a long log does not need to be in memory at once.
const PORTION: usize = 1024;

/// `snapshot` is the last log id of the newest snapshot.
pub fn recover(disk: &dyn Disk, snapshot: Option<LogId>) -> Result<LogView, StoreError> {
    let vote: Option<Vote> = record::get(disk, "the vote", keys::VOTE)?;
    let committed: Option<LogId> = record::get(disk, "the committed log id", keys::COMMITTED)?;
    let purged: Option<LogId> = record::get(disk, "the purged log id", keys::PURGED)?;
    sweep_purged(disk, purged)?;
    let mut view = LogView::recovered(vote, committed, purged);
    load_log(disk, &mut view)?;
    check(&view, purged, snapshot).map_err(|what| StoreError::damaged(disk.location(), what))?;
    Ok(view)
}

/// Applies what the log has behind the snapshot, up to this entry.
pub fn replay(disk: &dyn Disk, machine: &StateMachine, last: u64) -> Result<(), StoreError> {
    loop {
        let next = machine.last_applied().next_index();
        if next > last {
            return Ok(());
        }
        let portion = disk.range(&keys::log(next), &keys::log(last + 1), PORTION)?;
        if portion.is_empty() {
            return Ok(());
        }
        for (key, framed) in portion {
            let entry: Entry = record::unseal("a log entry", &key, &framed, disk.location())?;
            // A rejection is an answer like any other.
            let _ = machine.apply_entry(Audience::Nobody, &entry)?;
        }
    }
}

/// Removes entries that a purge was about to remove when the power went.
fn sweep_purged(disk: &dyn Disk, purged: Option<LogId>) -> Result<(), StoreError> {
    let Some(purged) = purged else { return Ok(()) };
    loop {
        let left = disk.range(&keys::log(0), &keys::log(purged.index() + 1), PORTION)?;
        if left.is_empty() {
            return Ok(());
        }
        disk.commit(left.into_iter().map(|(key, _)| Change::Delete { key }).collect())?;
    }
}

fn load_log(disk: &dyn Disk, view: &mut LogView) -> Result<(), StoreError> {
    loop {
        let portion = disk.range(&keys::log(view.next()), keys::LOG_END, PORTION)?;
        if portion.is_empty() {
            return Ok(());
        }
        for framed in portion {
            load_entry(disk, view, framed)?;
        }
    }
}

fn load_entry(disk: &dyn Disk, view: &mut LogView, (key, framed): Record) -> Result<(), StoreError> {
    let entry: Entry = record::unseal("a log entry", &key, &framed, disk.location())?;
    let (log_id, expected) = (entry.log_id(), view.next());
    if let EntryPayload::Normal(proposal) = &entry.payload {
        let unreadable = |source| StoreError::Unreadable { revision: Revision(log_id.index()), source };
        proposal.command().map_err(unreadable)?;
    }
    if let EntryPayload::Membership(membership) = &entry.payload {
        view.voters = Some(membership.voter_ids().collect());
    }
    let damaged = |what| StoreError::damaged(disk.location(), what);
    if log_id.index() != expected || keys::log_index(&key) != Some(expected) {
        return Err(damaged(format!("log entry {expected} is missing, the next one is {log_id}")));
    }
    if Some(log_id) <= view.last() {
        return Err(damaged(format!("log entry {log_id} is older than the one before it")));
    }
    let entry = Arc::new(entry);
    view.append(std::slice::from_ref(&entry))?;
    view.set_durable(&[(entry, framed.len())]);
    Ok(())
}

fn check(view: &LogView, purged: Option<LogId>, snapshot: Option<LogId>) -> Result<(), String> {
    let last = view.last();
    if purged > snapshot {
        return Err(match snapshot {
            None => "its log is compacted, and the snapshot is missing".to_owned(),
            Some(snapshot) => format!("its log is compacted beyond its snapshot, which ends with {snapshot}"),
        });
    }
    if view.committed > last.max(snapshot) {
        return Err("entries that were committed are missing at the end of its log".to_owned());
    }
    let leader = last.map(|last| *last.committed_leader_id()).filter(|leader| leader.term > 0);
    let voted = view.vote.map(|vote| *vote.leader_id());
    if leader > voted {
        return Err("its vote is missing, or older than its log".to_owned());
    }
    Ok(())
}
