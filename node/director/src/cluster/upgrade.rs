//! Upgrades: the restart of a director into the installed program, and the level that keeps a rollback possible.
//!
//! Until the operator finalises an upgrade, the leader proposes only what the previous release can read.

use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;

use serde::Deserialize;
use tonic::Status;
use twinrail_common::config::{self, Problem};
use twinrail_common::link::LinkError;
use twinrail_common::process::version;
use twinrail_common::upgrade::too_old;
use twinrail_proto::domain::{AdminState, Name};
use twinrail_proto::grpc::internal::v1::home_service_client::HomeServiceClient;
use twinrail_proto::grpc::v1::{RestartDirectorRequest, RestartDirectorResponse};
use twinrail_raft_store::state::{Operation, Vocabulary};

use super::calls::cluster::Cluster;
use super::core::{Core, SharedCore};
use crate::machine::restart;
use crate::raft::calls::{CallError, NotLeader};
use crate::raft::stores::ask_for_store;

const CHECK_TIMEOUT: Duration = Duration::from_secs(5);
/// Lets the response leave before the director stops.
const RESTART_DELAY: Duration = Duration::from_millis(200);

static INSTANCE: LazyLock<String> = LazyLock::new(|| uuid::Uuid::new_v4().to_string());

/// The output of the installed program's `check-config`.
#[derive(Deserialize)]
struct Installed {
    version: String,
    level: u32,
    problems: Vec<Problem>,
}

/// The migration of a store of 0.4 or earlier. The leader commits it before any change that a client asks for.
pub async fn raise_old_level(core: &Core) -> Result<Result<(), CallError>, NotLeader> {
    if !core.consensus.founded() || core.state.read().level() >= Vocabulary::OLDEST {
        return Ok(Ok(()));
    }
    for (name, member) in core.members.all().iter().filter(|(name, _)| **name != core.own) {
        ask_for_store(&core.consensus, name, member.id).await;
        if core.consensus.peers.vocabulary_of(member.id).is_some_and(|known| known < Vocabulary::OLDEST) {
            return Ok(Err(CallError::InvalidTarget(too_old(&format!("director {name}")))));
        }
    }
    let raise = Operation::Finalize { level: Vocabulary::OLDEST.0, luns: Vec::new(), quorum_grace: None };
    Ok(core.consensus.propose(core.consensus.own_command(raise)).await?.map(drop))
}

impl Core {
    async fn check_installed(&self) -> Result<String, String> {
        let program = restart::installed();
        let mut command = tokio::process::Command::new(&program);
        command.args(["check-config", "--output=json", "--"]).arg(&self.config.path).kill_on_drop(true);
        let output = tokio::time::timeout(CHECK_TIMEOUT, command.output()).await.unwrap_or_else(|it| Err(it.into()));
        let output = output.map_err(|error| format!("cannot run {}: {error}", program.display()))?;
        let Installed { version, level, problems } = serde_json::from_slice(&output.stdout).map_err(|_| {
            let error = String::from_utf8_lossy(&output.stderr).lines().next().unwrap_or_default().to_owned();
            format!("`{} check-config` failed ({}): {error}", program.display(), output.status)
        })?;
        if Vocabulary(level) < self.state.read().level() {
            return Err(format!(
                "the installed version {version} cannot read the store, because a later upgrade was finalised"
            ));
        }
        let file =
            config::read(&self.config.path).ok().and_then(|it| it.parse::<toml::Table>().ok()).unwrap_or_default();
        if let Some(other) =
            file.get("data_dir").and_then(|it| it.as_str()).filter(|it| self.config.data_dir != Path::new(it))
        {
            return Err(format!(
                "data_dir was changed to {other}, but the store is in {}",
                self.config.data_dir.display()
            ));
        }
        problems.first().map_or(Ok(version), |it| {
            Err(format!("the installed version rejects {}: {it}", self.config.path.display()))
        })
    }

    pub(crate) async fn restart_own(
        self: &SharedCore,
        request: RestartDirectorRequest,
    ) -> Result<RestartDirectorResponse, Status> {
        let installed_version = self.check_installed().await.map_err(Status::failed_precondition)?;
        let restarting = !request.validate_only && (request.instance.is_empty() || request.instance == *INSTANCE);
        if restarting {
            let core = self.clone();
            tokio::spawn(async move {
                tokio::time::sleep(RESTART_DELAY).await;
                core.restart.notify_one();
            });
        }
        Ok(RestartDirectorResponse {
            running_version: version().to_owned(),
            installed_version,
            instance: INSTANCE.clone(),
            restarting,
        })
    }
}

impl Cluster {
    /// Returns a director's running and installed version, without restarting it.
    pub(crate) async fn inspect_director(&self, name: &Name) -> Result<RestartDirectorResponse, CallError> {
        self.restart_director(name, RestartDirectorRequest { validate_only: true, ..Default::default() }).await
    }

    pub(crate) async fn restart_director(
        &self,
        name: &Name,
        request: RestartDirectorRequest,
    ) -> Result<RestartDirectorResponse, CallError> {
        let refuse = |problem: &str| CallError::InvalidTarget(format!("cannot restart director '{name}': {problem}"));
        if let Some(problem) = self.obstacle_to_restart(name).filter(|_| !request.validate_only) {
            return Err(refuse(problem));
        }
        let core = self.core();
        if *name == core.own {
            return core.restart_own(request).await.map_err(|it| refuse(it.message()));
        }
        let call = |channel| {
            let request = core.identity.request(request.clone());
            async move { HomeServiceClient::new(channel).restart(request).await }
        };
        match core.links.call(name, CHECK_TIMEOUT + Duration::from_secs(1), call).await {
            Ok(response) => Ok(response.into_inner()),
            Err(LinkError::Refused { status, .. }) => Err(refuse(status.message())),
            Err(error) => Err(refuse(&error.to_string())),
        }
    }

    fn obstacle_to_restart(&self, name: &Name) -> Option<&'static str> {
        let status = self.status();
        let state = self.local_state();
        let drained =
            || state.directors().iter().filter(|(_, it)| it.value.admin_state == AdminState::Drained).map(|it| it.0);
        if !drained().any(|it| it == name) || status.directors.iter().any(|it| it.name == *name && it.adapters > 0) {
            return Some("it is not drained");
        }
        if drained().count() > 1 {
            return Some("another director is drained too, and may stop at any time");
        }
        (status.losses_tolerated() == 0).then_some("the cluster would lose its quorum")
    }
}
