//! Checks that a device has a rail's address, and that the rail's packets leave by that device.

use std::io;
use std::net::IpAddr;

use twinrail_datapath_sys::{device_of_address, device_towards, interface_index, interface_name};

/// Packets from this machine's address leave by another device than the one that has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Detour {
    /// The device that has the address.
    pub own: String,
    pub by: String,
}

/// None: they leave as one expects, or not at all. An address of the loopback device is on no cable: whoever gives a machine such a
/// one has its packets routed.
pub fn detour(from: IpAddr, to: IpAddr) -> io::Result<Option<Detour>> {
    let Some(own) = device_of_address(from)?.filter(|it| it != "lo") else { return Ok(None) };
    let Ok(by) = device_towards(from, to) else { return Ok(None) };
    let same = interface_index(&own)? == by;
    if same { Ok(None) } else { Ok(Some(Detour { own, by: interface_name(by)? })) }
}

/// Whether no device has this address, as when a network manager waits for the link's carrier. A failed lookup does not
/// count.
pub fn is_address_missing(address: IpAddr) -> bool {
    !address.is_loopback() && matches!(device_of_address(address), Ok(None))
}
