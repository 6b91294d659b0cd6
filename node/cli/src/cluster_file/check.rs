//! Checks of a file that need no director: all references resolve, and no identity appears twice.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{Name, ResourceKind};

use super::ClusterFile;
use super::adapters::{Adapter, adapters_of};
use super::entries::{Vhba, Vnic};
use super::placement::has_been_deployed;
use super::present::Present;
use crate::failure::closest;

/// Each compares a name with all others.
const MAX_SUGGESTIONS: usize = 20;

/// Returns all problems. `described` is `present` in the file's representation.
pub fn check(file: &ClusterFile, present: &Present, described: &ClusterFile) -> Vec<String> {
    let (mut problems, mut names) = (Vec::new(), BTreeMap::new());
    let servers = file.server.keys().map(|name| (format!("server {name}"), ResourceKind::Server, name));
    // The first server of a deployed profile may have been deleted since.
    let deployed = present.profiles.iter().filter(|(_, profile)| has_been_deployed(profile));
    let settled: BTreeSet<String> = deployed.map(|(name, _)| format!("deployment {name}: deploy_to")).collect();
    for (place, kind, name) in
        references(file).into_iter().chain(servers).filter(|(place, ..)| !settled.contains(place))
    {
        let known = names.entry(kind).or_insert_with(|| known(kind, file, present));
        if known.binary_search(&name.to_string()).is_err() {
            let meant = (problems.len() < MAX_SUGGESTIONS).then(|| closest(name.as_str(), known)).flatten();
            let meant = meant.map(|meant| format!("; did you mean '{meant}'?")).unwrap_or_default();
            let scope = if kind == ResourceKind::Server { "" } else { "in the file or " };
            problems.push(format!("{place}: there is no {} '{name}' {scope}in the cluster{meant}", kind.noun()));
        }
    }
    problems.extend(twice::<Vnic>(file, described));
    problems.extend(twice::<Vhba>(file, described));
    problems.extend(ip_twice(file, described));
    problems
}

/// A reference's location in the file, and its target's type and name.
type Reference<'a> = (String, ResourceKind, &'a Name);

fn references(file: &ClusterFile) -> Vec<Reference<'_>> {
    let mut all = Vec::new();
    for (name, lan) in &file.lan {
        all.extend(lan.uplink.keys().map(|it| (format!("lan {name}: uplink.{it}"), ResourceKind::Director, it)));
        all.extend(
            lan.allowed_mac_pools.iter().map(|it| (format!("lan {name}: allowed_mac_pools"), ResourceKind::Pool, it)),
        );
        all.extend(lan.access_list.iter().map(|it| (format!("lan {name}: access_list"), ResourceKind::AccessList, it)));
    }
    for (name, san) in &file.san {
        all.extend(san.uplink.keys().map(|it| (format!("san {name}: uplink.{it}"), ResourceKind::Director, it)));
        all.extend(
            san.allowed_wwn_pools.iter().map(|it| (format!("san {name}: allowed_wwn_pools"), ResourceKind::Pool, it)),
        );
    }
    for (name, template) in &file.template {
        let place = format!("template {name}");
        all.extend(template.vnic.iter().flat_map(|(name, vnic)| of_adapter(&place, name, vnic)));
        all.extend(of_vnics(&place, &template.vnic));
        all.extend(template.vhba.iter().flat_map(|(name, vhba)| of_adapter(&place, name, vhba)));
    }
    for (name, profile) in &file.profile {
        let place = format!("profile {name}");
        if let Some(server) = &profile.deploy_to {
            all.push((format!("deployment {name}: deploy_to"), ResourceKind::Server, server));
        }
        all.extend(profile.template.iter().map(|it| (format!("{place}: template"), ResourceKind::Template, it)));
        all.extend(
            profile.after.iter().flatten().map(|other| (format!("{place}: after"), ResourceKind::Profile, other)),
        );
        all.extend(profile.vnic.iter().flatten().flat_map(|(name, vnic)| of_adapter(&place, name, vnic)));
        all.extend(profile.vnic.iter().flat_map(|it| of_vnics(&place, it)));
        all.extend(profile.vhba.iter().flatten().flat_map(|(name, vhba)| of_adapter(&place, name, vhba)));
    }
    all
}

