//! Compacts the log by size. openraft counts only entries, and a few thousand cluster files could fill the disk.

use std::sync::Arc;
use std::time::Duration;

use super::consensus::Consensus;

const COMPACT_EVERY: u64 = 128 << 20;
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// Takes a snapshot whenever [`COMPACT_EVERY`] bytes were applied, and drops the entries before the previous one. The log then has
/// between one and two times that size, so a follower that was briefly away needs no snapshot.
pub(crate) async fn compact_by_size(consensus: Arc<Consensus>) {
    let (mut counted, mut previous) = (0, None);
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let (bytes, revision) = (consensus.state.applied_bytes(), *consensus.state.applied().borrow());
        if bytes - counted < COMPACT_EVERY {
            continue;
        }
        counted = bytes;
        // These fail only when Raft has stopped. It drops no entry that is missing from its newest snapshot.
        if let Some(index) = previous.replace(revision.0) {
            _ = consensus.raft.trigger().purge_log(index).await;
        }
        _ = consensus.raft.trigger().snapshot().await;
    }
}
