//! What a change does to profiles without changing their own fields, so that the plan's effects do not show it. No I/O.
//!
//! `impact` covers the ports and restrictions of a LAN, the logins and LUNs of a SAN, and the adapters of a template.

mod rules;
mod storage;
#[cfg(test)]
mod tests;

use twinrail_proto::domain::{
    AccessList, Adapter, AdapterKind, Application, ClusterGrace, Name, Pool, PoolRanges, Profile, QosPolicy,
    QuorumGrace, ResourceKind, Server,
};
use twinrail_proto::grpc::convert::{adapter_name, resource_name};
use twinrail_proto::grpc::v1::{Disruption, Reason};
use twinrail_raft_store::state::{Operation, State};

use super::impact::deployed;
use super::warnings::{bounded, warning};

/// The adapters that one warning names.
const MAX_NAMED: usize = 10;

#[derive(Default)]
pub struct Indirect {
    pub disruptions: Vec<Disruption>,
    pub warnings: Vec<Disruption>,
}

impl Indirect {
    /// `state` is that before the change. Only a preview lists what the change allows in addition.
    pub fn of(state: &State, operation: &Operation, is_preview: bool) -> Self {
        let mut all = Self::default();
        for part in operation.parts() {
            all.add(state, part);
            all.warnings.extend(is_preview.then(|| loosened(state, part)).flatten().unwrap_or_default());
        }
        Self { disruptions: bounded(all.disruptions), warnings: bounded(all.warnings) }
    }

    fn add(&mut self, state: &State, operation: &Operation) {
        use Operation::*;
        let disruptions = match operation {
            UpdateAccessList { list, .. } => filtered_vnics(state, list),
            UpdateQosPolicy { policy, .. } | UpdateQosRates { policy, .. } => slowed_adapters(state, policy),
            ChangeStorage(change) => storage::disruptions(state, change),
            _ => None,
        };
        let warnings = match operation {
            CreateAccessList(list) | UpdateAccessList { list, .. } => {
                denied_replies(list, &users_of(state, &list.name))
            }
            UpdatePool { pool, .. } => kept_prefixes(state, pool).into_iter().collect(),
            UpdateLan { lan, .. } => {
                let before = state.lans().get(&lan.name).map_or(0, |found| found.value.uplinks.len());
                last_uplink(state, AdapterKind::Vnic, &lan.name, [before, lan.uplinks.len()])
            }
            UpdateSan { san, .. } => {
                let before = state.sans().get(&san.name).map_or(0, |found| found.value.directors().count());
                last_uplink(state, AdapterKind::Vhba, &san.name, [before, san.uplinks.len()])
            }
            UpdateServer { server, .. } => running_in_maintenance(state, server),
            BindProfile { server, .. } | ReleaseProfile { to: Some(server), .. } => {
                target_in_maintenance(state, server).into_iter().collect()
            }
            SetTiming { quorum_grace: Some(grace), .. } => graces_of_cluster(state, *grace),
            _ => lost_grace(state, operation).into_iter().collect(),
        };
        self.disruptions.extend(disruptions.unwrap_or_default());
        self.warnings.extend(warnings);
        self.warnings.extend(storage::kept_volumes(state, operation).unwrap_or_default());
        self.warnings.extend(attached_list(state, operation).unwrap_or_default());
    }
}

