//! The calls for leases between directors. The control core decides when to request one and whether to grant it.

use twinrail_control::{Event, Refusal, Renewal};
use twinrail_proto::grpc::internal::v1::{RenewLeaseRequest, RenewLeaseResponse};

use super::convert;
use crate::cluster::core::{Core, SharedCore};
use crate::raft::calls::NotLeader;
use crate::raft::{lacks, newest_change};

/// One attempt to renew this director's lease. Each is a task of its own, so one that hangs delays no other.
pub(crate) async fn renew(core: SharedCore, renewal: Box<Renewal>) {
    let request = convert::write_request(&renewal, core.own_id, newest_change(&core.state));
    let granted = if renewal.leader == core.own {
        tokio::time::timeout(renewal.within, core.grant_lease(request)).await.ok().and_then(Result::ok)
    } else {
        core.ask_lease(&renewal.leader, &request, renewal.within).await
    };
    // A diverged store may assign this director adapters that another director serves.
    if let Some(granted) = granted.filter(|it| !lacks(&core.state, it.newest)) {
        core.control.send(Event::LeaseGranted(renewal, convert::read_grant(granted))).await;
    }
}

impl Core {
    /// The leader's side. A quorum confirms first that this director still leads.
    pub(crate) async fn grant_lease(&self, wire: RenewLeaseRequest) -> Result<RenewLeaseResponse, NotLeader> {
        let ticket = self.control.ticket();
        let commit =
            if wire.may_wait { self.consensus.next_read_index().await? } else { self.consensus.read_index().await? };
        let director = self.members.name_of(wire.director_id).ok_or(NotLeader)?;
        if lacks(&self.state, wire.newest) {
            return Err(NotLeader);
        }
        let request = convert::read_request(director.clone(), &wire);
        if director != self.own {
            self.reports.claims.hear(&request.cut_off);
        }
        let answer = self.control.request_lease(Event::LeaseRequested { ticket, request, commit }).await;
        if answer == Err(Refusal::Release) {
            tracing::warn!(%director, "lease denied: the director has not applied a profile release");
        }
        let grant = answer.map_err(|_| NotLeader)?;
        for operation in wire.reports.into_iter().filter_map(|it| convert::complete_receipt(&director, it)) {
            if let Err(error) = self.consensus.propose(self.consensus.own_command(operation)).await? {
                tracing::debug!(%error, %director, "cannot complete a failover receipt");
            }
        }
        Ok(convert::write_grant(grant, newest_change(&self.state)))
    }
}
