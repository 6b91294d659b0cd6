//! Current rates.

use tonic::{Request, Response};
use twinrail_proto::grpc::v1;

use crate::api::Api;
use crate::api::call::{Head, Reply};

/// Three lists of this length fit on a screen.
const DEFAULT_LIMIT: u32 = 10;
/// As for the pages of lists.
const MAX_LIMIT: u32 = 1000;

#[tonic::async_trait]
impl v1::traffic_service_server::TrafficService for Api {
    async fn get_traffic(&self, request: Request<v1::GetTrafficRequest>) -> Reply<v1::Traffic> {
        let (head, v1::GetTrafficRequest { limit }) = Head::split(request);
        let limit = if limit == 0 { DEFAULT_LIMIT } else { limit.min(MAX_LIMIT) };
        let directors: Vec<_> = self.read(&head, true).await?.directors().keys().cloned().collect();
        Ok(Response::new(self.cluster.traffic(&directors, limit).await))
    }
}