/// An entry for each deployed adapter that is selected.
fn on_adapters(
    state: &State,
    reason: Reason,
    text: &str,
    selects: impl Fn(&Profile, &Adapter<'_>) -> bool,
) -> Vec<Disruption> {
    let mut entries = Vec::new();
    for profile in deployed(state) {
        for adapter in profile.adapters().filter(|adapter| selects(profile, adapter)) {
            let text = format!("{}/{}: {text}", profile.name, adapter.name);
            entries.push(warning(adapter_name(&profile.name, adapter.kind, adapter.name), reason, text));
        }
    }
    entries
}

fn filtered_vnics(state: &State, list: &AccessList) -> Option<Vec<Disruption>> {
    let before = &state.access_lists().get(&list.name)?.value.rules;
    if !rules::may_drop_more(before, &list.rules) {
        return None;
    }
    let change = match before.iter().filter(|rule| rule.allows && !list.rules.contains(rule)).collect::<Vec<_>>()[..] {
        [] => "denies more packets".to_owned(),
        [only] => format!("loses the rule `{only}`"),
        [first, ref others @ ..] => format!("loses the rule `{first}` and {} more", others.len()),
    };
    let text = format!("access list {} {change}; existing connections may stop", list.name);
    Some(on_adapters(state, Reason::VnicChanged, &text, |profile, adapter| uses(state, profile, adapter, &list.name)))
}

fn uses(state: &State, profile: &Profile, adapter: &Adapter<'_>, list: &Name) -> bool {
    let Some(vnic) = profile.vnics.values().find(|vnic| vnic.id == adapter.id) else { return false };
    let of_lan = state.lans().get(adapter.network).and_then(|lan| lan.value.limits.access_list.as_ref());
    [vnic.settings.restrictions.access_list.as_ref(), of_lan].contains(&Some(list))
}

/// Deployed or not.
fn users_of(state: &State, list: &Name) -> Vec<String> {
    let profiles = state.profiles().values().map(|stored| &stored.value);
    let vnics = profiles.flat_map(|profile| profile.adapters().map(move |adapter| (profile, adapter)));
    let users = vnics.filter(|(profile, adapter)| uses(state, profile, adapter, list));
    users.map(|(profile, adapter)| format!("{}/{}", profile.name, adapter.name)).collect()
}

/// The warnings about a list that a vNIC or a LAN begins to use.
fn attached_list(state: &State, operation: &Operation) -> Option<Vec<Disruption>> {
    let (user, before, after) = match operation {
        Operation::CreateVnic { profile, name, spec, .. } | Operation::UpdateVnic { profile, name, spec, .. } => {
            let before = state.profiles().get(profile).and_then(|stored| stored.value.vnics.get(name));
            let before = before.and_then(|vnic| vnic.settings.restrictions.access_list.as_ref());
            (format!("{profile}/{name}"), before, spec.settings.restrictions.access_list.as_ref()?)
        }
        Operation::UpdateLan { lan, .. } => {
            let before = state.lans().get(&lan.name)?.value.limits.access_list.as_ref();
            (format!("all vNICs of LAN {}", lan.name), before, lan.limits.access_list.as_ref()?)
        }
        _ => return None,
    };
    let list = state.access_lists().get(after).filter(|_| before != Some(after))?;
    Some(denied_replies(&list.value, &[user]))
}

/// The deployed adapters that may send or receive more, although their own fields stay as they are.
fn loosened(state: &State, operation: &Operation) -> Option<Vec<Disruption>> {
    let on = |text: String, selects: &dyn Fn(&Profile, &Adapter<'_>) -> bool| {
        on_adapters(state, Reason::LimitsLoosened, &text, selects)
    };
    match operation {
        Operation::UpdateAccessList { list, .. } => {
            let before = &state.access_lists().get(&list.name)?.value.rules;
            let text = format!("access list {} allows more packets", list.name);
            let is_looser = rules::may_drop_more(&list.rules, before) && !rules::may_drop_more(before, &list.rules);
            is_looser.then(|| on(text, &|profile, adapter| uses(state, profile, adapter, &list.name)))
        }
        Operation::UpdateLan { lan, .. } => {
            let before = state.lans().get(&lan.name)?.value.limits.restrictions();
            let text = format!("LAN {} no longer restricts it", lan.name);
            let is_on_it =
                |_: &Profile, adapter: &Adapter<'_>| adapter.kind == AdapterKind::Vnic && *adapter.network == lan.name;
            (!before.is_empty() && lan.limits.restrictions().is_empty()).then(|| on(text, &is_on_it))
        }
        Operation::UpdateQosPolicy { policy, .. } | Operation::UpdateQosRates { policy, .. } => {
            let before = &state.qos_policies().get(&policy.name).filter(|stored| stored.value.enforced)?.value;
            let text = match policy.max_mbps {
                0 if before.max_mbps != 0 => "its limit is removed".to_owned(),
                limit if before.max_mbps != 0 && limit > before.max_mbps => format!("its limit rises to {limit} Mb/s"),
                _ if policy.min_mbps > before.min_mbps => format!("its guarantee rises to {} Mb/s", policy.min_mbps),
                _ => return None,
            };
            Some(on(text, &|_, adapter| adapter.qos == Some(&policy.name)))
        }
        _ => None,
    }
}

fn kept_prefixes(state: &State, Pool { name, ranges, .. }: &Pool) -> Option<Disruption> {
    let PoolRanges::Ip(ranges) = ranges else { return None };
    let is_in_pool = |ip| ranges.iter().any(|(first, last)| (first.ip()..=last.ip()).contains(&ip));
    let subnet = ranges.first()?.0.subnet();
    let mut keepers = Vec::new();
    for profile in state.profiles().values().map(|stored| &stored.value) {
        for vnic in profile.vnics.values().filter(|vnic| vnic.settings.ip_pools.contains(name)) {
            let kept = vnic.addresses.iter().filter(|address| is_in_pool(address.ip()) && address.subnet() != subnet);
            keepers.extend(kept.map(|address| format!("{}/{} ({address})", profile.name, vnic.name)));
        }
    }
    let text = format!(
        "only new addresses of pool {name} get the prefix /{}; change the others with `twinrail vnic update --address`: {}",
        subnet.prefix_len(),
        some_of(&keepers)?
    );
    Some(warning(resource_name(ResourceKind::Pool, name), Reason::PrefixKept, text))
}

/// `None` if there are none.
fn some_of(names: &[String]) -> Option<String> {
    let (named, others) = names.split_at(names.len().min(MAX_NAMED));
    let rest = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    (!named.is_empty()).then(|| format!("{}{rest}", named.join(", ")))
}

fn denied_replies(list: &AccessList, users: &[String]) -> Vec<Disruption> {
    let users = some_of(users).map(|names| format!(", which filters {names},")).unwrap_or_default();
    let warn = |text: String| {
        let text = format!("access list {}{users} allows no {text}", list.name);
        warning(resource_name(ResourceKind::AccessList, &list.name), Reason::RepliesDenied, text)
    };
    if list.rules.iter().all(|rule| !rule.allows) {
        return vec![warn("packets: those that match no rule are dropped too".to_owned())];
    }
    let describe = |rule| format!("replies for `{rule}`: lists keep no state, so add a rule for the other direction");
    let icmp = "ICMP errors, so connections stall on a path with a lower MTU: add `allow in icmp-errors`";
    let icmp = rules::drops_icmp_errors(&list.rules).then(|| icmp.to_owned());
    rules::unanswered(&list.rules).map(describe).chain(icmp).map(warn).collect()
}

fn slowed_adapters(state: &State, after: &QosPolicy) -> Option<Vec<Disruption>> {
    let before = &state.qos_policies().get(&after.name).filter(|found| found.value.enforced)?.value;
    let text = if after.max_mbps != 0 && (before.max_mbps == 0 || after.max_mbps < before.max_mbps) {
        format!("its limit drops to {} Mb/s", after.max_mbps)
    } else if after.min_mbps < before.min_mbps {
        format!("its guarantee drops to {} Mb/s", after.min_mbps)
    } else {
        return None;
    };
    Some(on_adapters(state, Reason::BandwidthReduced, &text, |_, adapter| adapter.qos == Some(&after.name)))
}

fn last_uplink(state: &State, kind: AdapterKind, network: &Name, [before, after]: [usize; 2]) -> Vec<Disruption> {
    let text = format!("it cannot fail over, because only one director keeps an uplink to {network}");
    let is_last = before > 1 && after == 1;
    on_adapters(state, Reason::NoSuccessor, &text, |_, adapter| {
        is_last && adapter.kind == kind && adapter.network == network
    })
}

fn running_in_maintenance(state: &State, Server { name: server, maintenance, .. }: &Server) -> Vec<Disruption> {
    let warn = |Profile { name, .. }: &Profile| {
        let text = format!(
            "profile {name} still runs on server {server}: before a shutdown, stop it or run `twinrail server evacuate {server}`"
        );
        warning(resource_name(ResourceKind::Profile, name), Reason::Maintenance, text)
    };
    state.profiles_on(server).filter(|profile| *maintenance && !profile.is_stopped()).map(warn).collect()
}

fn target_in_maintenance(state: &State, server: &Name) -> Option<Disruption> {
    let text = format!("server {server} is in maintenance, so it may be switched off");
    let name = resource_name(ResourceKind::Server, server);
    state.servers().get(server)?.value.maintenance.then(|| warning(name, Reason::Maintenance, text))
}

fn graces_of_cluster(state: &State, grace: QuorumGrace) -> Vec<Disruption> {
    let next = state.cluster_grace_with(grace);
    let warn = |profile @ Profile { name, application, .. }: &Profile| {
        if state.quorum_grace().is_none() && forgoes_grace(application, next) {
            return Some(without_grace(ResourceKind::Profile, name, grace));
        }
        let before = state.grace_of(profile);
        let text = format!("the quorum grace of profile {name} drops from {before} to {grace}");
        (application.quorum_grace(next) < before)
            .then(|| warning(resource_name(ResourceKind::Profile, name), Reason::GraceReduced, text))
    };
    deployed(state).filter_map(warn).collect()
}

fn lost_grace(state: &State, operation: &Operation) -> Option<Disruption> {
    let of_template = |name| state.templates().get(name).map(|found| &found.value.application);
    let (kind, name, before, after) = match operation {
        Operation::CreateProfile { name, spec } => {
            let inherited = spec.template.as_ref().and_then(of_template).cloned().unwrap_or_default();
            (ResourceKind::Profile, name, None, inherited.with(&spec.application))
        }
        Operation::UpdateProfile { name, application, .. } => {
            let before = state.profiles().get(name).map(|found| &found.value.application);
            (ResourceKind::Profile, name, before, application.clone())
        }
        Operation::CreateTemplate(template) | Operation::UpdateTemplate { template, .. } => {
            (ResourceKind::Template, &template.name, of_template(&template.name), template.application.clone())
        }
        _ => return None,
    };
    let cluster = state.cluster_grace();
    let is_new = !before.is_some_and(|before| forgoes_grace(before, cluster));
    (is_new && forgoes_grace(&after, cluster)).then(|| without_grace(kind, name, cluster.grace))
}

fn forgoes_grace(application: &Application, cluster: ClusterGrace) -> bool {
    application.settings.quorum_grace.is_none() && application.quorum_grace(cluster) < cluster.grace
}

fn without_grace(kind: ResourceKind, name: &Name, grace: QuorumGrace) -> Disruption {
    let text = format!(
        "with --on-server-loss spare, {} {name} does not get the cluster's quorum grace of {grace}, so a loss of the \
         quorum stops it. Its own --quorum-grace prevents that, but can delay a takeover",
        kind.noun()
    );
    warning(resource_name(kind, name), Reason::GraceReduced, text)
}
