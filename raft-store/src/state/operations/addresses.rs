//! IP addresses of vNICs. They are allocated and checked once, after the operation, whichever one it was.
//!
//! An address is unique within its LAN and VLAN. A pool allocates an address that no vNIC has on any LAN, and that
//! is not a gateway in any route: the lowest that was never used, or else the longest unused.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use twinrail_proto::domain::{
    AdapterKind, HostAddress, Name, Pool, PoolRanges, Profile, Template, VlanId, VlanMode, Vnic, addresses_in,
};

use super::checks::invalid;
use crate::state::draft::{Draft, adapter_path};
use crate::state::index::{Index, Users, addresses, gateways};
use crate::state::limits::MAX_IP_ENTRIES;
use crate::state::stored_resource::Resources;
use crate::state::{Rejection, rules};

pub(in crate::state) type IpRanges = [(HostAddress, HostAddress)];

pub(super) fn settle(draft: &mut Draft<'_>) -> Result<(), Rejection> {
    let changed: Vec<(Name, Name)> = draft.edited::<Profile>().flat_map(|it| changed_vnics(draft, it)).collect();
    if changed.is_empty() {
        return Ok(());
    }
    let reserves_gateways = draft.rules >= rules::RESERVED_GATEWAYS;
    let deleted = draft.touched::<Profile>().filter(|name| draft.get::<Profile>(name).is_none());
    let released = deleted.filter_map(|name| draft.base.profiles().get(name)).flat_map(|it| addresses(&it.value));
    let used_before: Vec<IpAddr> = draft.record().history.addresses.iter().copied().chain(released).collect();
    let mut allocator = Allocator::new(Used::of(draft, reserves_gateways), &used_before);
    for (profile, name) in &changed {
        let path = adapter_path(profile, AdapterKind::Vnic, name);
        let mut vnic = draft.require::<Profile>(profile)?.vnics[name].clone();
        allocate(draft, &mut vnic, &mut allocator, &path)?;
        check(&vnic, &path)?;
        if reserves_gateways {
            check_gateways(draft, &vnic, &path)?;
        }
        draft.edit::<Profile>(profile)?.vnics.insert(name.clone(), vnic);
    }
    check_unique(draft, &changed)
}

/// The addresses that no pool allocates. Only the profiles that the command has touched are visited.
struct Used<'a> {
    index: &'a Index,
    touched: BTreeSet<Name>,
    /// Those of the touched profiles, and of templates.
    in_draft: BTreeSet<IpAddr>,
    includes_gateways: bool,
}

impl<'a> Used<'a> {
    fn of(draft: &Draft<'a>, includes_gateways: bool) -> Self {
        let mut in_draft: BTreeSet<IpAddr> = draft.edited::<Profile>().flat_map(addresses).collect();
        if includes_gateways {
            in_draft.extend(draft.edited::<Profile>().flat_map(gateways).chain(gateways_of_templates(draft)));
        }
        Self {
            index: draft.index(),
            touched: draft.touched::<Profile>().cloned().collect(),
            in_draft,
            includes_gateways,
        }
    }

    fn contains(&self, ip: IpAddr) -> bool {
        let has_user =
            |users: &Users<IpAddr>| users.get(&ip).into_iter().flatten().any(|name| !self.touched.contains(name));
        self.in_draft.contains(&ip)
            || has_user(&self.index.addresses)
            || self.includes_gateways && has_user(&self.index.gateways)
    }
}

/// Goes through each pool once, however many addresses the command allocates.
struct Allocator<'a> {
    used: Used<'a>,
    /// The longest unused first.
    used_before: &'a [IpAddr],
    candidates: BTreeMap<Name, Box<dyn Iterator<Item = HostAddress> + 'a>>,
}

impl<'a> Allocator<'a> {
    fn new(used: Used<'a>, used_before: &'a [IpAddr]) -> Self {
        Self { used, used_before, candidates: BTreeMap::new() }
    }

    fn next_free(&mut self, pool: &Name, ranges: &IpRanges) -> Option<HostAddress> {
        let candidates = self.candidates.entry(pool.clone()).or_insert_with(|| {
            let (history, ranges) = (self.used_before, ranges.to_vec());
            let all = ranges.into_iter().flat_map(addresses_in);
            let again = all.clone();
            let used_before: BTreeSet<IpAddr> = history.iter().copied().collect();
            let unused = all.filter(move |address| !used_before.contains(&address.ip()));
            let longest_unused = std::iter::once_with(move || {
                let of_pool: BTreeMap<IpAddr, HostAddress> = again.map(|address| (address.ip(), address)).collect();
                history.iter().filter_map(move |ip| of_pool.get(ip).copied())
            });
            Box::new(unused.chain(longest_unused.flatten()))
        });
        candidates.find(|address| !self.used.contains(address.ip()))
    }
}

