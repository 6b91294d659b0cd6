//! The liveness check for spares: a server loses power in the calm, and its protected profiles serve from a spare.

use twinrail_failover::permit;
use twinrail_failover::spares::is_protected;
use twinrail_proto::domain::{Name, Profile};

use super::invariants::REPLACEMENT_BOUND;
use super::message::Intent;
use super::network::Node;
use super::params::SERVER_LOST_AFTER;
use super::queue::{MILLI, Nanos, SECOND};
use super::run::serves_profile;
use super::world::World;

/// After `server_lost_after`: the move is committed within this time.
const COMMITTED_WITHIN: Nanos = SECOND;
/// After `server_lost_after`: the profiles serve within this time. The release may wait for a dead director's lease.
const SERVES_WITHIN: Nanos = 3 * SECOND;
const LOOK_EVERY: Nanos = 20 * MILLI;

/// An operator moves the profiles that are on spares back to the first server.
pub fn free_spares(world: &mut World) {
    let (state, to) = (&world.newest().state, world.ctx.names.servers.first());
    let spares = state.servers().values().filter(|it| it.value.spare);
    let release = |it: &Profile| Intent::Move { profile: it.name.clone(), to: to.cloned(), force: false };
    let orders = spares.flat_map(|it| state.profiles_on(&it.value.name)).map(release).collect();
    world.clients[0].orders = orders;
}

/// Returns how long the profiles did not serve. `None`: no server has both a protected profile and a free spare, or an
/// invariant did not hold.
pub fn lose_server(world: &mut World) -> Option<Nanos> {
    let (server, profiles) = victim(world)?;
    let (node, since) = (Node::Server(world.ctx.names.server(&server)?), world.ctx.now);
    world.stop(node, true);
    loop {
        if !world.run_until(world.ctx.now + LOOK_EVERY) {
            return None;
        }
        let check = |name| check(world, &world.newest().state.profiles()[name].value, &server, since);
        match profiles.iter().try_for_each(check) {
            Ok(()) => break,
            Err((within, _)) if world.ctx.now <= since + SERVER_LOST_AFTER + within => {}
            Err((_, problem)) => {
                let detail = format!("{} ms after {server} lost power: {problem}", (world.ctx.now - since) / MILLI);
                world.ctx.judge.found(world.ctx.now, REPLACEMENT_BOUND, detail);
                return None;
            }
        }
    }
    world.start(node);
    Some(world.ctx.now - since)
}

/// A server with its protected profiles.
fn victim(world: &World) -> Option<(Name, Vec<Name>)> {
    let state = &world.newest().state;
    let is_free = |server: &Name| state.profiles_on(server).next().is_none();
    state.servers().values().find(|it| it.value.shared_spare || it.value.spare && is_free(&it.value.name))?;
    let protected =
        |server| state.profiles_on(server).filter(|it| is_protected(it)).map(|it| it.name.clone()).collect();
    state.servers().keys().map(|it| (it.clone(), protected(it))).find(|(_, it): &(_, Vec<Name>)| !it.is_empty())
}

/// The error says what is missing, and how long that may take.
fn check(world: &World, profile: &Profile, lost: &Name, since: Nanos) -> Result<(), (Nanos, String)> {
    if profile.binding.as_ref().is_some_and(|it| it.server == *lost && (it.target().is_none() || it.prepared.is_some()))
    {
        return Err((COMMITTED_WITHIN, format!("profile {} has no spare: {:?}", profile.name, profile.last_move)));
    }
    // The shortest permit lasts longer than this world's `server_lost_after`.
    let permit = if world.ctx.params.services { permit::SHORTEST.as_nanos() as Nanos - SERVER_LOST_AFTER } else { 0 };
    serves_profile(world, profile, since + SERVER_LOST_AFTER).map_err(|it| (SERVES_WITHIN + permit, it))
}
