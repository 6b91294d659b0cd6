//! The events of the replicated state as one stream, from a revision on, without a gap.

use std::sync::Arc;

use futures::StreamExt;
use futures::stream::{self, BoxStream};
use twinrail_proto::domain::Revision;
use twinrail_raft_store::store::{Compacted, RevisionEvents, StateView};

pub type Changes = BoxStream<'static, Result<Arc<RevisionEvents>, Compacted>>;

/// Ends after an error. A revision that this director has not applied yet is waited for: its watcher was elsewhere
/// before, and has seen what comes up to there.
pub fn watch(state: &StateView, after: Revision) -> Result<Changes, Compacted> {
    let changes = stream::try_unfold(state.resume(after)?, |mut subscription| async move {
        Ok(Some((subscription.next().await?, subscription)))
    });
    Ok(changes.boxed())
}
