//! The pace at which a thread takes over new vHBAs.
//!
//! When a director fails, hundreds of vHBAs arrive at once. Logging in to all of them together would stall the thread,
//! and the few with commands waiting would finish as late as the idle ones. So idle vHBAs start one by one,
//! and a vHBA with commands waiting bypasses the queue.

use std::collections::BTreeMap;

use twinrail_datapath::Nanos;
use twinrail_proto::domain::AdapterId;

/// Several times the CPU time of a login and a fence.
const INTERVAL: Nanos = 20_000_000;
/// The number of vHBAs that start without a pause.
const BURST: u64 = 4;

pub struct LoginQueue<T> {
    waiting: BTreeMap<AdapterId, T>,
    next_at: Nanos,
}

impl<T> LoginQueue<T> {
    pub fn new() -> Self {
        Self { waiting: BTreeMap::new(), next_at: 0 }
    }

    pub fn replace(&mut self, waiting: BTreeMap<AdapterId, T>) {
        self.waiting = waiting;
    }

    pub fn take_due(&mut self, now: Nanos) -> Option<(AdapterId, T)> {
        if now < self.next_at {
            return None;
        }
        let first = self.waiting.pop_first()?;
        self.next_at = self.next_at.max(now.saturating_sub((BURST - 1) * INTERVAL)) + INTERVAL;
        Some(first)
    }

    /// Removes a vHBA from the queue, without delaying the others.
    pub fn take_urgent(&mut self, adapter: AdapterId) -> Option<T> {
        self.waiting.remove(&adapter)
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        (!self.waiting.is_empty()).then_some(self.next_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Nanos = 1_000_000;

    #[test]
    fn a_few_start_at_once_and_the_others_one_by_one_unless_they_are_urgent() {
        let mut queue = LoginQueue::new();
        queue.replace((1..=8).map(|id| (AdapterId(id), ())).collect());
        assert_eq!(queue.take_urgent(AdapterId(6)), Some(()));
        let mut started = Vec::new();
        let mut now = 1000 * MS;
        while let Some(deadline) = queue.next_deadline() {
            now = now.max(deadline);
            started.extend(queue.take_due(now).map(|(adapter, ())| (adapter.0, now / MS)));
        }
        assert_eq!(started, [(1, 1000), (2, 1000), (3, 1000), (4, 1000), (5, 1020), (7, 1040), (8, 1060)]);
    }
}
