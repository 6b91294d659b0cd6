//! The cluster's timing at this director: the first leader stores it, and the datapath follows it.

use std::time::Duration;

use twinrail_common::config::tempo;
use twinrail_proto::domain::Timing;
use twinrail_raft_store::state::Operation;

use crate::cluster::core::{Core, SharedCore};

/// How often a leader checks whether the cluster has a timing.
const LOOK_EVERY: Duration = Duration::from_secs(1);

impl Core {
    /// The reason why this machine's configuration is not followed.
    pub fn overruled_timing(&self) -> Option<String> {
        self.config.timing.overruled_by(&self.state.read().timing()?)
    }

    pub fn use_timing(&self, own: Timing, of_others: Timing) {
        self.frames.set_tempo(tempo(&own, &of_others));
        self.vhbas.shared.set_longest_pause(own.longest_pause());
        self.vhbas.set_others_lease(of_others.lease());
    }
}

/// Stores this director's timing whenever it leads a cluster that has no timing yet.
pub(crate) async fn store_timing(core: SharedCore) {
    if let Some(problem) = core.overruled_timing() {
        tracing::warn!("{problem}");
    }
    loop {
        if core.leads() && core.founded() && core.state.read().timing().is_none() {
            let timing = core.config.timing.values();
            core.propose_when_all_can_read(Operation::SetTiming {
                timing,
                if_unset: true,
                before: None,
                server_lost_after_ms: None,
                quorum_grace: None,
            })
            .await;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}
