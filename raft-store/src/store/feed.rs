//! The event feed for watchers: a short history of the events of each revision.
//!
//! A subscription is only a position in that history, so a watcher that stops reading holds no memory. If the history no
//! longer has its position, the watcher learns this and reads the state again.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;
use twinrail_proto::domain::{Resource, Revision};

use crate::packed;
use crate::state::Event;

/// The history has at most this many revisions with events.
pub const HISTORY_REVISIONS: usize = 4096;
/// It also drops its oldest revision if the others alone take about this much memory.
const HISTORY_BYTES: usize = 64 << 20;
/// The memory of a resource with few settings, and of each of a profile's adapters and recorded LUNs.
const RESOURCE_BYTES: usize = 6 << 10;
const PART_BYTES: usize = 1 << 10;

/// What one applied command changed. Never empty.
#[derive(Debug, PartialEq, Eq)]
pub struct RevisionEvents {
    pub revision: Revision,
    pub events: Vec<Event>,
}

/// The revision that was asked for is forgotten, or a snapshot has replaced the state since.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the requested events have been compacted; the oldest revision to resume from is {oldest}")]
pub struct Compacted {
    /// The smallest revision after which everything is known.
    pub oldest: Revision,
}

pub struct Feed {
    history: Mutex<History>,
    applied: watch::Sender<Revision>,
}

#[derive(Default)]
struct History {
    /// Each with its size.
    revisions: VecDeque<(Arc<RevisionEvents>, usize)>,
    bytes: usize,
    oldest: Revision,
}

/// Returns each revision once, in order. After [`Compacted`], it continues with the oldest one that is known.
pub struct Subscription {
    feed: Arc<Feed>,
    after: Revision,
    applied: watch::Receiver<Revision>,
}

impl Feed {
    /// Of a state that is as `revision` left it.
    pub fn new(revision: Revision) -> Self {
        Self {
            history: Mutex::new(History { oldest: revision, ..History::default() }),
            applied: watch::channel(revision).0,
        }
    }

    pub fn publish(&self, revision: Revision, events: Vec<Event>) {
        if !events.is_empty() {
            let bytes = events.iter().map(estimate_bytes).sum();
            // They are freed after the lock is released.
            let _forgotten = self.history.lock().add(RevisionEvents { revision, events }, bytes);
        }
        self.applied.send_replace(revision);
    }

    pub fn restored(&self, revision: Revision) {
        *self.history.lock() = History { oldest: revision, ..History::default() };
        self.applied.send_replace(revision);
    }

    pub fn applied(&self) -> watch::Receiver<Revision> {
        self.applied.subscribe()
    }

    pub fn subscribe(self: &Arc<Self>) -> Subscription {
        Subscription { feed: self.clone(), after: *self.applied.borrow(), applied: self.applied() }
    }

    /// `after` may be a revision that is not applied yet.
    pub fn resume(self: &Arc<Self>, after: Revision) -> Result<Subscription, Compacted> {
        self.history.lock().first_after(after)?;
        Ok(Subscription { after, ..self.subscribe() })
    }
}

impl Subscription {
    /// `None`: there is no newer revision yet.
    pub fn try_next(&mut self) -> Result<Option<Arc<RevisionEvents>>, Compacted> {
        let found = self.feed.history.lock().first_after(self.after);
        self.after = match &found {
            Ok(changed) => changed.as_ref().map_or(self.after, |changed| changed.revision),
            Err(Compacted { oldest }) => *oldest,
        };
        found
    }

    /// Nothing is lost if the future is dropped.
    pub async fn next(&mut self) -> Result<Arc<RevisionEvents>, Compacted> {
        loop {
            if let Some(changed) = self.try_next()? {
                return Ok(changed);
            }
            self.applied.changed().await.expect("the subscription keeps its feed");
        }
    }
}

impl History {
    /// Returns the revisions that it drops.
    fn add(&mut self, events: RevisionEvents, bytes: usize) -> Vec<Arc<RevisionEvents>> {
        self.revisions.push_back((Arc::new(events), bytes));
        self.bytes += bytes;
        let mut forgotten = Vec::new();
        while self.revisions.len() > HISTORY_REVISIONS || self.bytes - self.revisions[0].1 > HISTORY_BYTES {
            let (events, bytes) = self.revisions.pop_front().expect("there are several");
            (self.oldest, self.bytes) = (events.revision, self.bytes - bytes);
            forgotten.push(events);
        }
        forgotten
    }

