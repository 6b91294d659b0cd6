//! The filter of each vNIC: its own restrictions, combined with those of its LAN.

use std::collections::BTreeMap;
use std::sync::Arc;

use twinrail_datapath::{Filter, RuleMatches};
use twinrail_proto::domain::{AccessRule, AdapterId, LanLimits, Name, Prefix, ResourceKind, Vnic};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::State;

pub struct Filters<'s> {
    state: &'s State,
    /// All vNICs with the same list share its rules.
    rules: BTreeMap<&'s Name, Arc<[AccessRule]>>,
}

impl<'s> Filters<'s> {
    pub fn new(state: &'s State) -> Self {
        let rules = state.access_lists().iter().map(|(name, list)| (name, list.value.rules.as_slice().into()));
        Self { state, rules: rules.collect() }
    }

    pub fn of(&self, vnic: &Vnic) -> Filter {
        let own = &vnic.settings.restrictions;
        let required = self.limits(vnic);
        let peers = match (own.peers.is_empty(), required.peers.is_empty()) {
            (true, true) => None,
            (false, false) => Some(own.peers.intersection(&required.peers).copied().collect()),
            _ => Some(own.peers.union(&required.peers).copied().collect()),
        };
        let addresses = vnic.addresses.iter().map(|address| address.ip());
        let sources = addresses.clone().map(Prefix::from).chain(own.allowed_sources.iter().copied());
        Filter {
            addresses: addresses.filter(|_| peers.is_some()).collect(),
            peers,
            sources: (own.enforce_addresses || required.enforce_addresses).then(|| sources.collect()),
            access_lists: self.list_names(vnic).map(|name| Arc::clone(&self.rules[name])).collect(),
        }
    }

    /// Names the counters of the filter that a datapath has for the vNIC. Empty if the state has another filter by now.
    pub fn write_matches(&self, adapter: AdapterId, filter: &Filter, matches: RuleMatches) -> Vec<v1::RuleMatches> {
        let vnic = self.state.adapter(adapter).and_then(|(profile, adapter)| profile.vnics.get(adapter.name));
        let Some(vnic) = vnic.filter(|vnic| self.of(vnic) == *filter) else { return Vec::new() };
        let mut written = Vec::new();
        for (name, counters) in self.list_names(vnic).zip(matches) {
            let rules = self.rules[name].iter().map(ToString::to_string).chain([String::new()]);
            let access_list = resource_name(ResourceKind::AccessList, name);
            let row = |(rule, frames)| v1::RuleMatches { access_list: access_list.clone(), rule, frames };
            written.extend(rules.zip(counters).map(row));
        }
        written
    }

    fn limits(&self, vnic: &Vnic) -> &'s LanLimits {
        &self.state.lans()[&vnic.settings.lan].value.limits
    }

    /// The LAN's list comes first.
    fn list_names<'v>(&'v self, vnic: &'v Vnic) -> impl Iterator<Item = &'v Name> {
        let required = self.limits(vnic).access_list.as_ref();
        let own = vnic.settings.restrictions.access_list.as_ref().filter(|own| Some(*own) != required);
        required.into_iter().chain(own)
    }
}
