//! The start of an upgrade. The leader performs its steps: see `api::roll`.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::try_join_all;
use tonic::Status;
use twinrail_common::upgrade::{Processes, Survey, fault_digest};
use twinrail_proto::domain::{AdminState, Name, ResourceKind, Revision, Roll, RollMachine};
use twinrail_proto::grpc::convert::Path;
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{Operation, TaskChange};

use crate::api::call::{ChangeHead, Head};
use crate::api::resource::{addressed, checked};
use crate::api::roll::observe::survey_cluster;
use crate::api::{Api, status};
use crate::cluster::calls::leader::digest;
use crate::control::inspection::Checked;
use crate::raft::calls::CallError;
use crate::raft::calls::Intent;
use twinrail_status::tasks::task_name;

impl Api {
    /// Makes all checks that are possible before the first change, and begins the task. `upgrade` has only the options.
    pub(super) async fn begin_upgrade(&self, head: ChangeHead, mut upgrade: Roll) -> Result<v1::Outcome, Status> {
        let asked = digest(format!("upgrade {} {}", upgrade.restart_all, upgrade.force).as_bytes());
        let head = head.asking(asked);
        if let Some(replayed) = self.earlier_roll(&head, asked).await? {
            return Ok(head.outcome(replayed));
        }
        let survey = survey_cluster(&self.cluster, false);
        survey.check_directors().map_err(refuse)?;
        let processes = self.inspect_directors(&survey).await?;
        let mut effects = Vec::new();
        for director in survey.plan(&processes, upgrade.restart_all, upgrade.force).map_err(refuse)? {
            let name = director_name(&director)?;
            let moves = self.preview_upgrade_drain(head.head(), name.clone(), upgrade.force).await?;
            survey.check_drain(&director, &moves).map_err(refuse)?;
            let process = &processes[&director];
            upgrade.version.clone_from(&process.installed_version);
            upgrade.remaining.push(RollMachine::Director(name));
            effects.push(updated(director, "version", &process.running_version, &process.installed_version));
        }
        if upgrade.remaining.is_empty() {
            return Ok(head.outcome(Checked::default()));
        }
        upgrade.known_faults = known_faults(&survey)?;
        Ok(v1::Outcome { effects, ..self.begin_roll(&head, upgrade).await? })
    }

    pub(super) async fn begin_roll(&self, head: &ChangeHead, roll: Roll) -> Result<v1::Outcome, Status> {
        let operation = Operation::ChangeTask(TaskChange::BeginRoll(Box::new(roll)));
        let outcome = head.outcome(self.change(head, Intent::Apply(operation)).await?);
        // No task would mean that there was nothing to do, so it is named even if this director lags behind.
        let task = if outcome.validate_only { String::new() } else { task_name(Revision(outcome.revision)) };
        Ok(v1::Outcome { task, ..outcome })
    }

    /// Returns the result if the call is a retry, and fails if another upgrade or reboot is running.
    pub(super) async fn earlier_roll(&self, head: &ChangeHead, asked: u64) -> Result<Option<Checked>, Status> {
        let state = self.read(head.head(), false).await?;
        if let Some(applied) = head.replay(&state).filter(|_| head.answered(&state) == Some(asked)) {
            return Ok(Some(Checked { task: Some(applied.revision), applied, ..Checked::default() }));
        }
        match state.running_roll() {
            Some((task, Roll { reboot: None, .. })) => {
                Err(refuse(format!("an upgrade is already running as task t-{task}")))
            }
            Some((task, _)) => Err(refuse(format!("a reboot is already running as task t-{task}"))),
            None if state.cluster_stop().is_some() => {
                Err(refuse("the cluster is stopped; run `twinrail cluster start` first".to_owned()))
            }
            None => Ok(None),
        }
    }

    async fn inspect_directors(&self, survey: &Survey) -> Result<Processes, Status> {
        let directors: Vec<String> = survey.cluster.directors.iter().map(|status| status.director.clone()).collect();
        let inspections = directors.into_iter().map(|director| async move {
            let process = self.cluster.inspect_director(&director_name(&director)?).await.map_err(status::of_call)?;
            Ok::<_, Status>((director, process))
        });
        Ok(try_join_all(inspections).await?.into_iter().collect())
    }

    async fn preview_upgrade_drain(&self, head: &Head, director: Name, force: bool) -> Result<Vec<v1::Effect>, Status> {
        let head = head.clone().change(String::new(), true).forced(force);
        let operation = Operation::SetAdminState { director, admin_state: AdminState::Drained, if_match: None };
        Ok(head.outcome(self.change(&head, Intent::Apply(operation)).await?).effects)
    }
}

pub(super) fn known_faults(survey: &Survey) -> Result<BTreeSet<u32>, Status> {
    let faults: BTreeSet<u32> = survey.faults().iter().map(|fault| fault_digest(fault)).collect();
    match faults.len() {
        ..=Roll::MAX_KNOWN_FAULTS => Ok(faults),
        count => Err(refuse(format!("{count} paths and adapters do not work; see `twinrail problem list`"))),
    }
}

/// In milliseconds.
pub(super) fn read_step_timeout(timeout: Option<prost_types::Duration>, default: Duration) -> Result<u64, Status> {
    let timeout = timeout.map_or(Some(default), |given| Duration::try_from(given).ok());
    let millis = timeout.and_then(|timeout| u64::try_from(timeout.as_millis()).ok()).filter(|millis| *millis > 0);
    checked(|problems| problems.check(&Path::Root("step_timeout"), millis.ok_or("expected 1 ms or more")))
}

pub(super) fn updated(resource: String, field: &str, before: &str, after: &str) -> v1::Effect {
    v1::Effect {
        resource,
        change: v1::ChangeType::Updated.into(),
        field: field.to_owned(),
        before: Some(before.to_owned()),
        after: Some(after.to_owned()),
    }
}

fn director_name(resource: &str) -> Result<Name, Status> {
    addressed(ResourceKind::Director, resource, "").map(|(name, _)| name)
}

pub(super) fn refuse(problem: String) -> Status {
    status::of_call(CallError::InvalidTarget(format!("nothing was changed: {problem}")))
}
