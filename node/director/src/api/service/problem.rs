//! The list of problems.

use std::time::Duration;

use futures::stream::{self, BoxStream};
use tokio::time::{Instant, sleep};
use tonic::{Request, Response, Status};
use twinrail_proto::domain::{ClusterProblem, Name, Profile, ResourceKind};
use twinrail_proto::grpc::convert::{Path, parse_optional_reference, resource_name};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::Operation;

use crate::api::call::{Head, Reply};
use crate::api::resource::{checked, not_found};
use crate::api::{Api, status};
use crate::cluster::calls::leader::digest;
use crate::raft::calls::CallError;
use crate::raft::calls::Intent;

const LOOK_EVERY: Duration = Duration::from_millis(500);
/// An unchanged list is repeated, so that a client notices a dead connection.
const REPEAT_AFTER: Duration = Duration::from_secs(4);

#[tonic::async_trait]
impl v1::problem_service_server::ProblemService for Api {
    type WatchProblemsStream = BoxStream<'static, Result<v1::ProblemList, Status>>;

    async fn list_problems(&self, request: Request<v1::ListProblemsRequest>) -> Reply<v1::ProblemList> {
        let (head, v1::ListProblemsRequest { with_cleared, profile }) = Head::split(request);
        Query::new(self, head, with_cleared, &profile)?.run().await.map(Response::new)
    }

    async fn watch_problems(&self, request: Request<v1::WatchProblemsRequest>) -> Reply<Self::WatchProblemsStream> {
        let (head, v1::WatchProblemsRequest { with_cleared, profile }) = Head::split(request);
        let query = Query::new(self, head, with_cleared, &profile)?;
        let lists = stream::try_unfold((query, None), |(query, sent)| async move {
            let list = query.next(sent).await?;
            Ok(Some((list.clone(), (query, Some(list)))))
        });
        Ok(Response::new(Box::pin(lists)))
    }

    async fn acknowledge_problem(
        &self,
        request: Request<v1::AcknowledgeProblemRequest>,
    ) -> Reply<v1::AcknowledgeProblemResponse> {
        let (head, v1::AcknowledgeProblemRequest { name, withdraw, request_id, validate_only }) = Head::split(request);
        let id = checked(|problems| {
            let id = name.strip_prefix("problems/").and_then(|id| Name::new(id).ok());
            problems.check(&Path::Root("name"), id.ok_or("expected a name such as problems/p-1a2b3c4d"))
        })?;
        let problem = self.cluster.core().reports.find_problem(id.as_str());
        let problem = problem.ok_or_else(|| status::not_found("problem", id.as_str(), &name))?;
        // The problem's text may change between two attempts of the request.
        let head = head.change(request_id, validate_only).asking(digest(format!("{name} {withdraw}").as_bytes()));
        if problem.cleared.is_some() && !withdraw && head.answered(&self.cluster.local_state()).is_none() {
            return Err(status::of_call(CallError::InvalidTarget(format!("problem '{id}' has already cleared"))));
        }
        // The acknowledgement must also work before an upgrade is finalised.
        let problem = ClusterProblem { earlier: Vec::new(), ..problem };
        let operation = Operation::AcknowledgeProblem { problem: Box::new(problem), withdraw };
        let outcome = head.outcome(self.change(&head, Intent::Apply(operation)).await?);
        // The list is read without a quorum, but should show the client its own change.
        drop(self.read(head.head(), false).await);
        Ok(Response::new(v1::AcknowledgeProblemResponse { outcome: Some(outcome) }))
    }
}

struct Query {
    api: Api,
    head: Head,
    with_cleared: bool,
    profile: Option<Name>,
}

impl Query {
    fn new(api: &Api, head: Head, with_cleared: bool, profile: &str) -> Result<Self, Status> {
        let at = Path::Root("profile");
        let profile = checked(|problems| parse_optional_reference(ResourceKind::Profile, profile, &at, problems))?;
        Ok(Self { api: api.clone(), head, with_cleared, profile })
    }

    /// Checks the caller's role each time, so that a watch ends when its user is deleted.
    async fn run(&self) -> Result<v1::ProblemList, Status> {
        self.head.permit().map(|permit| self.api.cluster.permits(permit)).transpose().map_err(status::of_call)?;
        let state = self.api.read(&self.head, true).await?;
        let mut list = self.api.cluster.core().reports.problem_list(&state, self.with_cleared);
        if let Some(profile) = &self.profile {
            // A mistyped name must not look healthy.
            state.profiles().get(profile).ok_or_else(|| not_found::<Profile>(profile))?;
            let profile = resource_name(ResourceKind::Profile, profile);
            list.problems.retain(|problem| problem.profiles.contains(&profile));
        }
        Ok(list)
    }

    async fn next(&self, sent: Option<v1::ProblemList>) -> Result<v1::ProblemList, Status> {
        let due = Instant::now() + REPEAT_AFTER;
        loop {
            let list = self.run().await?;
            if sent.as_ref() != Some(&list) || Instant::now() >= due {
                return Ok(list);
            }
            sleep(LOOK_EVERY).await;
        }
    }
}
