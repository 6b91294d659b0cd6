//! The status that a director offers to the other directors.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use twinrail_common::clock;
use twinrail_proto::grpc::internal::v1::Payload;
use twinrail_proto::grpc::internal::v1::monitor_service_server::MonitorService;
use twinrail_proto::grpc::v1::{ListDirectorPortsRequest, ListDirectorPortsResponse};

use super::reports::{Answer, Question, answer};
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::SharedCore;
use crate::control::inspection::own_ports;
use crate::raft::{decode, encode};
use crate::reports::problems::{Current, STARTING};
use crate::serving::traffic::history;

pub struct MonitorEndpoint {
    pub core: SharedCore,
}

#[tonic::async_trait]
impl MonitorService for MonitorEndpoint {
    async fn observe(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        let Question { servers, version, snapshot } = decode("a request for observations", request.get_ref())?;
        let leader = self.core.consensus.leader();
        let mut no_quorum = None;
        {
            let mut current = self.core.reports.monitor.current.lock();
            let snapshot = snapshot.map_or_else(|| current.snapshot.clone(), Arc::new);
            if version == Some(snapshot.version) && snapshot.computed_by == leader {
                // Such a loss is only the end of the outage that the leader has recorded from `quorum_before_start`.
                let has_waited_since_start = self.core.reports.monitor.quorum_before_start.lock().take().is_some();
                let is_news = current.received.is_none() && !has_waited_since_start;
                no_quorum = current.snapshot.problems.no_quorum().filter(|_| is_news).cloned();
                // A leader that has just started learns of the outage from this answer, and sends its list again.
                let is_uninformed = snapshot.incomplete == STARTING && snapshot.problems.no_quorum().is_none();
                if no_quorum.is_none() || !is_uninformed {
                    *current = Current { snapshot, received: Some(clock::now()), profile_states: None };
                }
            }
        }
        let answer = Answer { no_quorum, ..answer(&Cluster::new(self.core.clone()), &servers) };
        Ok(Response::new(encode("observations", &answer)?))
    }

    async fn read_history(&self, request: Request<Payload>) -> Result<Response<Payload>, Status> {
        history::read_own(&self.core, request.get_ref()).await.map(Response::new)
    }

    async fn list_ports(
        &self,
        _: Request<ListDirectorPortsRequest>,
    ) -> Result<Response<ListDirectorPortsResponse>, Status> {
        Ok(Response::new(own_ports(&self.core).await))
    }
}
