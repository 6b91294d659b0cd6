//! Devices that outlive their process: veth pairs and VXLAN devices, by rtnetlink.

use std::io;

use libc::{
    IFLA_ADDRESS, IFLA_IFALIAS, IFLA_IFNAME, IFLA_INFO_DATA, IFLA_INFO_KIND, IFLA_LINK, IFLA_LINKINFO, IFLA_MTU,
    NLM_F_CREATE, NLM_F_EXCL, NLM_F_REQUEST, RTM_DELLINK, RTM_GETLINK, RTM_NEWLINK,
};

use crate::link::{LINK, about_link};
use crate::netlink::{HEADER, acknowledged, ask, attribute, change, field, find_attribute, finish};

/// `linux/veth.h` and `linux/if_link.h`.
const VETH_INFO_PEER: u16 = 1;
const IFLA_VXLAN_LEARNING: u16 = 7;
const IFLA_VXLAN_PORT: u16 = 15;
const IFLA_VXLAN_GBP: u16 = 23;
const IFLA_VXLAN_COLLECT_METADATA: u16 = 25;

/// How a device is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkFacts {
    pub name: String,
    pub is_up: bool,
    pub mac: [u8; 6],
    pub mtu: u32,
    /// The number of the other end of a veth pair; 0: it is not one.
    pub other_end: i32,
    pub alias: String,
    /// How often the device has gained its carrier.
    pub carrier_ups: u32,
}

/// Makes a veth pair, both ends down. Fails when any device has one of these names. The first end has its address from
/// the start, so udev gives it no other.
pub fn create_pair((name, mac): (&str, [u8; 6]), other_end: &str, mtu: u32) -> io::Result<()> {
    let mut data = Vec::new();
    attribute(&mut data, VETH_INFO_PEER, &named(other_end, 0, mtu)[HEADER..]);
    let mut message = named(name, 0, mtu);
    attribute(&mut message, IFLA_ADDRESS, &mac);
    create(message, "veth", &data)
}

/// Makes a VXLAN device, down, whose packets get their addresses and their group policy from eBPF programs.
/// With an `index` of 0 the kernel chooses one.
pub fn create_tunnel(name: &str, index: i32, port: u16, mtu: u32) -> io::Result<()> {
    let mut data = Vec::new();
    attribute(&mut data, IFLA_VXLAN_COLLECT_METADATA, &[1]);
    attribute(&mut data, IFLA_VXLAN_GBP, &[]);
    attribute(&mut data, IFLA_VXLAN_LEARNING, &[0]);
    attribute(&mut data, IFLA_VXLAN_PORT, &port.to_be_bytes());
    create(named(name, index, mtu), "vxlan", &data)
}

pub fn set_link_up(index: i32) -> io::Result<()> {
    change(about_link(index, true), RTM_NEWLINK, 0)
}

pub fn set_link_alias(index: i32, alias: &str) -> io::Result<()> {
    set_attribute(index, IFLA_IFALIAS, alias.as_bytes())
}

pub fn set_link_mac(index: i32, mac: [u8; 6]) -> io::Result<()> {
    set_attribute(index, IFLA_ADDRESS, &mac)
}

pub fn set_link_mtu(index: i32, mtu: u32) -> io::Result<()> {
    set_attribute(index, IFLA_MTU, &mtu.to_ne_bytes())
}

fn set_attribute(index: i32, kind: u16, value: &[u8]) -> io::Result<()> {
    let mut message = about_link(index, false);
    attribute(&mut message, kind, value);
    change(message, RTM_NEWLINK, 0)
}

/// Either end of a veth pair takes the other one along.
pub fn remove_link(index: i32) -> io::Result<()> {
    change(about_link(index, false), RTM_DELLINK, 0)
}

pub fn link_facts(index: i32) -> io::Result<LinkFacts> {
    let mut message = about_link(index, false);
    finish(&mut message, RTM_GETLINK, NLM_F_REQUEST);
    let answer = ask(&message)?;
    if answer.get(4..6) != Some(&RTM_NEWLINK.to_ne_bytes()) {
        acknowledged(&answer)?;
    }
    let find = |kind| find_attribute(answer.get(HEADER + LINK..).unwrap_or_default(), kind).unwrap_or_default();
    let number = |kind| find(kind).first_chunk().copied().map_or(0, u32::from_ne_bytes);
    let mac = find(IFLA_ADDRESS).first_chunk().copied().unwrap_or_default();
    let text = |kind| String::from_utf8_lossy(find(kind)).trim_end_matches('\0').to_owned();
    Ok(LinkFacts {
        name: text(IFLA_IFNAME),
        // The flags of `struct ifinfomsg`.
        is_up: i32::from_ne_bytes(field(&answer, HEADER + 8)) & libc::IFF_UP != 0,
        mac,
        mtu: number(IFLA_MTU),
        other_end: number(IFLA_LINK) as i32,
        alias: text(IFLA_IFALIAS),
        carrier_ups: number(libc::IFLA_CARRIER_UP_COUNT),
    })
}

fn named(name: &str, index: i32, mtu: u32) -> Vec<u8> {
    let mut message = about_link(index, false);
    attribute(&mut message, IFLA_IFNAME, &[name.as_bytes(), &[0]].concat());
    attribute(&mut message, IFLA_MTU, &mtu.to_ne_bytes());
    message
}

fn create(mut message: Vec<u8>, kind: &str, data: &[u8]) -> io::Result<()> {
    let mut info = Vec::new();
    attribute(&mut info, IFLA_INFO_KIND, kind.as_bytes());
    attribute(&mut info, IFLA_INFO_DATA, data);
    attribute(&mut message, IFLA_LINKINFO, &info);
    change(message, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL)
}
