//! The choice of a joining machine's address on a rail.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};

use twinrail_common::config::INTERNAL_PORT;
use twinrail_datapath::{InterfaceAddress, device_of_address, interface_addresses};
use twinrail_proto::domain::{Rail, RailAddresses};
use twinrail_security::Token;

use super::redeem::JoinError;

/// Documentation addresses (RFC 5737, RFC 3849), which only a default route leads to.
const NOWHERE_V4: Ipv4Addr = Ipv4Addr::new(203, 0, 113, 254);
const NOWHERE_V6: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 0xffff, 0xffff, 0, 0, 0, 1);

pub(super) fn own_addresses(token: &Token, given: [Option<IpAddr>; 2]) -> Result<RailAddresses, JoinError> {
    let (a, b) = (own_address(token, Rail::A, given[0])?, own_address(token, Rail::B, given[1])?);
    if a == b {
        return Err(JoinError::Unfit(format!(
            "this machine reaches the directors on both rails from {a}: configure a separate address on each rail, or \
             specify the addresses with --rail-a and --rail-b"
        )));
    }
    Ok(RailAddresses { a, b })
}

fn own_address(token: &Token, rail: Rail, given: Option<IpAddr>) -> Result<IpAddr, JoinError> {
    let own = interface_addresses()
        .map_err(|error| JoinError::Unfit(format!("cannot list this machine's addresses: {error}")))?;
    let (director, flag) = (token.directors[0].1.on(rail), format!("--rail-{rail}").to_lowercase());
    let chosen = match given {
        Some(given) if given.is_ipv4() != director.is_ipv4() => Err(format!("{flag} {given} cannot reach the director at {director}: the IP versions differ")),
        Some(given) if own.iter().any(|it| it.address == given) => Ok(given),
        Some(given) => Err(format!("{flag} {given}: no network device of this machine has that address")),
        None => token.directors.iter().find_map(|(_, rails)| choose(&own, rails.on(rail))).ok_or_else(|| {
            format!(
                "this machine has no permanent address on rail {rail}, the network of {director}. Add one and set its link \
                 up; to use an address from DHCP or on the link of the default route, name it with {flag}"
            )
        }),
    };
    chosen.map_err(JoinError::Unfit)
}

/// The address with its device.
pub(super) fn describe(address: IpAddr) -> String {
    format!("{address} on {}", device_of_address(address).unwrap_or_default().as_deref().unwrap_or("no device yet"))
}

/// A permanent address on the link that leads to the director. A routed rail counts too, but not on the link of the
/// default route: that is the management network.
fn choose(own: &[InterfaceAddress], director: IpAddr) -> Option<IpAddr> {
    let towards = |to| source_for(to).and_then(|source| own.iter().find(|it| it.address == source));
    let (source, default) =
        (towards(director)?, towards(if director.is_ipv4() { NOWHERE_V4.into() } else { NOWHERE_V6.into() }));
    let may_be_routed = default.is_none_or(|it| it.device != source.device) && !source.shares_subnet_with(director);
    std::iter::once(source)
        .chain(own)
        .filter(|it| it.permanent && it.device == source.device && it.address.is_ipv4() == director.is_ipv4())
        .find(|it| may_be_routed || it.shares_subnet_with(director))
        .map(|it| it.address)
}

/// The address from which the kernel would send. Nothing is sent.
fn source_for(to: IpAddr) -> Option<IpAddr> {
    let any: IpAddr = if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((to, INTERNAL_PORT)).and_then(|()| socket.local_addr()).ok().map(|it| it.ip())
}
