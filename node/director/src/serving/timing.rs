//! The cluster's timing at this director: the first leader stores it, and the datapath follows it.

use std::sync::Arc;
use std::time::Duration;

use twinrail_common::config::tempo;
use twinrail_proto::domain::Timing;
use twinrail_raft_store::state::Operation;

use crate::cluster::core::Core;
use crate::raft::consensus::Consensus;

/// How often a leader checks whether the cluster has a timing.
const LOOK_EVERY: Duration = Duration::from_secs(1);

pub fn use_timing(core: &Core, own: Timing, of_others: Timing) {
    core.frames.set_tempo(tempo(&own, &of_others));
    core.vhbas.shared.set_longest_pause(own.longest_pause());
    core.vhbas.set_others_lease(of_others.lease());
}

/// Stores this director's timing whenever it leads a cluster that has no timing yet.
pub(crate) async fn store_timing(consensus: Arc<Consensus>, timing: Timing) {
    loop {
        if consensus.leads() && consensus.founded() && consensus.state.read().timing().is_none() {
            consensus
                .propose_when_all_can_read(Operation::SetTiming {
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
