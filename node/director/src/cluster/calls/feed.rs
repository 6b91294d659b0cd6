//! The events of the replicated state as one stream, from a revision on, without a gap.

use std::sync::Arc;

use futures::StreamExt;
use futures::stream::{self, BoxStream};
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::RecvError;
use twinrail_proto::domain::Revision;
use twinrail_raft_store::store::{Compacted, Notice, RevisionEvents, StateView};

use crate::raft::calls::WatchError;

type Item = Result<Arc<RevisionEvents>, WatchError>;
pub type Changes = BoxStream<'static, Item>;

/// What came after the revision and what comes. Ends after an error. A revision that this director has not applied yet
/// is waited for: its watcher was elsewhere before, and has seen what comes up to there.
pub fn watch(state: &StateView, after: Revision) -> Result<Changes, WatchError> {
    let (missed, live) = state.resume(after).map_err(|Compacted { oldest }| WatchError::Compacted { oldest })?;
    Ok(stream::iter(missed.into_iter().map(Ok)).chain(follow(live, after)).boxed())
}

fn follow(live: broadcast::Receiver<Notice>, after: Revision) -> impl futures::Stream<Item = Item> {
    stream::unfold(Some(live), move |live| async move {
        let mut live = live?;
        loop {
            return match live.recv().await {
                Ok(Notice::Changed(events)) if events.revision <= after => continue,
                Ok(Notice::Changed(events)) => Some((Ok(events), Some(live))),
                Ok(Notice::Restored(oldest)) if oldest <= after => continue,
                Ok(Notice::Restored(oldest)) => Some((Err(WatchError::Compacted { oldest }), None)),
                Err(RecvError::Lagged(_)) => Some((Err(WatchError::Lagged), None)),
                Err(RecvError::Closed) => None,
            };
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The revisions that a watcher is shown of these notices.
    async fn shown(notices: &[Notice], after: u64) -> Vec<u64> {
        let (sender, live) = broadcast::channel(notices.len());
        for notice in notices {
            sender.send(notice.clone()).expect("it is received");
        }
        drop(sender);
        let shown = follow(live, Revision(after)).filter_map(async |it| it.ok().map(|it| it.revision.0));
        shown.collect().await
    }

    #[tokio::test]
    async fn a_watcher_from_a_director_that_was_ahead_sees_nothing_again() {
        let changed =
            |revision| Notice::Changed(Arc::new(RevisionEvents { revision: Revision(revision), events: Vec::new() }));
        let notices = [changed(3), changed(4), Notice::Restored(Revision(5)), changed(6), changed(7)];
        assert_eq!(shown(&notices, 5).await, [6, 7], "3 to 5 were shown elsewhere");
        assert_eq!(shown(&notices, 6).await, [7]);
        assert_eq!(shown(&notices, 3).await, [4], "what the snapshot brought is not known here");
    }
}
