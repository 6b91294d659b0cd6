//! An nftables table that exempts a UDP port from connection tracking. It is written by netlink, so `nft` is not needed.
//!
//! ```text
//!   table inet NAME {
//!       chain prerouting { type filter hook prerouting priority raw; udp dport PORT ip daddr ADDRESS notrack }
//!       chain output     { type filter hook output     priority raw; udp dport PORT ip saddr ADDRESS notrack }
//!   }
//! ```
//!
//! The attribute numbers are those of `linux/netfilter/nf_tables.h`.

use std::io;
use std::net::IpAddr;

use libc::{
    NETLINK_NETFILTER, NF_INET_LOCAL_OUT, NF_INET_PRE_ROUTING, NF_IP_PRI_RAW, NFNL_MSG_BATCH_BEGIN, NFNL_MSG_BATCH_END,
    NFNL_SUBSYS_NFTABLES, NFT_CMP_EQ, NFT_META_L4PROTO, NFT_META_NFPROTO, NFT_MSG_DELTABLE, NFT_MSG_GETRULE,
    NFT_MSG_NEWCHAIN, NFT_MSG_NEWRULE, NFT_MSG_NEWTABLE, NFT_PAYLOAD_NETWORK_HEADER, NFT_PAYLOAD_TRANSPORT_HEADER,
    NFT_REG_1, NLM_F_CREATE, NLM_F_REQUEST, c_int,
};

use crate::netlink::{HEADER, acknowledged, attribute, dump, finish, receive, send};

const CHAINS: [(&str, c_int); 2] = [("prerouting", NF_INET_PRE_ROUTING), ("output", NF_INET_LOCAL_OUT)];

/// Creates the table for these local addresses, or replaces it atomically.
pub fn install(table: &str, port: u16, addresses: &[IpAddr]) -> io::Result<()> {
    let mut batch = [NFT_MSG_NEWTABLE, NFT_MSG_DELTABLE, NFT_MSG_NEWTABLE].map(|it| command(it, table, &[])).concat();
    for (chain, hook) in CHAINS {
        let position = nested(4, &[number(1, hook), number(2, NF_IP_PRI_RAW)]);
        batch.extend(command(NFT_MSG_NEWCHAIN, table, &[text(3, chain), position, text(7, "filter")]));
        for &address in addresses {
            let rule = rule(port, address, hook == NF_INET_PRE_ROUTING);
            batch.extend(command(NFT_MSG_NEWRULE, table, &[text(2, chain), rule]));
        }
    }
    commit(batch)
}

pub fn remove(table: &str) -> io::Result<()> {
    commit(command(NFT_MSG_DELTABLE, table, &[]))
}

/// Whether the table still has as many rules as [`install`] gave it.
pub fn is_complete(table: &str, addresses: &[IpAddr]) -> bool {
    let request = command(NFT_MSG_GETRULE, table, &[]);
    let kind = (NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETRULE) as u16;
    let mut rules = 0;
    dump(NETLINK_NETFILTER, kind, &request[HEADER..], |_| rules += 1).is_ok() && rules >= CHAINS.len() * addresses.len()
}

fn rule(port: u16, address: IpAddr, is_destination: bool) -> Vec<u8> {
    let (family, source_at, address) = match address {
        IpAddr::V4(it) => (libc::NFPROTO_IPV4, 12, it.octets().to_vec()),
        IpAddr::V6(it) => (libc::NFPROTO_IPV6, 8, it.octets().to_vec()),
    };
    let address_at = source_at + if is_destination { address.len() as c_int } else { 0 };
    let expressions = [
        meta_is(NFT_META_L4PROTO, libc::IPPROTO_UDP as u8),
        payload_is(NFT_PAYLOAD_TRANSPORT_HEADER, 2, &port.to_be_bytes()),
        meta_is(NFT_META_NFPROTO, family as u8),
        payload_is(NFT_PAYLOAD_NETWORK_HEADER, address_at, &address),
        expression("notrack", &[]),
    ];
    nested(4, &expressions)
}

fn meta_is(key: c_int, value: u8) -> Vec<u8> {
    [expression("meta", &[number(1, NFT_REG_1), number(2, key)]), equals(&[value])].concat()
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
    let flags = if kind == NFT_MSG_NEWRULE { NLM_F_CREATE } else { 0 };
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
