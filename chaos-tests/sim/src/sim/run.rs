//! One run of one seed: its phases and its outcome.

use std::cell::Cell;
use std::collections::BTreeMap;

use twinrail_harness::{self as harness, Simulator, spread, write_schedule};
use twinrail_proto::domain::{AdapterId, AdminState, BindingPhase, Name, Profile, Vnic};

use super::bad_path::damage_path;
use super::bugs::Bug;
use super::faults::{self, Fault};
use super::invariants::{FAILOVER_BOUND, SERVES};
use super::judge::Judge;
use super::network::Node;
use super::new_machine::replace_machine;
use super::params::{FAILOVER_WITHIN, HEAL_WITHIN, Params, SAFETY, WARM_UP};
use super::queue::{MILLI, Nanos, SECOND};
use super::quorum_loss::lose_quorum;
use super::recovery::{await_services, break_service, break_service_everywhere};
use super::replacement::{free_spares, lose_server};
use super::rng::{Rng, Stream};
use super::server::Server;
use super::world::World;

/// How often a world is asked whether it serves.
const LOOK_EVERY: Nanos = 100 * MILLI;
/// After the last call: every director has applied everything.
const SETTLE: Nanos = 2 * SECOND;
/// Between the heal and the death of a home: nobody waits for directors that are coming back any more (`detector::Timing`).
const CALM: Nanos = 2 * SECOND;
/// Of a thousand worlds, in how many a minority stays dead.
const DEAD_MINORITY: u64 = 300;
/// The phase with a bad path takes longer than all others together. These seeds include every other choice.
const BAD_PATH_EVERY: u64 = 3;

/// Of the worlds with services and spares, every fourth has a fault that no move helps against. It takes over a minute.
const OUTSIDE_FAULT_EVERY: u64 = 40;

pub type Options = harness::Options<Bug>;
pub type Outcome = harness::Outcome<Figures>;

thread_local! {
    /// Of the world that this thread runs, for whoever tells of a panic.
    pub static SEED: Cell<u64> = const { Cell::new(0) };
}

#[derive(Debug, Default)]
pub struct Sim {
    /// Only this invariant counts.
    pub only: Option<&'static str>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Figures {
    pub events: u64,
    /// How often an invariant saw what it tolerates.
    pub tolerated: u64,
    /// The number of pending or recorded moves that ended.
    pub moves: usize,
    /// The number of live moves after which I/O of the target passed.
    pub live_moves: usize,
    /// After the faults, when everything served.
    pub healed: Option<Nanos>,
    /// How long it took until what a dead home had carried served again.
    pub failover: Option<Nanos>,
    /// How long it took until a dead server's protected profiles served from a spare.
    pub replacement: Option<Nanos>,
    /// How long it took until a service that was broken on its server ran on a spare.
    pub recovery: Option<Nanos>,
    /// How long it took until the last director served the adapters of the others.
    pub without_quorum: Option<Nanos>,
    /// Whether a fault of a path was judged.
    pub has_bad_path: bool,
}

impl Simulator for Sim {
    type Bug = Bug;
    type Figures = Figures;

    const SEEDS: u64 = 1000;
    const SHRINK_RUNS: usize = 120;
    const SHRINKS_GIVEN: bool = true;

    fn run(&self, options: &Options) -> anyhow::Result<Outcome> {
        SEED.set(options.seed);
        Ok(run(options, Judge::new(self.only, options.lines)))
    }

    fn summary(all: &[Figures]) -> String {
        format!(
            "{} events per seed; recovery time: {}; vNIC failover time: {}; server replacement time: {}; \
             service recovery time: {}; failover time without a quorum: {}; \
             {} moves ended; {} live moves completed; {} faults of paths; {} late announcements tolerated",
            all.iter().map(|it| it.events).sum::<u64>() / all.len().max(1) as u64,
            spread(all.iter().filter_map(|it| it.healed)),
            spread(all.iter().filter_map(|it| it.failover)),
            spread(all.iter().filter_map(|it| it.replacement)),
            spread(all.iter().filter_map(|it| it.recovery)),
            spread(all.iter().filter_map(|it| it.without_quorum)),
            all.iter().map(|it| it.moves).sum::<usize>(),
            all.iter().map(|it| it.live_moves).sum::<usize>(),
            all.iter().filter(|figures| figures.has_bad_path).count(),
            all.iter().map(|it| it.tolerated).sum::<u64>(),
        )
    }
}

