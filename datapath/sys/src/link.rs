use std::io;

use libc::{IFF_UP, IFLA_ADDRESS, IFLA_GSO_MAX_SIZE, IFLA_MTU, IFLA_TXQLEN, RTM_NEWLINK};

use crate::interface_index;
use crate::netlink::{HEADER, attribute, change};

/// `linux/if_link.h`; the crate libc has it only for Android.
const IFLA_GSO_IPV4_MAX_SIZE: u16 = 63;

/// How a device is to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkSettings {
    pub mac: [u8; 6],
    pub mtu: u32,
    /// Frames that may wait in the device.
    pub queue: u32,
    /// The largest super-frame that the kernel gives to the device, in bytes of its IP packet.
    pub largest_packet: u32,
}

/// `struct ifinfomsg`.
pub(crate) const LINK: usize = size_of::<libc::ifinfomsg>();

/// Sets all of it and takes the device up. A kernel that does not know the limit for super-frames ignores it.
pub fn configure_link(device: &str, settings: &LinkSettings) -> io::Result<()> {
    change(request(interface_index(device)?, settings), RTM_NEWLINK, 0)
}

/// The start of a request about a device, which is to be taken up or left as it is.
pub(crate) fn about_link(index: i32, up: bool) -> Vec<u8> {
    let flags = if up { IFF_UP as u32 } else { 0 };
    let mut message = vec![0; HEADER];
    // struct ifinfomsg: family, padding, type, index, flags, and which flags are meant.
    message.extend_from_slice(&[0; 4]);
    message.extend_from_slice(&index.to_ne_bytes());
    message.extend_from_slice(&flags.to_ne_bytes());
    message.extend_from_slice(&flags.to_ne_bytes());
    assert_eq!(message.len(), HEADER + LINK);
    message
}

fn request(index: i32, settings: &LinkSettings) -> Vec<u8> {
    let mut message = about_link(index, true);
    attribute(&mut message, IFLA_ADDRESS, &settings.mac);
    attribute(&mut message, IFLA_MTU, &settings.mtu.to_ne_bytes());
    attribute(&mut message, IFLA_TXQLEN, &settings.queue.to_ne_bytes());
    attribute(&mut message, IFLA_GSO_MAX_SIZE, &settings.largest_packet.to_ne_bytes());
    attribute(&mut message, IFLA_GSO_IPV4_MAX_SIZE, &settings.largest_packet.to_ne_bytes());
    message
}
