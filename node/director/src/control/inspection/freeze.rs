//! Asks a profile's server to freeze and to thaw its file systems.

use std::time::Duration;

use tokio::time::sleep;
use twinrail_proto::domain::{Name, Profile, Revision};
use twinrail_proto::grpc::internal::v1::freeze_result::State;
use twinrail_proto::grpc::internal::v1::inspect_server_response::Contact;
use twinrail_proto::grpc::internal::v1::{FreezeResult, FreezeStep, Inspection};
use twinrail_status::observed::printable;

use super::inspect::inspect_server;
use crate::cluster::calls::cluster::Cluster;
use crate::serving::servers::assignment;

const REPEAT_AFTER: Duration = Duration::from_millis(20);

pub struct Freeze {
    server: Name,
    step: FreezeStep,
}

pub struct FreezeError {
    pub text: String,
    /// Another attempt may succeed.
    pub may_pass: bool,
}

impl Freeze {
    /// `None`: the profile is not deployed. For `id`, see [`FreezeStep::id`].
    pub fn of(profile: &Profile, id: Revision, is_for_snapshot: bool) -> Option<Self> {
        let writable = profile.application.mounts.iter().filter(|(_, mount)| !mount.read_only);
        let step = FreezeStep {
            profile: profile.name_there().to_string(),
            id: id.0,
            is_for_snapshot,
            seconds: 0,
            mounts: writable.filter_map(|(name, mount)| assignment::mount(profile, name, mount)).collect(),
        };
        Some(Self { server: profile.binding.as_ref()?.server.clone(), step })
    }

    /// Returns when all file systems are frozen. The server thaws them after this many seconds at the latest.
    pub async fn begin(&self, cluster: &Cluster, seconds: u32) -> Result<(), FreezeError> {
        self.reach(cluster, FreezeStep { seconds, ..self.step.clone() }, State::Frozen).await.map(drop)
    }

    /// Succeeds only if they have been frozen until now, and returns for how long.
    pub async fn end(&self, cluster: &Cluster) -> Result<Duration, FreezeError> {
        let result = self.reach(cluster, self.step.clone(), State::Thawed).await?;
        Ok(Duration::from_millis(result.pause_ms))
    }

    async fn reach(&self, cluster: &Cluster, step: FreezeStep, goal: State) -> Result<FreezeResult, FreezeError> {
        let error = |may_pass, text: &str| FreezeError { text: format!("server {}: {text}", self.server), may_pass };
        loop {
            let inspection = Inspection { freeze: Some(step.clone()), ..Inspection::default() };
            let answer = inspect_server(cluster, &self.server, inspection).await;
            let has_answered = answer.contact() == Contact::Inspected;
            match answer.freeze {
                None if has_answered => return Err(error(false, "its agent is older than 0.6")),
                None => return Err(error(true, "its agent does not answer")),
                Some(result) if result.state() == goal => return Ok(result),
                Some(result) if result.state() == State::Busy => sleep(REPEAT_AFTER).await,
                Some(result) if result.state() == State::Thawed => return Err(error(false, "the freeze has ended")),
                Some(result) => return Err(error(result.state() == State::Interrupted, &printable(&result.problem))),
            }
        }
    }
}
