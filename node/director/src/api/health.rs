//! grpc.health.v1: `""` reports whether this director reaches a quorum, and `twinrail.carrying` whether it may serve
//! adapters. A partitioned director is NOT_SERVING in both once its lease expires.

use std::time::Duration;

use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;
use twinrail_common::clock;
use twinrail_proto::domain::api_address::HEALTH_WEB;

use crate::api::HEALTH_CARRYING;
use crate::cluster::core::SharedCore;

const LOOK_EVERY: Duration = Duration::from_millis(50);

pub(crate) async fn report_health(core: SharedCore, reporter: HealthReporter) {
    let mut said = None;
    let mut every = clock::every(LOOK_EVERY);
    loop {
        every.tick().await;
        let leased = core.control.lease_left().is_some();
        let in_grace = || core.control.read(|control| control.has_server_leases());
        let now = (core.consensus.leader().is_some() && leased, (leased || in_grace()) && core.frames.is_serving());
        if said == Some(now) {
            continue;
        }
        if said.is_none_or(|(_, carried)| carried != now.1) {
            tracing::info!(
                carrying = now.1,
                "the lease {}",
                if now.1 { "is valid" } else { "has expired or is not granted yet" }
            );
        }
        said = Some(now);
        reporter.set_service_status("", status(now.0)).await;
        reporter.set_service_status(HEALTH_WEB, status(now.0)).await;
        reporter.set_service_status(HEALTH_CARRYING, status(now.1)).await;
    }
}

fn status(serving: bool) -> ServingStatus {
    match serving {
        true => ServingStatus::Serving,
        false => ServingStatus::NotServing,
    }
}