fn of_adapter<'a, A: Adapter>(place: &str, name: &Name, it: &'a A) -> impl Iterator<Item = Reference<'a>> + use<'a, A> {
    let (place, named) = (format!("{place}: {}.{name}", A::NOUN), it.references());
    named.into_iter().filter_map(move |(field, kind, name)| Some((format!("{place}.{field}"), kind, name.as_ref()?)))
}

/// The references that only vNICs have.
fn of_vnics<'a>(place: &str, vnics: &'a BTreeMap<Name, Vnic>) -> Vec<Reference<'a>> {
    let pools = vnics.iter().flat_map(|(name, vnic)| vnic.ip_pool.iter().map(move |it| (name, it)));
    let pools = pools.map(|(name, pool)| (format!("{place}: vnic.{name}.ip_pool"), ResourceKind::Pool, pool));
    let lists = vnics.iter().filter_map(|(name, vnic)| {
        Some((format!("{place}: vnic.{name}.access_list"), ResourceKind::AccessList, vnic.access_list.as_ref()?))
    });
    pools.chain(lists).collect()
}

/// Finds IP addresses that the file gives to two vNICs in the same LAN and VLAN.
fn ip_twice(file: &ClusterFile, described: &ClusterFile) -> Vec<String> {
    let (mut owners, mut problems) = (BTreeMap::new(), Vec::new());
    for (name, profile) in &file.profile {
        let template = described.profile.get(name).unwrap_or(profile).template.as_ref();
        let template = template.and_then(|it| file.template.get(it).or(described.template.get(it)));
        for (adapter, vnic) in profile.vnic.iter().flatten() {
            let managed = template.and_then(|it| it.vnic.get(adapter)).filter(|_| vnic.lan.is_none());
            let Vnic { lan: Some(lan), vlan, .. } = managed.unwrap_or(vnic) else { continue };
            let place = format!("profile {name}: vnic.{adapter}.address");
            for ip in vnic.address.iter().flatten().map(|it| it.ip()) {
                if let Some(other) = owners.insert((lan, vlan, ip), place.clone()) {
                    problems.push(format!("{place}: {ip} is already used by {other}, in the same LAN and VLAN"));
                }
            }
        }
    }
    problems
}

/// The sorted names of this resource type in the cluster or the file.
fn known(kind: ResourceKind, file: &ClusterFile, present: &Present) -> Vec<String> {
    fn names<A, B>(file: &BTreeMap<Name, A>, present: &BTreeMap<Name, B>) -> Vec<String> {
        BTreeSet::from_iter(file.keys().chain(present.keys())).into_iter().map(Name::to_string).collect()
    }
    match kind {
        ResourceKind::Lan => names(&file.lan, &present.lans),
        ResourceKind::San => names(&file.san, &present.sans),
        ResourceKind::Pool => names(&file.pool, &present.pools),
        ResourceKind::QosPolicy => names(&file.qos, &present.qos_policies),
        ResourceKind::AccessList => names(&file.access_list, &present.access_lists),
        ResourceKind::Template => names(&file.template, &present.templates),
        ResourceKind::Profile => names(&file.profile, &present.profiles),
        ResourceKind::Server => present.servers.keys().map(Name::to_string).collect(),
        _ => present.directors.keys().map(Name::to_string).collect(),
    }
}

/// Finds addresses that two adapters would share after the file is applied.
fn twice<A: Adapter>(file: &ClusterFile, described: &ClusterFile) -> Vec<String> {
    let (mut holders, mut problems) = (BTreeMap::new(), Vec::new());
    let given = adapters_of::<A>(file).filter(|(_, adapter)| !adapter.addresses().is_empty());
    let given: BTreeMap<_, _> = given.collect();
    let others = adapters_of::<A>(described).filter(|(place, _)| !given.contains_key(place));
    for (place, adapter) in others.chain(given.clone()) {
        for (number, address) in adapter.addresses().into_iter().enumerate() {
            // The second one is a WWNN, which the vHBAs of a profile may share.
            let sharers = place.split_once(':').filter(|_| number == 1).map(|(profile, _)| profile.to_owned());
            let before = holders.insert(address.clone(), (place.clone(), sharers.clone()));
            if let Some((other, _)) = before.filter(|it| sharers.is_none() || it.1 != sharers) {
                problems.push(format!("{place}: {address} is already used by {other}; addresses must be unique"));
            }
        }
    }
    problems
}
