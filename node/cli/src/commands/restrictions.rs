//! The options and the display of a vNIC's restrictions, and of a LAN's limits.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use comfy_table::Table;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;

use super::access_list::rule_text;
use crate::output::table;
use crate::spec::{Words, items, unless_none};
use crate::text::{full, full_or_nothing, short};

type Facts = Vec<(&'static str, String)>;

#[derive(Args, Clone, Debug)]
pub struct RestrictionOptions {
    /// Let the vNIC send only from its own IP addresses and --allow-source, and not as a router or DHCP server. Turn
    /// it off with --enforce-addresses=false.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    enforce_addresses: Option<bool>,
    /// A further source address or prefix for --enforce-addresses, or `none` (repeatable). Replaces the current list.
    #[arg(long, value_name = "PREFIX", value_delimiter = ',')]
    allow_source: Option<Vec<String>>,
    /// Let the vNIC exchange frames only with this MAC address, or `none` to end the isolation (repeatable). Replaces
    /// the current list.
    #[arg(long, value_name = "MAC", value_delimiter = ',')]
    peer: Option<Vec<String>>,
    /// Access list to apply, or `none`.
    #[arg(long, value_name = "NAME")]
    access_list: Option<String>,
}

impl RestrictionOptions {
    /// Reads the keys of `--vnic`.
    pub fn of_words(words: &Words) -> Result<Self, String> {
        let flag = |text: &str| text.parse().map_err(|_| format!("enforce-addresses={text} is neither true nor false"));
        let list = |key| words.get(key).map(|text| vec![text.to_owned()]);
        Ok(Self {
            enforce_addresses: words.get("enforce-addresses").map(flag).transpose()?,
            allow_source: list("allow-source"),
            peer: list("peer"),
            access_list: words.get("access-list").map(str::to_owned),
        })
    }

    /// `None` if no restriction remains, because older directors do not know the field.
    pub fn apply_to(self, present: Option<v1::Restrictions>) -> Option<v1::Restrictions> {
        let present = present.unwrap_or_default();
        let changed = v1::Restrictions {
            enforce_addresses: self.enforce_addresses.unwrap_or(present.enforce_addresses),
            allowed_sources: self.allow_source.map_or(present.allowed_sources, |given| values(&given)),
            peers: self.peer.map_or(present.peers, |given| values(&given)),
            access_list: self.access_list.map_or(present.access_list, |name| access_list(&name)),
        };
        Some(changed).filter(|changed| *changed != v1::Restrictions::default())
    }
}

#[derive(Args, Debug)]
pub struct LimitOptions {
    /// VLANs that vNICs may use, such as native,10-20,30, or `any`.
    #[arg(long, value_name = "VLANS", value_parser = NonEmptyStringValueParser::new())]
    allowed_vlans: Option<String>,
    /// Pools in which all MAC addresses of vNICs must be, or `any` (comma-separated).
    #[arg(long, value_name = "POOLS", value_delimiter = ',')]
    allowed_mac_pools: Option<Vec<String>>,
    /// Prefixes in which all IP addresses and allowed sources of vNICs must be, or `any` (comma-separated).
    #[arg(long, value_name = "PREFIXES", value_delimiter = ',')]
    allowed_prefixes: Option<Vec<String>>,
    /// Apply --enforce-addresses to all vNICs of the LAN. Turn it off with --enforce-addresses=false.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    enforce_addresses: Option<bool>,
    /// Let all vNICs of the LAN exchange frames only with this MAC address, or `none` to end the isolation
    /// (repeatable). Replaces the current list.
    #[arg(long, value_name = "MAC", value_delimiter = ',')]
    peer: Option<Vec<String>>,
    /// Access list to apply to all vNICs of the LAN, or `none`.
    #[arg(long, value_name = "NAME")]
    access_list: Option<String>,
}

impl LimitOptions {
    /// See [`RestrictionOptions::apply_to`].
    pub fn apply_to(self, present: Option<v1::LanLimits>) -> Option<v1::LanLimits> {
        let present = present.unwrap_or_default();
        let changed = v1::LanLimits {
            allowed_vlans: self.allowed_vlans.map_or(present.allowed_vlans, |given| unless_any(vec![given]).concat()),
            allowed_mac_pools: self.allowed_mac_pools.map_or(present.allowed_mac_pools, allowed_pools),
            allowed_prefixes: self.allowed_prefixes.map_or(present.allowed_prefixes, unless_any),
            enforce_addresses: self.enforce_addresses.unwrap_or(present.enforce_addresses),
            peers: self.peer.map_or(present.peers, |given| values(&given)),
            access_list: self.access_list.map_or(present.access_list, |name| access_list(&name)),
        };
        Some(changed).filter(|changed| *changed != v1::LanLimits::default())
    }
}

pub fn allowed_pools(given: Vec<String>) -> Vec<String> {
    unless_any(given).iter().map(|pool| full(ResourceKind::Pool, pool.trim())).collect()
}

/// The value `any` removes a limit. `none` would read as its opposite.
fn unless_any(given: Vec<String>) -> Vec<String> {
    if matches!(&given[..], [only] if only.eq_ignore_ascii_case("any")) { Vec::new() } else { given }
}

fn values(given: &[String]) -> Vec<String> {
    items(&given.join("+"))
}

fn access_list(name: &str) -> String {
    full_or_nothing(ResourceKind::AccessList, Some(unless_none(name)).filter(|name| !name.is_empty()))
}

pub fn restriction_facts(restrictions: Option<&v1::Restrictions>) -> Facts {
    let Some(v1::Restrictions { enforce_addresses, allowed_sources, peers, access_list }) = restrictions else {
        return Vec::new();
    };
    not_empty([
        ("addresses enforced", if *enforce_addresses { "yes" } else { "" }.to_owned()),
        ("allowed sources", allowed_sources.join(", ")),
        ("peers", peers.join(", ")),
        ("access list", short_or_empty(access_list)),
    ])
}

pub fn lan_restriction_facts(device: &v1::Device) -> impl Iterator<Item = (&'static str, String)> {
    let facts = restriction_facts(device.lan_restrictions.as_ref());
    facts.into_iter().map(|(label, value)| ("required by its LAN", format!("{label}: {value}")))
}

pub fn limit_facts(limits: Option<&v1::LanLimits>) -> Facts {
    let Some(limits) = limits else { return Vec::new() };
    let pools: Vec<String> = limits.allowed_mac_pools.iter().map(|pool| short(pool)).collect();
    not_empty([
        ("allowed VLANs", limits.allowed_vlans.clone()),
        ("allowed MAC pools", pools.join(", ")),
        ("allowed prefixes", limits.allowed_prefixes.join(", ")),
        ("addresses enforced", if limits.enforce_addresses { "yes" } else { "" }.to_owned()),
        ("peers", limits.peers.join(", ")),
        ("access list", short_or_empty(&limits.access_list)),
    ])
}

fn short_or_empty(name: &str) -> String {
    if name.is_empty() { String::new() } else { short(name) }
}

fn not_empty(facts: impl IntoIterator<Item = (&'static str, String)>) -> Facts {
    facts.into_iter().filter(|(_, value)| !value.is_empty()).collect()
}

pub fn drop_facts(device: &v1::Device) -> impl Iterator<Item = (&'static str, String)> {
    let restricted = device.restricted_frames.unwrap_or_default();
    let drops = [
        (device.wrong_mac_frames, "a source MAC that is not allowed (see --allow-mac)"),
        (device.wrong_vlan_frames, "a VLAN that is not allowed (see --trunk)"),
        (restricted.wrong_address, "a source IP address that is not allowed (see --allow-source)"),
        (
            restricted.router_message,
            "a message of a router or DHCP server (see --enforce-addresses here and on the LAN)",
        ),
        (restricted.not_a_peer, "another end that is not a peer (see --peer here and on the LAN)"),
        (restricted.access_list, "an access list that denies them"),
        (restricted.unparsable, "headers that cannot be checked: not IP or ARP, IP options, or a second VLAN tag"),
    ];
    let text = |(frames, cause)| ("DROPPED", format!("{frames} frames at its current home, for {cause}"));
    drops.into_iter().filter(|(frames, _)| *frames > 0).map(text)
}

pub fn rule_part(device: &v1::Device) -> Option<(&'static str, Table)> {
    let row = |matches: &v1::RuleMatches| {
        vec![short(&matches.access_list), rule_text(&matches.rule), matches.frames.to_string()]
    };
    let rows = device.rule_matches.iter().map(row);
    (!device.rule_matches.is_empty()).then(|| ("rules at its current home", table(&["LIST", "RULE", "FRAMES"], rows)))
}
