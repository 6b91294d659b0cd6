//! A client that watches. When its stream breaks, it resumes at any director.

use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::SmallRng;
use tonic::{Code, Request, Status};
use twinrail_proto::grpc::v1::event_service_client::EventServiceClient;
use twinrail_proto::grpc::v1::qos_policy_service_client::QosPolicyServiceClient;
use twinrail_proto::grpc::v1::watch_response::Content;
use twinrail_proto::grpc::v1::{ListQosPoliciesRequest, WatchRequest};

use super::{CALL_WITHIN, Common, REST_AFTER_ERROR};
use crate::bugs::Bug;
use crate::invariants;
use crate::wire::api_of;

/// There is always something to tell: a stream that is silent for so long is a connection that was cut.
const SILENCE: Duration = Duration::from_secs(2);

/// Watches until it is told to stop.
pub(crate) async fn run(common: Common) {
    let mut random = SmallRng::seed_from_u64(common.seed ^ 0x3a7c);
    let mut after = None;
    while !common.stopping() {
        let director = common.any_director(&mut random);
        let begun = match after {
            Some(after) => Some(after),
            None => begin(&common, director).await,
        };
        if let Some(mut reached) = begun {
            let ended = follow(&common, director, &mut reached).await;
            common.record.note(|| format!("the watch at d{director} ended after {reached}: {ended:?}"));
            let forgotten = ended.is_err_and(|status| status.code() == Code::OutOfRange);
            let skip = u64::from(common.bug == Some(Bug::WatchSkips));
            after = (!forgotten).then_some(reached + skip);
        }
        tokio::time::sleep(REST_AFTER_ERROR).await;
    }
    common.words.lock().ended += 1;
}

/// Lists, to watch from there.
async fn begin(common: &Common, director: u8) -> Option<u64> {
    let mut request = Request::new(ListQosPoliciesRequest::default());
    request.set_timeout(CALL_WITHIN);
    let listed = QosPolicyServiceClient::new(api_of(director)).list_qos_policies(request).await.ok()?;
    let revision = listed.into_inner().revision;
    common.record.with(|seen| seen.watch.begins(revision));
    Some(revision)
}

async fn follow(common: &Common, director: u8, reached: &mut u64) -> Result<(), Status> {
    let request = WatchRequest { after_revision: Some(*reached), resource_prefixes: Vec::new() };
    let mut client = EventServiceClient::new(api_of(director));
    let silent = |_| Status::deadline_exceeded("silence");
    let mut stream = tokio::time::timeout(CALL_WITHIN, client.watch(request)).await.map_err(silent)??.into_inner();
    while !common.stopping() {
        let Some(message) = tokio::time::timeout(SILENCE, stream.message()).await.map_err(silent)?? else { break };
        let shown = matches!(message.content, Some(Content::Changes(_)));
        common.record.note(|| format!("watched {} {shown}", message.revision));
        common.record.observe(invariants::WATCH, |seen| seen.watch.reached(message.revision, shown));
        *reached = message.revision;
    }
    Ok(())
}
