//! `server evacuate` and `server refill`: move the profiles of a server away or back, and wait for each.

use std::collections::BTreeSet;

use clap::Args;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;

use super::settle::{Change, Deadline, Goal, get, mark_done, pending_text, settle_until, warn_of_risks};
use super::task;
use crate::Format;
use crate::failure::Failure;
use crate::output::{render, say, table};
use crate::session::Session;
use crate::text::{full, full_or_nothing, short};

type Move = v1::evacuate_server_response::Move;

#[derive(Args, Debug)]
pub struct Evacuate {
    /// Name of the server to empty.
    name: String,
    /// Server to move the profiles to [default: a spare that the cluster chooses]
    #[arg(long, value_name = "SERVER")]
    to: Option<String>,
    /// Return as soon as the request is committed.
    #[arg(long)]
    no_wait: bool,
}

#[derive(Args, Debug)]
pub struct Refill {
    /// Name of the server to bring the profiles back to.
    name: String,
    /// Return as soon as the request is committed.
    #[arg(long)]
    no_wait: bool,
}

impl Evacuate {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let call = async |validate_only| {
            let request = v1::EvacuateServerRequest {
                name: full(ResourceKind::Server, &self.name),
                target: full_or_nothing(ResourceKind::Server, self.to.as_deref()),
                request_id: session.request_id().to_owned(),
                validate_only,
                force: session.force(),
            };
            session.servers().evacuate_server(session.ask(request)).await.map(tonic::Response::into_inner)
        };
        let outcome = |response: &v1::EvacuateServerResponse| combined(&response.outcome, &response.moves);
        let mut response = submit(session, call, outcome).await?;
        follow(session, self.no_wait, "evacuating", &response.task, &mut response.moves).await?;
        let done = match (response.moves.is_empty(), self.no_wait) {
            (true, _) if response.outcome.is_some() => "the server has no profiles; marked as evacuated",
            (true, _) => "the server has no profiles",
            (false, true) => "evacuation recorded",
            (false, false) => "evacuated",
        };
        session.print_done(&response, Some(&outcome(&response)), done);
        Ok(())
    }
}

impl Refill {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let call = async |validate_only| {
            let request = v1::RefillServerRequest {
                name: full(ResourceKind::Server, &self.name),
                request_id: session.request_id().to_owned(),
                validate_only,
                force: session.force(),
            };
            session.servers().refill_server(session.ask(request)).await.map(tonic::Response::into_inner)
        };
        let outcome = |response: &v1::RefillServerResponse| combined(&response.outcome, &response.moves);
        let mut response = submit(session, call, outcome).await?;
        follow(session, self.no_wait, "refilling", &response.task, &mut response.moves).await?;
        let done = match (response.moves.is_empty(), self.no_wait) {
            (true, _) => "no profile has to return; the server is available again",
            (false, true) => "refill recorded",
            (false, false) => "refilled",
        };
        session.print_done(&response, Some(&outcome(&response)), done);
        Ok(())
    }
}

/// Like `submit!`, for a response with one outcome per profile. `call` takes `validate_only`.
async fn submit<R>(
    session: &Session,
    call: impl AsyncFn(bool) -> Result<R, tonic::Status>,
    outcome: impl Fn(&R) -> v1::Outcome,
) -> Result<R, Failure> {
    if session.is_interactive() {
        session.confirm(&outcome(&call(true).await?))?;
    }
    let response = call(session.dry_run()).await?;
    session.warn(&outcome(&response));
    Ok(response)
}

/// Waits for the moves, and lists them.
async fn follow(session: &Session, no_wait: bool, doing: &str, task: &str, moves: &mut [Move]) -> Result<(), Failure> {
    let begun = v1::Outcome { task: task.to_owned(), ..Default::default() };
    match (session.dry_run(), no_wait) {
        (true, _) => {}
        (false, true) => {
            warn_of_pending(session, moves).await;
            task::mention(Some(&begun));
        }
        (false, false) => {
            if !task.is_empty() {
                note!("{doing} as task {}", short(task));
            }
            wait_for_all(session, moves).await.map_err(|failure| task::mention_in(failure, Some(&begun)))?;
        }
    }
    if session.format() == Format::Table && !moves.is_empty() {
        let rows = moves.iter().map(|it| vec![short(&it.profile), short(&it.target)]);
        say(format_args!("{}\n", render(&table(&["PROFILE", "TARGET"], rows))));
    }
    Ok(())
}

