//! Asks the directors for their traffic.

use std::time::Duration;

use futures::future::join_all;
use twinrail_proto::domain::{AdapterId, Name, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::internal::v1::ReadTrafficRequest;
use twinrail_proto::grpc::internal::v1::home_service_client::HomeServiceClient;
use twinrail_proto::grpc::v1::{AdapterTraffic, MissingDirector, Traffic};

use super::home::own_traffic;
use super::ranking::merge;
use crate::cluster::calls::cluster::Cluster;

/// A director answers from memory, and a later answer would be out of date.
const TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn cluster_traffic(cluster: &Cluster, directors: &[Name], limit: u32) -> Traffic {
    let request = ReadTrafficRequest { limit, adapter: None };
    merge(join_all(directors.iter().map(|it| traffic_at(cluster, it, request))).await, limit as usize)
}

/// None: the home does not answer, or does not serve the adapter yet.
pub(crate) async fn traffic_of_adapter(cluster: &Cluster, adapter: AdapterId, home: &Name) -> Option<AdapterTraffic> {
    traffic_at(cluster, home, ReadTrafficRequest { limit: 1, adapter: Some(adapter.0) }).await.adapters.pop()
}

async fn traffic_at(cluster: &Cluster, director: &Name, request: ReadTrafficRequest) -> Traffic {
    let core = cluster.core();
    if *director == core.own {
        return own_traffic(core, request);
    }
    let call =
        |channel| async move { HomeServiceClient::new(channel).read_traffic(core.identity.request(request)).await };
    let problem = match core.links.call(director, TIMEOUT, call).await {
        Ok(answer) => return answer.into_inner(),
        Err(error) => error.to_string(),
    };
    let missing = MissingDirector { director: resource_name(ResourceKind::Director, director), problem };
    Traffic { missing_directors: vec![missing], ..Traffic::default() }
}
