//! When the queue pairs of a closed path may be destroyed.
//!
//! A queue pair in the error state may still own buffers of the shared receive queue. The last-WQE event reports that
//! their completions are queued. Destroying the queue pair earlier leaks those buffers.

use std::collections::BTreeSet;

use crate::rail::Nanos;

/// How long to wait for the event. Soft-RoCE may never send it.
const TIMEOUT: Nanos = 500_000_000;

/// The numbers of the queue pairs whose last-WQE event has not arrived.
#[derive(Default)]
pub(super) struct Drain(BTreeSet<u32>);

impl Drain {
    /// Call before connecting: a queue pair that fails by itself sends the event before its path is closed.
    pub fn watch(&mut self, numbers: [u32; 2]) {
        self.0.extend(numbers);
    }

    pub fn on_last_wqe(&mut self, number: u32) {
        self.0.remove(&number);
    }

    /// Whether both queue pairs are drained or timed out, `waited` after their path was closed.
    pub fn poll(&mut self, numbers: [u32; 2], waited: Nanos) -> bool {
        if waited >= TIMEOUT {
            self.0.retain(|it| !numbers.contains(it));
        }
        !numbers.iter().any(|it| self.0.contains(it))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_waits_for_both_events_or_the_timeout() {
        let mut drain = Drain::default();
        drain.watch([1, 2]);
        drain.watch([3, 4]);
        drain.on_last_wqe(1);
        assert!(!drain.poll([1, 2], 100_000_000));
        drain.on_last_wqe(2);
        assert!(drain.poll([1, 2], 100_000_000));
        assert!(!drain.poll([3, 4], TIMEOUT - 1));
        assert!(drain.poll([3, 4], TIMEOUT) && drain.0.is_empty());
    }
}
