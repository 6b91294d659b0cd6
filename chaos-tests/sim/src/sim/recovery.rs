//! The liveness check for failed services: in the calm, a service breaks on every server but the last free spare, and
//! must reach that spare without an operator.

use twinrail_proto::domain::{Name, OnFailure, Profile};

use super::invariants::RECOVERY_BOUND;
use super::queue::{MILLI, Nanos, SECOND};
use super::world::World;

/// For two moves, each of which may wait for a dead director's lease.
const RUNS_WITHIN: Nanos = 10 * SECOND;
const LOOK_EVERY: Nanos = 50 * MILLI;

/// Returns how long the service was down. `None`: there is no such service and spare, or an invariant did not hold.
pub fn break_service(world: &mut World) -> Option<Nanos> {
    let (profile, spare) = victim(world)?;
    let good = usize::from(world.ctx.names.server(&spare)?);
    let others = world.servers.iter_mut().enumerate().filter(|(number, _)| *number != good);
    others.for_each(|(_, server)| server.break_service(&profile));
    let since = world.ctx.now;
    while world.run_until(world.ctx.now + LOOK_EVERY) {
        if world.servers[good].runs_service(&profile) {
            return Some(world.ctx.now - since);
        }
        if world.ctx.now > since + RUNS_WITHIN {
            let detail = format!("the failed service of {profile} has not reached {spare}, on which it would run");
            world.ctx.judge.found(world.ctx.now, RECOVERY_BOUND, detail);
            break;
        }
    }
    None
}

/// A running service that has all its moves left, and the last free spare.
fn victim(world: &World) -> Option<(Name, Name)> {
    let state = &world.newest().state;
    let mut servers = state.servers().values().map(|server| &server.value);
    let spare = servers.rfind(|server| server.spare && state.profiles_on(&server.name).next().is_none())?;
    let may_move = |profile: &&Profile| {
        profile.application.recovery.on_failure == OnFailure::Move
            && profile.service_state.failed_on.is_empty()
            && profile.binding.is_some()
            && world.servers.iter().any(|server| server.runs_service(&profile.name))
    };
    let profile = state.profiles().values().map(|profile| &profile.value).find(may_move)?;
    Some((profile.name.clone(), spare.name.clone()))
}
