//! A second runtime, for the work that grows with the cluster: the agents' streams, the API, and monitoring.
//!
//! Tasks of one runtime wait for each other in its queues. After a power cut, Raft's heartbeats and the lease renewals
//! would wait there behind the TLS handshakes of all servers. The kernel instead shares the CPUs between the runtimes.

use std::io;
use std::time::Duration;

use tokio::runtime::{Builder, Handle, Runtime};
use twinrail_datapath::Priority;

/// A blocking call that takes longer is abandoned.
const STOPS_WITHIN: Duration = Duration::from_secs(2);

pub(crate) struct Bulk {
    /// Taken when it is dropped.
    runtime: Option<Runtime>,
    pub handle: Handle,
}

impl Bulk {
    pub fn start() -> io::Result<Self> {
        let lower = || _ = Priority::Deciding.take();
        let runtime = Builder::new_multi_thread().thread_name("bulk").on_thread_start(lower).enable_all().build()?;
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }
}

/// Waits until the tasks are dropped. They refer to the datapath, which removes its devices when the last one has gone.
impl Drop for Bulk {
    fn drop(&mut self) {
        let Some(runtime) = self.runtime.take() else { return };
        // tokio refuses to wait on a thread of the main runtime.
        _ = std::thread::spawn(|| runtime.shutdown_timeout(STOPS_WITHIN)).join();
    }
}
