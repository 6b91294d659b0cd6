//! `cluster upgrade`: restarts the directors into their installed version, one at a time.
//!
//! The leader does the work, and the command follows its task. For a cluster that is not finalised, see [`by_client`].

mod by_client;
mod changed_defaults;

use std::time::Duration;

use clap::Args;
use twinrail_common::upgrade::{STEP_TIMEOUT, can_join, too_old};
use twinrail_proto::grpc::v1;

use super::task;
use crate::Format;
use crate::failure::Failure;
use crate::output::{print_json, say};
use crate::session::{Session, act, send};
use crate::text::short;

#[derive(Args, Debug)]
pub struct Upgrade {
    /// Also restart directors that run their installed version, for example to apply a changed configuration.
    #[arg(long)]
    restart_all: bool,
    /// End the running upgrade. The director that it was working on may stay drained.
    #[arg(long, conflicts_with = "restart_all")]
    cancel: bool,
}

impl Upgrade {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.cancel {
            return cancel(session).await;
        }
        let session = &session.with_all_directors().await;
        let cluster = cluster(session).await?;
        // The upgrade's own checks report a director that does not answer.
        if let Ok(process) = by_client::inspect(session, &cluster.answered_by).await {
            if !can_join(&process.running_version) {
                let director = format!("director {}", short(&cluster.answered_by));
                return Err(Failure::Stopped(format!("nothing was changed: {}", too_old(&director))));
            }
            changed_defaults::print(&process, &cluster);
        }
        let restarted = if let Some(task) = task::running(session, v1::TaskKind::Upgrade).await? {
            note!("an upgrade is already running");
            follow(session, &task.name).await?;
            task.remaining.iter().map(|director| short(director)).collect()
        } else if !cluster.upgrade_unfinalized {
            start(session, self.restart_all).await?
        } else {
            by_client::run(session, self.restart_all).await?
        };
        report(session, &restarted).await
    }
}

pub(super) async fn cancel(session: &Session) -> Result<(), Failure> {
    act!(session, cluster.cancel_upgrade(CancelUpgradeRequest {}), "cancelled");
    // The change is committed, so a failed status query is not an error.
    for director in cluster(session).await.unwrap_or_default().directors {
        if director.admin_state() == v1::AdminState::Drained {
            note!("director {0} is drained; run `twinrail director resume {0}`", short(&director.director));
        }
    }
    Ok(())
}

/// Returns the restarted directors.
async fn start(session: &Session, restart_all: bool) -> Result<Vec<String>, Failure> {
    let too_long = |_| Failure::Usage("--timeout is too long".to_owned());
    let step_timeout = Some(step_timeout(session).try_into().map_err(too_long)?);
    let force = session.force();
    let response = send!(session, cluster.upgrade_cluster(UpgradeClusterRequest { restart_all, step_timeout, force }));
    let outcome = response.outcome.unwrap_or_default();
    let mut directors = Vec::new();
    for effect in outcome.effects.iter().filter(|effect| effect.field == "version") {
        note!("{}: {} > {}", short(&effect.resource), effect.before(), effect.after());
        directors.push(short(&effect.resource));
    }
    follow(session, &outcome.task).await?;
    Ok(directors)
}

async fn follow(session: &Session, name: &str) -> Result<(), Failure> {
    if session.dry_run() || name.is_empty() {
        return Ok(());
    }
    note!("following task {}; it continues if this command is interrupted", short(name));
    task::check_result(&task::follow(session, name, None, step_timeout(session)).await?)
}

async fn report(session: &Session, done: &[String]) -> Result<(), Failure> {
    match session.format() {
        Format::Json => print_json(&serde_json::json!({ "restarted": done, "validateOnly": session.dry_run() })),
        Format::Table if done.is_empty() => say("all directors already run their installed version"),
        Format::Table if session.dry_run() => say(format!("would restart {}", done.join(", "))),
        Format::Table => {
            say(format!("restarted {}; run `twinrail cluster rebalance` to spread the adapters again", done.join(", ")))
        }
    }
    if cluster(session).await?.upgrade_unfinalized {
        note!("when you no longer need a rollback, run `twinrail cluster finalize`");
    }
    Ok(())
}

fn step_timeout(session: &Session) -> Duration {
    if session.has_own_timeout() { session.timeout() } else { STEP_TIMEOUT }
}

async fn cluster(session: &Session) -> Result<v1::Cluster, Failure> {
    Ok(session.cluster().get_cluster(session.ask(v1::GetClusterRequest::default())).await?.into_inner())
}
