//! The rates and queue sizes of a link's classes, as a pure function.

use twinrail_datapath_sys::htb::{self, Bucket, ClassStats, Queue};

use super::{AdapterQos, Bottleneck, bytes_in, from_mbps};

/// The parent of all other classes.
pub(super) const ROOT: u32 = htb::HANDLE | 1;
/// Traffic without a class: ARP, neighbour discovery and other programs.
pub(super) const DEFAULT: u32 = htb::HANDLE | 2;

/// Shares of the link, in percent. Packets must queue in the HTB, not in the NIC or the switch, and Linux 6.1 counts
/// tunnelled super-frames 5 % short.
const ROOT_SHARE: u64 = 90;
const GUARANTEED_SHARE: u64 = 80;
const CONTROL_SHARE: u64 = 5;

/// A super-frame with the headers of all its segments.
const SUPER_FRAME: u64 = 80_000;
/// TCP needs room for a few super-frames.
const SHORT_QUEUE: u64 = 256 << 10;
const LONGEST_QUEUE: u64 = 16 << 20;
/// Dropped packets use up ESP sequence numbers too, and beacons overtake the queue. Only the newest packets are sure to
/// be within the replay window.
const ESP_QUEUE: Queue = Queue::HeadDrop { packets: 256 };

/// Enough for the hellos of 1,000 servers, so that a mistyped link speed cannot cut a director off.
const LOWEST_CONTROL_RATE: u64 = from_mbps(100);
/// A class without a guarantee gets this fraction of the link: 1 % for 4,000 classes.
const TRICKLE: u64 = 400_000;

/// The server enforces a limit exactly. The LAN port repeats it for servers that do not, but no lower than this, so that
/// its queue drains within 100 ms.
const LOWEST_PORT_LIMIT: u64 = from_mbps(10);

/// What a class needs from a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Demand {
    pub class: u32,
    pub policy: AdapterQos,
    pub grant: Option<u64>,
    /// False for a standby vNIC, and without a lease.
    pub active: bool,
    pub under_esp: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Settings {
    pub rate: Bucket,
    pub ceil: Bucket,
    /// None for the root.
    pub queue: Option<Queue>,
    /// The queue is flushed when this becomes false.
    pub active: bool,
}

pub(super) const fn usable(speed: u64) -> u64 {
    speed * ROOT_SHARE / 100
}

/// All classes of a link, the root first.
pub(super) fn plan(speed: u64, is_port: bool, demands: &[Demand]) -> Vec<(u32, Settings)> {
    let active = || demands.iter().filter(|it| it.active);
    let link = Shares {
        speed,
        lowest_limit: if is_port { LOWEST_PORT_LIMIT } else { 0 },
        classes: active().count().next_power_of_two() as u64,
        guaranteed: active().map(|it| from_mbps(it.policy.min_mbps)).sum(),
    };
    let whole = Bucket { rate: usable(speed), burst: bytes_in(2, speed) };
    let fixed = |rate: u64, active| Settings {
        rate: bucket(rate),
        ceil: bucket(rate.max(whole.rate)),
        queue: Some(Queue::TailDrop { bytes: bytes_in(100, rate).clamp(SHORT_QUEUE, LONGEST_QUEUE) as u32 }),
        active,
    };
    let fixed = [
        (ROOT, Settings { rate: whole, ceil: whole, queue: None, active: true }),
        (htb::CONTROL, fixed(LOWEST_CONTROL_RATE.max(speed * CONTROL_SHARE / 100), true)),
        (DEFAULT, fixed(speed / 100, active().next().is_some())),
    ];
    fixed.into_iter().chain(demands.iter().map(|it| (it.class, link.settings(it)))).collect()
}

struct Shares {
    speed: u64,
    lowest_limit: u64,
    /// The number of active classes, rounded up so that it seldom changes.
    classes: u64,
    /// The sum of their guarantees.
    guaranteed: u64,
}

impl Shares {
    fn settings(&self, &Demand { policy, grant, active, under_esp, .. }: &Demand) -> Settings {
        let min = self.guarantee(from_mbps(policy.min_mbps));
        let limit = if policy.max_mbps == 0 { u64::MAX } else { from_mbps(policy.max_mbps).max(self.lowest_limit) };
        let max = limit.min(usable(self.speed));
        let ceil = grant.map_or(max, |it| max.min(min + it));
        // Occasional packets need not wait for their turn to borrow.
        let trickle = Bucket { rate: (self.speed / TRICKLE).min(ceil).max(1000), burst: 2000 };
        let share = (bytes_in(50, self.speed) / self.classes).max(bytes_in(1, self.speed));
        let bytes = queue(max, bytes_in(20, min) + share) as u32;
        Settings {
            rate: if min > trickle.rate { bucket(min) } else { trickle },
            ceil: if ceil == limit { Bucket { rate: ceil, burst: burst(policy) } } else { bucket(ceil) },
            queue: Some(if under_esp { ESP_QUEUE } else { Queue::TailDrop { bytes } }),
            active,
        }
    }

    /// Guarantees that exceed the link shrink in proportion. HTB would serve them all, and overrun the link.
    fn guarantee(&self, min: u64) -> u64 {
        let room = self.speed * GUARANTEED_SHARE / 100;
        (u128::from(min) * u128::from(room) / u128::from(self.guaranteed.max(min).max(room))) as u64
    }
}

/// The burst lets a class catch up after the CPU was busy.
fn bucket(rate: u64) -> Bucket {
    Bucket { rate, burst: bytes_in(10, rate).max(SUPER_FRAME) }
}

