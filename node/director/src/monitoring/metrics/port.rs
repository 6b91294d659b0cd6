//! The optional port for metrics, which has neither TLS nor tokens.

use std::net::SocketAddr;

use axum::Router;
use axum::extract::{ConnectInfo, Request};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodRouter;
use http::StatusCode;
use tokio::net::TcpListener;
use twinrail_common::config::Mode;

use super::PATH;

const ONLY_LOCAL: &str = "in a secure cluster, this port answers only on a loopback address; scrape /metrics on the API's \
                          port, with https and a viewer's token\n";

/// Serves until the listener fails.
pub async fn serve(listener: TcpListener, metrics: MethodRouter, mode: Mode) {
    let metrics = if mode == Mode::Secure { metrics.layer(from_fn(only_local)) } else { metrics };
    let service = Router::new().route(PATH, metrics).into_make_service_with_connect_info::<SocketAddr>();
    if let Err(error) = axum::serve(listener, service).await {
        tracing::error!(%error, "the metrics server failed");
    }
}

async fn only_local(ConnectInfo(client): ConnectInfo<SocketAddr>, request: Request, next: Next) -> Response {
    match client.ip().to_canonical().is_loopback() {
        true => next.run(request).await,
        false => (StatusCode::FORBIDDEN, ONLY_LOCAL).into_response(),
    }
}
