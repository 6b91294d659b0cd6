//! The speed and the offloads of a device, as `ethtool` shows them.

use std::io;
use std::os::fd::AsRawFd;

use crate::interface::request_for;
use crate::{check, socket};

/// `linux/ethtool.h`.
const GET_SETTINGS: u32 = 1;
const GET_STRINGS: u32 = 0x1b;
const GET_SET_INFO: u32 = 0x37;
const SET_FEATURES: u32 = 0x3b;
const FEATURES: u32 = 4;
const NAME_WORDS: usize = 8;

/// In Mb/s. None: the link is down, or the driver reports no speed. May wait for the kernel's network configuration lock.
pub fn link_speed(device: &str) -> Option<u32> {
    // struct ethtool_cmd, which has the speed in two halves.
    let mut settings = [0; 11];
    settings[0] = GET_SETTINGS;
    ask(device, &mut settings).ok()?;
    Some(settings[3] & 0xffff | settings[7] << 16).filter(|it| ![0, 0xffff, u32::MAX].contains(it))
}

/// Switches off each offload whose name is `unwanted`.
pub fn switch_offloads_off(device: &str, unwanted: impl Fn(&str) -> bool) -> io::Result<()> {
    // struct ethtool_sset_info: command, reserved, a mask of 64 bits, and one length for each bit in it.
    let mut info = [GET_SET_INFO, 0, 1 << FEATURES, 0, 0, 0];
    ask(device, &mut info)?;
    let count = info[4] as usize;
    // struct ethtool_gstrings: command, set, length, and the names. A kernel's set of features never changes.
    let mut names = vec![0; 3 + count * NAME_WORDS];
    names[..3].copy_from_slice(&[GET_STRINGS, FEATURES, count as u32]);
    ask(device, &mut names)?;
    // struct ethtool_sfeatures: command, length, and for each 32 features which are meant and what they are to be.
    let blocks = count.div_ceil(32);
    let mut features = vec![0; 2 + 2 * blocks];
    features[..2].copy_from_slice(&[SET_FEATURES, blocks as u32]);
    for (feature, name) in names[3..].chunks(NAME_WORDS).enumerate() {
        let name: Vec<u8> = name.iter().flat_map(|it| it.to_ne_bytes()).take_while(|&it| it != 0).collect();
        if unwanted(&String::from_utf8_lossy(&name)) {
            features[2 + 2 * (feature / 32)] |= 1 << (feature % 32);
        }
    }
    ask(device, &mut features)
}

fn ask(device: &str, words: &mut [u32]) -> io::Result<()> {
    let mut request = request_for(device.as_bytes()).ok_or(io::ErrorKind::NotFound)?;
    request.ifr_ifru.ifru_data = words.as_mut_ptr().cast();
    let fd = socket::open_for_ioctl()?;
    // SAFETY: the call reads an ifreq, whose data are `words`. This module gives each command the room that it needs.
    check(unsafe { libc::ioctl(fd.as_raw_fd(), libc::SIOCETHTOOL, &raw mut request) }).map(drop)
}
