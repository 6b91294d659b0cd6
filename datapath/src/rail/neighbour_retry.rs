//! Keeps the ARP/NDP retry interval of the UDP rails short. `sysctl --system` or a reloaded driver resets it.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use twinrail_datapath_sys::device_of_address;
use twinrail_proto::domain::Rail;

use super::RailKind;
use crate::config::RailsConfig;
use crate::host_settings;
use crate::periodic::Periodic;

/// How long the kernel waits before it asks again for a neighbour's link address, in ms. Its default is a second, and a
/// first request that is lost while a rail returns would keep the path down for that long.
const RETRY_MS: u32 = 20;
/// The number of unanswered requests after which a known neighbour is given up. With the short interval, the default of
/// 3 would drop it after 60 ms instead of 3 s, and ARP pauses for longer than that while a subnet manager takes over.
const UNICAST_REQUESTS: u32 = 150;
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// Sets the interval before it returns. A rail that recovers slowly is not worth a failed start, so errors are logged.
pub(crate) fn keep_short(config: &RailsConfig) -> io::Result<Periodic> {
    let rails = Rail::ALL.into_iter().filter(|rail| !matches!(config.kinds[rail.index()], RailKind::Verbs(_)));
    let addresses: Vec<IpAddr> = rails.map(|rail| config.addresses.on(rail)).collect();
    for &address in &addresses {
        if let Err(error) = shorten(address) {
            tracing::warn!(
                %address, %error,
                "cannot lower the ARP/NDP retry interval; this rail may take a second longer to recover from an outage"
            );
        }
    }
    Periodic::start("neighbours", CHECK_EVERY, move |_| {
        for &address in &addresses {
            if shorten(address).is_ok_and(|was_changed| was_changed) {
                tracing::warn!(%address, "restored the ARP/NDP retry interval of a rail");
            }
        }
    })
}

/// Returns whether a setting had to be changed.
fn shorten(address: IpAddr) -> io::Result<bool> {
    let Some(device) = device_of_address(address)? else { return Ok(false) };
    let family = if address.is_ipv4() { "ipv4" } else { "ipv6" };
    let mut has_changed = false;
    for (key, value, sufficient) in
        [("ucast_solicit", UNICAST_REQUESTS, UNICAST_REQUESTS..=u32::MAX), ("retrans_time_ms", RETRY_MS, 0..=RETRY_MS)]
    {
        let name = format!("{family}/neigh/{device}/{key}");
        let present = std::fs::read_to_string(format!("/proc/sys/net/{name}"))?;
        if !present.trim().parse().is_ok_and(|present| sufficient.contains(&present)) {
            host_settings::change(&name, &value.to_string())?;
            has_changed = true;
        }
    }
    Ok(has_changed)
}
