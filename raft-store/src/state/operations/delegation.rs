//! The limits that the administrators of LANs and SANs set on adapters.
//!
//! They are checked on the result of every command, so no path to an adapter can bypass them: not a template, a pool or
//! a rename.

use std::collections::BTreeSet;

use twinrail_proto::domain::{
    AdapterKind, Lan, LanLimits, MacAddress, Name, Pool, Prefix, Profile, ResourceKey, San, Template, Vhba, Vnic,
    VnicSettings, VnicTemplate,
};

use crate::state::Rejection;
use crate::state::draft::{Draft, adapter_path};
use crate::state::identity::Identity;
use crate::state::stored_resource::{Resources, StoredResource};

/// The adapters that a rejection names. It counts the others.
const MAX_NAMED: usize = 20;

/// An adapter of a profile or a template that its network does not allow.
pub(in crate::state) struct Excess {
    pub adapter: String,
    pub network: ResourceKey,
    pub problem: String,
}

pub(super) fn check_edited(draft: &Draft<'_>) -> Result<(), Rejection> {
    let are_limits_edited = draft.edited::<Lan>().next().is_some()
        || draft.edited::<San>().next().is_some()
        || draft.edited::<Pool>().next().is_some();
    if are_limits_edited {
        let mut excluded = all_excesses(draft);
        let adapters: Vec<String> =
            excluded.by_ref().take(MAX_NAMED).map(|it| format!("{} ({})", it.adapter, it.problem)).collect();
        return if adapters.is_empty() {
            Ok(())
        } else {
            Err(Rejection::AdaptersExcluded { adapters, others: excluded.count() })
        };
    }
    let templates = draft.edited::<Template>().flat_map(|template| of_template(draft, template));
    let profiles = draft.edited::<Profile>().flat_map(|profile| of_profile(draft, profile));
    match templates.chain(profiles).next() {
        None => Ok(()),
        Some(Excess { adapter, network, problem }) => Err(Rejection::NotAllowedOnNetwork { adapter, network, problem }),
    }
}

pub(in crate::state) fn all_excesses(resources: &impl Resources) -> impl Iterator<Item = Excess> {
    let profiles = resources.all::<Profile>().flat_map(|profile| of_profile(resources, profile));
    profiles.chain(resources.all::<Template>().flat_map(|template| of_template(resources, template)))
}

fn of_profile(resources: &impl Resources, profile: &Profile) -> impl Iterator<Item = Excess> {
    let vnics = profile.vnics.values().filter_map(|vnic| {
        let problem = vnic_problem(resources, vnic)?;
        let adapter = adapter_path(&profile.name, AdapterKind::Vnic, &vnic.name);
        Some(Excess { adapter, network: Lan::key(&vnic.settings.lan), problem })
    });
    let vhbas = profile.vhbas.values().filter_map(|vhba| {
        let problem = vhba_problem(resources, vhba)?;
        let adapter = adapter_path(&profile.name, AdapterKind::Vhba, &vhba.name);
        Some(Excess { adapter, network: San::key(&vhba.san), problem })
    });
    vnics.chain(vhbas)
}

/// The IP addresses from a template's pools are checked when a profile gets them.
fn of_template(resources: &impl Resources, template: &Template) -> impl Iterator<Item = Excess> {
    let vnics = template.vnics.iter().filter_map(|(name, VnicTemplate { settings, mac_pool, .. })| {
        let limits = limits_of(resources, settings)?;
        let problem =
            unlisted(mac_pool, &limits.allowed_mac_pools).or_else(|| settings_problem(resources, settings, limits))?;
        let adapter = format!("{}/vnics/{name}", Template::key(&template.name));
        Some(Excess { adapter, network: Lan::key(&settings.lan), problem })
    });
    let vhbas = template.vhbas.iter().filter_map(|(name, vhba)| {
        let problem = unlisted(&vhba.wwn_pool, &resources.get::<San>(&vhba.san)?.allowed_wwn_pools)?;
        let adapter = format!("{}/vhbas/{name}", Template::key(&template.name));
        Some(Excess { adapter, network: San::key(&vhba.san), problem })
    });
    vnics.chain(vhbas)
}

