//! Tracks which datapath forwards each vNIC of this server, for the log and for the directors.

use std::collections::BTreeMap;

use twinrail_common::status::datapath::write_carried;
use twinrail_datapath::Carried;
use twinrail_proto::domain::AdapterId;
use twinrail_proto::grpc::v1;

#[derive(Default)]
pub struct Datapaths(BTreeMap<AdapterId, Carried>);

impl Datapaths {
    /// Logs each switch ahead of a commit, and each change of the datapath.
    pub fn update(&mut self, newest: BTreeMap<AdapterId, Carried>) {
        for (id, now) in &newest {
            let Some(before) = self.0.get(id) else { continue };
            if let Some(successor) = now.successor.as_ref().filter(|_| before.successor != now.successor) {
                tracing::info!(
                    adapter = id.0, %successor,
                    "adapter switched ahead of the commit to its successor"
                );
            }
            if before.datapath != now.datapath {
                tracing::info!(adapter = id.0, carrier = ?now.datapath, "adapter changed datapath");
            }
        }
        self.0 = newest;
    }

    pub fn of(&self, adapter: AdapterId) -> Option<v1::Carrier> {
        self.0.get(&adapter).cloned().map(write_carried)
    }
}
