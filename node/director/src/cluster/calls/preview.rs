//! The preview of a change, with its consequences: a drain changes one field, and then adapters and the leadership move.

use twinrail_control::note;
use twinrail_failover::placement;
use twinrail_proto::domain::{AdminState, FailoverCause, HomeMove, Name};
use twinrail_raft_store::state::{Applied, Command, Effect, Operation, Shared, State};

use super::cluster::Cluster;
use crate::cluster::core::Core;
use crate::raft::calls::{Answer, CallError};
use crate::raft::leadership::{next_leader, succession};
use crate::raft::membership::voters_without;

impl Cluster {
    /// Previews the deployment of a profile that does not exist until `create` is applied.
    pub fn preview_deployment(&self, create: &Operation, profile: &Name, server: &Name) -> Answer {
        let core = self.core();
        let mut state = State::clone(&core.state.read());
        let create = core.consensus.own_command(state.with_former(create.clone()));
        state.apply(state.revision(), &create).map_err(CallError::Rejected)?;
        let homes = core.control.world().homes_on(&state, profile, server);
        let operation =
            Operation::BindProfile { profile: profile.clone(), server: server.clone(), homes, if_match: None };
        state.preview(&Command { operation, ..create }).map_err(CallError::Rejected)
    }
}

impl Core {
    /// The preview of a call: what its command would change, and what the leader would do next because of it.
    pub async fn preview(&self, command: Command) -> Answer {
        let state = self.state.read();
        if state.is_wide(&command.operation) {
            let speeds = self.speed_update(Some(&command.operation));
            let preview = tokio::task::spawn_blocking(move || preview_after(state, speeds, &command));
            return preview.await.map_err(|error| CallError::Storage(error.to_string()))?;
        }
        let command = &command;
        let mut applied = self.effects_of(command)?;
        match &command.operation {
            Operation::SetAdminState { director, admin_state: AdminState::Drained, .. } => {
                applied.effects.extend(self.evacuation(command, director)?);
                if *director == self.own {
                    applied
                        .effects
                        .extend(next_leader(&self.consensus).map(|successor| succession(&self.consensus, &successor)));
                }
            }
            Operation::DeleteDirector { name, .. } => _ = voters_without(&self.consensus, name)?,
            _ => {}
        }
        Ok(applied)
    }

    fn effects_of(&self, command: &Command) -> Answer {
        preview_after(self.state.read(), self.speed_update(Some(&command.operation)), command)
    }

    /// The moves that drain a director. Adapters that no other director can serve are omitted.
    fn evacuation(&self, command: &Command, director: &Name) -> Result<Vec<Effect>, CallError> {
        let moves: Vec<HomeMove> = self.with_view(|_, view| placement::drain(view, director).moves);
        if moves.is_empty() {
            return Ok(Vec::new());
        }
        let cause_note = note(&FailoverCause::Drain(director.clone()));
        let operation = Operation::ChangeHomes { cause_note, moves, receipt: None };
        let Applied { effects, .. } = self.effects_of(&Command { request_id: None, operation, ..command.clone() })?;
        Ok(effects)
    }
}

/// The real call would record the link `speeds` first.
fn preview_after(mut state: Shared<State>, speeds: Option<Operation>, command: &Command) -> Answer {
    if let Some(operation) = speeds {
        let Command { at, rules, .. } = *command;
        let update = Command { request_id: None, at, actor: String::new(), intent: 0, rules, operation, premise: None };
        let revision = state.revision();
        state.apply(revision, &update).map_err(CallError::Rejected)?;
    }
    state.preview(command).map_err(CallError::Rejected)
}
