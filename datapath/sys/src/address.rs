//! The IP addresses of this network namespace, by rtnetlink.

use std::io;
use std::net::IpAddr;

use libc::{IFA_ADDRESS, IFA_F_DADFAILED, IFA_F_PERMANENT, IFA_LOCAL, NETLINK_ROUTE, RT_SCOPE_LINK, RTM_GETADDR};

use crate::netlink::{dump, find_attribute};

/// `struct ifaddrmsg`.
const MESSAGE: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InterfaceAddress {
    pub address: IpAddr,
    pub prefix_length: u8,
    pub device: i32,
    /// It does not expire, unlike addresses from DHCP or router advertisements.
    pub permanent: bool,
}

impl InterfaceAddress {
    pub fn shares_subnet_with(&self, other: IpAddr) -> bool {
        let common = match (self.address, other) {
            (IpAddr::V4(own), IpAddr::V4(other)) => (own.to_bits() ^ other.to_bits()).leading_zeros(),
            (IpAddr::V6(own), IpAddr::V6(other)) => (own.to_bits() ^ other.to_bits()).leading_zeros(),
            _ => return false,
        };
        common >= self.prefix_length.into()
    }
}

/// All usable addresses except link-local ones.
pub fn interface_addresses() -> io::Result<Vec<InterfaceAddress>> {
    Ok(all_addresses()?.into_iter().filter_map(|(address, is_usable)| is_usable.then_some(address)).collect())
}

/// The index of the device that has this address. Unlike getifaddrs, it does not list the devices, which takes long on a
/// server with many vNICs.
pub(crate) fn index_of_address(address: IpAddr) -> io::Result<Option<i32>> {
    Ok(all_addresses()?.into_iter().find(|(it, _)| it.address == address).map(|(it, _)| it.device))
}

/// Each address, and whether it is usable beyond its link.
fn all_addresses() -> io::Result<Vec<(InterfaceAddress, bool)>> {
    let mut all = Vec::new();
    dump(NETLINK_ROUTE, RTM_GETADDR, &[0; MESSAGE], |message| all.extend(parse(message)))?;
    Ok(all)
}

fn parse(message: &[u8]) -> Option<(InterfaceAddress, bool)> {
    let (&[_family, prefix_length, flags, scope, device @ ..], attributes) = message.split_first_chunk::<MESSAGE>()?;
    let bytes = find_attribute(attributes, IFA_LOCAL).or_else(|| find_attribute(attributes, IFA_ADDRESS))?;
    let address =
        <[u8; 4]>::try_from(bytes).map(IpAddr::from).or(<[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()?;
    let (device, has) = (i32::from_ne_bytes(device), |flag| u32::from(flags) & flag != 0);
    let is_usable = scope != RT_SCOPE_LINK && !has(IFA_F_DADFAILED);
    Some((InterfaceAddress { address, prefix_length, device, permanent: has(IFA_F_PERMANENT) }, is_usable))
}
