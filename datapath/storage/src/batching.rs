//! Batching under a deep queue. A thread with a high priority interrupts whoever sends it a command or a response, so
//! on a busy processor it handles them one at a time. While a queue is deep, the thread yields before it waits, and
//! does not interrupt others when it wakes (SCHED_BATCH). It then finds several. On an idle processor neither delays it.
//! A real-time thread keeps its policy, and yields only to the other real-time threads.

use twinrail_datapath::Nanos;
use twinrail_datapath_sys::set_batching;

/// This number of commands of one vHBA is a deep queue.
const DEEP: usize = 4;
/// The same for a thread that yields to a server's applications, which may keep the CPU for a whole time slice.
const DEEP_BESIDE_APPLICATIONS: usize = 16;
/// A deep queue runs empty now and then.
const DEEP_FOR: Nanos = 10_000_000;

/// Of one thread, which makes all calls itself.
#[derive(Debug, Default)]
pub struct Batching {
    yields_to_applications: bool,
    until: Nanos,
    is_on: bool,
}

impl Batching {
    pub fn on_server(is_realtime: bool) -> Self {
        Self { yields_to_applications: !is_realtime, ..Self::default() }
    }

    /// `depth`: the commands in flight of the busiest vHBA, or of the thread's client.
    pub fn before_wait(&mut self, depth: usize, now: Nanos) {
        let deep = if self.yields_to_applications { DEEP_BESIDE_APPLICATIONS } else { DEEP };
        if depth >= deep {
            self.until = now + DEEP_FOR;
        }
        let is_wanted = now < self.until;
        if std::mem::replace(&mut self.is_on, is_wanted) != is_wanted
            && let Err(error) = set_batching(is_wanted)
        {
            tracing::debug!(%error, "cannot change a thread's scheduling policy");
        }
        if is_wanted {
            std::thread::yield_now();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The 41st field of `stat` (proc(5)): 0 is the usual policy, 3 is SCHED_BATCH.
    fn policy() -> String {
        let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
        stat.rsplit(") ").next().unwrap().split(' ').nth(38).unwrap().to_owned()
    }

    #[test]
    fn a_thread_batches_while_its_queue_is_deep() {
        for (mut batching, deep) in [(Batching::default(), 4), (Batching::on_server(false), 16)] {
            let policies = [(deep - 1, 0), (deep, 1), (0, DEEP_FOR), (1, DEEP_FOR + 1)].map(|(depth, now)| {
                batching.before_wait(depth, now);
                policy()
            });
            assert_eq!(policies, ["0", "3", "3", "0"]);
        }
    }
}
