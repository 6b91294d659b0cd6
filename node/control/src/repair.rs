//! Moves of applications that have failed on a running server.
//!
//! The server itself [restarts](twinrail_failover::repair) a service. The leader acts on what the server reports:
//!
//! | the application | next |
//! |---|---|
//! | has no restart left, and `on_failure` is `move` | `Relocate` to a spare on which it has not failed |
//! | has never started after an automatic move | the same, whatever `on_failure` is |
//! | has never started after a move for a failure, and has no further spare | `Revert` to its first server, if that fits |
//! | is stable after such moves | `Settle`, which resets their limit |
//!
//! Nothing happens in maintenance, in a stopped cluster, or while another move is under way. A move that is only pending
//! is replaced. [`moves`](crate::moves) does the other steps.

use twinrail_failover::permit;
use twinrail_failover::repair::Condition;
use twinrail_failover::spares::Agents;
use twinrail_proto::domain::{
    BindingPhase, MAX_RECOVERY_MOVES, MoveProblem, MoveState, Name, OnFailure, Profile, ProfileMove,
};
use twinrail_raft_store::state::{MoveStep, Operation, ServiceAction, State};

pub use crate::agents::{Observations, Observed};
use crate::fleet;
use crate::moves::table::Stage;

/// The reports that call for a change of the state, by profile.
#[derive(Debug, PartialEq)]
pub struct Recoveries(Observations);

impl Recoveries {
    /// A report counts only if it comes from the profile's own server, and is about the current revision.
    pub(crate) fn due<'a>(state: &State, reports: impl Iterator<Item = (&'a Name, &'a Observations)>) -> Option<Self> {
        let mut due = Observations::new();
        for (server, observations) in reports.filter(|_| state.cluster_stop().is_none()) {
            for profile in state.profiles_on(server) {
                let Some(observed) = observations.get(profile.name_there()) else { continue };
                let is_current = state.profiles()[&profile.name].modified == observed.revision;
                let has_recovered = observed.condition.is_stable && !profile.service_state.failed_on.is_empty();
                if is_current && (has_recovered || wants_spare(profile, observed.condition)) {
                    due.insert(profile.name.clone(), observed.clone());
                }
            }
        }
        (!due.is_empty()).then_some(Self(due))
    }

    /// Only one at a time, because it may take the spare that the next one would choose.
    pub fn next_operation(&self, state: &State, agents: &Agents) -> Option<Operation> {
        self.0.iter().find_map(|(name, observed)| {
            let if_match = Some(observed.revision);
            if observed.condition.is_stable {
                return Some(Operation::ControlService {
                    profile: name.clone(),
                    action: ServiceAction::Settle,
                    if_match,
                });
            }
            let profile = &state.profiles().get(name)?.value;
            let failure = observed.failure.clone()?;
            // Only a permit keeps a service that cannot be stopped from running twice.
            let force = permit::is_needed(profile);
            let step = match next_spare(state, agents, profile) {
                Ok(spare) => MoveStep::Relocate { spare, failure, force },
                Err(_) if observed.condition.never_started => {
                    MoveStep::Revert { to: first_server(state, agents, profile)?, failure, force }
                }
                Err(_) => return None,
            };
            Some(Operation::AdvanceMove { profile: name.clone(), step, if_match })
        })
    }
}

/// Whether an application in this condition should leave its server.
pub fn wants_spare(profile: &Profile, condition: Condition) -> bool {
    let Some(binding) = &profile.binding else { return false };
    let settings = &profile.application.settings;
    let is_moving = match Stage::of(profile) {
        Some(Stage::Pending(release)) => release.to.is_none(),
        Some(_) => true,
        None => binding.phase != BindingPhase::Active,
    };
    if is_moving || settings.maintenance {
        return false;
    }
    let is_failed_takeover = |record: &ProfileMove| record.is_automatic() && record.state == MoveState::Failed;
    condition.is_exhausted && settings.on_failure == OnFailure::Move
        || condition.never_started && profile.last_move.as_deref().is_some_and(is_failed_takeover)
}

/// The spare for a profile that wants one, or the reason why it stays.
pub fn next_spare(state: &State, agents: &Agents, profile: &Profile) -> Result<Name, MoveProblem> {
    let failed_on = &profile.service_state.failed_on;
    if failed_on.len() < MAX_RECOVERY_MOVES {
        return fleet(state, agents).relocate(profile).cloned();
    }
    let servers: Vec<&str> = failed_on.iter().map(Name::as_str).collect();
    let text = format!("no automatic move is left, after failures on {}", servers.join(", "));
    Err(MoveProblem { reason: "REASON_RECOVERY_EXHAUSTED".to_owned(), text })
}

/// The server on which the application first failed, if the profile has left it for that reason and fits there.
fn first_server(state: &State, agents: &Agents, profile: &Profile) -> Option<Name> {
    let follows_failure = profile.last_move.as_deref().is_some_and(|record| record.failure.is_some());
    let first = profile.service_state.failed_on.first()?;
    if !follows_failure || !state.servers().contains_key(first) {
        return None;
    }
    fleet(state, agents).evacuate(&[profile], Some(first)).pop()?.target.ok().cloned()
}

#[cfg(test)]
mod tests;
