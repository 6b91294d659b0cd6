//! Which vNIC may claim which IP address on its LAN.

use std::net::IpAddr;

use twinrail_datapath::OwnedAddress;
use twinrail_proto::domain::{Profile, VlanMode, Vnic};
use twinrail_raft_store::state::State;

/// An undeployed profile does not use its addresses, and its probe finds a conflict when it is deployed.
pub fn owned(state: &State) -> Vec<OwnedAddress> {
    let deployed = state.profiles().values().filter(|profile| profile.value.binding.is_some());
    deployed.flat_map(|profile| profile.value.vnics.values()).flat_map(owned_by).collect()
}

fn owned_by(vnic: &Vnic) -> impl Iterator<Item = OwnedAddress> {
    let vlan = match &vnic.settings.vlan {
        VlanMode::Access(vlan) => vlan.get(),
        // A trunk has no addresses.
        VlanMode::Native | VlanMode::Trunk(_) => 0,
    };
    let lan = &vnic.settings.lan;
    vnic.addresses.iter().map(move |address| OwnedAddress {
        lan: lan.clone(),
        vlan,
        address: address.ip(),
        owner: vnic.id,
    })
}

/// The addresses of its profile, and those that it was allowed one by one. An allowed range, as for DHCP, is no licence
/// for the addresses of others in it.
pub fn claimable(profile: &Profile, vnic: &Vnic) -> Vec<IpAddr> {
    let of_profile = profile.vnics.values().flat_map(|vnic| &vnic.addresses).map(|address| address.ip());
    let allowed = vnic.settings.restrictions.allowed_sources.iter();
    let single =
        allowed.map(|prefix| prefix.net()).filter(|net| net.prefix_len() == net.max_prefix_len()).map(|net| net.addr());
    of_profile.chain(single).collect()
}
