//! The leader's jobs: plans are made here, outside the control core's lock, and committed through Raft.

use tracing::Instrument;
use twinrail_common::clock::unix_millis;
use twinrail_common::telemetry;
use twinrail_control::{Change, Event, Job, Losses, World, note};
use twinrail_failover::release::Complete;

use crate::cluster::core::{Core, SharedCore};
use crate::raft::leadership::hand_over;
use crate::serving::servers::{repair, spares};

pub(crate) async fn run(core: SharedCore, job: Job) {
    let mut left = None;
    match job {
        Job::Place(world, losses) => left = place(&core, &world, losses).await,
        Job::HandOver(successor) => _ = hand_over(&core.consensus, &successor).await,
        Job::ReplaceServers(lost) => spares::replace(&core, &lost).await,
        Job::Recover(due) => repair::recover(&core, &due).await,
        Job::SettleGraces(operation) => _ = core.consensus.propose(core.consensus.own_command(*operation)).await,
        Job::EndReleases(complete) => end_releases(&core, complete).await,
    }
    core.control.send(Event::JobDone(left)).await;
}

/// Commits the next change. If there was one, returns the losses that are left.
async fn place(core: &Core, world: &World, mut losses: Losses) -> Option<Losses> {
    let change = Change::next(&core.state.read(), world, &mut losses)?;
    let (cause, adapters) = (note(&change.cause), change.moves.len());
    if adapters == 0 {
        return commit(core, change).await.then_some(losses);
    }
    let span = tracing::info_span!("failover", director = %core.own, %cause, adapters);
    let committed = async {
        tracing::info!(%cause, adapters, "failover decided");
        commit(core, change).await.then(|| tracing::info!(%cause, adapters, "failover committed"))
    };
    committed.instrument(span).await.map(|()| losses)
}

/// Returns whether all of it was accepted. A plan is refused if the state has changed since: the next turn plans again.
async fn commit(core: &Core, change: Change) -> bool {
    let trace_id = telemetry::trace_id(&tracing::Span::current());
    for operation in change.operations(&core.own, unix_millis(), trace_id) {
        match core.consensus.propose(core.consensus.own_command(operation)).await {
            Ok(Ok(_)) => continue,
            Ok(Err(error)) => tracing::info!(%error, "a placement plan was rejected"),
            Err(_) => tracing::debug!("leadership changed while committing a placement plan"),
        }
        return false;
    }
    true
}

async fn end_releases(core: &Core, complete: Vec<Complete>) {
    for complete in complete {
        let profile = complete.profile.clone();
        let operation = core.control.world().end_release(&core.state.read(), complete);
        match core.consensus.propose(core.consensus.own_command(operation)).await {
            Ok(Ok(_)) => tracing::info!(%profile, "profile released"),
            Ok(Err(error)) => tracing::info!(%profile, %error, "cannot complete a profile release"),
            Err(_) => return,
        }
    }
}
