//! The changes of the [history](super::identity::History) of pools.

use std::collections::{BTreeSet, VecDeque};
use std::net::IpAddr;

use twinrail_proto::domain::{Name, Profile, Wwn, WwnSource};

use super::Shared;
use super::draft::Changes;
use super::identity::Identity;
use super::limits::MAX_REMEMBERED;
use super::record::Record;
use super::stored_resource::StoredResource;

impl Record {
    /// Must run while the table still has the old profiles.
    pub(super) fn remember_released(&mut self, changes: &Changes) {
        let history = &mut self.history;
        changes.released.wwns.keys().for_each(|wwn| history.retired_wwns.insert(wwn.number()));
        changes.released.macs.keys().for_each(|mac| history.mac_runs.insert(mac.number()));
        let forgotten = append(&mut history.macs, changes.released.macs.keys().copied().collect());
        forgotten.into_iter().for_each(|mac| history.mac_runs.remove(mac.number()));

        let edited = Profile::overlay(&changes.overlays);
        let before = addresses(edited.keys().filter_map(|name| Some(&self.profiles.get(name)?.value)));
        append(&mut history.addresses, &before - &addresses(edited.values().flatten()));
    }

    /// Earlier releases kept no history, but always allocated a pool's lowest free WWN. So all WWNs below one that a
    /// pool has allocated were in use at some time.
    pub(super) fn retire_earlier_wwns(&mut self) {
        let vhbas = self.profiles.values().flat_map(|profile| profile.value.vhbas.values());
        let allocated = vhbas.filter(|vhba| matches!(vhba.wwn_source, WwnSource::Pool(_)));
        let quarantined = self.quarantined_wwns.keys().copied();
        let known: BTreeSet<Wwn> = allocated.flat_map(|vhba| [vhba.wwpn, vhba.wwnn]).chain(quarantined).collect();
        for &(first, last) in self.pools.values().filter_map(|pool| Wwn::ranges(&pool.value)).flatten() {
            if let Some(highest) = known.range(first..=last).next_back() {
                self.history.retired_wwns.insert_all(first.number(), highest.number());
            }
        }
    }

    /// Lets the pool allocate its retired WWNs again.
    pub(super) fn release_wwns(&mut self, pool: &Name) {
        let pool = self.pools.get(pool).map(|stored| &stored.value);
        for (first, last) in pool.and_then(Wwn::ranges).unwrap_or_default() {
            self.history.retired_wwns.remove_all(first.number(), last.number());
        }
    }
}

fn addresses<'a>(profiles: impl Iterator<Item = &'a Profile>) -> BTreeSet<IpAddr> {
    let vnics = profiles.flat_map(|profile| profile.vnics.values());
    vnics.flat_map(|vnic| &vnic.addresses).map(|address| address.ip()).collect()
}

/// Puts the released values last, and returns the oldest ones for which there is no room any more.
fn append<T: Ord + Clone>(order: &mut Shared<VecDeque<T>>, released: BTreeSet<T>) -> Vec<T> {
    if released.is_empty() {
        return Vec::new();
    }
    order.retain(|value| !released.contains(value));
    order.extend(released);
    let excess = order.len().saturating_sub(MAX_REMEMBERED);
    order.drain(..excess).collect()
}