/// The bytes that an idle adapter may send above its limit. Timers are too coarse for less than a millisecond.
pub(super) fn burst(policy: AdapterQos) -> u64 {
    let max = from_mbps(policy.max_mbps);
    if policy.burst_kib == 0 { bucket(max).burst } else { (u64::from(policy.burst_kib) << 10).max(bytes_in(1, max)) }
}

/// The size of a queue that drains at up to `max`, and whose part of the link's buffer is `share`.
pub(super) fn queue(max: u64, share: u64) -> u64 {
    share.min(bytes_in(20, max)).clamp(bytes_in(100, max).clamp(SUPER_FRAME, SHORT_QUEUE), LONGEST_QUEUE)
}

/// Whether a class ran at about this rate between two samples.
pub(super) fn reaches(rate: u64, [before, after]: [ClassStats; 2], ms: u64) -> bool {
    after.bytes.saturating_sub(before.bytes) > bytes_in(ms, rate) / 100 * 95
}

/// What held a class back between two samples.
pub(super) fn bottleneck(demand: &Demand, samples: [ClassStats; 2], ms: u64, link_full: bool) -> Option<Bottleneck> {
    let ([before, after], max) = (samples, from_mbps(demand.policy.max_mbps));
    let queued = after.drops > before.drops || before.backlog > 0 && after.backlog > 0;
    let granted = demand.grant.map(|it| it + from_mbps(demand.policy.min_mbps));
    match granted {
        _ if max != 0 && reaches(max, samples, ms) => Some(Bottleneck::Limit),
        _ if !queued => None,
        _ if link_full => Some(Bottleneck::Link),
        _ if max != 0 && granted.is_none_or(|it| it >= max) => Some(Bottleneck::Limit),
        Some(_) => Some(Bottleneck::Receiver),
        None => Some(Bottleneck::Link),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn demand(min_mbps: u32, max_mbps: u32, grant: Option<u32>) -> Demand {
        let policy = AdapterQos { min_mbps, max_mbps, ..AdapterQos::default() };
        Demand { policy, grant: grant.map(from_mbps), active: true, ..Demand::default() }
    }

    /// The rate and ceiling of each demand on a rail of 1 Gb/s, in Mb/s.
    fn rates(demands: &[Demand]) -> Vec<[u64; 2]> {
        let planned = plan(from_mbps(1000), false, demands).into_iter().skip(3);
        planned.map(|(_, it)| [it.rate, it.ceil].map(|it| it.rate / from_mbps(1))).collect()
    }

    #[test]
    fn a_grant_limits_only_traffic_above_the_guarantee() {
        let demands =
            [demand(300, 0, Some(50)), demand(300, 320, Some(50)), demand(0, 0, Some(50)), demand(0, 0, None)];
        assert_eq!(rates(&demands), [[300, 350], [300, 320], [0, 50], [0, 900]]);
    }

    #[test]
    fn only_active_guarantees_compete_for_the_link() {
        let large = demand(600, 0, None);
        assert_eq!(rates(&[large, large]), [[400, 900]; 2]);
        assert_eq!(rates(&[large, Demand { active: false, ..large }]), [[600, 900]; 2]);
    }

    #[test]
    fn the_bottleneck_follows_from_the_counters() {
        let rows = [
            (demand(0, 100, Some(900)), 99, 0, false, Some(Bottleneck::Limit)),
            (demand(0, 100, Some(900)), 50, 0, true, None),
            (demand(0, 100, Some(900)), 50, 7, true, Some(Bottleneck::Link)),
            (demand(0, 100, Some(900)), 50, 7, false, Some(Bottleneck::Limit)),
            (demand(0, 100, Some(50)), 50, 7, false, Some(Bottleneck::Receiver)),
        ];
        for (demand, mbps, drops, link_full, expected) in rows {
            let samples = [ClassStats::default(), ClassStats { bytes: from_mbps(mbps), drops, ..<_>::default() }];
            assert_eq!(bottleneck(&demand, samples, 1000, link_full), expected, "{demand:?} at {mbps}");
        }
    }

    #[test]
    fn extreme_values_neither_overflow_nor_starve_control_traffic() {
        let huge = demand(u32::MAX, u32::MAX, Some(u32::MAX));
        for mbps in [1, u32::MAX] {
            let (_, control) = plan(from_mbps(mbps), false, &[huge; 2])[1];
            assert!(control.rate.rate.min(control.ceil.rate) >= from_mbps(100));
        }
        assert_eq!(bottleneck(&huge, <_>::default(), 1 << 40, false), None);
    }

    fn queued(settings: Settings) -> u64 {
        let Some(Queue::TailDrop { bytes }) = settings.queue else { panic!("{settings:?}") };
        bytes.into()
    }

    proptest! {
        #[test]
        fn a_lan_port_is_never_overbooked_and_drains_in_time(
            mbps in 2500..400_000_u32,
            policies in prop::collection::vec((0..20_000_u32, 0..20_000_u32, 0..16_u32), 0..64),
        ) {
            let demands: Vec<_> = policies.iter().map(|&(min, more, by)| demand(min >> by, (min + more) >> by, None)).collect();
            let (speed, planned) = (usable(from_mbps(mbps)), plan(from_mbps(mbps), true, &demands));
            let leaves = || planned[1..].iter().map(|it| it.1);
            prop_assert!(leaves().map(|it| it.rate.rate).sum::<u64>() <= speed);
            prop_assert!(leaves().map(queued).sum::<u64>() <= bytes_in(100, speed));
            prop_assert!(leaves().all(|it| queued(it) <= bytes_in(100, it.ceil.rate)));
        }
    }
}
