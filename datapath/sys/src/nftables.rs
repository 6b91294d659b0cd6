//! nftables tables with rules for UDP ports. They are written by netlink, so `nft` is not needed.
//!
//! The attribute numbers are those of `linux/netfilter/nf_tables.h`.

use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;

use libc::{
    NETLINK_NETFILTER, NFNL_MSG_BATCH_BEGIN, NFNL_MSG_BATCH_END, NFNL_SUBSYS_NFTABLES, NFT_CMP_EQ, NFT_MSG_DELTABLE,
    NFT_MSG_GETRULE, NFT_MSG_NEWCHAIN, NFT_MSG_NEWRULE, NFT_MSG_NEWTABLE, NFT_PAYLOAD_NETWORK_HEADER,
    NFT_PAYLOAD_TRANSPORT_HEADER, NFT_REG_1, NLM_F_APPEND, NLM_F_CREATE, NLM_F_REQUEST, c_int,
};

use crate::netlink::{HEADER, acknowledged, attribute, dump, finish, receive, send};

/// For datagrams to `port` that meet all conditions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    pub chain: Chain,
    pub port: u16,
    pub conditions: Vec<Match>,
    pub action: Action,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Chain {
    /// Before connection tracking.
    Prerouting,
    /// Before connection tracking.
    Output,
    Input,
    /// After source NAT.
    Postrouting,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Match {
    Source(IpAddr),
    Destination(IpAddr),
    InputDevice(String),
    Priority(u32),
    /// The owner of the sending socket.
    User(u32),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Other tables may still drop the packet.
    Accept,
    Drop,
    NoTrack,
}

/// Creates the table, or replaces it atomically.
pub fn install(table: &str, rules: &[Rule]) -> io::Result<()> {
    let mut batch = [NFT_MSG_NEWTABLE, NFT_MSG_DELTABLE, NFT_MSG_NEWTABLE].map(|it| command(it, table, &[])).concat();
    for chain in rules.iter().map(|rule| rule.chain).collect::<BTreeSet<_>>() {
        let (name, hook, priority) = chain.definition();
        let position = nested(4, &[number(1, hook), number(2, priority)]);
        batch.extend(command(NFT_MSG_NEWCHAIN, table, &[text(3, name), position, text(7, "filter")]));
        for rule in rules.iter().filter(|rule| rule.chain == chain) {
            batch.extend(command(NFT_MSG_NEWRULE, table, &[text(2, name), rule.encode()]));
        }
    }
    commit(batch)
}

pub fn remove(table: &str) -> io::Result<()> {
    commit(command(NFT_MSG_DELTABLE, table, &[]))
}

pub fn count_rules(table: &str) -> io::Result<usize> {
    let request = command(NFT_MSG_GETRULE, table, &[]);
    let kind = (NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETRULE) as u16;
    let mut rules = 0;
    dump(NETLINK_NETFILTER, kind, &request[HEADER..], |_| rules += 1)?;
    Ok(rules)
}

impl Chain {
    /// Its name, hook and priority.
    fn definition(self) -> (&'static str, c_int, c_int) {
        match self {
            Self::Prerouting => ("prerouting", libc::NF_INET_PRE_ROUTING, libc::NF_IP_PRI_RAW),
            Self::Output => ("output", libc::NF_INET_LOCAL_OUT, libc::NF_IP_PRI_RAW),
            Self::Input => ("input", libc::NF_INET_LOCAL_IN, libc::NF_IP_PRI_FILTER),
            Self::Postrouting => ("postrouting", libc::NF_INET_POST_ROUTING, 2 * libc::NF_IP_PRI_NAT_SRC),
        }
    }
}

impl Rule {
    fn encode(&self) -> Vec<u8> {
        let expressions = [
            meta_is(libc::NFT_META_L4PROTO, &[libc::IPPROTO_UDP as u8]),
            payload_is(NFT_PAYLOAD_TRANSPORT_HEADER, 2, &self.port.to_be_bytes()),
            self.conditions.iter().flat_map(Match::encode).collect(),
            match self.action {
                Action::Accept => verdict(libc::NF_ACCEPT),
                Action::Drop => verdict(libc::NF_DROP),
                Action::NoTrack => expression("notrack", &[]),
            },
        ];
        nested(4, &expressions)
    }
}

impl Match {
    fn encode(&self) -> Vec<u8> {
        match self {
            Self::Source(address) => address_is(0, *address),
            Self::Destination(address) => address_is(1, *address),
            Self::InputDevice(name) => {
                let mut padded = name.as_bytes().to_vec();
                padded.resize(libc::IFNAMSIZ, 0);
                meta_is(libc::NFT_META_IIFNAME, &padded)
            }
            Self::Priority(priority) => meta_is(libc::NFT_META_PRIORITY, &priority.to_ne_bytes()),
            Self::User(user) => meta_is(libc::NFT_META_SKUID, &user.to_ne_bytes()),
        }
    }
}

/// `position` is 0 for the source and 1 for the destination.
fn address_is(position: c_int, address: IpAddr) -> Vec<u8> {
    let (family, source_at, address) = match address {
        IpAddr::V4(it) => (libc::NFPROTO_IPV4, 12, it.octets().to_vec()),
        IpAddr::V6(it) => (libc::NFPROTO_IPV6, 8, it.octets().to_vec()),
    };
    let at = source_at + position * address.len() as c_int;
    [meta_is(libc::NFT_META_NFPROTO, &[family as u8]), payload_is(NFT_PAYLOAD_NETWORK_HEADER, at, &address)].concat()
}

fn verdict(code: c_int) -> Vec<u8> {
    expression("immediate", &[number(1, libc::NFT_REG_VERDICT), nested(2, &[nested(2, &[number(1, code)])])])
}

fn meta_is(key: c_int, value: &[u8]) -> Vec<u8> {
    [expression("meta", &[number(1, NFT_REG_1), number(2, key)]), equals(value)].concat()
}

fn payload_is(base: c_int, offset: c_int, value: &[u8]) -> Vec<u8> {
    let load = [number(1, NFT_REG_1), number(2, base), number(3, offset), number(4, value.len() as c_int)];
    [expression("payload", &load), equals(value)].concat()
}

fn equals(value: &[u8]) -> Vec<u8> {
    expression("cmp", &[number(1, NFT_REG_1), number(2, NFT_CMP_EQ), nested(3, &[bytes(1, value)])])
}

fn expression(name: &str, data: &[Vec<u8>]) -> Vec<u8> {
    nested(1, &[text(1, name), nested(2, data)])
}

/// The kernel answers only the commands that fail.
fn commit(commands: Vec<u8>) -> io::Result<()> {
    let [begin, end] = [NFNL_MSG_BATCH_BEGIN, NFNL_MSG_BATCH_END].map(|kind| message(kind, 0, &[]));
    match receive(&send(NETLINK_NETFILTER, &[begin, commands, end].concat())?) {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(()),
        answer => acknowledged(&answer?),
    }
}

fn command(kind: c_int, table: &str, attributes: &[Vec<u8>]) -> Vec<u8> {
    let flags = if kind == NFT_MSG_NEWRULE { NLM_F_CREATE | NLM_F_APPEND } else { 0 };
    message(NFNL_SUBSYS_NFTABLES << 8 | kind, flags, &[text(1, table), attributes.concat()].concat())
}

fn message(kind: c_int, flags: c_int, attributes: &[u8]) -> Vec<u8> {
    // struct nfgenmsg: family, version, subsystem.
    let general = [libc::NFPROTO_INET as u8, 0, 0, NFNL_SUBSYS_NFTABLES as u8];
    let mut message = [&[0; HEADER][..], &general, attributes].concat();
    finish(&mut message, kind as u16, NLM_F_REQUEST | flags);
    message
}

fn nested(kind: u16, attributes: &[Vec<u8>]) -> Vec<u8> {
    bytes(kind | libc::NLA_F_NESTED as u16, &attributes.concat())
}

fn number(kind: u16, value: c_int) -> Vec<u8> {
    bytes(kind, &value.to_be_bytes())
}

fn text(kind: u16, value: &str) -> Vec<u8> {
    bytes(kind, &[value.as_bytes(), &[0]].concat())
}

fn bytes(kind: u16, value: &[u8]) -> Vec<u8> {
    let mut encoded = Vec::new();
    attribute(&mut encoded, kind, value);
    encoded
}
