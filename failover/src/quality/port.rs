//! The grade of one TCP port on one path, from test connections.

use std::time::Duration;

use twinrail_proto::domain::{Grade, PacketCounts};

use super::loss::LossWindow;
use super::probation::Probation;
use crate::Moment;

/// After a failure, each tick has a burst of probes for [`ALERT_FOR`].
const BURST: usize = 5;
const ALERT_FOR: Duration = Duration::from_secs(5);
/// Numbers of consecutive failures. The second is so high because three in four connections fail with 50 % loss.
const POOR_AFTER: u32 = 6;
const BLOCKED_AFTER: u32 = 40;

#[derive(Debug, Default)]
pub(super) struct PortJudge {
    window: LossWindow,
    probation: Probation,
    failures: u32,
    alert_until: Moment,
}

impl PortJudge {
    pub fn observe(&mut self, probes: PacketCounts, now: Moment) {
        self.failures = if probes.received > 0 { 0 } else { self.failures.saturating_add(probes.lost.into()) };
        if probes.lost > 0 {
            self.alert_until = now + ALERT_FOR;
        } else if now >= self.alert_until {
            // Routine probes are so few that the window would add up failures from minutes apart.
            self.window = LossWindow::default();
        }
        let grade = if self.failures >= POOR_AFTER { Grade::Poor } else { self.window.add(probes) };
        self.probation.observe(grade, now);
    }

    pub fn grade(&self, now: Moment) -> Grade {
        if self.failures >= BLOCKED_AFTER { Grade::Blocked } else { self.probation.grade(now) }
    }

    pub fn probes_due(&self, is_routine_due: bool, now: Moment) -> usize {
        if now < self.alert_until && self.failures < BLOCKED_AFTER { BURST } else { is_routine_due.into() }
    }
}
