//! Access lists, the restrictions of vNICs, and the limits of LANs.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::str::FromStr;

use super::{
    Path, Problems, Stamp, etag, parse_optional_reference, parse_reference, read_description, reference, resource_name,
    timestamp,
};
use crate::domain::{
    AccessList, AccessRules, LanLimits, MAX_RESTRICTION_ENTRIES, MAX_RULES, Name, ResourceKind, Restrictions,
};
use crate::grpc::v1;

pub fn write_access_list(list: &AccessList, stamp: Stamp) -> v1::AccessList {
    let AccessList { name, rules, description } = list;
    v1::AccessList {
        name: resource_name(ResourceKind::AccessList, name),
        rules: texts(rules),
        etag: etag(stamp.modified),
        create_time: Some(timestamp(stamp.created_at)),
        update_time: Some(timestamp(stamp.modified_at)),
        description: description.to_string(),
    }
}

pub fn read_access_list(
    message: v1::AccessList,
    name: Name,
    at: &Path<'_>,
    problems: &mut Problems,
) -> Option<AccessList> {
    let v1::AccessList { name: _, rules, etag: _, create_time: _, update_time: _, description } = message;
    let description = read_description(&description, at, problems);
    let at = at.field("rules");
    let written: Vec<AccessRules> = read_list(&rules, MAX_RULES, &at, problems, parse)?;
    let rules: Vec<_> = written.into_iter().flat_map(|AccessRules(rules)| rules).collect();
    if rules.len() > MAX_RULES {
        problems
            .add(&at, format!("has {} rules, counting each listed port; at most {MAX_RULES} are allowed", rules.len()));
    }
    Some(AccessList { name, rules, description: description? })
}

/// `None` if there are none.
pub fn write_restrictions(restrictions: &Restrictions) -> Option<v1::Restrictions> {
    let Restrictions { enforce_addresses, allowed_sources, peers, access_list } = restrictions;
    (!restrictions.is_empty()).then(|| v1::Restrictions {
        enforce_addresses: *enforce_addresses,
        allowed_sources: texts(allowed_sources),
        peers: texts(peers),
        access_list: reference(ResourceKind::AccessList, access_list.as_ref()),
    })
}

pub fn read_restrictions(
    message: Option<v1::Restrictions>,
    at: &Path<'_>,
    problems: &mut Problems,
) -> Option<Restrictions> {
    let v1::Restrictions { enforce_addresses, allowed_sources, peers, access_list } = message.unwrap_or_default();
    let allowed_sources = read_set(&allowed_sources, &at.field("allowed_sources"), problems);
    let peers = read_set(&peers, &at.field("peers"), problems);
    let access_list = read_list_name(&access_list, at, problems);
    Some(Restrictions {
        enforce_addresses,
        allowed_sources: allowed_sources?,
        peers: peers?,
        access_list: access_list?,
    })
}

/// `None` if there are none.
pub fn write_lan_limits(limits: &LanLimits) -> Option<v1::LanLimits> {
    let LanLimits { allowed_vlans, allowed_mac_pools, allowed_prefixes, enforce_addresses, peers, access_list } =
        limits;
    (!limits.is_empty()).then(|| v1::LanLimits {
        allowed_vlans: allowed_vlans.to_string(),
        allowed_mac_pools: write_pools(allowed_mac_pools),
        allowed_prefixes: texts(allowed_prefixes),
        enforce_addresses: *enforce_addresses,
        peers: texts(peers),
        access_list: reference(ResourceKind::AccessList, access_list.as_ref()),
    })
}

pub fn read_lan_limits(message: Option<v1::LanLimits>, at: &Path<'_>, problems: &mut Problems) -> Option<LanLimits> {
    let v1::LanLimits { allowed_vlans, allowed_mac_pools, allowed_prefixes, enforce_addresses, peers, access_list } =
        message.unwrap_or_default();
    let allowed_vlans = parse(&allowed_vlans, &at.field("allowed_vlans"), problems);
    let allowed_mac_pools = read_pools(&allowed_mac_pools, &at.field("allowed_mac_pools"), problems);
    let allowed_prefixes = read_set(&allowed_prefixes, &at.field("allowed_prefixes"), problems);
    let peers = read_set(&peers, &at.field("peers"), problems);
    let access_list = read_list_name(&access_list, at, problems);
    Some(LanLimits {
        allowed_vlans: allowed_vlans?,
        allowed_mac_pools: allowed_mac_pools?,
        allowed_prefixes: allowed_prefixes?,
        enforce_addresses,
        peers: peers?,
        access_list: access_list?,
    })
}

pub(super) fn write_pools(pools: &BTreeSet<Name>) -> Vec<String> {
    pools.iter().map(|pool| resource_name(ResourceKind::Pool, pool)).collect()
}

pub(super) fn read_pools(names: &[String], at: &Path<'_>, problems: &mut Problems) -> Option<BTreeSet<Name>> {
    let pool =
        |name: &str, at: &Path<'_>, problems: &mut Problems| parse_reference(ResourceKind::Pool, name, at, problems);
    read_list(names, MAX_RESTRICTION_ENTRIES, at, problems, pool)
}

fn texts<T: Display>(values: impl IntoIterator<Item = T>) -> Vec<String> {
    values.into_iter().map(|value| value.to_string()).collect()
}

fn parse<T: FromStr<Err: Display>>(text: &str, at: &Path<'_>, problems: &mut Problems) -> Option<T> {
    problems.check(at, text.trim().parse())
}

fn read_list_name(name: &str, parent: &Path<'_>, problems: &mut Problems) -> Option<Option<Name>> {
    parse_optional_reference(ResourceKind::AccessList, name, &parent.field("access_list"), problems)
}

fn read_set<T: FromStr<Err: Display> + Ord>(
    texts: &[String],
    at: &Path<'_>,
    problems: &mut Problems,
) -> Option<BTreeSet<T>> {
    read_list(texts, MAX_RESTRICTION_ENTRIES, at, problems, parse)
}

/// Reports every entry that is wrong.
fn read_list<T, All: FromIterator<T>>(
    texts: &[String],
    limit: usize,
    at: &Path<'_>,
    problems: &mut Problems,
    read: impl Fn(&str, &Path<'_>, &mut Problems) -> Option<T>,
) -> Option<All> {
    if texts.len() > limit {
        problems.add(at, format!("has {} entries; at most {limit} are allowed", texts.len()));
        return None;
    }
    let entries: Vec<Option<T>> =
        texts.iter().enumerate().map(|(i, text)| read(text, &at.index(i), problems)).collect();
    entries.into_iter().collect()
}
