//! The threads that share the system calls on LAN ports. On RDMA rails, these make the only copy of a large frame.
//!
//! A forwarding thread splits a large batch by adapter, and waits until all parts are done. So frames stay in order, and
//! no worker outlasts the table or the lease check of its batch.

use std::sync::Arc;

use rayon_core::{ThreadPool, ThreadPoolBuilder};

use crate::error::StartError;
use crate::priority::Priority;

/// The fixed cost of a frame, as the number of bytes that take as long to copy.
pub(super) const FRAME_COST: usize = 16 << 10;
/// Work below this number of bytes is done sooner than a worker wakes up.
const WORTH_SHARING: usize = 256 << 10;

#[derive(Clone, Default)]
pub(super) struct Workers(Option<Arc<ThreadPool>>);

impl Workers {
    /// `threads` includes the caller of [`Self::run`].
    pub fn start(threads: usize) -> Result<Self, StartError> {
        if threads <= 1 {
            return Ok(Self::default());
        }
        let pool = ThreadPoolBuilder::new().num_threads(threads - 1).thread_name(|it| format!("frames-{}", it + 1));
        match pool.start_handler(|_| _ = Priority::Serving.take()).build() {
            Ok(pool) => Ok(Self(Some(Arc::new(pool)))),
            Err(error) => Err(StartError::Thread { source: std::io::Error::other(error) }),
        }
    }

    pub fn threads(&self) -> usize {
        1 + self.0.as_ref().map_or(0, |it| it.current_num_threads())
    }

    /// Runs all jobs, in parallel if their costs justify it. The caller runs the most expensive one.
    pub fn run<T: Send>(&self, jobs: &mut [T], cost: impl Fn(&T) -> usize, work: impl Fn(&mut T) + Sync) {
        jobs.sort_unstable_by_key(&cost);
        match (&self.0, jobs) {
            (Some(pool), [others @ .., own]) if others.iter().map(cost).sum::<usize>() >= WORTH_SHARING => {
                pool.in_place_scope(|scope| {
                    others.iter_mut().for_each(|job| scope.spawn(|_| work(job)));
                    work(own);
                });
            }
            (_, jobs) => jobs.iter_mut().for_each(work),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_two_large_jobs_involve_a_worker() {
        let workers = Workers::start(2).unwrap();
        for (costs, shared) in [([1, 1], false), ([9 * WORTH_SHARING, 1], false), ([WORTH_SHARING; 2], true)] {
            let mut jobs = costs.map(|it| (it, None));
            workers.run(&mut jobs, |it| it.0, |it| it.1 = Some(std::thread::current().id()));
            assert_eq!(jobs[0].1.unwrap() != jobs[1].1.unwrap(), shared, "{costs:?}");
        }
    }
}
