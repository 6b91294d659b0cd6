//! The liveness checks for failed services. No operator acts in them.
//!
//! * A service that breaks on every server but the last free spare reaches that spare.
//! * After an outside fault that breaks a service everywhere, it holds no spare on which it has never started.
//! * When all faults have ended, every application that can run does so within 90 s. A start that hangs adds its timeout.

use twinrail_proto::domain::{Name, OnFailure, Profile};

use super::invariants::RECOVERY_BOUND;
use super::queue::{MILLI, Nanos, SECOND};
use super::server::Server;
use super::world::World;
use crate::application::TIMEOUTS;

/// For two moves, each of which may wait for a dead director's lease.
const RUNS_WITHIN: Nanos = 15 * SECOND;
/// Enough to use up the restarts, to try both spares, and to return.
const OUTSIDE_FAULT: Nanos = 20 * SECOND;
const ALL_RUN_WITHIN: Nanos = 90 * SECOND;
const LOOK_EVERY: Nanos = 50 * MILLI;

/// Returns how long the service was down. `None`: there is no such service and spare, or an invariant did not hold.
pub fn break_service(world: &mut World) -> Option<Nanos> {
    let (profile, spare) = victim(world)?;
    let good = usize::from(world.ctx.names.server(&spare)?);
    let others = world.servers.iter_mut().enumerate().filter(|(number, _)| *number != good);
    others.for_each(|(_, server)| server.break_service(Some(&profile)));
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

/// Breaks a service on all servers, as the loss of something that it depends on would.
pub fn break_service_everywhere(world: &mut World) {
    let Some((profile, _)) = victim(world) else { return };
    let server_of = |world: &World| Some(world.newest().state.profiles()[&profile].value.binding.clone()?.server);
    let first = server_of(world);
    world.servers.iter_mut().for_each(|server| server.break_service(Some(&profile)));
    if world.run_until(world.ctx.now + OUTSIDE_FAULT) && server_of(world) != first {
        let detail = format!("{profile} occupies {:?}, although it has never started there", server_of(world));
        world.ctx.judge.found(world.ctx.now, RECOVERY_BOUND, detail);
    }
}

/// Ends the faults of services, and waits for every application that has not crashed beyond its limit.
pub fn await_services(world: &mut World) {
    world.servers.iter_mut().for_each(|server| server.break_service(None));
    let since = world.ctx.now;
    let has_hung_start = world.servers.iter().any(Server::has_hung_start);
    let within = ALL_RUN_WITHIN + if has_hung_start { TIMEOUTS.command.as_nanos() as Nanos } else { 0 };
    while let Some(profile) = first_down(world) {
        if world.ctx.now > since + within {
            let detail = format!("the service of {profile} does not run {} s after the last fault", within / SECOND);
            return world.ctx.judge.found(world.ctx.now, RECOVERY_BOUND, detail);
        }
        if !world.run_until(world.ctx.now + LOOK_EVERY) {
            return;
        }
    }
}

fn first_down(world: &World) -> Option<Name> {
    let is_down = |profile: &&Profile| {
        let server = profile.binding.as_ref().and_then(|binding| world.ctx.names.server(&binding.server));
        let server = server.map(|number| &world.servers[usize::from(number)]);
        let name = &profile.name;
        profile.application.service.is_some()
            && server.is_some_and(|it| !it.runs_service(name) && !it.has_given_up(name))
    };
    let mut profiles = world.newest().state.profiles().values().map(|profile| &profile.value);
    profiles.find(is_down).map(|profile| profile.name.clone())
}

/// A running service that has all its moves left, and the last free spare.
fn victim(world: &World) -> Option<(Name, Name)> {
    let state = &world.newest().state;
    let mut servers = state.servers().values().map(|server| &server.value);
    let spare = servers.rfind(|server| server.spare && state.profiles_on(&server.name).next().is_none())?;
    let may_move = |profile: &&Profile| {
        profile.application.settings.on_failure == OnFailure::Move
            && profile.service_state.failed_on.is_empty()
            && profile.binding.is_some()
            && world.servers.iter().any(|server| server.runs_service(&profile.name))
    };
    let profile = state.profiles().values().map(|profile| &profile.value).find(may_move)?;
    Some((profile.name.clone(), spare.name.clone()))
}
