//! Invariant (safety rule "Unique identities"): no two adapters hold the same MAC or WWN, and no adapter holds one that
//! is in quarantine. The exception is the WWNN that vHBAs of one profile share.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{MacSource, WwnSource};

use crate::state::State;

pub(super) fn check(state: &State) -> Vec<String> {
    let mut problems = Vec::new();
    let (mut macs, mut wwns) = (BTreeMap::new(), BTreeMap::new());
    for profile in state.profiles().values().map(|versioned| &versioned.value) {
        for vnic in profile.vnics.values() {
            if let Some(other) = macs.insert(vnic.mac, vnic.id) {
                problems.push(format!("{} is held by adapters {other} and {}", vnic.mac, vnic.id));
            }
            if state.quarantined_macs().contains_key(&vnic.mac) {
                problems.push(format!("{} is both used by adapter {} and quarantined", vnic.mac, vnic.id));
            }
            if matches!(vnic.mac_source, MacSource::Fixed(mac) if mac != vnic.mac) {
                problems.push(format!("the MAC of adapter {} differs from its fixed MAC", vnic.id));
            }
        }
        let mut nodes = BTreeSet::new();
        for vhba in profile.vhbas.values() {
            for wwn in [Some(vhba.wwpn), nodes.insert(vhba.wwnn).then_some(vhba.wwnn)].into_iter().flatten() {
                if let Some(other) = wwns.insert(wwn, vhba.id) {
                    problems.push(format!("{wwn} is held by adapters {other} and {}", vhba.id));
                }
                if state.quarantined_wwns().contains_key(&wwn) {
                    problems.push(format!("{wwn} is both used by adapter {} and quarantined", vhba.id));
                }
            }
            let (wwpn, wwnn) = (vhba.wwpn, vhba.wwnn);
            if matches!(vhba.wwn_source, WwnSource::Fixed { wwpn: port, wwnn: node } if (port, node) != (wwpn, wwnn)) {
                problems.push(format!("the WWNs of adapter {} differ from its fixed WWNs", vhba.id));
            }
        }
    }
    problems
}