fn run(options: &Options, judge: Judge) -> Outcome {
    let schedule = options.schedule.clone().unwrap_or_else(|| drawn_schedule(options));
    let mut world = World::new(options.seed, options.bug, schedule.clone(), judge);
    let mut chance = Rng::new(options.seed ^ 0x5eed, Stream::Faults);
    let (mut healed, mut failover, mut replacement) = (None, None, None);
    let (mut recovery, mut without_quorum) = (None, None);
    let mut has_bad_path = false;
    if world.run_until(WARM_UP + SAFETY) {
        let dead = chance.permille(DEAD_MINORITY).then(|| director(&mut chance, &world));
        healed = heal(&mut world, dead);
        if healed.is_some() {
            await_services(&mut world);
        }
        if healed.is_some() && world.ctx.params.has_spares() {
            free_spares(&mut world);
            replacement = world.run_until(world.ctx.now + CALM).then(|| lose_server(&mut world)).flatten();
        }
        if healed.is_some() && dead.is_none() && world.run_until(world.ctx.now + CALM) {
            failover = fail_over(&mut world, &mut chance);
        }
        let has_long_grace = world.ctx.params.has_long_grace();
        if healed.is_some() && dead.is_none() && has_long_grace && world.run_until(world.ctx.now + 2 * CALM) {
            without_quorum = lose_quorum(&mut world, &mut chance);
            healed = healed.filter(|_| heal(&mut world, None).is_some());
        }
        if healed.is_some() && world.ctx.params.services && world.ctx.params.has_spares() {
            free_spares(&mut world);
            if world.run_until(world.ctx.now + 2 * CALM) {
                match options.seed % OUTSIDE_FAULT_EVERY == 2 {
                    true => break_service_everywhere(&mut world),
                    false => recovery = break_service(&mut world),
                }
                await_services(&mut world);
            }
        }
        if healed.is_some() && dead.is_none() && options.seed.is_multiple_of(BAD_PATH_EVERY) {
            has_bad_path = damage_path(&mut world, &mut Rng::new(options.seed, Stream::Paths));
        }
        if healed.is_some() && dead.is_none() && (has_long_grace || world.ctx.params.services) {
            replace_machine(&mut world, &mut chance);
        }
        settle(&mut world);
    }
    let now = world.ctx.now;
    world.ctx.judge.finish(now);
    Outcome {
        seed: options.seed,
        finding: world.ctx.judge.finding.take(),
        trace: world.ctx.judge.trace(),
        schedule: write_schedule(&schedule),
        simulated: now,
        figures: Figures {
            events: world.events,
            tolerated: world.ctx.judge.tolerated(),
            moves: world.ctx.judge.moves(),
            live_moves: world.ctx.judge.live_moves(),
            healed,
            failover,
            replacement,
            recovery,
            without_quorum,
            has_bad_path,
        },
    }
}

/// The one that the seed draws.
fn drawn_schedule(options: &Options) -> Vec<Fault> {
    let params = Params::draw(&mut Rng::new(options.seed, Stream::World), true).varied_by(options.seed);
    faults::draw(&mut Rng::new(options.seed, Stream::Faults), &params, &options.kinds)
}

fn director(chance: &mut Rng, world: &World) -> Node {
    Node::Director(chance.below(world.directors.len() as u64) as u8)
}

/// Faults end. Returns how long it took until everything served; None: too long, or an invariant did not hold.
fn heal(world: &mut World, dead: Option<Node>) -> Option<Nanos> {
    world.calm_down(dead);
    let since = world.ctx.now;
    let mut missing = String::new();
    while world.ctx.now < since + HEAL_WITHIN {
        if !world.run_until(world.ctx.now + LOOK_EVERY) {
            return None;
        }
        world.enable_directors();
        world.restore_grace(dead);
        match serves(world, since) {
            Ok(()) => return Some(world.ctx.now - since),
            Err(problem) => missing = problem,
        }
    }
    let detail = format!("{} s after the faults ended: {missing}", HEAL_WITHIN / SECOND);
    world.ctx.judge.found(world.ctx.now, SERVES, detail);
    None
}

/// Whether everything has served since then; or what has not.
fn serves(world: &World, since: Nanos) -> Result<(), String> {
    if let Some(client) = world.clients.iter().rev().skip(1).find(|it| it.wrote <= since) {
        return Err(format!("{} has completed no write", client.node()));
    }
    if let Some(order) = world.clients[0].orders.last() {
        return Err(format!("the operator has not completed {order:?}"));
    }
    let mut directors = world.newest().state.directors().values();
    if let Some(it) = directors.find(|it| it.value.admin_state == AdminState::Drained) {
        return Err(format!("{} is still drained", it.value.name));
    }
    for profile in world.newest().state.profiles().values().map(|it| &it.value) {
        serves_profile(world, profile, since)?;
    }
    Ok(())
}

