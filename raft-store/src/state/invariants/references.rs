//! Invariant: every referenced resource exists. (For homes see `homes`; for the pools of identities, `pools`.)

use twinrail_proto::domain::{AccessList, Lan, Pool, Profile, QosPolicy, ResourceKey, San, Server, Template};

use crate::state::State;
use crate::state::index::occupied;
use crate::state::stored_resource::StoredResource;

pub(super) fn check(state: &State) -> Vec<String> {
    let mut named: Vec<(String, ResourceKey)> = Vec::new();
    for template in state.templates().values().map(|versioned| &versioned.value) {
        let by = || Template::key(&template.name).to_string();
        for vnic in template.vnics.values() {
            named.extend([(by(), Lan::key(&vnic.settings.lan)), (by(), Pool::key(&vnic.mac_pool))]);
            named.extend(vnic.settings.ip_pools.iter().map(|pool| (by(), Pool::key(pool))));
            named.extend(vnic.settings.qos.iter().map(|qos| (by(), QosPolicy::key(qos))));
            named.extend(vnic.settings.restrictions.access_list.iter().map(|list| (by(), AccessList::key(list))));
        }
        for vhba in template.vhbas.values() {
            named.extend([(by(), San::key(&vhba.san)), (by(), Pool::key(&vhba.wwn_pool))]);
            named.extend(vhba.qos.iter().map(|qos| (by(), QosPolicy::key(qos))));
        }
    }
    for profile in state.profiles().values().map(|versioned| &versioned.value) {
        let by = || format!("profiles/{}", profile.name);
        named.extend(profile.template.iter().map(|template| (by(), Template::key(template))));
        named.extend(profile.application.settings.after.iter().map(|other| (by(), Profile::key(other))));
        named.extend(occupied(profile).map(|server| (by(), Server::key(server))));
        named.extend(profile.vnics.values().map(|vnic| (by(), Lan::key(&vnic.settings.lan))));
        named.extend(profile.vhbas.values().map(|vhba| (by(), San::key(&vhba.san))));
        let policies =
            profile.vnics.values().map(|vnic| &vnic.settings.qos).chain(profile.vhbas.values().map(|vhba| &vhba.qos));
        named.extend(policies.flatten().map(|qos| (by(), QosPolicy::key(qos))));
        let lists = profile.vnics.values().flat_map(|vnic| &vnic.settings.restrictions.access_list);
        named.extend(lists.map(|list| (by(), AccessList::key(list))));
    }
    for (name, lan) in state.lans() {
        let limits = &lan.value.limits;
        let keys = limits.allowed_mac_pools.iter().map(Pool::key).chain(limits.access_list.iter().map(AccessList::key));
        named.extend(keys.map(|key| (Lan::key(name).to_string(), key)));
    }
    for (name, san) in state.sans() {
        named.extend(san.value.allowed_wwn_pools.iter().map(|pool| (San::key(name).to_string(), Pool::key(pool))));
    }
    let missing = named.into_iter().filter(|(_, key)| !state.has(key));
    missing.map(|(by, key)| format!("{by} refers to missing {key}")).chain(uplinks(state)).collect()
}

fn uplinks(state: &State) -> impl Iterator<Item = String> {
    let lans = state.lans().values().flat_map(|lan| lan.value.uplinks.keys());
    let sans = state.sans().values().flat_map(|san| san.value.directors());
    let unknown = lans.chain(sans).filter(|director| !state.directors().contains_key(*director));
    unknown.map(|director| format!("an uplink refers to missing director {director}"))
}
