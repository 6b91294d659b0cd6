//! The service that a home offers to other directors.

use std::time::Duration;

use tonic::{Request, Response, Status};
use twinrail_common::process::reboot;
use twinrail_datapath::monotonic_ns;
use twinrail_proto::domain::AdapterId;
use twinrail_proto::grpc::internal::v1::home_service_server::HomeService;
use twinrail_proto::grpc::internal::v1::{
    DuplicateLoginRequest, ReadTrafficRequest, RebootStatus, RebootStep, RescanRequest, RescanResponse, VhbaSession,
    VhbaSessionsRequest, VhbaSessionsResponse,
};
use twinrail_proto::grpc::v1::{RestartDirectorRequest, RestartDirectorResponse, TestDuplicateLoginResponse, Traffic};

use super::traffic::home::own_traffic;
use crate::cluster::core::SharedCore;
use crate::machine::vhba::{Facts, milliseconds, phase_times};

pub struct HomeEndpoint {
    pub core: SharedCore,
}

#[tonic::async_trait]
impl HomeService for HomeEndpoint {
    async fn vhba_sessions(
        &self,
        request: Request<VhbaSessionsRequest>,
    ) -> Result<Response<VhbaSessionsResponse>, Status> {
        let asked = request.into_inner().adapters.into_iter().map(AdapterId);
        let known = asked.filter_map(|it| Some(session(it, &self.core.vhbas.shared.facts_of(it)?)));
        Ok(Response::new(VhbaSessionsResponse { sessions: known.collect() }))
    }

    async fn read_traffic(&self, request: Request<ReadTrafficRequest>) -> Result<Response<Traffic>, Status> {
        Ok(Response::new(own_traffic(&self.core, request.into_inner())))
    }

    async fn restart(
        &self,
        request: Request<RestartDirectorRequest>,
    ) -> Result<Response<RestartDirectorResponse>, Status> {
        self.core.restart_own(request.into_inner()).await.map(Response::new)
    }

    async fn reboot(&self, request: Request<RebootStep>) -> Result<Response<RebootStatus>, Status> {
        Ok(Response::new(reboot::perform(request.into_inner()).await))
    }

    async fn rescan(&self, request: Request<RescanRequest>) -> Result<Response<RescanResponse>, Status> {
        let adapter = AdapterId(request.into_inner().adapter);
        if self.core.vhbas.shared.facts_of(adapter).is_none() {
            return Err(Status::not_found(format!("{} is not the home of adapter {adapter}", self.core.own)));
        }
        self.core.vhbas.shared.rescan(adapter);
        Ok(Response::new(RescanResponse {}))
    }

    async fn test_duplicate_login(
        &self,
        request: Request<DuplicateLoginRequest>,
    ) -> Result<Response<TestDuplicateLoginResponse>, Status> {
        let adapter = AdapterId(request.into_inner().adapter);
        let test = self.core.vhbas.duplicate_login_test(adapter, &self.core.state.read());
        let test = test.map_err(Status::failed_precondition)?;
        tracing::warn!(director = %self.core.own, %adapter, "testing a duplicate login, as a client has requested");
        let result = tokio::task::spawn_blocking(test).await.map_err(|error| Status::internal(error.to_string()))?;
        let login = result.map_err(|end| Status::failed_precondition(end.to_string()))?;
        Ok(Response::new(TestDuplicateLoginResponse { accepted: login.is_accepted, hba: login.initiator }))
    }
}

fn session(adapter: AdapterId, facts: &Facts) -> VhbaSession {
    let Facts {
        epoch,
        phase,
        phase_since,
        problem,
        warnings,
        luns,
        counters,
        logins,
        sessions_lost,
        held,
        in_flight: _,
        target,
        phases,
        admitted: _,
        server_connected,
    } = facts;
    VhbaSession {
        adapter: adapter.0,
        epoch: epoch.0,
        phase: (*phase).to_owned(),
        phase_ms: milliseconds(Duration::from_nanos(monotonic_ns().saturating_sub(*phase_since))),
        problem: problem.clone(),
        warnings: warnings.clone(),
        luns: luns.iter().filter_map(|it| it.number()).map(u32::from).collect(),
        commands: counters.commands,
        read_octets: counters.read_octets,
        written_octets: counters.written_octets,
        logins: *logins,
        sessions_lost: *sessions_lost,
        held: *held,
        target: target.clone(),
        phases: phase_times(phases),
        server_connected: *server_connected,
    }
}