pub(super) fn serves_profile(world: &World, profile: &Profile, since: Nanos) -> Result<(), String> {
    let Some(binding) = &profile.binding else { return Ok(()) };
    let name = &profile.name;
    if binding.phase != BindingPhase::Active {
        return Err(format!("profile {name} is still being released by {}", binding.server));
    }
    if let Some(target) =
        profile.prepared().filter(|target| world.servers.iter().any(|it| it.has_resumed(target.since)))
    {
        return Err(format!("the guest of {name} on {} is still waiting for the switch", target.server));
    }
    if let Some(vnic) = profile.vnics.values().find(|it| world.lan.answered.get(&it.id).is_none_or(|at| *at <= since)) {
        return Err(format!(
            "vNIC {} of {name} on {} does not answer; its home: {:?}",
            vnic.id, binding.server, vnic.home
        ));
    }
    let server = world.ctx.names.server(&binding.server).map(|it| &world.servers[usize::from(it)]);
    if let Some(vnic) = profile.vnics.values().find(|it| !server.is_some_and(|server| is_at_home(world, server, it))) {
        return Err(format!("vNIC {} of {name} on {} is not at its home: {:?}", vnic.id, binding.server, vnic.home));
    }
    let acknowledged = |id: AdapterId| server.and_then(|it| it.acknowledged.get(&id)).copied().unwrap_or_default();
    if let Some(vhba) = profile.vhbas.values().find(|it| acknowledged(it.id) <= since) {
        return Err(format!(
            "vHBA {} of {name} on {} does not serve; its home: {:?}",
            vhba.id, binding.server, vhba.home
        ));
    }
    Ok(())
}

/// Its server sends by the home, and so does the LAN's switch.
fn is_at_home(world: &World, server: &Server, vnic: &Vnic) -> bool {
    let Some(home) = vnic.home.director.as_ref().and_then(|it| world.ctx.names.director(it)) else { return false };
    server.sends_by(vnic.id) == Some((home, vnic.home.epoch)) && world.lan.port_of(vnic.mac.to_u64()) == Some(home)
}

/// A home loses its power in the calm. Returns how long its vNICs did not answer.
fn fail_over(world: &mut World, chance: &mut Rng) -> Option<Nanos> {
    let carried = carried(world);
    let homes: Vec<&Name> = carried.keys().collect();
    if homes.is_empty() {
        return None;
    }
    let home = (*chance.pick(&homes)).clone();
    let node = Node::Director(world.ctx.names.director(&home)?);
    world.stop(node, true);
    let since = world.ctx.now;
    while world.ctx.now < since + FAILOVER_WITHIN {
        if !world.run_until(world.ctx.now + TICK) {
            return None;
        }
        let answered = |it: &AdapterId| world.lan.answered.get(it).is_some_and(|at| *at > since + MILLI);
        if carried[&home].iter().all(answered) {
            world.start(node);
            return Some(world.ctx.now - since);
        }
    }
    let detail = format!("some vNICs do not respond {} ms after {home} lost power", FAILOVER_WITHIN / MILLI);
    world.ctx.judge.found(world.ctx.now, FAILOVER_BOUND, detail);
    None
}

/// How often a failover is looked at.
const TICK: Nanos = 10 * MILLI;

/// The bound vNICs of each home.
fn carried(world: &World) -> BTreeMap<Name, Vec<AdapterId>> {
    let mut carried: BTreeMap<Name, Vec<AdapterId>> = BTreeMap::new();
    for profile in world.newest().state.profiles().values().filter(|it| it.value.binding.is_some()) {
        for vnic in profile.value.vnics.values() {
            if let Some(home) = &vnic.home.director {
                carried.entry(home.clone()).or_default().push(vnic.id);
            }
        }
    }
    carried
}

/// Nobody asks for anything any more: all directors that run come to the same state.
fn settle(world: &mut World) {
    if world.ctx.judge.finding.is_some() {
        return;
    }
    world.clients.iter_mut().for_each(|it| it.rests = true);
    let states = |world: &World| -> Vec<(u64, u64)> {
        world.directors.iter().filter(|it| it.runs).map(|it| (it.applied, it.hash())).collect()
    };
    // The leader may have committed a decision of its own a moment before the first look.
    for wait in [SETTLE, LOOK_EVERY] {
        if !world.run_until(world.ctx.now + wait) || states(world).windows(2).all(|pair| pair[0] == pair[1]) {
            return;
        }
    }
    let detail = format!("final (index, hash) differs between running directors: {:x?}", states(world));
    world.ctx.judge.found(world.ctx.now, "convergence", detail);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_world_without_faults_serves() {
        let outcome = Sim::default().run(&Options { schedule: Some(Vec::new()), ..Options::seed(1) }).unwrap();
        assert_eq!(outcome.finding, None);
        assert!(outcome.figures.healed.is_some());
    }
}
