//! Questions about servers, ports and counters, answered by this director or by the one that can see them.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};
use twinrail_common::clock;
use twinrail_common::link::LONGEST_RETRY;
use twinrail_common::process::reboot;
use twinrail_control::moves::HEARS_ALL_WITHIN;
use twinrail_control::moves::silence::LastSigns;
use twinrail_datapath::Cause;
use twinrail_failover::Moment;
use twinrail_proto::domain::{AdapterId, Name, RollMachine, UplinkState};
use twinrail_proto::grpc::internal::v1::home_service_client::HomeServiceClient;
use twinrail_proto::grpc::internal::v1::inspect_server_response::Contact;
use twinrail_proto::grpc::internal::v1::inspection_service_client::InspectionServiceClient;
use twinrail_proto::grpc::internal::v1::inspection_service_server::InspectionService;
use twinrail_proto::grpc::internal::v1::{
    CountDropsRequest, CountDropsResponse, InspectPortRequest, InspectPortResponse, InspectServerRequest,
    InspectServerResponse, Inspection, InspectionResult, RebootStatus, RebootStep,
};
use twinrail_proto::grpc::v1::RestrictedFrames;
use twinrail_status::observed::printable;

use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::{Core, SharedCore};
use crate::serving::filters::Filters;

/// A server that has not been heard for this long counts as silent. An agent restarts in a fraction of it.
const SILENT_AFTER: Duration = Duration::from_secs(3);
// An agent must get two attempts to attach before its server counts as silent.
const _: () = assert!(HEARS_ALL_WITHIN.as_millis() >= 2 * LONGEST_RETRY.as_millis());
/// Longer than an agent takes for the slowest inspection.
const AGENT_TIMEOUT: Duration = Duration::from_secs(4);
/// For a busy director to answer from what it has in memory. A call to a dead one ends with its paths.
pub(super) const DIRECTOR_TIMEOUT: Duration = Duration::from_secs(2);
const CHECK_SILENCE_EVERY: Duration = Duration::from_millis(100);

/// Asks the server's agent, through another director if it is not attached to this one. The answer has the
/// newest signs of all directors that were asked.
pub(crate) async fn inspect_server(cluster: &Cluster, server: &Name, inspection: Inspection) -> InspectServerResponse {
    let core = cluster.core();
    let mut best = inspect_here(core, server, inspection.clone()).await;
    let mut signs = signs_in(&best);
    let others: Vec<Name> = core.state.read().directors().keys().filter(|it| **it != core.own).cloned().collect();
    let request = InspectServerRequest { server: server.to_string(), inspection: Some(inspection) };
    for director in others {
        if best.contact() > Contact::Recent {
            break;
        }
        let call = |mut client: Client, request| async move { client.inspect_server(request).await };
        let answer = ask_director(cluster, &director, AGENT_TIMEOUT + DIRECTOR_TIMEOUT, &request, call).await;
        signs = answer.iter().map(signs_in).fold(signs, LastSigns::merge);
        best = answer.filter(|it| it.contact() > best.contact()).unwrap_or(best);
    }
    InspectServerResponse { silent_ms: signs.heard.map(age_ms), shut_down_ms: signs.shut_down.map(age_ms), ..best }
}

/// The same, with a deadline after which the agent counts as not answering.
pub(super) async fn inspect_until(
    cluster: &Cluster,
    server: &Name,
    inspection: Inspection,
    deadline: Instant,
) -> InspectServerResponse {
    let late = InspectServerResponse { contact: Contact::NoAnswer.into(), ..Default::default() };
    timeout_at(deadline, inspect_server(cluster, server, inspection)).await.unwrap_or(late)
}

/// Has a machine perform a step of its reboot. If it has both roles, its agent does that.
pub(crate) async fn reboot_step(
    cluster: &Cluster,
    machine: &RollMachine,
    step: RebootStep,
) -> Result<RebootStatus, String> {
    let core = cluster.core();
    let status = match machine {
        RollMachine::Server { server, .. } => {
            let answer =
                inspect_server(cluster, server, Inspection { reboot: Some(step), ..Inspection::default() }).await;
            let has_answered = answer.contact() == Contact::Inspected;
            answer.reboot.ok_or(if has_answered {
                "its agent is older than 0.6"
            } else {
                "its agent does not answer"
            })?
        }
        RollMachine::Director(director) if *director == core.own => reboot::perform(step).await,
        RollMachine::Director(director) => {
            let call = |channel| {
                let request = core.identity.request(step.clone());
                async move { HomeServiceClient::new(channel).reboot(request).await }
            };
            core.links.call(director, AGENT_TIMEOUT, call).await.map_err(|_| "it does not answer")?.into_inner()
        }
    };
    if status.error.is_empty() { Ok(status) } else { Err(printable(&status.error)) }
}

/// The state of a network device on a director. None: it cannot be determined.
pub(super) async fn inspect_port(cluster: &Cluster, director: &Name, device: &str) -> Option<UplinkState> {
    if director == cluster.own() {
        return cluster.core().frames.port_state(device);
    }
    let call = |mut client: Client, request| async move { client.inspect_port(request).await };
    let answer =
        ask_director(cluster, director, DIRECTOR_TIMEOUT, &InspectPortRequest { device: device.to_owned() }, call)
            .await;
    UplinkState::parse(&answer?.state)
}

