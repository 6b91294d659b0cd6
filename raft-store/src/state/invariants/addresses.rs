//! Invariant: an IP address is unique within its LAN and VLAN, and a vNIC has an address from each of its IP pools.

use std::collections::BTreeSet;

use crate::state::State;
use crate::state::operations::addresses::{is_in, ranges_of, scoped};

pub(super) fn check(state: &State) -> Vec<String> {
    let (mut seen, mut problems) = (BTreeSet::new(), Vec::new());
    for vnic in state.profiles().values().flat_map(|it| it.value.vnics.values()) {
        let twice = scoped(vnic).filter(|it| !seen.insert(*it));
        problems.extend(twice.map(|(lan, _, ip)| format!("{ip} is used twice on {lan}")));
        for pool in &vnic.settings.ip_pools {
            let ranges = state.pools().get(pool).and_then(|it| ranges_of(&it.value)).unwrap_or_default();
            if !vnic.addresses.iter().any(|it| is_in(ranges, *it)) {
                problems.push(format!("adapter {} has no address from {pool}", vnic.id));
            }
        }
    }
    problems
}
