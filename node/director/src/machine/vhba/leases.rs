//! The leases of one vHBA thread: the director's quorum lease, and the server lease of each vHBA.

use std::collections::BTreeMap;

use twinrail_datapath::{Deadlines, Grant, Lease, Nanos};
use twinrail_proto::domain::{AdapterId, Epoch};

use super::table::HomedVhba;

#[derive(Default)]
pub struct Leases {
    /// It lasts as long as any lease does.
    pub any: Lease,
    of_servers: BTreeMap<AdapterId, Epoch>,
    ends: Deadlines<AdapterId>,
}

impl Leases {
    pub fn extend_server_lease(&mut self, adapter: AdapterId, epoch: Epoch, grant: Grant) {
        self.any.extend_for_some(grant);
        self.of_servers.insert(adapter, epoch);
        self.ends.set(adapter, Some(grant.until));
    }

    /// Removes the server leases that have ended, and returns their vHBAs.
    pub fn expire(&mut self, now: Nanos) -> Vec<AdapterId> {
        let ended: Vec<AdapterId> = self.ends.due(now).collect();
        for adapter in &ended {
            self.of_servers.remove(adapter);
            self.ends.set(*adapter, None);
        }
        ended
    }

    pub fn has_quorum_lease(&self, now: Nanos) -> bool {
        now < self.any.quorum_until()
    }

    /// Whether the vHBA has a lease. Call [`Self::expire`] first.
    pub fn covers(&self, adapter: AdapterId, vhba: &HomedVhba, now: Nanos) -> bool {
        self.has_quorum_lease(now) && !vhba.is_stand_in || self.of_servers.get(&adapter) == Some(&vhba.epoch)
    }

    /// When the next lease ends.
    pub fn next_deadline(&self, now: Nanos) -> Option<Nanos> {
        Some(self.any.quorum_until()).filter(|end| *end > now).into_iter().chain(self.ends.first()).min()
    }
}
