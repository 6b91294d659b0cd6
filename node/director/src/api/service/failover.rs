//! Failovers: receipts, newest first. Only the cluster itself writes them.

use std::cmp::Reverse;

use tonic::{Request, Response};
use twinrail_proto::domain::FailoverReceipt;
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{Shared, Versioned};

use crate::api::Api;
use crate::api::call::{Head, Reply};
use crate::api::page::{Newest, Page, Pager};
use crate::api::resource::{ReadableResource, checked, stamp};

#[tonic::async_trait]
impl v1::failover_service_server::FailoverService for Api {
    async fn list_failovers(&self, request: Request<v1::ListFailoversRequest>) -> Reply<v1::ListFailoversResponse> {
        let (head, v1::ListFailoversRequest { page_size, page_token, stale_ok }) = Head::split(request);
        let pager = checked(|problems| Pager::<Newest>::read("failovers", page_size, &page_token, problems))?;
        let state = self.read(&head, stale_ok).await?;
        // The table is in the order of names, in which f-10 comes before f-9.
        let mut newest: Vec<_> = state.failovers().values().collect();
        newest.sort_by_key(|found| Reverse(found.created));
        let cursor = |found: &&Shared<Versioned<FailoverReceipt>>| Newest::new(found.created);
        let page = pager.cut(newest.into_iter(), cursor, |found| found.value.write(stamp(found)));
        let Page { items, next_page_token, total_size } = page;
        let revision = state.revision().0;
        Ok(Response::new(v1::ListFailoversResponse { failovers: items, next_page_token, total_size, revision }))
    }

    async fn get_failover(&self, request: Request<v1::GetFailoverRequest>) -> Reply<v1::Failover> {
        let (head, v1::GetFailoverRequest { name, stale_ok }) = Head::split(request);
        Ok(Response::new(self.get::<FailoverReceipt>(&head, &name, stale_ok).await?))
    }
}
