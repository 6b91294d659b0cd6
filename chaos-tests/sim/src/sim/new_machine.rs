//! A rack with a server and a director is cut off, and an operator gives the server's name to another machine.
//!
//! The two machines must never use a profile at the same time. Once the rack is confirmed off, the new one must.

use twinrail_proto::domain::{BindingPhase, Name, Profile, Rail, ResourceKey, ResourceKind, Server};
use twinrail_raft_store::state::Operation;

use super::invariants::ONE_MACHINE;
use super::message::Intent;
use super::network::Node;
use super::params::NEW_MACHINE;
use super::queue::{MILLI, Nanos, SECOND};
use super::rng::Rng;
use super::world::World;

/// Longer than an election, a lease and the operator's calls together.
const BOTH_RUN: Nanos = 4 * SECOND;
/// Longer than a short grace, a lease and a permit together.
const TAKES_OVER_WITHIN: Nanos = 20 * SECOND;
const LOOK_EVERY: Nanos = 20 * MILLI;

pub fn replace_machine(world: &mut World, chance: &mut Rng) {
    let Some((profile, server)) = victim(world) else { return };
    let Some(old) = world.ctx.names.server(&server.name) else { return };
    let home = profile.vhbas.values().find_map(|vhba| world.ctx.names.director(vhba.home.director.as_ref()?));
    let rack = [Node::Server(old), Node::Director(home.unwrap_or_default())];
    let new = world.add_machine(old, chance);
    cut_off(world, rack);
    let result = take_over(world, &profile, &server, rack, [old, new], chance);
    if let Err(problem) = result
        && world.ctx.judge.finding.is_none()
    {
        world.ctx.judge.found(world.ctx.now, ONE_MACHINE, format!("{} has a new machine: {problem}", server.name));
    }
}

/// The first profile has a disk, and a protected service or a grace if its world has them. A client may have
/// created it again without the disk.
fn victim(world: &World) -> Option<(Profile, Server)> {
    let state = &world.newest().state;
    let profile = &state.profiles().values().next()?.value;
    let binding = profile.binding.as_ref().filter(|binding| binding.phase == BindingPhase::Active)?;
    let params = &world.ctx.params;
    let has_other_homes = params.directors >= 3 && params.directors - params.witnesses >= 2;
    (has_other_homes && binding.target().is_none() && !profile.vhbas.is_empty())
        .then(|| (profile.clone(), state.servers()[&binding.server].value.clone()))
}

fn take_over(
    world: &mut World,
    profile: &Profile,
    server: &Server,
    rack: [Node; 2],
    [old, new]: [u8; 2],
    chance: &mut Rng,
) -> Result<(), String> {
    let began = world.ctx.now;
    let mut operations = operations(server, chance).into_iter();
    let mut last_seen = None;
    let mut is_off = false;
    let mut first_write = None;
    while world.run_until(world.ctx.now + LOOK_EVERY) {
        // The operator waits for each change before the next.
        let current = world.newest().state.servers()[&server.name].value.machine_id.clone();
        if last_seen.replace(current.clone()) != Some(current) {
            world.clients[0].orders.extend(operations.next().map(Intent::Apply));
        }
        first_write = first_write.or(last_write(world, profile, new));
        if first_write.is_some() && last_write(world, profile, old) > first_write {
            return Err(format!("both write to the disk of {}", profile.name));
        }
        let runs = |machine: u8| world.servers[usize::from(machine)].runs_service(&profile.name);
        if twinrail_failover::permit::is_needed(profile) && runs(old) && runs(new) {
            return Err(format!("both run the service of {}", profile.name));
        }
        if world.ctx.now > began + BOTH_RUN && !std::mem::replace(&mut is_off, true) {
            rack.into_iter().for_each(|node| world.stop(node, true));
            let machine = ResourceKey { kind: ResourceKind::Server, name: server.name.clone() };
            world.clients[0].orders.push(Intent::Apply(Operation::ConfirmOff { machine }));
        }
        if is_off && (first_write.is_some() || has_left(world, profile, &server.name)) {
            break;
        }
        if world.ctx.now > began + BOTH_RUN + TAKES_OVER_WITHIN {
            return Err(format!("it does not get {:?}", world.newest().state.profiles()[&profile.name].value.binding));
        }
    }
    Ok(())
}

/// Each way in which a name passes to another machine. A join or an approval only adds the key for the first way.
fn operations(server: &Server, chance: &mut Rng) -> Vec<Operation> {
    let machine_id = NEW_MACHINE.to_owned();
    let rails = server.rails.expect("the server has attached");
    let forget = Operation::ForgetMachine { server: server.name.clone(), if_match: None };
    let attach =
        Operation::AttachServer { name: server.name.clone(), machine_id: machine_id.clone(), rails, key: None };
    let update =
        Operation::UpdateServer { server: Server { machine_id: Some(machine_id), ..server.clone() }, if_match: None };
    chance.pick(&[vec![forget.clone(), attach], vec![forget, update.clone()], vec![update]]).clone()
}

fn cut_off(world: &mut World, rack: [Node; 2]) {
    let params = &world.ctx.params;
    let machines = (0..params.directors).map(Node::Director).chain((0..params.servers).map(Node::Server));
    for outside in machines.filter(|node| !rack.contains(node)) {
        for (inside, rail) in rack.into_iter().flat_map(|inside| Rail::ALL.map(|rail| (inside, rail))) {
            world.ctx.network.cut(inside, outside, rail, true, world.ctx.now);
            world.ctx.network.cut(outside, inside, rail, true, world.ctx.now);
        }
    }
}

fn last_write(world: &World, profile: &Profile, machine: u8) -> Option<Nanos> {
    profile.vhbas.values().find_map(|vhba| world.servers[usize::from(machine)].acknowledged.get(&vhba.id)).copied()
}

/// A spare may have taken the profile first.
fn has_left(world: &World, profile: &Profile, server: &Name) -> bool {
    world.newest().state.profiles_on(server).all(|deployed| deployed.name != profile.name)
}
