//! Watch: the changes of the replicated state as they happen.

use std::time::Duration;

use futures::stream::BoxStream;
use futures::{StreamExt, future, stream};
use tokio::time::{Instant, timeout_at};
use tonic::{Request, Response, Status};
use twinrail_proto::domain::Revision;
use twinrail_proto::grpc::v1;

use crate::api::call::{Head, Reply};
use crate::api::event::{Filter, started};
use crate::api::{Api, status};
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::calls::feed::Changes;

/// How soon a watcher hears that this director is cut off.
const LOOK_EVERY: Duration = Duration::from_millis(500);

#[tonic::async_trait]
impl v1::event_service_server::EventService for Api {
    type WatchStream = BoxStream<'static, Result<v1::WatchResponse, Status>>;

    async fn watch(&self, request: Request<v1::WatchRequest>) -> Reply<Self::WatchStream> {
        let (head, v1::WatchRequest { after_revision, resource_prefixes }) = Head::split(request);
        let after = match after_revision {
            Some(revision) => Revision(revision),
            // Resolved now, so that the first message can report the revision at which the watch starts.
            None => self.read(&head, true).await?.revision(),
        };
        let changes = self.cluster.watch(after).map_err(status::of_watch)?;
        let filter = Filter::new(resource_prefixes, after, Instant::now());
        let watch = (self.cluster.clone(), head, changes, filter);
        let messages = stream::unfold(watch, |(cluster, head, mut changes, mut filter)| async {
            let messages = match next(&cluster, &head, &mut changes, &mut filter).await? {
                Ok(messages) => messages.into_iter().map(Ok).collect(),
                Err(refusal) => vec![Err(refusal)],
            };
            Some((stream::iter(messages), (cluster, head, changes, filter)))
        });
        Ok(Response::new(Box::pin(stream::once(future::ready(Ok(started(after)))).chain(messages.flatten()))))
    }
}

/// The next messages: a change that is wanted, or, when nothing came for a while, how far the watcher is.
async fn next(
    cluster: &Cluster,
    head: &Head,
    changes: &mut Changes,
    filter: &mut Filter,
) -> Option<Result<Vec<v1::WatchResponse>, Status>> {
    loop {
        let messages = match timeout_at(filter.due().min(Instant::now() + LOOK_EVERY), changes.next()).await {
            Ok(Some(Ok(changed))) => filter.pass(changed.revision, &changed.events, Instant::now()),
            Ok(Some(Err(error))) => return Some(Err(status::of_watch(error))),
            Ok(None) => return None,
            Err(_) => Vec::from_iter(filter.pause(cluster.is_cut_off(), Instant::now())),
        };
        if let Some(Err(denial)) = head.permit().map(|it| cluster.permits(it)) {
            return Some(Err(status::of_call(denial)));
        }
        if !messages.is_empty() {
            return Some(Ok(messages));
        }
    }
}
