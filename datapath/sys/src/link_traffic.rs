//! The traffic counters of a network device.

use std::io;

use libc::{NLM_F_REQUEST, RTM_GETSTATS, RTM_NEWSTATS};

use crate::netlink::{HEADER, acknowledged, ask, field, find_attribute, finish};

/// `linux/if_link.h`.
const IFLA_STATS_LINK_64: u16 = 1;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkTraffic {
    pub rx_packets: u64,
    pub tx_packets: u64,
    pub rx_bytes: u64,
    pub tx_bytes: u64,
}

/// May wait for the kernel's network configuration lock.
pub fn link_traffic(index: i32) -> io::Result<LinkTraffic> {
    // struct if_stats_msg: family, device, and a mask of the wanted attributes.
    let request = [0, index, 1 << (IFLA_STATS_LINK_64 - 1)].map(i32::to_ne_bytes);
    let mut message = [&[0; HEADER], request.as_flattened()].concat();
    finish(&mut message, RTM_GETSTATS, NLM_F_REQUEST);
    let answer = ask(&message)?;
    if u16::from_ne_bytes(field(&answer, 4)) != RTM_NEWSTATS {
        acknowledged(&answer)?;
    }
    let stats = find_attribute(answer.get(message.len()..).unwrap_or_default(), IFLA_STATS_LINK_64).unwrap_or_default();
    let [rx_packets, tx_packets, rx_bytes, tx_bytes] = [0, 8, 16, 24].map(|at| u64::from_ne_bytes(field(stats, at)));
    Ok(LinkTraffic { rx_packets, tx_packets, rx_bytes, tx_bytes })
}
