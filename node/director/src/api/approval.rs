//! The approval of diskless machines.

use tonic::Status;
use twinrail_proto::domain::{KeyId, Server};
use twinrail_proto::grpc::convert::{Path, parse_name};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::Operation;

use super::call::ChangeHead;
use super::resource::checked;
use super::{Api, status};
use crate::raft::calls::CallError;
use crate::raft::calls::Intent;

impl Api {
    pub(super) async fn approve(
        &self,
        head: &ChangeHead,
        server_id: &str,
        key: &str,
    ) -> Result<v1::ApproveMachineResponse, Status> {
        let name = checked(|problems| parse_name(server_id, &Path::Root("server_id"), problems))?;
        let key = {
            let state = self.read(head.head(), false).await?;
            let has_key = |key: KeyId| state.server_called(&name).is_some_and(|server| server.key == Some(key));
            KeyId::try_from(key.trim().to_owned()).ok().map(|key| (key, has_key(key)))
        };
        // A mistyped key would take the server's name until it is forgotten.
        let key = key.filter(|(key, is_approved)| *is_approved || self.cluster.waiting_machines().contains_key(key));
        let Some((key, _)) = key else {
            return Err(status::of_call(CallError::InvalidTarget(
                "no machine with this key is waiting; compare the whole key with the one on the machine's console"
                    .to_owned(),
            )));
        };
        // An approval takes the place of a token. It must be the same when the request is retried.
        let token = u128::from_be_bytes(key.0) as u64;
        let operation = Operation::JoinServer { name: name.clone(), key, token };
        let (server, outcome) = self.change_resource::<Server>(head, name, Intent::Apply(operation)).await?;
        Ok(v1::ApproveMachineResponse { server, outcome: Some(outcome) })
    }
}
