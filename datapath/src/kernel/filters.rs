//! The filters and access lists in the maps of `bpf/filter.h`. An entry is never changed, only added and removed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use aya::Ebpf;
use aya::maps::{HashMap, MapData};
use twinrail_proto::domain::{AccessRule, Direction, MAX_RULES, PortRange, Prefix};

use super::table::take_map;
use crate::error::KernelError;
use crate::filter::{ActiveFilter, Filter, RuleMatches};

const PEERS: usize = 16;
const ADDRESSES: usize = 16;
const SOURCES: usize = 32;
const LISTS: usize = 2;

/// The sizes of the structures, and the places of the fields of `struct filter`, in 64-bit words.
const PREFIX_WORDS: usize = 5;
const RULE_WORDS: usize = PREFIX_WORDS + 2;
const LIST_WORDS: usize = 1 + MAX_RULES * RULE_WORDS;
const LISTS_AT: usize = 4;
const PEERS_AT: usize = LISTS_AT + LISTS;
const SOURCES_AT: usize = PEERS_AT + PEERS;
const ADDRESSES_AT: usize = SOURCES_AT + SOURCES * PREFIX_WORDS;
const MATCHES_AT: usize = ADDRESSES_AT + ADDRESSES * PREFIX_WORDS;
const FILTER_WORDS: usize = MATCHES_AT + LISTS * (MAX_RULES + 1);

type Rules = Arc<[AccessRule]>;

pub(crate) struct KernelFilters {
    filters: HashMap<MapData, u32, [u64; FILTER_WORDS]>,
    lists: HashMap<MapData, u32, [u64; LIST_WORDS]>,
    written: BTreeSet<u32>,
    list_numbers: BTreeMap<Rules, u32>,
    last_list: u32,
}

impl KernelFilters {
    pub fn take(loaded: &mut Ebpf) -> Result<Self, KernelError> {
        Ok(Self {
            filters: take_map(loaded, "filters")?,
            lists: take_map(loaded, "access_lists")?,
            written: BTreeSet::new(),
            list_numbers: BTreeMap::new(),
            last_list: 0,
        })
    }

    /// Call this before a vNIC names the filter. A vNIC whose filter is missing passes no frames.
    pub fn add(&mut self, number: u32, filter: &Filter) -> Result<(), KernelError> {
        if !self.written.contains(&number) {
            let lists = filter.access_lists.iter().map(|rules| self.add_list(rules)).collect::<Result<Vec<_>, _>>()?;
            self.filters
                .insert(&number, &encode_filter(filter, &lists), 0)
                .map_err(|_| KernelError::Full("filters"))?;
            self.written.insert(number);
        }
        Ok(())
    }

    fn add_list(&mut self, rules: &Rules) -> Result<u32, KernelError> {
        if let Some(number) = self.list_numbers.get(rules) {
            return Ok(*number);
        }
        self.last_list = self.last_list % u32::MAX + 1;
        self.lists.insert(&self.last_list, &encode_list(rules), 0).map_err(|_| KernelError::Full("access_lists"))?;
        self.list_numbers.insert(Arc::clone(rules), self.last_list);
        Ok(self.last_list)
    }

    /// Removes all other filters, and the lists that only those used. Call this when no vNIC names them any more.
    pub fn retain(&mut self, filters: &[&ActiveFilter]) {
        let numbers: BTreeSet<u32> = filters.iter().map(|filter| filter.number).collect();
        if self.written == numbers {
            return;
        }
        self.written.retain(|number| numbers.contains(number) || self.filters.remove(number).is_err());
        let lists: BTreeSet<&Rules> = filters.iter().flat_map(|active| &active.filter.access_lists).collect();
        self.list_numbers.retain(|rules, number| lists.contains(rules) || self.lists.remove(number).is_err());
    }

    /// Includes what user space has counted.
    pub fn rule_matches(&self, filter: &ActiveFilter) -> RuleMatches {
        let words = self.filters.get(&filter.number, 0).unwrap_or([0; FILTER_WORDS]);
        filter.rule_matches(|list, rule| words[MATCHES_AT + list * (MAX_RULES + 1) + rule])
    }
}

/// `struct filter`.
fn encode_filter(filter: &Filter, lists: &[u32]) -> [u64; FILTER_WORDS] {
    let peers = filter.peers.as_deref().unwrap_or_default();
    let sources = filter.sources.as_deref().unwrap_or_default();
    assert!(peers.len() <= PEERS && sources.len() <= SOURCES && lists.len() <= LISTS, "the state limits a filter");
    assert!(filter.addresses.len() <= ADDRESSES, "the state limits the addresses of a vNIC");
    let mut words = [0; FILTER_WORDS];
    words[0] = u64::from(filter.peers.is_some()) | u64::from(filter.sources.is_some()) << 1;
    words[1] = peers.len() as u64;
    words[2] = sources.len() as u64;
    words[3] = filter.addresses.len() as u64;
    fill(&mut words[LISTS_AT..], lists.iter().map(|&number| number.into()));
    fill(&mut words[PEERS_AT..], peers.iter().map(|peer| pack(&peer.octets())[0]));
    fill(&mut words[SOURCES_AT..], sources.iter().flat_map(|&source| encode_prefix(source)));
    fill(&mut words[ADDRESSES_AT..], filter.addresses.iter().flat_map(|&address| encode_prefix(address.into())));
    words
}

/// `struct access_list`.
fn encode_list(rules: &[AccessRule]) -> [u64; LIST_WORDS] {
    let mut words = [0; LIST_WORDS];
    words[0] = rules.len().min(MAX_RULES) as u64;
    fill(&mut words[1..], rules.iter().flat_map(encode_rule));
    words
}

/// `struct rule`.
fn encode_rule(rule: &AccessRule) -> [u64; RULE_WORDS] {
    let flags =
        [rule.allows, rule.direction == Direction::Out, rule.protocol.is_some(), rule.has_ports(), rule.established];
    let flags = flags.into_iter().rev().fold(0, |all, flag| all << 1 | u32::from(flag));
    let [port, source_port] = [rule.port, rule.source_port].map(|range| range.unwrap_or(PortRange::ALL));
    let ports = [port.first, port.last, source_port.first, source_port.last].map(u16::to_ne_bytes);
    let numbers = [flags, rule.protocol.unwrap_or(0).into()].map(u32::to_ne_bytes);
    let mut words = [0; RULE_WORDS];
    fill(&mut words, rule.remote.into_iter().flat_map(encode_prefix));
    words[PREFIX_WORDS] = pack(ports.as_flattened())[0];
    words[PREFIX_WORDS + 1] = pack(numbers.as_flattened())[0];
    words
}

/// `struct prefix`.
fn encode_prefix(prefix: Prefix) -> [u64; PREFIX_WORDS] {
    let words = |address| match address {
        IpAddr::V4(address) => pack(&address.octets()),
        IpAddr::V6(address) => pack(&address.octets()),
    };
    let net = prefix.net();
    let [address, mask] = [net.addr(), net.netmask()].map(words);
    [address[0], address[1], mask[0], mask[1], if net.addr().is_ipv4() { 4 } else { 6 }]
}

/// Two words that have these bytes in memory, followed by zeros.
fn pack(bytes: &[u8]) -> [u64; 2] {
    [0, 8].map(|start| u64::from_ne_bytes(std::array::from_fn(|at| bytes.get(start + at).copied().unwrap_or(0))))
}

fn fill(words: &mut [u64], values: impl Iterator<Item = u64>) {
    words.iter_mut().zip(values).for_each(|(word, value)| *word = value);
}
