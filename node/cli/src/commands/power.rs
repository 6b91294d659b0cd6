//! `cluster reboot`, `cluster stop` and `cluster start`. The leader does the work, and each command follows its task.

use std::time::Duration;

use clap::Args;
use twinrail_common::upgrade::STEP_TIMEOUT;
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1;

use super::{task, upgrade, what_if};
use crate::Format;
use crate::failure::Failure;
use crate::output::{print_json, render, say, table};
use crate::session::{Session, send};
use crate::spec::label;
use crate::text::{or_nothing, short};

/// For the plan, which asks every machine.
const PLANS_WITHIN: Duration = Duration::from_secs(60);

#[derive(Args, Debug)]
pub struct Reboot {
    /// Servers to reboot (repeatable, or separated by commas).
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    server: Vec<String>,
    /// Directors to reboot (repeatable, or separated by commas).
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    director: Vec<String>,
    /// Reboot the servers and directors that have this label. If it is repeated, they must have all labels.
    #[arg(long, value_name = "KEY=VALUE", value_parser = label)]
    label: Vec<(String, String)>,
    /// Continue the last reboot where it failed or was cancelled, or follow the one that is running.
    #[arg(long = "continue", conflicts_with_all = ["server", "director", "label"])]
    resume: bool,
    /// End the running reboot. The machine that it was working on may stay empty and drained.
    #[arg(long, conflicts_with_all = ["server", "director", "label", "resume"])]
    cancel: bool,
}

impl Reboot {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        if self.cancel {
            upgrade::cancel(session).await?;
            note!(
                "to continue, run `twinrail cluster reboot --continue`; `twinrail server refill` brings profiles back"
            );
            return Ok(());
        }
        let step_timeout = session.has_own_timeout().then(|| session.timeout().try_into()).transpose();
        let step_timeout = step_timeout.map_err(|_| Failure::Usage("--timeout is too long".to_owned()))?;
        let session = &session.with_all_directors().await;
        if self.resume
            && !session.dry_run()
            && let Some(running) = task::running(session, v1::TaskKind::Reboot).await?
        {
            return follow(session, &running.name, None).await.map(|task| session.print_one(&task));
        }
        let v1::WhatIfRequest { servers, directors, labels, .. } =
            what_if::select(self.server, self.director, self.label)?;
        let (resume, force) = (self.resume, session.force());
        let response = send!(
            &session.for_slow_call(PLANS_WITHIN),
            cluster.reboot_cluster(RebootClusterRequest { servers, directors, labels, step_timeout, resume, force })
        );
        let outcome = response.outcome.clone().unwrap_or_default();
        if session.format() == Format::Table {
            say(render(&table(&["SERVER", "DIRECTOR", "HOOK", "PROFILES"], response.machines.iter().map(row))));
        }
        if !outcome.validate_only {
            follow(session, &outcome.task, None).await?;
        }
        match session.format() {
            Format::Json => print_json(&to_json(&response)),
            Format::Table if outcome.validate_only => {
                outcome
                    .disruptions
                    .iter()
                    .chain(&outcome.warnings)
                    .for_each(|warning| note!("warning: {}", warning.text));
                say("nothing was changed (dry run)");
            }
            Format::Table if response.machines.iter().all(|machine| machine.director.is_empty()) => say("rebooted"),
            Format::Table => say("rebooted; run `twinrail cluster rebalance` to spread the adapters again"),
        }
        Ok(())
    }
}

fn row(machine: &v1::PlannedReboot) -> Vec<String> {
    let describe = |planned: &v1::PlannedMove| {
        let (profile, target) = (short(&planned.profile), short(&planned.target));
        match (planned.target.is_empty(), planned.returns) {
            (true, _) => format!("{profile} is DOWN"),
            (false, false) => format!("{profile} moves to {target}"),
            (false, true) => format!("{profile} moves to {target} and back"),
        }
    };
    let moves = machine.moves.iter().map(describe).collect::<Vec<_>>().join(", ");
    let hook = if machine.has_hook { "yes" } else { "no" };
    vec![
        or_nothing(&short(&machine.server)),
        or_nothing(&short(&machine.director)),
        hook.to_owned(),
        or_nothing(&moves),
    ]
}

pub(crate) async fn stop(session: &Session) -> Result<(), Failure> {
    let response = send!(session, cluster.stop_cluster(StopClusterRequest {}));
    wait(session, response.outcome.as_ref()).await?;
    match session.format() {
        Format::Table if !session.dry_run() => say("stopped; no disk is in use, and the power can be switched off"),
        _ => session.print_done(&response, response.outcome.as_ref(), "stopped"),
    }
    Ok(())
}

pub(crate) async fn start(session: &Session) -> Result<(), Failure> {
    if !session.dry_run()
        && let Some(running) = task::running(session, v1::TaskKind::ClusterStart).await?
    {
        return follow(session, &running.name, session.options.timeout).await.map(|task| session.print_one(&task));
    }
    let response = send!(session, cluster.start_cluster(StartClusterRequest {}));
    wait(session, response.outcome.as_ref()).await?;
    session.print_done(&response, response.outcome.as_ref(), "started");
    Ok(())
}

async fn wait(session: &Session, outcome: Option<&v1::Outcome>) -> Result<(), Failure> {
    let Some(outcome) = outcome.filter(|outcome| !outcome.validate_only) else { return Ok(()) };
    follow(&session.with_all_directors().await, &outcome.task, session.options.timeout).await.map(drop)
}

async fn follow(session: &Session, name: &str, timeout: Option<Duration>) -> Result<v1::Task, Failure> {
    note!("following task {}; it continues if this command is interrupted", short(name));
    let task = task::follow(session, name, timeout, STEP_TIMEOUT).await?;
    task::check_result(&task).map(|()| task)
}
