//! The public API: gRPC services of package `twinrail.v1`, reflection, and `grpc.health.v1`.
//!
//! ```text
//!   request ──▶ json           JSON over HTTP becomes gRPC
//!               gate           who may call, by the table in `permissions`
//!                  │
//!                  ▼
//!               service/*      one file a service: names the fields of its messages, nothing more
//!                  │
//!                  ▼
//!               resource       list, get, create, update, delete, once for all kinds
//!               call           who calls, until when, with which request id ──▶ director::Cluster
//!               page           page tokens
//!               adapter        the same for vNICs and vHBAs, which live below a profile
//!               device         how adapters' devices are on their servers, as the agents say
//!               machine        servers' states and paths, and the problems of machines
//!               spares         the coverage by spare servers, and what a loss would do
//!               evacuation     moves of all profiles of a server, and back
//!               update         updates of a part of what is there
//!               targets        what the portals of arrays show
//!               volumes        the managed volumes, as the cluster and the arrays have them
//!               driver_test    the test of a SAN's driver
//!               input          adapters and profiles as clients give them ──▶ specs
//!               batch          many changes in one commit
//!               overview       the cluster as a whole
//!               event          changes for watchers
//!                  │
//!                  ▼
//!               status         the only place where an error becomes a tonic::Status
//! ```
//!
//! * A handler parses, calls one function, and maps the error; it decides nothing.
//! * Any director serves any call; [`Cluster`] finds the leader and waits for elections.
//! * A call ends with our response shortly before the caller's deadline, not with a bare timeout.

mod adapter;
mod approval;
mod audit_text;
mod bandwidth;
mod batch;
mod ca_rotation;
mod call;
mod defaults;
mod device;
mod driver_test;
mod evacuation;
mod event;
mod gate;
mod grace;
pub mod health;
mod host_names;
mod input;
mod json;
mod logs;
mod machine;
mod overview;
mod page;
mod permissions;
mod pool;
mod resource;
pub mod roll;
mod service;
mod spares;
mod status;
mod targets;
mod update;
mod volumes;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use axum::middleware::from_fn;
use axum::routing::{MethodRouter, get};
use http::StatusCode;
use tonic::service::Routes;
use tonic_health::server::{HealthReporter, health_reporter};
use twinrail_proto::grpc::{FILE_DESCRIPTOR_SET, v1};

use crate::cluster::calls::cluster::Cluster;

/// The name under which `grpc.health.v1` says whether this director may carry adapters (its lease lives). The empty name
/// says whether the API answers.
pub const HEALTH_CARRYING: &str = "twinrail.carrying";

/// The public services on one handle of the cluster.
#[derive(Clone)]
struct Api {
    cluster: Cluster,
    /// The revision of the newest change that was made through this director.
    last_change: Arc<AtomicU64>,
    turns: Arc<update::Turns>,
}

/// Everything that the public port serves, and the handle by which the director tells its health.
pub fn router(cluster: Cluster, metrics: MethodRouter) -> (Routes, HealthReporter) {
    let (api, gate) = (
        Api { cluster: cluster.clone(), last_change: Arc::default(), turns: Arc::default() },
        axum::middleware::from_fn_with_state(cluster.clone(), gate::gate),
    );
    let (reporter, health) = health_reporter();
    let mut routes = Routes::builder();
    routes
        .add_service(v1::cluster_service_server::ClusterServiceServer::new(api.clone()))
        .add_service(
            v1::configuration_service_server::ConfigurationServiceServer::new(api.clone())
                .max_decoding_message_size(twinrail_proto::grpc::MAX_CONFIGURATION),
        )
        .add_service(v1::director_service_server::DirectorServiceServer::new(api.clone()))
        .add_service(v1::server_service_server::ServerServiceServer::new(api.clone()))
        .add_service(v1::lan_service_server::LanServiceServer::new(api.clone()))
        .add_service(v1::san_service_server::SanServiceServer::new(api.clone()))
        .add_service(v1::pool_service_server::PoolServiceServer::new(api.clone()))
        .add_service(v1::access_list_service_server::AccessListServiceServer::new(api.clone()))
        .add_service(v1::qos_policy_service_server::QosPolicyServiceServer::new(api.clone()))
        .add_service(v1::template_service_server::TemplateServiceServer::new(api.clone()))
        .add_service(v1::profile_service_server::ProfileServiceServer::new(api.clone()))
        .add_service(v1::vnic_service_server::VnicServiceServer::new(api.clone()))
        .add_service(v1::vhba_service_server::VhbaServiceServer::new(api.clone()))
        .add_service(v1::volume_service_server::VolumeServiceServer::new(api.clone()))
        .add_service(v1::failover_service_server::FailoverServiceServer::new(api.clone()))
        .add_service(v1::traffic_service_server::TrafficServiceServer::new(api.clone()))
        .add_service(v1::problem_service_server::ProblemServiceServer::new(api.clone()))
        .add_service(v1::task_service_server::TaskServiceServer::new(api.clone()))
        .add_service(v1::user_service_server::UserServiceServer::new(api.clone()))
        .add_service(v1::token_service_server::TokenServiceServer::new(api.clone()))
        .add_service(v1::event_service_server::EventServiceServer::new(api))
        .add_service(health);
    add_reflection(&mut routes);
    let methods = routes.routes().into_axum_router();
    let metrics = metrics.route_layer(gate.clone()).route_layer(from_fn(json::convert_errors));
    // The layers do not apply to the routes that follow them.
    let router = methods
        .layer(from_fn(json::transcode))
        .layer(gate)
        .layer(from_fn(json::accept))
        .route(crate::monitoring::metrics::PATH, metrics)
        .route("/openapi.json", get(json::openapi))
        .route("/healthz", get("ok\n"))
        .route("/readyz", get(move || std::future::ready(readiness(&cluster))));
    (router.into(), reporter)
}

fn readiness(cluster: &Cluster) -> (StatusCode, &'static str) {
    let core = cluster.core();
    match core.consensus.leader().is_some() && core.control.lease_left().is_some() {
        true => (StatusCode::OK, "ok\n"),
        false => (StatusCode::SERVICE_UNAVAILABLE, "this director has no quorum\n"),
    }
}

/// Both versions of the protocol: grpcurl asks for v1 first, older tools know only v1alpha.
fn add_reflection(routes: &mut tonic::service::RoutesBuilder) {
    let descriptors = || {
        tonic_reflection::server::Builder::configure()
            .register_encoded_file_descriptor_set(FILE_DESCRIPTOR_SET)
            .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
            // google.rpc: without it clients show the details of our errors as bytes.
            .register_encoded_file_descriptor_set(tonic_types::pb::FILE_DESCRIPTOR_SET)
    };
    let ours = "the descriptors were made by our own build";
    routes.add_service(descriptors().build_v1().expect(ours));
    routes.add_service(descriptors().build_v1alpha().expect(ours));
}