/// The frames of a vNIC that its home has dropped or matched with a rule. None: the home does not answer.
pub(crate) async fn count_drops(cluster: &Cluster, adapter: AdapterId, home: &Name) -> Option<CountDropsResponse> {
    if home == cluster.own() {
        return Some(own_drops(cluster.core(), adapter));
    }
    let call = |mut client: Client, request| async move { client.count_drops(request).await };
    ask_director(cluster, home, DIRECTOR_TIMEOUT, &CountDropsRequest { adapter: adapter.0 }, call).await
}

/// None: the director is unreachable, or of a release without this service.
async fn ask_director<M: Clone, A, F: Future<Output = Result<Response<A>, Status>>>(
    cluster: &Cluster,
    director: &Name,
    timeout: Duration,
    message: &M,
    call: impl Fn(Client, Request<M>) -> F,
) -> Option<A> {
    let core = cluster.core();
    let call = |channel| call(Client::new(channel), core.identity.request(message.clone()));
    core.links.call(director, timeout, call).await.ok().map(Response::into_inner)
}

type Client = InspectionServiceClient<Channel>;

fn age_ms(moment: Moment) -> u64 {
    clock::now().since(moment).as_millis() as u64
}

/// For an answer that has just arrived.
pub(super) fn signs_in(answer: &InspectServerResponse) -> LastSigns {
    let moment = |ms: u64| Moment::from_nanos(clock::now().as_nanos().saturating_sub(ms.saturating_mul(1_000_000)));
    // The order of two times before this machine's boot is lost, so such a shutdown does not count.
    let shut_down = answer.shut_down_ms.map(moment).filter(|moment| *moment > Moment::default());
    LastSigns { heard: answer.silent_ms.map(moment), shut_down }
}

async fn inspect_here(core: &Core, server: &Name, inspection: Inspection) -> InspectServerResponse {
    let falls_silent = async {
        while core.reports.hears(server) {
            sleep(CHECK_SILENCE_EVERY).await;
        }
    };
    let result = tokio::select! {
        biased;
        () = falls_silent => Err(Contact::Recent),
        result = timeout(AGENT_TIMEOUT, core.reports.agents.inspect(server, inspection)) => result.unwrap_or(Err(Contact::NoAnswer)),
    };
    let (contact, InspectionResult { findings, applications, log, reboot, offer, freeze, .. }) = match result {
        Ok(result) => (Contact::Inspected, result),
        Err(Contact::Recent) if is_silent(core, server) => (Contact::Silent, InspectionResult::default()),
        Err(contact) => (contact, InspectionResult::default()),
    };
    let silent_ms = core.reports.silence_of(server).map(|silence| silence.as_millis() as u64);
    let shut_down_ms = core.reports.agents.shut_down_at(server).map(age_ms);
    InspectServerResponse {
        contact: contact.into(),
        findings,
        applications,
        log,
        silent_ms,
        shut_down_ms,
        reboot,
        offer,
        freeze,
    }
}

fn is_silent(core: &Core, server: &Name) -> bool {
    let is_unclaimed = core.state.read().servers().get(server).is_none_or(|it| it.value.machine_id.is_none());
    let never_heard = || clock::now().since(core.started) >= HEARS_ALL_WITHIN;
    is_unclaimed || core.reports.silence_of(server).map_or_else(never_heard, |it| it >= SILENT_AFTER)
}

fn own_drops(core: &Core, adapter: AdapterId) -> CountDropsResponse {
    let drops = core.frames.counters().adapters.remove(&adapter).unwrap_or_default().drops;
    let count = |cause| drops.get(&cause).copied().unwrap_or(0);
    let restricted = RestrictedFrames {
        wrong_address: count(Cause::WrongAddress),
        router_message: count(Cause::RouterMessage),
        not_a_peer: count(Cause::NotAPeer),
        access_list: count(Cause::AccessList),
        unparsable: count(Cause::Unparsable),
    };
    let write = |(filter, matches)| Filters::new(&core.state.read()).write_matches(adapter, &filter, matches);
    CountDropsResponse {
        wrong_mac: count(Cause::WrongMac),
        wrong_vlan: count(Cause::WrongVlan),
        restricted: Some(restricted).filter(|frames| *frames != RestrictedFrames::default()),
        rule_matches: core.frames.rule_matches(adapter).map(write).unwrap_or_default(),
    }
}

pub struct InspectionEndpoint {
    pub core: SharedCore,
}

#[tonic::async_trait]
impl InspectionService for InspectionEndpoint {
    async fn inspect_server(
        &self,
        request: Request<InspectServerRequest>,
    ) -> Result<Response<InspectServerResponse>, Status> {
        let InspectServerRequest { server, inspection } = request.into_inner();
        let server = Name::new(server).map_err(|error| Status::invalid_argument(format!("server: {error}")))?;
        Ok(Response::new(inspect_here(&self.core, &server, inspection.unwrap_or_default()).await))
    }

    async fn inspect_port(
        &self,
        request: Request<InspectPortRequest>,
    ) -> Result<Response<InspectPortResponse>, Status> {
        let state = self.core.frames.port_state(&request.get_ref().device);
        Ok(Response::new(InspectPortResponse { state: state.map(|it| it.to_string()).unwrap_or_default() }))
    }

    async fn count_drops(&self, request: Request<CountDropsRequest>) -> Result<Response<CountDropsResponse>, Status> {
        Ok(Response::new(own_drops(&self.core, AdapterId(request.get_ref().adapter))))
    }
}