/// The outcomes of the server's own change and of the moves, as one. Several of them can have the same warning.
fn combined(own: &Option<v1::Outcome>, moves: &[Move]) -> v1::Outcome {
    let outcomes = || own.iter().chain(moves.iter().filter_map(|it| it.outcome.as_ref()));
    let mut seen = BTreeSet::new();
    let warnings = outcomes().flat_map(|outcome| &outcome.warnings).filter(|warning| seen.insert(&warning.text));
    v1::Outcome {
        revision: outcomes().map(|it| it.revision).max().unwrap_or_default(),
        validate_only: outcomes().any(|it| it.validate_only),
        replayed: !moves.is_empty() && outcomes().all(|it| it.replayed),
        effects: outcomes().flat_map(|it| it.effects.clone()).collect(),
        disruptions: outcomes().flat_map(|it| it.disruptions.clone()).collect(),
        pending: outcomes().any(|it| it.pending),
        task: String::new(),
        warnings: warnings.cloned().collect(),
    }
}

async fn warn_of_pending(session: &Session, moves: &[Move]) {
    for Move { profile, outcome, .. } in moves {
        // The change is committed, so a failed status query is not an error.
        if let Some(outcome) = outcome.as_ref().filter(|it| it.pending)
            && let Ok(profile) = get(session, profile, false).await
        {
            note!("warning: {}", pending_text(&profile, outcome.disruptions.iter().filter(|it| it.blocking)));
        }
    }
}

/// The moves run concurrently in the cluster, so they share one deadline.
async fn wait_for_all(session: &Session, moves: &mut [Move]) -> Result<(), Failure> {
    combined(&None, moves).disruptions.iter().filter(|it| it.blocking).for_each(|it| note!("waiting: {}", it.text));
    let mut changes = Vec::new();
    for it in moves.iter() {
        changes.push(Change::release_of(&get(session, &it.profile, false).await?));
    }
    let (mut deadline, mut problems, mut has_failed) = (Deadline::new(session), Vec::new(), false);
    for (it, change) in moves.iter_mut().zip(changes) {
        let goal = Goal::On(it.target.clone());
        let result = settle_until(session, &it.profile, change, &goal, it.outcome.as_ref(), &mut deadline).await;
        has_failed |= matches!(result, Err(Failure::Stopped(_)));
        match result {
            Ok(profile) => {
                warn_of_risks(&profile, it.outcome.as_ref());
                it.outcome.iter_mut().for_each(mark_done);
            }
            Err(Failure::Stopped(text) | Failure::NotInForce(text)) => {
                problems.push(format!("\n{}: {text}", short(&it.profile)));
            }
            Err(failure) => return Err(failure),
        }
    }
    if problems.is_empty() {
        return Ok(());
    }
    let text = format!("{} of {} moves did not complete{}", problems.len(), moves.len(), problems.concat());
    Err(if has_failed { Failure::Stopped(text) } else { Failure::NotInForce(text) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_pending_move_makes_the_evacuation_pending() {
        let one = |revision, pending| {
            let disruptions = vec![v1::Disruption { blocking: pending, ..Default::default() }];
            Move {
                outcome: Some(v1::Outcome { revision, pending, disruptions, ..Default::default() }),
                ..Default::default()
            }
        };
        let all = combined(&None, &[one(8, true), one(7, false)]);
        assert_eq!((all.revision, all.pending, all.replayed, all.disruptions.len()), (8, true, false, 2));
        assert_eq!(combined(&None, &[]), v1::Outcome::default());
    }
}
