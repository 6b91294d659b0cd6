//! The operations that calls of the API need.

use twinrail_control::planned_change;
use twinrail_failover::placement::{self, View};
use twinrail_proto::domain::{AdminState, Director as Member, FailoverCause, HomeMove, PendingRelease};
use twinrail_raft_store::state::{Command, Operation, State};

use super::Director;
use crate::sim::context::Context;
use crate::sim::message::Intent;

impl Director {
    fn with_view<T>(&self, ctx: &Context, decide: impl FnOnce(&State, &View<'_>) -> T) -> T {
        self.driver.core.world(self.now(ctx)).view(&self.state, |view| decide(&self.state, view))
    }

    /// None: what it names is not there, or it cannot be moved there.
    pub(super) fn plan_intent(&self, intent: &Intent, ctx: &Context) -> Option<Operation> {
        match intent {
            Intent::Apply(Operation::BindProfile { profile, server, if_match, .. }) => Some(Operation::BindProfile {
                profile: profile.clone(),
                server: server.clone(),
                homes: self.driver.core.world(self.now(ctx)).homes_on(&self.state, profile, server),
                if_match: *if_match,
            }),
            Intent::Apply(operation) => Some(self.state.with_former(operation.clone())),
            Intent::Move { profile, to, force } => {
                let release = PendingRelease { to: to.clone(), force: *force, stopping_since: None };
                Some(self.begin_move(profile, release, ctx))
            }
            Intent::Rebalance => Some(self.with_view(ctx, |state, view| {
                self.change(state, placement::rebalance(view).moves, FailoverCause::Rebalance, ctx)
            })),
            Intent::MoveHome { profile, to } => self.with_view(ctx, |state, view| {
                let adapter = state.profiles().get(profile)?.value.adapters().next()?.id;
                let step = placement::move_to(view, adapter, to).ok()?;
                Some(self.change(state, vec![step], FailoverCause::Operator, ctx))
            }),
            Intent::SetDrained { director, drained } => {
                let found = &self.state.directors().get(director)?.value;
                let admin_state = if *drained { AdminState::Drained } else { AdminState::Enabled };
                let director = Member { admin_state, ..found.clone() };
                Some(Operation::UpdateDirector { director, if_match: None })
            }
            Intent::Read { .. } | Intent::Watch { .. } => unreachable!("reads change nothing"),
        }
    }

    fn change(&self, state: &State, moves: Vec<HomeMove>, cause: FailoverCause, ctx: &Context) -> Operation {
        planned_change(state, moves, cause, &self.name, self.clock.wall(ctx.now), None)
    }

    /// A command that this director makes by itself.
    pub(super) fn own_command(&self, operation: Operation, ctx: &Context) -> Command {
        let actor = format!("director {}", self.name);
        Command {
            request_id: None,
            at: self.clock.wall(ctx.now),
            actor,
            intent: 0,
            rules: Command::NEWEST_RULES,
            premise: None,
            operation,
        }
    }
}
