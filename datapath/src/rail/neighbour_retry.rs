//! Keeps the ARP/NDP retry interval of the UDP rails short. `sysctl --system` or a reloaded driver resets it.

use std::io;
use std::net::IpAddr;
use std::ops::RangeInclusive;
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
/// The number of broadcast requests that the kernel sends to a known neighbour after three unanswered unicast ones.
/// Without them, the short interval would drop the neighbour after 60 ms instead of 3 s, and ARP pauses for longer than
/// 60 ms while a subnet manager takes over.
///
/// Do not raise `ucast_solicit` instead: a search that is already running would send the additional requests to an
/// empty link address, and find nothing for seconds.
const FURTHER_REQUESTS: u32 = 147;
/// The key of each setting, its value, and the values that need no change.
const SETTINGS: [(&str, u32, RangeInclusive<u32>); 2] =
    [("mcast_resolicit", FURTHER_REQUESTS, FURTHER_REQUESTS..=u32::MAX), ("retrans_time_ms", RETRY_MS, 0..=RETRY_MS)];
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
    for (key, value, sufficient) in SETTINGS {
        let name = format!("{family}/neigh/{device}/{key}");
        let present = std::fs::read_to_string(format!("/proc/sys/net/{name}"))?;
        if !present.trim().parse().is_ok_and(|present| sufficient.contains(&present)) {
            host_settings::change(&name, &value.to_string())?;
            has_changed = true;
        }
    }
    Ok(has_changed)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Applies the settings during a search for an absent neighbour. Prints the number of requests of that search, and
    /// then of the check of a known neighbour that does not answer.
    const COUNT_REQUESTS: &str = r#"
        sent() { awk '$1 == "rail:" { print $11 }' /proc/net/dev; }
        finish() { while ip neighbour | grep -qE 'INCOMPLETE|PROBE'; do sleep 0.05; done; }
        ip link add rail type veth peer name peer
        ip link set rail addrgenmode none up
        ip link set peer addrgenmode none up
        ip address add 192.0.2.1/24 dev rail

        ip neighbour replace 192.0.2.2 dev rail use
        for setting; do echo "${setting#*=}" > "/proc/sys/net/ipv4/neigh/rail/${setting%=*}"; done
        finish
        search=$(sent)

        ip neighbour replace 192.0.2.2 dev rail lladdr 02:00:00:00:00:02 nud probe
        finish
        echo "$search" "$(($(sent) - search))"
    "#;

    #[test]
    fn a_running_search_is_not_prolonged_and_a_known_neighbour_is_kept_for_three_seconds() {
        let output = Command::new("unshare")
            .args(["--net", "sh", "-ec", COUNT_REQUESTS, "sh"])
            .args(SETTINGS.map(|(key, value, _)| format!("{key}={value}")))
            .output()
            .unwrap();
        assert!(output.status.success(), "this test requires root: {output:?}");
        let counts: Vec<u32> =
            String::from_utf8_lossy(&output.stdout).split_whitespace().map(|count| count.parse().unwrap()).collect();
        let [search, check] = counts[..] else { panic!("{output:?}") };
        assert!((1..=3).contains(&search), "the search sent {search} requests");
        assert!(check * RETRY_MS >= 3000, "the check sent {check} requests");
    }
}
