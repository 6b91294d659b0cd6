//! The release of a pool's retired WWNs.

use tonic::Status;
use twinrail_common::clock;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::Operation;

use super::Api;
use super::call::ChangeHead;
use super::resource::addressed;
use crate::raft::calls::Intent;

impl Api {
    pub(crate) async fn release_wwns(&self, head: &ChangeHead, name: &str) -> Result<v1::Outcome, Status> {
        let (pool, _) = addressed(ResourceKind::Pool, name, "")?;
        let retired = {
            let state = self.read(head.head(), false).await?;
            state.pools().get(&pool).map_or(0, |stored| state.pool_usage(&stored.value, clock::unix_millis()).retired)
        };
        let resource = resource_name(ResourceKind::Pool, &pool);
        let mut outcome = head.outcome(self.change(head, Intent::Apply(Operation::ReleasePool { pool })).await?);
        outcome.effects.push(v1::Effect {
            resource,
            change: v1::ChangeType::Updated.into(),
            field: "retired".to_owned(),
            before: Some(retired.to_string()),
            after: Some("0".to_owned()),
        });
        Ok(outcome)
    }
}
