//! Checks that each adapter has one live home and that no identity has changed.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};

use crate::clients::Adapter;

/// The adapters that a director carries, as its metrics tell.
pub fn carried(metrics: &str) -> BTreeSet<u32> {
    let of_vnic = |line: &str| line.starts_with("twinrail_frames_total{");
    let of_vhba = |line: &str| line.starts_with("twinrail_vhba_admitted{") && line.ends_with(" 1.0");
    let id = |line: &str| line.split_once("adapter=\"")?.1.split('"').next()?.parse().ok();
    metrics.lines().filter(|it| of_vnic(it) || of_vhba(it)).filter_map(id).collect()
}

/// The failovers that no operator has asked for.
pub fn failovers(metrics: &str) -> u64 {
    let is_unplanned = |line: &&str| ["_lost\"", "homeless\""].iter().any(|cause| line.contains(cause));
    metrics
        .lines()
        .filter(|line| line.starts_with("twinrail_failovers_total{"))
        .filter(is_unplanned)
        .filter_map(value)
        .sum()
}

pub fn lease_lapses(metrics: &str) -> Result<u64> {
    let line = metrics.lines().find(|line| line.starts_with("twinrail_lease_lapses_total"));
    line.and_then(value).context("the director does not count expired leases")
}

fn value(line: &str) -> Option<u64> {
    line.rsplit(' ').next()?.parse().ok()
}

/// `carried`: by each director that is alive.
pub fn one_home_each(adapters: &BTreeMap<String, Adapter>, carried: &BTreeMap<String, BTreeSet<u32>>) -> Result<()> {
    for (name, adapter) in adapters {
        let by: Vec<&str> =
            carried.iter().filter(|(_, ids)| ids.contains(&adapter.id)).map(|it| it.0.as_str()).collect();
        ensure!(by == [adapter.home.as_str()], "{name} has home {:?} but is served by {by:?}", adapter.home);
        ensure!(adapter.in_force, "{name} is not ready on its server");
    }
    Ok(())
}

pub fn same_identities(before: &BTreeMap<String, Adapter>, after: &BTreeMap<String, Adapter>) -> Result<()> {
    ensure!(before.keys().eq(after.keys()), "the set of adapters changed");
    let different = before
        .iter()
        .zip(after)
        .find(|((_, before), (_, after))| (before.id, &before.identity) != (after.id, &after.identity));
    ensure!(different.is_none(), "an identity has changed: {different:?}");
    let identities: BTreeSet<&str> = after.values().map(|it| it.identity.as_str()).collect();
    ensure!(identities.len() == after.len(), "two adapters share an identity");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const METRICS: &str = "twinrail_frames_total{adapter=\"3\",direction=\"to_server\"} 0\n\
                           twinrail_frames_total{adapter=\"3\",direction=\"from_server\"} 7\n\
                           twinrail_vhba_admitted{adapter=\"4\"} 1.0\n\
                           twinrail_vhba_admitted{adapter=\"5\"} 0.0\n\
                           twinrail_adapters_carried 2.0\n";

    fn adapter(id: u32, home: &str) -> (String, Adapter) {
        (format!("a{id}"), Adapter { id, identity: format!("02:{id}"), home: home.into(), in_force: true })
    }

    #[test]
    fn an_adapter_without_a_home_or_with_two_is_noticed() {
        assert_eq!(carried(METRICS), [3, 4].into());
        let adapters = [adapter(3, "d1"), adapter(4, "d1")].into();
        let by = |d1: &[u32], d2: &[u32]| {
            let carried = [("d1", d1), ("d2", d2)].map(|(name, ids)| (name.to_owned(), ids.iter().copied().collect()));
            one_home_each(&adapters, &carried.into()).is_ok()
        };
        assert!(by(&[3, 4], &[]));
        assert!(!by(&[3], &[]) && !by(&[3, 4], &[4]) && !by(&[3], &[4]));
    }

    #[test]
    fn only_unplanned_failovers_are_counted() {
        let line = |(cause, count)| format!("twinrail_failovers_total{{cause=\"{cause}\"}} {count}\n");
        assert_eq!(failovers(&[("director_lost", 1), ("paths_lost", 2), ("rebalance", 4)].map(line).concat()), 3);
    }

    #[test]
    fn an_identity_that_changes_or_is_there_twice_is_noticed() {
        let before: BTreeMap<_, _> = [adapter(3, "d1"), adapter(4, "d1")].into();
        let mut after = before.clone();
        assert!(same_identities(&before, &after).is_ok());
        after.get_mut("a4").unwrap().identity = "02:3".into();
        assert!(same_identities(&before, &after).is_err() && same_identities(&after, &after).is_err());
    }
}
