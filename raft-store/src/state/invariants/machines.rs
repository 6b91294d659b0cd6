//! Invariant: directors share no ID, store or address; servers share no address or name (a configured former name
//! counts too). IDs of removed directors are not reused. The last director that is not a witness is never removed.

use std::collections::BTreeSet;
use std::net::IpAddr;

use twinrail_proto::domain::{DirectorRole, Name, RailAddresses};

use crate::state::State;

pub(super) fn check(state: &State) -> Vec<String> {
    let mut problems = Vec::new();
    let (mut ids, mut stores) = (BTreeSet::new(), BTreeSet::new());
    let directors = || state.directors().values().map(|versioned| &versioned.value);
    for director in directors() {
        if !ids.insert(director.id) || state.record.retired_directors.contains(&director.id) {
            problems.push(format!("director ID {} of {} is not unique", director.id, director.name));
        }
        if director.store_id.as_ref().is_some_and(|store| !stores.insert(store)) {
            problems.push(format!("the store ID of {} is not unique", director.name));
        }
    }
    let only_witnesses = directors().all(|director| director.role == DirectorRole::Witness);
    if only_witnesses && !state.record.retired_directors.is_empty() {
        problems.push("all remaining directors are witnesses".to_owned());
    }
    let former = state.servers().values().filter_map(|it| it.value.renamed_from.as_ref());
    let mut names: BTreeSet<&Name> = state.servers().keys().collect();
    problems.extend(former.filter(|it| !names.insert(it)).map(|it| format!("two servers are called {it}")));
    problems.extend(shared(directors().map(|director| director.rails)));
    problems.extend(shared(state.servers().values().filter_map(|server| server.value.rails)));
    problems
}

fn shared(machines: impl Iterator<Item = RailAddresses>) -> Vec<String> {
    let mut seen: BTreeSet<IpAddr> = BTreeSet::new();
    let addresses = machines.flat_map(|rails| [rails.a, rails.b]);
    addresses.filter(|address| !seen.insert(*address)).map(|address| format!("{address} is used twice")).collect()
}
