//! The director's part in replacing lost servers: the inputs of [`twinrail_failover::spares`], and the commits of its
//! decisions.

use std::collections::BTreeMap;
use std::sync::Arc;

use twinrail_control::{Event, LostServers};
use twinrail_failover::spares::Coverage;
use twinrail_proto::domain::{AdapterId, Name};
use twinrail_raft_store::state::{MoveStep, Operation, State};

use crate::cluster::core::{Core, SharedCore};
use crate::reports::coverage::Conditions;

pub(crate) fn conditions(core: &Core, state: &State) -> Conditions {
    let (withheld, quorum) = core.control.read(|control| (control.delayed_replacements(state), control.quorum()));
    Conditions { agents: core.reports.running_agents(state), withheld, quorum }
}

pub(crate) fn coverage(core: &Core, state: &State) -> Option<Arc<Coverage>> {
    core.reports.coverage.get(state, conditions(core, state))
}

/// Reports the frames and SCSI commands that this director has forwarded for each adapter.
pub(crate) async fn count_traffic(core: SharedCore) {
    let frames = core.frames.counters().adapters.into_iter().map(|(adapter, it)| (adapter, it.from_server.frames));
    let commands = core.vhbas.shared.facts().into_iter().map(|(adapter, it)| (adapter, it.counters.commands));
    let counters: BTreeMap<AdapterId, u64> = frames.chain(commands).collect();
    core.control.send(Event::Traffic(counters)).await;
}

/// A step is rejected if its profile or its spare has changed since the plan. The next turn plans again.
pub(crate) async fn replace(core: &Core, lost: &LostServers) {
    let operations = {
        let state = core.state.read();
        state.with_premises(lost.operations(&state, &core.reports.running_agents(&state)))
    };
    for (operation, premise) in operations {
        let Operation::AdvanceMove { profile, step, .. } = operation.clone() else { continue };
        let server =
            core.state.read().profiles().get(&profile).and_then(|it| it.value.binding.clone()).map(|it| it.server);
        match core.consensus.propose_planned(operation, premise).await {
            Ok(Ok(_)) => log(&profile, server.as_ref().map_or("", Name::as_str), &step),
            Ok(Err(error)) => tracing::info!(%profile, %error, "a decision about a lost server was rejected"),
            Err(_) => return,
        }
    }
}

fn log(profile: &Name, server: &str, step: &MoveStep) {
    match step {
        MoveStep::Replace { spare, silent_ms } => {
            tracing::warn!(%profile, server, %spare, silent_ms, "server lost; moving its profile to a spare");
        }
        MoveStep::Stay { problem, silent_ms } => {
            let (reason, problem) = (&problem.reason, &problem.text);
            tracing::warn!(%profile, server, reason, problem, silent_ms, "server lost; its profile cannot move");
        }
        MoveStep::MakeRoom { needed_by } => {
            tracing::warn!(%profile, server, %needed_by, "undeploying a profile to make room for a takeover");
        }
        _ => {}
    }
}
