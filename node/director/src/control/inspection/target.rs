//! Whether a server that an operator has chosen can take a profile. The planner of spares decides, with what the server's
//! agent finds at this moment: a script defines an application and moves its profile within milliseconds.

use tokio::time::Instant;
use twinrail_control::refusal;
use twinrail_proto::domain::{Name, Profile, ResourceKind};
use twinrail_proto::grpc::convert::{resource_name, write_move_problem};
use twinrail_proto::grpc::internal::v1::Inspection;
use twinrail_proto::grpc::internal::v1::inspect_server_response::Contact;
use twinrail_proto::grpc::v1::{Disruption, Reason};
use twinrail_status::observed::printable;

use super::inspect::inspect_until;
use crate::cluster::calls::cluster::Cluster;
use crate::reports::agents::read_defined;

pub(super) async fn assess_target(
    cluster: &Cluster,
    profile: &Profile,
    server: &Name,
    deadline: Instant,
) -> Option<Disruption> {
    let service = profile.application.service.as_ref().map(Name::to_string).unwrap_or_default();
    let answer =
        inspect_until(cluster, server, Inspection { offer_for: Some(service), ..Inspection::default() }, deadline)
            .await;
    let agents = &cluster.core().reports.agents;
    let blocker = |reason: Reason, text: String| {
        let resource = resource_name(ResourceKind::Server, server);
        Some(Disruption { resource, reason: reason.into(), text: printable(&text), blocking: true })
    };
    if answer.contact() != Contact::Inspected {
        let text = format!("the target, server {server}, is offline or its agent is not attached");
        return blocker(Reason::ServerOffline, text);
    }
    if agents.is_leaving(server) {
        return blocker(Reason::ShuttingDown, format!("the target, server {server}, is shutting down"));
    }
    // An agent of 0.5 only reports periodically.
    let mut offer = agents.offer(server).or(answer.offer.is_some().then(Default::default))?;
    if let Some(found) = answer.offer {
        offer.applications = read_defined(&found.applications);
        offer.own_devices = found.own_devices.iter().filter_map(|name| name.parse().ok()).collect();
        offer.lacks_ipv6 = found.lacks_ipv6;
    }
    let problem = write_move_problem(&refusal(&cluster.local_state(), offer, profile, server)?);
    blocker(problem.reason(), problem.text)
}

/// A deployment stops nothing, and the operator may be about to prepare the server, so this is only a warning.
pub(super) async fn check_deployment(cluster: &Cluster, profile: &Profile, deadline: Instant) -> Option<Disruption> {
    let server = &profile.binding.as_ref()?.server;
    // The last report spares most deployments the question.
    let offer = cluster.core().reports.agents.offer(server)?;
    refusal(&cluster.local_state(), offer, profile, server)?;
    let found = assess_target(cluster, profile, server, deadline)
        .await
        .filter(|found| found.reason() != Reason::ServerOffline)?;
    Some(Disruption {
        text: format!("profile {} cannot start yet: {}", profile.name, found.text),
        blocking: false,
        ..found
    })
}