fn limits_of<'r>(resources: &'r impl Resources, settings: &VnicSettings) -> Option<&'r LanLimits> {
    Some(&resources.get::<Lan>(&settings.lan)?.limits).filter(|limits| !limits.is_empty())
}

fn vnic_problem(resources: &impl Resources, vnic: &Vnic) -> Option<String> {
    let limits = limits_of(resources, &vnic.settings)?;
    let mut addresses = vnic.addresses.iter().map(|address| Prefix::from(address.ip()));
    settings_problem(resources, &vnic.settings, limits)
        .or_else(|| mac_problem(resources, vnic.mac, limits))
        .or_else(|| addresses.find_map(|address| outside_prefixes(address, limits)))
}

fn settings_problem(resources: &impl Resources, settings: &VnicSettings, limits: &LanLimits) -> Option<String> {
    let sources = &settings.restrictions.allowed_sources;
    if !limits.allowed_vlans.allows(&settings.vlan) {
        return Some(format!("its VLAN mode is {}, and the allowed VLANs are {}", settings.vlan, limits.allowed_vlans));
    }
    // Further sources or MACs would let the vNIC escape the restrictions that its LAN requires.
    if limits.enforce_addresses && limits.allowed_prefixes.is_empty() && !sources.is_empty() {
        return Some("it has allowed sources, but the LAN enforces addresses and has no allowed prefixes".to_owned());
    }
    let is_restricted = limits.enforce_addresses || !limits.peers.is_empty();
    let has_mac_pools = !limits.allowed_mac_pools.is_empty();
    if has_mac_pools && settings.allowed_macs.is_any() {
        return Some("it may use any MAC, but the LAN has allowed MAC pools".to_owned());
    }
    if is_restricted && !has_mac_pools && !settings.allowed_macs.is_empty() {
        return Some("it has additional MACs, but the LAN restricts its vNICs and has no allowed MAC pools".to_owned());
    }
    let of_macs = settings.allowed_macs.listed().find_map(|mac| mac_problem(resources, mac, limits));
    of_macs.or_else(|| sources.iter().find_map(|source| outside_prefixes(*source, limits)))
}

fn mac_problem(resources: &impl Resources, mac: MacAddress, limits: &LanLimits) -> Option<String> {
    let as_peer = limits.peers.contains(&mac).then(|| format!("{mac} is one of the LAN's peers"));
    as_peer.or_else(|| outside_pools(resources, mac, &limits.allowed_mac_pools))
}

fn vhba_problem(resources: &impl Resources, vhba: &Vhba) -> Option<String> {
    let pools = &resources.get::<San>(&vhba.san)?.allowed_wwn_pools;
    [vhba.wwpn, vhba.wwnn].into_iter().find_map(|wwn| outside_pools(resources, wwn, pools))
}

fn outside_prefixes(prefix: Prefix, limits: &LanLimits) -> Option<String> {
    let allowed = &limits.allowed_prefixes;
    let is_allowed = allowed.is_empty() || allowed.iter().any(|outer| outer.contains(prefix));
    (!is_allowed).then(|| format!("{prefix} is outside the allowed prefixes {}", joined(allowed)))
}

fn outside_pools(resources: &impl Resources, identity: impl Identity, pools: &BTreeSet<Name>) -> Option<String> {
    let is_in = |name: &Name| resources.get::<Pool>(name).is_some_and(|pool| identity.is_in(pool));
    let is_allowed = pools.is_empty() || pools.iter().any(is_in);
    (!is_allowed).then(|| format!("{identity} is outside the allowed pools {}", joined(pools)))
}

fn unlisted(pool: &Name, allowed: &BTreeSet<Name>) -> Option<String> {
    let is_allowed = allowed.is_empty() || allowed.contains(pool);
    (!is_allowed).then(|| format!("its pool is {pool}, and the allowed pools are {}", joined(allowed)))
}

fn joined(values: &BTreeSet<impl ToString>) -> String {
    values.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
