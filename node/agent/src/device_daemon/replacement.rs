//! When the agent replaces a device daemon, and when the successor has caught up. No I/O.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use twinrail_proto::grpc::internal::v1::{HolderOrder, HolderReport, device_report};
use twinrail_proto::rail::command::RefusalCause;

/// A daemon that has ended this often within [`CRASH_WINDOW`] is a problem.
const REPEATED_CRASHES: usize = 5;
const CRASH_WINDOW: Duration = Duration::from_secs(60);
/// A daemon that has run for this long serves its disks, however often others have crashed.
const RECOVERS_WITHIN: Duration = Duration::from_secs(2);

/// What the agent has observed about the daemon.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Condition {
    pub hangs: bool,
    pub keeps_crashing: bool,
    pub has_just_crashed: bool,
    /// It runs another program file than the agent.
    pub is_outdated: bool,
    /// The NBD socket whose client prevents its replacement.
    pub needed_export: Option<PathBuf>,
}

#[derive(Default)]
pub(super) struct Crashes(VecDeque<Instant>);

impl Crashes {
    pub fn add(&mut self, now: Instant) {
        self.0.push_front(now);
        self.0.truncate(REPEATED_CRASHES);
    }

    pub fn is_recent(&self, now: Instant) -> bool {
        self.0.front().is_some_and(|latest| now - *latest < RECOVERS_WITHIN)
    }

    pub fn are_repeated(&self, now: Instant) -> bool {
        self.0.get(REPEATED_CRASHES - 1).is_some_and(|oldest| now - *oldest < CRASH_WINDOW)
    }
}

/// Whether to kill the daemon, unless an NBD client needs its connection. `report` is its latest.
pub(super) fn should_replace(condition: &Condition, order: &HolderOrder, report: &HolderReport) -> bool {
    // A successor would not know whether the guest of a live move has resumed.
    let is_harmless = report.survives && order.vhbas.iter().all(|vhba| !vhba.prepared);
    // An upgrade can wait until the successor will find each home at once.
    let is_steady = report.order == order.number
        && report.vhbas.iter().all(is_attached)
        && order.vhbas.iter().all(|vhba| [vhba.rail_a_up, vhba.rail_b_up].contains(&Some(true)));
    is_harmless && (condition.hangs || report.vhbas.iter().any(is_shut_out) || condition.is_outdated && is_steady)
}

/// Whether a successor has all that its predecessor last reported. Until then its reports would look like lost disks.
pub(super) fn has_caught_up(successor: &HolderReport, predecessor: &HolderReport) -> bool {
    let is_restored = |before: &device_report::Device| {
        successor.vhbas.iter().find(|vhba| vhba.adapter == before.adapter).is_some_and(|vhba| {
            (is_attached(vhba) || !is_attached(before))
                && before
                    .luns
                    .iter()
                    .all(|was| vhba.luns.iter().any(|lun| (lun.lun, &lun.device) == (was.lun, &was.device)))
        })
    };
    successor.order >= predecessor.order && predecessor.vhbas.iter().all(is_restored)
}

/// A home takes the last daemon that it hears from for the newest. If a dead one's request to attach was delayed, the home
/// refuses the living one for good.
fn is_shut_out(vhba: &device_report::Device) -> bool {
    !is_attached(vhba) && vhba.vhba.as_ref().is_some_and(|path| path.refusal == RefusalCause::Replaced.name())
}

fn is_attached(vhba: &device_report::Device) -> bool {
    vhba.vhba.as_ref().is_some_and(|path| !path.director.is_empty())
}

#[cfg(test)]
mod tests {
    use twinrail_proto::grpc::internal::v1::{Lun, VhbaPath, holder_order};

    use super::*;

    fn report(facts: &str) -> HolderReport {
        let director = if facts.contains("detached") { "" } else { "d1" };
        let device = if facts.contains("no-device") { "" } else { "/dev/loop0" };
        let refusal = if facts.contains("replaced") { RefusalCause::Replaced } else { RefusalCause::Fencing };
        let vhba = device_report::Device {
            vhba: Some(VhbaPath { director: director.into(), refusal: refusal.name().into(), ..VhbaPath::default() }),
            luns: vec![Lun { device: device.into(), ..Lun::default() }],
            ..Default::default()
        };
        HolderReport {
            order: if facts.contains("behind") { 0 } else { 2 },
            vhbas: Vec::from_iter((!facts.contains("empty")).then_some(vhba)),
            survives: !facts.contains("not-kept"),
            ..HolderReport::default()
        }
    }

    #[test]
    fn a_daemon_is_replaced_only_if_its_disks_survive() {
        for (facts, expected) in [
            ("", false),
            ("hangs", true),
            ("hangs behind detached", true),
            ("hangs not-kept", false),
            ("hangs prepared", false),
            ("detached", false),
            ("detached replaced", true),
            ("outdated", true),
            ("outdated not-kept", false),
            ("outdated prepared", false),
            ("outdated behind", false),
            ("outdated detached", false),
            ("outdated no-hello", false),
        ] {
            let has = |fact| facts.contains(fact);
            let condition = Condition { hangs: has("hangs"), is_outdated: has("outdated"), ..Condition::default() };
            let vhba = holder_order::Vhba {
                prepared: has("prepared"),
                rail_b_up: (!has("no-hello")).then_some(true),
                ..Default::default()
            };
            let order = HolderOrder { number: 2, vhbas: vec![vhba], ..HolderOrder::default() };
            assert_eq!(should_replace(&condition, &order, &report(facts)), expected, "{facts}");
        }
    }

    #[test]
    fn a_successor_has_caught_up_when_nothing_is_missing() {
        for (successor, predecessor, expected) in [
            ("", "", true),
            ("behind", "", false),
            ("empty", "", false),
            ("no-device", "", false),
            ("detached", "", false),
            ("detached", "detached", true),
            ("", "empty", true),
        ] {
            assert_eq!(has_caught_up(&report(successor), &report(predecessor)), expected, "{successor}/{predecessor}");
        }
    }

    #[test]
    fn five_crashes_are_a_problem_for_a_minute_after_the_first() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut crashes = Crashes::default();
        (0..4).for_each(|second| crashes.add(at(second)));
        assert!(!crashes.are_repeated(at(4)));
        crashes.add(at(4));
        assert!(crashes.is_recent(at(5)) && !crashes.is_recent(at(6)));
        assert!(crashes.are_repeated(at(59)));
        assert!(!crashes.are_repeated(at(60)));
    }
}
