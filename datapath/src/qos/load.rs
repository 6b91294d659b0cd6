//! Whether a rail is full. Without a policy, only a full rail is shaped, because HTB costs a tenth of the link and
//! sends on one CPU at a time.

use std::net::IpAddr;

use twinrail_datapath_sys::{device_of_address, htb, interface_index, link_speed, link_traffic};

use super::from_mbps;
use crate::rail::Nanos;

const WINDOW: Nanos = 500_000_000;
/// A rail counts as full for this long after its last full window, so that bursts do not switch the qdisc each time.
pub(super) const HOLD: Nanos = 10_000_000_000;

const FULL: f64 = 0.9;
/// Shaping keeps a full link near 90 %.
const STILL_FULL: f64 = 0.75;
/// Virtual devices exceed the speed that they report, and shaping would slow them down to it.
const BEYOND_THE_WIRE: f64 = 1.1;

/// In bytes per second.
#[derive(Clone, Copy)]
enum Speed {
    Configured(u64),
    Reported(u64),
}

/// The load of one rail's device.
#[derive(Default)]
pub(super) struct Load {
    /// The start of the window, and the bytes that had been received and sent by then.
    window: Option<(Nanos, [u64; 2])>,
    full_until: Nanos,
    /// The device's index and the speed that it reports, which are read again after [`HOLD`].
    device: Option<(i32, Option<u32>)>,
    find_device_at: Nanos,
}

impl Load {
    /// Reads the counters of the device that has this address. May wait for the kernel's network configuration lock.
    pub fn is_full(&mut self, address: IpAddr, configured_mbps: Option<u32>, now: Nanos) -> bool {
        if now >= self.find_device_at {
            self.find_device_at = now + HOLD;
            let name = device_of_address(address).unwrap_or_default();
            self.device = name.and_then(|name| Some((interface_index(&name).ok()?, link_speed(&name))));
        }
        if self.window.is_none_or(|(start, _)| now >= start + WINDOW)
            && let Some((speed, bytes)) = self.read(configured_mbps)
        {
            self.update(speed, bytes, now);
        }
        now < self.full_until
    }

    fn read(&self, configured_mbps: Option<u32>) -> Option<(Speed, [u64; 2])> {
        let (index, reported_mbps) = self.device?;
        let speed = match configured_mbps {
            Some(mbps) => Speed::Configured(from_mbps(mbps)),
            None => Speed::Reported(from_mbps(reported_mbps?)),
        };
        let traffic = link_traffic(index).ok()?;
        let on_wire = |bytes, packets| bytes + packets * u64::from(htb::FRAMING);
        Some((speed, [on_wire(traffic.rx_bytes, traffic.rx_packets), on_wire(traffic.tx_bytes, traffic.tx_packets)]))
    }

    fn update(&mut self, speed: Speed, bytes: [u64; 2], now: Nanos) {
        let (start, before) = *self.window.get_or_insert((now, bytes));
        // Some drivers refresh their counters only once a second.
        if bytes == before {
            return;
        }
        self.window = Some((now, bytes));
        let busiest = bytes[0].saturating_sub(before[0]).max(bytes[1].saturating_sub(before[1]));
        let (Speed::Configured(rate) | Speed::Reported(rate)) = speed;
        let used = busiest as f64 * 1e9 / (now - start) as f64 / rate as f64;
        let is_full = match speed {
            _ if now < self.full_until => used >= STILL_FULL,
            Speed::Configured(_) => used >= FULL,
            Speed::Reported(_) => (FULL..BEYOND_THE_WIRE).contains(&used),
        };
        if is_full {
            self.full_until = now + HOLD;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Speed::{Configured, Reported};
    use super::*;

    /// Bytes per second, so that a window's bytes are its utilisation in percent.
    const RATE: u64 = 200;

    fn is_full_after(speed: Speed, direction: usize, percents: &[u64]) -> bool {
        let mut load = Load::default();
        let mut bytes = [0; 2];
        let mut now = 0;
        load.update(speed, bytes, now);
        for percent in percents {
            bytes[direction] += percent;
            now += WINDOW;
            load.update(speed, bytes, now);
        }
        now < load.full_until
    }

    #[test]
    fn a_rail_is_full_near_its_speed_and_until_it_has_been_calm_for_a_while() {
        let after_full = |percent, windows| [vec![100], vec![percent; windows]].concat();
        let rows = [
            (Reported(RATE), vec![85], false),
            (Reported(RATE), vec![100], true),
            (Reported(RATE), vec![300], false),
            (Configured(RATE), vec![300], true),
            (Reported(RATE), vec![0, 200], true),
            (Reported(RATE), vec![0, 100], false),
            (Reported(RATE), after_full(85, 100), true),
            (Reported(RATE), after_full(50, 19), true),
            (Reported(RATE), after_full(50, 20), false),
            (Reported(RATE), after_full(0, 20), false),
        ];
        for (row, (speed, percents, expected)) in rows.into_iter().enumerate() {
            for direction in 0..2 {
                assert_eq!(is_full_after(speed, direction, &percents), expected, "row {row}");
            }
        }
    }
}
