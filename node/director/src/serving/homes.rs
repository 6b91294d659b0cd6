//! Requests from any director to the home of a vHBA.

use std::time::Duration;

use tonic::{Request, Response, Status};
use twinrail_common::link::{LinkError, broken_connection};
use twinrail_proto::domain::{AdapterId, Name};
use twinrail_proto::grpc::internal::v1::home_service_client::HomeServiceClient;
use twinrail_proto::grpc::internal::v1::home_service_server::HomeService;
use twinrail_proto::grpc::internal::v1::{DuplicateLoginRequest, RescanRequest, VhbaSession, VhbaSessionsRequest};
use twinrail_proto::grpc::v1::TestDuplicateLoginResponse;

use super::home_service::HomeEndpoint;
use crate::cluster::calls::cluster::Cluster;
use crate::raft::calls::CallError;

/// The timeout for a status query to a home, which answers from memory. Showing a vHBA waits for it.
const ASK: Duration = Duration::from_millis(500);
/// lpfc may take more than 30 s to delete a port.
const DUPLICATE_LOGIN: Duration = Duration::from_secs(55);

/// The session of a vHBA at its home; or why nothing is known of it.
pub(crate) async fn vhba_session(cluster: &Cluster, adapter: AdapterId, home: &Name) -> Result<VhbaSession, String> {
    let message = VhbaSessionsRequest { adapters: vec![adapter.0] };
    let answer = if *home == cluster.core().own {
        own_home(cluster).vhba_sessions(Request::new(message)).await.map_err(|it| it.to_string())
    } else {
        let answer = cluster.core().links.call(home, ASK, |channel| {
            let request = cluster.core().identity.request(message.clone());
            async move { HomeServiceClient::new(channel).vhba_sessions(request).await }
        });
        answer.await.map_err(|it| it.to_string())
    };
    let sessions = answer?.into_inner().sessions;
    sessions.into_iter().next().ok_or_else(|| format!("director {home} does not serve the vHBA yet"))
}

fn own_home(cluster: &Cluster) -> HomeEndpoint {
    HomeEndpoint { core: cluster.core().clone() }
}

/// Asks the home to rescan the SAN's LUNs.
pub(crate) async fn rescan_at_home(cluster: &Cluster, adapter: AdapterId, home: &Name) -> Result<(), CallError> {
    let message = RescanRequest { adapter: adapter.0 };
    if *home == cluster.core().own {
        let answer = own_home(cluster).rescan(Request::new(message)).await;
        return answer.map(drop).map_err(|status| refusal(&status));
    }
    let answer = cluster.core().links.call(home, ASK, |channel| {
        let request = cluster.core().identity.request(message);
        async move { HomeServiceClient::new(channel).rescan(request).await }
    });
    answer.await.map(drop).map_err(|error| call_error(home, error))
}

/// Asks a director to log in with the identity of a vHBA that another director serves.
pub(crate) async fn try_duplicate_login(
    cluster: &Cluster,
    adapter: AdapterId,
    director: &Name,
) -> Result<TestDuplicateLoginResponse, CallError> {
    let message = DuplicateLoginRequest { adapter: adapter.0 };
    if *director == cluster.core().own {
        let answer = own_home(cluster).test_duplicate_login(Request::new(message)).await;
        return answer.map(Response::into_inner).map_err(|status| refusal(&status));
    }
    let answer = cluster.core().links.call(director, DUPLICATE_LOGIN, |channel| {
        let request = cluster.core().identity.request(message);
        async move { HomeServiceClient::new(channel).test_duplicate_login(request).await }
    });
    answer.await.map(Response::into_inner).map_err(|error| call_error(director, error))
}

fn refusal(status: &Status) -> CallError {
    CallError::InvalidTarget(status.message().to_owned())
}

fn call_error(director: &Name, error: LinkError) -> CallError {
    match error {
        LinkError::Refused { status, .. } if !broken_connection(&status) => refusal(&status),
        error => CallError::HomeSilent { home: director.clone(), problem: error.to_string() },
    }
}
