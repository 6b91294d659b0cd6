//! The liveness check for the quorum grace: in the calm, all directors but one lose power. Adapters with a grace fail
//! over to the survivor and keep working, and services keep their permits.

use std::collections::BTreeSet;

use twinrail_proto::domain::{AdapterId, Home, Name, Profile};

use super::invariants::GRACE_BOUND;
use super::network::Node;
use super::queue::{MILLI, Nanos, SECOND};
use super::rng::Rng;
use super::world::World;

/// No adapter may pause for longer.
const LONGEST_PAUSE: Nanos = 3 * SECOND;
/// Longer than a lease and a permit together.
const OUTAGE: Nanos = 8 * SECOND;
const LOOK_EVERY: Nanos = 20 * MILLI;

/// What must continue.
#[derive(Default)]
struct Expected {
    /// Each with the number of its server.
    adapters: BTreeSet<(AdapterId, usize)>,
    services: BTreeSet<(Name, usize)>,
}

/// Returns how long it took until every adapter had served again. `None`: an invariant did not hold.
pub fn lose_quorum(world: &mut World, chance: &mut Rng) -> Option<Nanos> {
    let params = &world.ctx.params;
    let survivor = chance.below((params.directors - params.spares - params.witnesses).into()) as u8;
    let expected = expect(world, survivor);
    for director in (0..world.ctx.params.directors).filter(|director| *director != survivor) {
        world.stop(Node::Director(director), true);
    }
    let (since, mut gap) = (world.ctx.now, None);
    while world.ctx.now < since + OUTAGE {
        if !world.run_until(world.ctx.now + LOOK_EVERY) {
            return None;
        }
        if let Err(problem) = check(world, &expected, since) {
            let detail =
                format!("{} ms after d{} lost its quorum: {problem}", (world.ctx.now - since) / MILLI, survivor + 1);
            world.ctx.judge.found(world.ctx.now, GRACE_BOUND, detail);
            return None;
        }
        if expected.adapters.iter().all(|&(adapter, server)| served_at(world, adapter, server) > since + 5 * MILLI) {
            gap.get_or_insert(world.ctx.now - since);
        }
    }
    gap
}

fn check(world: &World, expected: &Expected, since: Nanos) -> Result<(), String> {
    for &(adapter, server) in &expected.adapters {
        if world.ctx.now > served_at(world, adapter, server).max(since) + LONGEST_PAUSE {
            return Err(format!("adapter {adapter} of s{} does not serve", server + 1));
        }
    }
    match expected.services.iter().find(|(profile, server)| !world.servers[*server].runs_service(profile)) {
        Some((profile, _)) => Err(format!("the service of {profile} has stopped")),
        None => Ok(()),
    }
}

fn served_at(world: &World, adapter: AdapterId, server: usize) -> Nanos {
    world.lan.answered.get(&adapter).or(world.servers[server].acknowledged.get(&adapter)).copied().unwrap_or_default()
}

fn expect(world: &World, survivor: u8) -> Expected {
    let (state, names, params) = (&world.newest().state, &world.ctx.names, &world.ctx.params);
    let name = &names.directors[usize::from(survivor)];
    let mut expected = Expected::default();
    let has_grace = |profile: &&Profile| !state.grace_of(profile).is_none();
    for profile in state.profiles().values().map(|profile| &profile.value).filter(has_grace) {
        let Some(server) = profile.binding.as_ref().and_then(|binding| names.server(&binding.server)) else { continue };
        // A vNIC that waits for the commit, as in release 0.2, cannot fail over.
        let can_switch = |home: &Home| {
            let home = home.director.as_ref().and_then(|home| names.director(home));
            home.is_some_and(|home| {
                home == survivor || [home, survivor].iter().all(|it| params.switches_ahead(server, *it))
            })
        };
        let vnics = profile.vnics.values().filter(|vnic| can_switch(&vnic.home)).map(|vnic| (vnic.id, &vnic.home));
        let adapters = vnics.chain(profile.vhbas.values().map(|vhba| (vhba.id, &vhba.home)));
        let server = usize::from(server);
        expected.adapters.extend(adapters.filter(|(_, home)| home.has_candidate(name)).map(|(id, _)| (id, server)));
        if world.servers[server].runs_service(&profile.name) {
            expected.services.insert((profile.name.clone(), server));
        }
    }
    expected
}
