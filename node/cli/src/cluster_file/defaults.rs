//! Completes the adapters that name no LAN, SAN or pool.
//!
//! An existing adapter keeps what it has, so a file stays valid when the cluster gains a second LAN. A new adapter gets
//! the only resource of that kind in the file and the cluster.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{Name, TemplateMode};

use super::ClusterFile;
use super::adapters::Adapter;
use super::entries::{Pool, Template, Vhba, Vnic};

/// The resources among which an adapter of one type can choose.
struct Choices {
    networks: BTreeSet<Name>,
    pools: BTreeSet<Name>,
}

/// Returns the problems. `described` is the cluster.
pub fn complete(file: &mut ClusterFile, described: &ClusterFile) -> Vec<String> {
    let pools = |holds: fn(&Pool) -> bool| {
        let all = file.pool.iter().chain(&described.pool);
        all.filter(|(_, pool)| holds(pool)).map(|(name, _)| name.clone()).collect()
    };
    let for_vnics =
        Choices { networks: names(&file.lan, &described.lan), pools: pools(|pool| !pool.mac_range.is_empty()) };
    let for_vhbas =
        Choices { networks: names(&file.san, &described.san), pools: pools(|pool| !pool.wwn_range.is_empty()) };
    [for_vnics.complete_all::<Vnic>(file, described), for_vhbas.complete_all::<Vhba>(file, described)].concat()
}

fn names<T>(file: &BTreeMap<Name, T>, described: &BTreeMap<Name, T>) -> BTreeSet<Name> {
    file.keys().chain(described.keys()).cloned().collect()
}

impl Choices {
    fn complete_all<A: Adapter>(&self, file: &mut ClusterFile, described: &ClusterFile) -> Vec<String> {
        let mut problems = Vec::new();
        for (name, template) in &mut file.template {
            let before = described.template.get(name).map(A::of_template);
            for (id, adapter) in A::of_template_mut(template) {
                let found = self.complete(adapter, before.and_then(|adapters| adapters.get(id)), true);
                problems.extend(found.map(|problem| format!("template {name}: {}.{id}.{problem}", A::NOUN)));
            }
        }
        for (name, profile) in &mut file.profile {
            let present = described.profile.get(name);
            let template = present.unwrap_or(profile).template.clone();
            let versions = [&file.template, &described.template].map(|all| all.get(template.as_ref()?));
            let before = present.and_then(|profile| A::of_profile(profile).as_ref());
            for (id, adapter) in A::of_profile_mut(profile).iter_mut().flatten() {
                if !is_managed::<A>(id, versions) {
                    let before = before.and_then(|adapters| adapters.get(id));
                    let needs_pool = before.is_none() && adapter.addresses().is_empty();
                    let found = self.complete(adapter, before, needs_pool);
                    problems.extend(found.map(|problem| format!("profile {name}: {}.{id}.{problem}", A::NOUN)));
                }
            }
        }
        problems
    }

    /// Returns the first field that has no default, with the reason.
    fn complete<A: Adapter>(&self, adapter: &mut A, before: Option<&A>, needs_pool: bool) -> Option<String> {
        let [network, pool, _] =
            before.map(A::references).map_or([None, None, None], |all| all.map(|field| field.2.clone()));
        let [(network_key, own_network), (pool_key, own_pool)] = adapter.network_and_pool();
        let network_problem = fill(network_key, own_network, network, &self.networks);
        network_problem.or_else(|| needs_pool.then(|| fill(pool_key, own_pool, pool, &self.pools)).flatten())
    }
}

/// `versions`: the profile's template in the file and in the cluster.
fn is_managed<A: Adapter>(adapter: &Name, versions: [Option<&Template>; 2]) -> bool {
    let mut versions = versions.into_iter().flatten().peekable();
    versions.peek().is_some_and(|template| template.mode == TemplateMode::Updating)
        && versions.any(|template| A::of_template(template).contains_key(adapter))
}

fn fill(key: &str, field: &mut Option<Name>, before: Option<Name>, choices: &BTreeSet<Name>) -> Option<String> {
    *field = field.take().or(before).or_else(|| choices.first().filter(|_| choices.len() == 1).cloned());
    let names: Vec<&str> = choices.iter().map(Name::as_str).collect();
    match names[..] {
        _ if field.is_some() => None,
        [] => Some(format!("{key}: there is none to choose; add one to the file")),
        _ => Some(format!("{key}: this key is required, because there are several: {}", names.join(", "))),
    }
}
