//! The plans that calls of the API need, made from the state and the control core's view of the world.

use twinrail_common::clock::{self, unix_millis};
use twinrail_common::telemetry;
use twinrail_control::{planned_change, readdress};
use twinrail_failover::placement::{self, View};
use twinrail_proto::domain::{
    AdapterId, AdapterKind, FailoverCause, HomeMove, Name, Profile, ResourceKey, ResourceKind, Revision, Server,
};
use twinrail_proto::grpc::convert::adapter_name;
use twinrail_raft_store::state::{Operation, Rejection, State};

use crate::cluster::core::Core;
use crate::raft::calls::{CallError, Intent, unknown};

impl Core {
    /// Decides with the planner's view of the world as it is now.
    pub fn with_view<T>(&self, decide: impl FnOnce(&State, &View<'_>) -> T) -> T {
        let (world, state) = (self.control.world(), self.state.read());
        world.view(&state, |view| decide(&state, view))
    }

    pub fn plan_intent(&self, intent: &Intent) -> Result<Operation, CallError> {
        match intent {
            Intent::Apply(Operation::BindProfile { profile, server, if_match, .. }) => Ok(Operation::BindProfile {
                profile: profile.clone(),
                server: server.clone(),
                homes: self.control.world().homes_on(&self.state.read(), profile, server),
                if_match: *if_match,
            }),
            Intent::Apply(operation) => {
                if let Operation::AttachServer { name, machine_id, rails, key: _ } = operation {
                    let path_table = self.links.paths().borrow().clone();
                    let delay = self.control.read(|it| it.timing().of_others(clock::now()).lease());
                    let checked =
                        self.reports.claims.check((name, machine_id, *rails), &self.state.read(), &path_table, delay);
                    checked.map_err(CallError::Claim)?;
                }
                operation.parts().iter().try_for_each(|part| check_new_addresses(self, part))?;
                self.consensus.check_level(operation)?;
                let operation = operation.clone();
                Ok(self.state.read().with_former(operation))
            }
            Intent::MoveHome { profile, kind, adapter, to, if_match } => {
                self.plan_move(profile, *kind, adapter, to, *if_match)
            }
            Intent::Rebalance => Ok(self.with_view(|state, view| {
                self.planned_change(state, placement::rebalance(view).moves, FailoverCause::Rebalance)
            })),
            Intent::RebalanceTraffic => {
                let rates = self.reports.rates.history.recent_rates(unix_millis());
                Ok(self.with_view(|state, view| {
                    let moves = placement::rebalance_traffic(view, &rates).moves;
                    self.planned_change(state, moves, FailoverCause::Rebalance)
                }))
            }
            Intent::TransferLeadership { to, done } => {
                let to = done.as_ref().or(to.as_ref()).unwrap_or(&self.own);
                Ok(Operation::TransferLeadership { to: to.clone() })
            }
        }
    }

    fn plan_move(
        &self,
        profile: &Name,
        kind: AdapterKind,
        adapter: &Name,
        to: &Name,
        if_match: Option<Revision>,
    ) -> Result<Operation, CallError> {
        self.with_view(|state, view| {
            let found = state.profiles().get(profile).ok_or_else(|| unknown(ResourceKind::Profile, profile))?;
            if if_match.is_some_and(|expected| expected != found.modified) {
                return Err(CallError::Rejected(Rejection::StaleEtag {
                    key: ResourceKey { kind: ResourceKind::Profile, name: profile.clone() },
                    seen: if_match.unwrap_or_default(),
                    present: found.modified,
                }));
            }
            let id = adapter_id(&found.value, kind, adapter)?;
            let moves =
                placement::move_to(view, id, to).map_err(|error| CallError::InvalidTarget(error.to_string()))?;
            Ok(self.planned_change(state, vec![moves], FailoverCause::Operator))
        })
    }

    fn planned_change(&self, state: &State, moves: Vec<HomeMove>, cause: FailoverCause) -> Operation {
        let trace_id = telemetry::trace_id(&tracing::Span::current());
        planned_change(state, moves, cause, &self.own, unix_millis(), trace_id)
    }
}

fn adapter_id(profile: &Profile, kind: AdapterKind, name: &Name) -> Result<AdapterId, CallError> {
    let found = profile.adapters().find(|it| it.kind == kind && it.name == name);
    let unknown = || Rejection::AdapterNotFound { adapter: adapter_name(&profile.name, kind, name) };
    found.map(|it| it.id).ok_or_else(|| CallError::Rejected(unknown()))
}

/// Refuses other addresses for a server's machine while a director may be serving it at the old ones.
fn check_new_addresses(core: &Core, operation: &Operation) -> Result<(), CallError> {
    let (called, machine, rails) = match operation {
        Operation::AttachServer { name, machine_id, rails, .. } => (name, Some(machine_id), *rails),
        Operation::UpdateServer { server: Server { name, machine_id, rails: Some(rails), .. }, .. } => {
            (name, machine_id.as_ref(), *rails)
        }
        _ => return Ok(()),
    };
    let failed = core.control.read(|control| control.failed_directors());
    let state = core.state.read();
    let is_renumbered = |server: &&Server| {
        server.rails.is_some_and(|known| known != rails) && (machine.is_none() || machine == server.machine_id.as_ref())
    };
    let Some(Server { name, .. }) = state.server_called(called).filter(is_renumbered) else { return Ok(()) };
    let Some(director) = readdress::possible_home(&state, name, failed.iter()) else { return Ok(()) };
    Err(CallError::InvalidTarget(format!(
        "cannot change the addresses of server '{name}': the unreachable director {director} may be serving it at the old \
         ones, under a quorum grace. Bring that director back, or power it off and run `twinrail director confirm-off \
         {director}`"
    )))
}
