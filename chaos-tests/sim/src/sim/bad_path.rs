//! The check `uses-working-path`: in the calm, one path begins to work badly. Traffic must leave it in time, also while
//! a machine restarts or the quorum is lost, and the path must count as good again after its repair.

use std::collections::BTreeMap;

use twinrail_harness::damage::{AVOIDED_WITHIN, Damage, Manner, Medium, Traffic};
use twinrail_proto::domain::{AdapterId, AdapterKind, Epoch, Rail};

use super::invariants::WORKING_PATH;
use super::network::Node;
use super::paths::Paths;
use super::paths::fault::{PathFault, Wire};
use super::queue::{MILLI, Nanos, SECOND};
use super::quorum_loss::lose_quorum;
use super::rng::Rng;
use super::run::serves_profile;
use super::world::World;

/// Paths are measured for this time before the fault, and traffic after it has been avoided.
const WATCH_FOR: Nanos = 5 * SECOND;
const RESTART_TAKES: Nanos = 300 * MILLI;
/// A first fault counts against its path for 10 s, and the loss of an uplink is remembered for 3 s before that.
const RETURNS_WITHIN: Nanos = 15 * SECOND;
const LOOK_EVERY: Nanos = 20 * MILLI;

/// What else happens when a rail goes bad.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Also {
    Nothing,
    Restart(Node),
    QuorumLoss,
}

/// Returns whether a fault was judged, and all invariants held.
pub fn damage_path(world: &mut World, rng: &mut Rng) -> bool {
    world.measure_paths(Rng::clone(rng));
    if !world.run_until(world.ctx.now + WATCH_FOR) {
        return false;
    }
    let fault = draw(world, rng);
    let also = match fault.wire {
        Wire::Rail(_) if world.ctx.params.has_long_grace() && rng.permille(500) => Also::QuorumLoss,
        Wire::Rail(_) if rng.permille(250) => Also::Restart(fault.machine.unwrap_or(Node::Director(0))),
        _ => Also::Nothing,
    };
    let description = format!("{fault}; also: {also:?}");
    world.ctx.judge.note(world.ctx.now, &format!("fault begins: {description}"));
    paths(world).cables.fault = Some(fault);
    if let Err(problem) = avoid(world, fault, also, rng).and_then(|()| repair(world)) {
        world.ctx.judge.found(world.ctx.now, WORKING_PATH, format!("{description}: {problem}"));
    }
    world.ctx.network.paths = None;
    world.ctx.judge.finding.is_none()
}

fn draw(world: &World, rng: &mut Rng) -> PathFault {
    let params = &world.ctx.params;
    let machine = Some(*rng.pick(&world.machines()));
    let (machine, wire) = match rng.below(8) {
        0 => return PathFault { machine, wire: Wire::BothRails, damage: *rng.pick(&Damage::bearable()) },
        1 => (Some(home(world, AdapterKind::Vhba)), Wire::BothRails),
        2 => (Some(home(world, AdapterKind::Vhba)), Wire::San),
        // Of two directors, either may have the bad uplink.
        3 if params.directors - params.witnesses >= 3 => (Some(home(world, AdapterKind::Vnic)), Wire::Lan),
        4 => (None, Wire::Rail(*rng.pick(&Rail::ALL))),
        _ => (machine, Wire::Rail(*rng.pick(&Rail::ALL))),
    };
    let mut damages = Damage::avoidable(wire.medium(), machine.is_none());
    // The faults `no-lan` and `no-array` stand for an uplink that passes nothing.
    let is_uplink = matches!(wire.medium(), Medium::Lan | Medium::San);
    damages.retain(|damage| !(is_uplink && matches!(damage.manner, Manner::Drop | Manner::Reject)));
    damages.retain(|damage| damage.traffic != Traffic::Multicast);
    PathFault { machine, wire, damage: *rng.pick(&damages) }
}

fn home(world: &World, kind: AdapterKind) -> Node {
    let adapters = world.newest().state.profiles().values().flat_map(|profile| profile.value.adapters());
    let home = adapters.filter(|adapter| adapter.kind == kind).find_map(|adapter| adapter.home.director.as_ref());
    Node::Director(home.and_then(|name| world.ctx.names.director(name)).unwrap_or_default())
}

fn avoid(world: &mut World, fault: PathFault, also: Also, rng: &mut Rng) -> Result<(), String> {
    let is_unavoidable = fault.wire == Wire::BothRails && Damage::bearable().contains(&fault.damage);
    let within = if also == Also::Nothing { fault.damage.avoided_within(fault.wire.medium()) } else { AVOIDED_WITHIN };
    let avoided_at = world.ctx.now + within.as_nanos() as Nanos;
    let before = epochs(world);
    match also {
        Also::Nothing => {}
        Also::Restart(machine) => {
            world.stop(machine, false);
            run(world, world.ctx.now + RESTART_TAKES, false)?;
            world.start(machine);
        }
        Also::QuorumLoss => _ = lose_quorum(world, rng),
    }
    let keeps_leases = also == Also::Nothing && !is_unavoidable;
    run(world, avoided_at, keeps_leases)?;
    paths(world).victim = None;
    run(world, avoided_at + WATCH_FOR, keeps_leases)?;
    // Commands for a former home stay queued behind its blocked port. The disk's progress shows that it has left.
    if let Some((hop, packet)) = paths(world).victim.filter(|_| fault.wire != Wire::BothRails) {
        return Err(format!("after {within:?}, traffic still uses the path: {packet:?} on {hop:?}"));
    }
    let must_stay = is_unavoidable || also == Also::Nothing && fault.wire.medium() == Medium::OneRail;
    if must_stay && epochs(world) != before {
        return Err("an adapter has changed its director".to_owned());
    }
    if also == Also::QuorumLoss || is_unavoidable {
        return Ok(());
    }
    world.newest().state.profiles().values().try_for_each(|profile| serves_profile(world, &profile.value, avoided_at))
}

fn repair(world: &mut World) -> Result<(), String> {
    world.ctx.judge.note(world.ctx.now, "fault ends");
    paths(world).cables.fault = None;
    world.machines().into_iter().for_each(|machine| world.start(machine));
    run(world, world.ctx.now + RETURNS_WITHIN, false)?;
    if let Some((machine, peer)) = paths(world).rails.faulty_path() {
        return Err(format!("after the repair, {machine} still finds a fault on a path to {peer}"));
    }
    match world.directors.iter().find(|director| director.blames_an_uplink()) {
        Some(director) => Err(format!("after the repair, {} still blames a director", director.name)),
        None => Ok(()),
    }
}

fn run(world: &mut World, until: Nanos, keeps_leases: bool) -> Result<(), String> {
    while world.ctx.now < until {
        if !world.run_until(world.ctx.now + LOOK_EVERY) {
            return Err("another invariant is violated".to_owned());
        }
        let mut serving = world.directors.iter().take((world.ctx.params.directors - world.ctx.params.witnesses).into());
        if let Some(director) = serving.find(|director| keeps_leases && !director.has_quorum_lease(&world.ctx)) {
            return Err(format!("the lease of {} has expired", director.name));
        }
    }
    Ok(())
}

fn epochs(world: &World) -> BTreeMap<AdapterId, Epoch> {
    let adapters = world.newest().state.profiles().values().flat_map(|profile| profile.value.adapters());
    adapters.map(|adapter| (adapter.id, adapter.home.epoch)).collect()
}

fn paths(world: &mut World) -> &mut Paths {
    world.ctx.network.paths.as_mut().expect("paths are measured in this phase")
}
