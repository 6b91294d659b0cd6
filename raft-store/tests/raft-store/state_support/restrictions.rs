//! Access lists, limits and restrictions. `+` separates the entries of a list, and `_` the words of a rule.

use twinrail_proto::domain::{AccessList, LanLimits};

use super::line::{Line, parse};

pub fn entries<T: std::str::FromStr<Err: std::fmt::Debug>, C: FromIterator<T>>(text: &str) -> C {
    text.split('+').filter(|entry| !entry.is_empty()).map(parse).collect()
}

pub fn access_list(words: &mut Line<'_>) -> AccessList {
    let name = words.name();
    let rules = entries(&words.option("rules").unwrap_or_default().replace('_', " "));
    AccessList { name, rules, description: Default::default() }
}

pub fn limits(words: &mut Line<'_>) -> LanLimits {
    let enforce_addresses = words.flag("enforce");
    let access_list = words.option("list").map(|list| parse(&list));
    let mut option = |key| words.option(key).unwrap_or_default();
    LanLimits {
        allowed_vlans: parse(&option("vlans")),
        allowed_mac_pools: entries(&option("pools")),
        allowed_prefixes: entries(&option("prefixes")),
        enforce_addresses,
        peers: entries(&option("peers")),
        access_list,
    }
}
