//! Invariant: the guarantees that are not suspended fit their links, and no guarantee is suspended that would fit.

use std::collections::BTreeMap;

use crate::state::{Link, State, reservable};

pub(super) fn check(state: &State) -> Vec<String> {
    let (adapters, suspended) = (&state.index.reservations.adapters, state.suspended_guarantees());
    let mut granted: BTreeMap<&Link, u64> = BTreeMap::new();
    for (_, it) in adapters.iter().filter(|(id, _)| !suspended.contains_key(id)) {
        it.path.iter().for_each(|link| *granted.entry(link).or_default() += it.mbps);
    }
    let fits = |link: &Link, more: u64| {
        state.link_speed(link).is_none_or(|it| granted.get(link).unwrap_or(&0) + more <= reservable(it))
    };
    let full = granted.keys().filter(|it| !fits(it, 0)).map(|it| format!("{it:?} is overcommitted"));
    let needless = suspended.iter().filter(|(id, link)| adapters.get(id).is_none_or(|it| fits(link, it.mbps)));
    full.chain(needless.map(|(id, _)| format!("the guarantee of adapter {id} is suspended without cause"))).collect()
}
