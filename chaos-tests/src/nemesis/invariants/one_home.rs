//! An adapter has one home in each epoch: all directors report the same home, and only that home and its
//! successors send its frames. A director whose table is one epoch behind its server's may be one of the epoch before.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_datapath::Recorded;

use super::{Finding, Invariant, Violation};
use crate::nemesis::evidence::Evidence;

pub const INVARIANT: Invariant = Invariant {
    name: "one-home",
    means: "each adapter has exactly one home at each epoch: all directors name the same, and only it and its committed successors send its frames to the LAN",
    judge,
};

fn judge(seen: &Evidence) -> Finding {
    let mut told: BTreeMap<(&str, u64), BTreeSet<&str>> = BTreeMap::new();
    for it in seen.observed.sightings.iter().filter(|it| !it.home.is_empty()) {
        told.entry((&it.adapter, it.epoch)).or_default().insert(&it.home);
    }
    let several = told.iter().filter(|it| it.1.len() > 1);
    let several = several.map(|((adapter, epoch), homes)| {
        Violation::sometime(format!("{adapter} has several homes in epoch {epoch}: {homes:?}"))
    });
    let mut senders: BTreeMap<_, BTreeSet<&str>> = BTreeMap::new();
    for (machine, records) in &seen.flights {
        for it in records.iter().filter(|it| it.what != Recorded::ToDevice) {
            senders.entry((it.adapter, it.epoch)).or_default().insert(machine);
        }
    }
    let mut candidates: BTreeMap<(u32, u64), BTreeSet<&str>> = BTreeMap::new();
    for it in &seen.observed.sightings {
        let listed = it.successors.iter().chain([&it.home]).map(String::as_str);
        candidates.entry((it.adapter_id, it.epoch)).or_default().extend(listed);
    }
    // An epoch that ended while the stage was set was told to nobody.
    let first_told = |adapter: u32| candidates.range((adapter, 0)..=(adapter, u64::MAX)).next().map_or(0, |it| it.0.1);
    let observed = senders.iter().filter(|((adapter, epoch), _)| epoch.0 >= first_told(adapter.0));
    let unlisted = observed.filter_map(|((adapter, epoch), machines)| {
        let of = |epoch| candidates.get(&(adapter.0, epoch));
        let is_listed = |machine: &&&str| {
            [epoch.0, epoch.0.wrapping_sub(1)].into_iter().filter_map(of).any(|it| it.contains(**machine))
        };
        let unlisted: Vec<_> = machines.iter().filter(|it| !is_listed(it)).collect();
        // Of an epoch that nobody has told, one sender may be the home.
        let allowed = usize::from(of(epoch.0).is_none());
        (unlisted.len() > allowed)
            .then(|| Violation::sometime(format!("{unlisted:?} sent frames of adapter {adapter:?} at {epoch:?}")))
    });
    let violations: Vec<Violation> = several.chain(unlisted).collect();
    let looked_at = format!("{} homes reported, {} with frames on the LAN", told.len(), senders.len());
    Finding::new(looked_at, !told.is_empty() && !senders.is_empty(), violations)
}