/// The vNICs whose IP settings are new or changed. Changes of homes are far more frequent, and skip the address checks.
fn changed_vnics(draft: &Draft<'_>, profile: &Profile) -> Vec<(Name, Name)> {
    let has_ip =
        |it: &Vnic| !(it.addresses.is_empty() && it.settings.ip_pools.is_empty() && it.settings.routes.is_empty());
    let is_same =
        |it: &Vnic| before(draft, it).is_some_and(|old| old.addresses == it.addresses && old.settings == it.settings);
    let changed = profile.vnics.values().filter(|it| has_ip(it) && !is_same(it));
    changed.map(|it| (profile.name.clone(), it.name.clone())).collect()
}

fn before<'a>(draft: &Draft<'a>, vnic: &Vnic) -> Option<&'a Vnic> {
    draft.base.adapter(vnic.id)?.0.vnics.values().find(|it| it.id == vnic.id)
}

fn allocate(draft: &Draft<'_>, vnic: &mut Vnic, allocator: &mut Allocator<'_>, path: &str) -> Result<(), Rejection> {
    let (old_addresses, old_pools) =
        before(draft, vnic).map(|it| (&it.addresses[..], &it.settings.ip_pools[..])).unwrap_or_default();
    let removed = old_pools.iter().filter(|it| !vnic.settings.ip_pools.contains(it));
    // A pool that this command renames releases nothing.
    let removed = removed.filter(|_| draft.renamed.is_none());
    for ranges in removed.filter_map(|it| ranges_of(&draft.base.pools().get(it)?.value)) {
        vnic.addresses.retain(|it| !(is_in(ranges, *it) && old_addresses.contains(it)));
    }
    for pool in &vnic.settings.ip_pools {
        let ranges = ip_pool(draft, pool, path)?;
        if vnic.addresses.iter().any(|it| is_in(ranges, *it)) {
            continue;
        }
        let kept = old_addresses.iter().copied().find(|it| is_in(ranges, *it));
        let Some(address) = kept.or_else(|| allocator.next_free(pool, ranges)) else {
            let (field, pool) = (path.to_owned(), pool.clone());
            return Err(Rejection::PoolExhausted { field, pool, resting: 0, first_returns_in: None, retired: None });
        };
        allocator.used.in_draft.insert(address.ip());
        vnic.addresses.push(address);
    }
    vnic.addresses.sort();
    Ok(())
}

fn check(vnic: &Vnic, path: &str) -> Result<(), Rejection> {
    if vnic.addresses.len() > MAX_IP_ENTRIES {
        return Err(Rejection::LimitReached {
            field: None,
            what: format!("addresses of {path}"),
            limit: MAX_IP_ENTRIES,
        });
    }
    if matches!(vnic.settings.vlan, VlanMode::Trunk(_)) {
        return Err(invalid(
            path,
            "a trunk drops untagged frames, so it cannot have addresses or routes; use an access VLAN",
        ));
    }
    for route in &vnic.settings.routes {
        if !vnic.addresses.iter().any(|it| it.ip().is_ipv4() == route.destination().addr().is_ipv4()) {
            return Err(invalid(path, format!("the route `{route}` needs an address of the same IP version")));
        }
        if let Some(gateway) = route.gateway().filter(|it| !is_on_link(vnic, *it)) {
            let problem =
                format!("the gateway {gateway} is not in a subnet of this vNIC, nor in a route without a gateway");
            return Err(invalid(path, problem));
        }
    }
    Ok(())
}

/// The addresses that no pool allocates.
pub(in crate::state) fn reserved_addresses(resources: &impl Resources) -> BTreeSet<IpAddr> {
    let of_profiles = resources.all::<Profile>().flat_map(|profile| addresses(profile).chain(gateways(profile)));
    of_profiles.chain(gateways_of_templates(resources)).collect()
}

fn gateways_of_templates(resources: &impl Resources) -> impl Iterator<Item = IpAddr> {
    let vnics = resources.all::<Template>().flat_map(|template| template.vnics.values());
    vnics.flat_map(|vnic| &vnic.settings.routes).filter_map(|route| route.gateway())
}

