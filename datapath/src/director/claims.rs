//! Keeps a vNIC from claiming an IP address that the cluster gave to another one, in ARP or neighbour discovery.
//! `bpf/claims.h` makes the same decisions.
//!
//! Other packets are not checked, because a router forwards packets from any address.

use std::net::{IpAddr, Ipv6Addr};
use std::sync::atomic::Ordering::Relaxed;

use twinrail_proto::domain::AdapterId;

use super::forwarding::{Adapter, Forwarding, Port};
use crate::Cause;
use crate::filter::{Frame, announced_addresses};
use crate::kernel::Cell;
use crate::rail::Nanos;

/// `claimed` and `claimed_at` of `struct cell`.
const CLAIMED: [usize; 2] = [13, 14];
const CLAIMED_AT: usize = 15;

/// The virtual MACs of VRRP, without their last byte. A backup router answers for the address of the owner (RFC 9568).
const VIRTUAL_ROUTERS: [[u8; 5]; 2] = [[0, 0, 0x5e, 0, 1], [0, 0, 0x5e, 0, 2]];

/// The last claim of a vNIC that was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefusedClaim {
    pub claimant: AdapterId,
    pub address: IpAddr,
    pub owner: AdapterId,
    pub at: Nanos,
}

pub(super) fn check(port: &Port, vlan: u16, adapter: &Adapter, frame: Frame<'_>, now: Nanos) -> Result<(), Cause> {
    let is_foreign = |address: &IpAddr| foreign_owner(port, vlan, adapter, *address).is_some();
    let Some(address) = announced_addresses(frame).find(is_foreign) else { return Ok(()) };
    if VIRTUAL_ROUTERS.iter().any(|prefix| frame.ethernet.source.starts_with(prefix)) {
        return Ok(());
    }
    if let Some(cell) = &adapter.cell {
        for (word, half) in CLAIMED.into_iter().zip(bytes_of(address).as_chunks().0) {
            cell.word(word).store(u64::from_ne_bytes(*half), Relaxed);
        }
        cell.word(CLAIMED_AT).store(now, Relaxed);
    }
    Err(Cause::ForeignAddress)
}

/// Omits the claims that this table would allow.
pub(super) fn refused(table: &Forwarding) -> Vec<RefusedClaim> {
    let last_of = |adapter: &Adapter| {
        let (address, at) = recorded(adapter.cell.as_ref()?)?;
        let port = table.port(adapter.port?);
        let owner = adapter.membership.vlans().find_map(|vlan| foreign_owner(port, vlan, adapter, address))?;
        Some(RefusedClaim { claimant: adapter.id, address, owner, at })
    };
    table.adapters().iter().filter_map(last_of).collect()
}

/// An IPv4 address is mapped to IPv6.
pub(super) fn bytes_of(address: IpAddr) -> [u8; 16] {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().octets(),
        IpAddr::V6(address) => address.octets(),
    }
}

fn foreign_owner(port: &Port, vlan: u16, adapter: &Adapter, address: IpAddr) -> Option<AdapterId> {
    let address = address.to_canonical();
    port.owners.get(&(vlan, address)).copied().filter(|_| !adapter.may_claim.contains(&address))
}

fn recorded(cell: &Cell) -> Option<(IpAddr, Nanos)> {
    let at = Some(cell.word(CLAIMED_AT).load(Relaxed)).filter(|at| *at != 0)?;
    let halves = CLAIMED.map(|word| cell.word(word).load(Relaxed).to_ne_bytes());
    let address = Ipv6Addr::from_octets(*halves.as_flattened().first_chunk()?);
    Some((address.to_canonical(), at))
}