    fn first_after(&self, after: Revision) -> Result<Option<Arc<RevisionEvents>>, Compacted> {
        if after < self.oldest {
            return Err(Compacted { oldest: self.oldest });
        }
        let position = self.revisions.partition_point(|(events, _)| events.revision <= after);
        Ok(self.revisions.get(position).map(|(events, _)| events.clone()))
    }
}

/// Profiles and failover records are not encoded, because a failover would wait for that.
fn estimate_bytes(event: &Event) -> usize {
    match &event.resource {
        None => size_of::<Event>(),
        Some(Resource::Profile(profile)) => {
            RESOURCE_BYTES + PART_BYTES * (profile.adapters().count() + profile.lun_records.len())
        }
        Some(Resource::Failover(receipt)) => RESOURCE_BYTES + 2 * size_of_val(&receipt.moves[..]),
        Some(other) => RESOURCE_BYTES + 2 * packed::encode(other).map_or(0, |encoded| encoded.len()),
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use twinrail_proto::domain::{Name, ResourceKey, ResourceKind};

    use super::*;
    use crate::state::Change;

    fn event() -> Vec<Event> {
        let key = ResourceKey { kind: ResourceKind::Lan, name: Name::new("lan").unwrap() };
        let (created, modified) = (Revision(1), Revision(1));
        vec![Event { key, change: Change::Deleted, resource: None, created, modified, created_at: 0, modified_at: 0 }]
    }

    fn waiting(subscription: &mut Subscription) -> Vec<u64> {
        std::iter::from_fn(|| subscription.next().now_or_never()).map(|changed| changed.unwrap().revision.0).collect()
    }

    fn resumed(feed: &Arc<Feed>, after: u64) -> Result<Vec<u64>, u64> {
        feed.resume(Revision(after)).map(|mut resumed| waiting(&mut resumed)).map_err(|compacted| compacted.oldest.0)
    }

    #[test]
    fn a_watcher_resumes_without_gap_or_repetition() {
        let feed = Arc::new(Feed::new(Revision(10)));
        feed.publish(Revision(11), event());
        feed.publish(Revision(12), Vec::new());
        feed.publish(Revision(13), event());
        let mut watchers = [feed.resume(Revision(11)).unwrap(), feed.subscribe(), feed.resume(Revision(14)).unwrap()];
        assert_eq!(watchers.each_mut().map(waiting), [vec![13], vec![], vec![]]);
        feed.publish(Revision(14), event());
        feed.publish(Revision(15), event());
        assert_eq!(watchers.each_mut().map(waiting), [vec![14, 15], vec![14, 15], vec![15]]);
        assert_eq!([resumed(&feed, 10), resumed(&feed, 9)], [Ok(vec![11, 13, 14, 15]), Err(10)]);
    }

    #[test]
    fn the_history_is_bounded_by_count() {
        let feed = Arc::new(Feed::new(Revision(0)));
        let last = HISTORY_REVISIONS as u64 + 5;
        (1..=last).for_each(|revision| feed.publish(Revision(revision), event()));
        assert_eq!([resumed(&feed, 4), resumed(&feed, 5)], [Err(5), Ok((6..=last).collect())]);
    }

    #[test]
    fn the_history_is_bounded_by_size_but_keeps_a_large_revision_for_a_while() {
        let mut history = History::default();
        let sizes = [2 * HISTORY_BYTES, 1, HISTORY_BYTES / 2, HISTORY_BYTES / 2, 1];
        let add = |(revision, bytes)| {
            history.add(RevisionEvents { revision: Revision(revision), events: event() }, bytes);
            history.oldest.0
        };
        assert_eq!(Vec::from_iter((1..).zip(sizes).map(add)), [0, 0, 0, 1, 2]);
    }

    #[test]
    fn a_restored_state_ends_the_history() {
        let feed = Arc::new(Feed::new(Revision(0)));
        let (mut behind, mut ahead) = (feed.subscribe(), feed.resume(Revision(7)).unwrap());
        feed.restored(Revision(7));
        feed.publish(Revision(8), event());
        assert_eq!(behind.try_next(), Err(Compacted { oldest: Revision(7) }));
        assert_eq!([waiting(&mut behind), waiting(&mut ahead)], [[8], [8]]);
    }
}