/// A vNIC cannot be its own gateway. It can be that of others, because a profile can be a router; older rules allow
/// this only if it had the address first.
fn check_gateways(draft: &Draft<'_>, vnic: &Vnic, path: &str) -> Result<(), Rejection> {
    let had: Vec<_> = before(draft, vnic).into_iter().flat_map(scoped).collect();
    for address in scoped(vnic) {
        let (lan, vlan, ip) = address;
        let is_new = !had.contains(&address) && draft.rules < rules::EXPLICIT_GATEWAYS;
        let routes_through = |other: &Vnic| {
            let is_concerned = other.id == vnic.id || is_new && scope(other) == (lan, vlan);
            is_concerned && other.settings.routes.iter().any(|route| route.gateway() == Some(ip))
        };
        if !is_new && !routes_through(vnic) {
            continue;
        }
        for profile in draft.all::<Profile>() {
            if let Some(other) = profile.vnics.values().find(|other| routes_through(other)) {
                let user = adapter_path(&profile.name, AdapterKind::Vnic, &other.name);
                return Err(invalid(path, format!("{ip} is the gateway of {user}; use another address")));
            }
        }
    }
    Ok(())
}

fn is_on_link(vnic: &Vnic, gateway: IpAddr) -> bool {
    let routes = vnic.settings.routes.iter().filter(|it| it.gateway().is_none()).map(|it| it.destination());
    matches!(gateway, IpAddr::V6(it) if it.is_unicast_link_local())
        || vnic.addresses.iter().map(|it| it.subnet()).chain(routes).any(|it| it.contains(&gateway))
}

fn check_unique(draft: &Draft<'_>, changed: &[(Name, Name)]) -> Result<(), Rejection> {
    let changed: BTreeSet<(&Name, &Name)> = changed.iter().map(|(profile, vnic)| (profile, vnic)).collect();
    let wanted: BTreeSet<IpAddr> = draft.edited::<Profile>().flat_map(addresses).collect();
    let others = wanted.iter().filter_map(|ip| draft.index().addresses.get(ip)).flatten();
    let names: BTreeSet<&Name> = draft.touched::<Profile>().chain(others).collect();
    let profiles = names.into_iter().filter_map(|name| draft.get::<Profile>(name));
    let all = profiles.flat_map(|profile| profile.vnics.values().map(|it| (&profile.name, it)));
    // The unchanged vNICs come first, so that they are named as the owners.
    let (new, old): (Vec<_>, Vec<_>) = all.partition(|(profile, it)| changed.contains(&(*profile, &it.name)));
    let path = |(profile, vnic): (&Name, &Vnic)| adapter_path(profile, AdapterKind::Vnic, &vnic.name);
    let mut owners = BTreeMap::new();
    for user in old.into_iter().chain(new) {
        for address in scoped(user.1) {
            if let Some(owner) = owners.insert(address, user) {
                return Err(Rejection::IdentityInUse {
                    field: path(user),
                    identity: address.2.to_string(),
                    holder: path(owner),
                });
            }
        }
    }
    Ok(())
}

/// Each address with the LAN and VLAN in which it must be unique.
pub(in crate::state) fn scoped(vnic: &Vnic) -> impl Iterator<Item = (&Name, Option<VlanId>, IpAddr)> {
    let (lan, vlan) = scope(vnic);
    vnic.addresses.iter().map(move |it| (lan, vlan, it.ip()))
}

fn scope(vnic: &Vnic) -> (&Name, Option<VlanId>) {
    let vlan = if let VlanMode::Access(vlan) = vnic.settings.vlan { Some(vlan) } else { None };
    (&vnic.settings.lan, vlan)
}

pub(super) fn ip_pool<'d>(draft: &'d Draft<'_>, pool: &Name, field: &str) -> Result<&'d IpRanges, Rejection> {
    ranges_of(draft.refer(pool, || field.to_owned())?).ok_or_else(|| Rejection::WrongPoolKind {
        field: field.to_owned(),
        pool: pool.clone(),
        wanted: "IP addresses".to_owned(),
    })
}

/// `None` if the pool is not an IP pool.
pub(in crate::state) fn ranges_of(pool: &Pool) -> Option<&IpRanges> {
    if let PoolRanges::Ip(ranges) = &pool.ranges { Some(ranges) } else { None }
}

pub(in crate::state) fn is_in(ranges: &IpRanges, address: HostAddress) -> bool {
    ranges.iter().any(|(first, last)| (first.ip()..=last.ip()).contains(&address.ip()))
}
