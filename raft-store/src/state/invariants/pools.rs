//! Invariant: pools of one kind do not overlap, and contain every identity drawn from them.

use twinrail_proto::domain::{MacAddress, MacSource, Name, Wwn, WwnSource};

use crate::state::State;
use crate::state::identity::Identity;

pub(super) fn check(state: &State) -> Vec<String> {
    [overlaps::<MacAddress>(state), overlaps::<Wwn>(state), strays(state)].concat()
}

fn overlaps<I: Identity>(state: &State) -> Vec<String> {
    let mut ranges = Vec::new();
    for pool in state.pools().values().map(|versioned| &versioned.value) {
        let own = I::ranges(pool).unwrap_or_default();
        ranges.extend(own.iter().map(|(first, last)| (first.number(), last.number(), &pool.name)));
    }
    ranges.sort();
    let backward = ranges
        .iter()
        .filter(|(first, last, _)| first > last)
        .map(|(_, _, pool)| format!("{pool} has a range that ends before it begins"));
    let pairs = ranges.windows(2).filter(|pair| pair[1].0 <= pair[0].1);
    backward.chain(pairs.map(|pair| format!("{} and {} overlap", pair[0].2, pair[1].2))).collect()
}

fn strays(state: &State) -> Vec<String> {
    let mut problems = Vec::new();
    for profile in state.profiles().values().map(|versioned| &versioned.value) {
        for vnic in profile.vnics.values() {
            let MacSource::Pool(pool) = &vnic.mac_source else { continue };
            problems.extend(stray(state, vnic.mac, pool));
        }
        for vhba in profile.vhbas.values() {
            let WwnSource::Pool(pool) = &vhba.wwn_source else { continue };
            problems.extend([vhba.wwpn, vhba.wwnn].into_iter().filter_map(|wwn| stray(state, wwn, pool)));
        }
    }
    problems
}

fn stray(state: &State, identity: impl Identity, pool: &Name) -> Option<String> {
    let is_held = state.pools().get(pool).is_some_and(|pool| identity.is_in(&pool.value));
    (!is_held).then(|| format!("{identity} is not from {pool}"))
}
