//! A vHBA's limit on rails where its data pass no qdisc. A command states how many bytes it moves in each direction, so
//! delaying commands at the server limits both reads and writes. A delayed command has not reached the array, and no
//! timeout runs for it.

use twinrail_datapath::{AdapterQos, Nanos, Pacer};

use crate::scsi::Command;

/// Commands leave this much early: the thread sleeps in whole milliseconds, which would otherwise lower the rate.
const SLACK: Nanos = 2_000_000;

#[derive(Default)]
pub struct Pacing {
    policy: AdapterQos,
    reads: Pacer,
    writes: Pacer,
    paused_until: Option<Nanos>,
}

impl Pacing {
    /// A pause that the former policy caused ends with the next tick.
    pub fn set_policy(&mut self, policy: AdapterQos) {
        if policy != self.policy {
            *self = Self { policy, paused_until: self.paused_until.map(|_| 0), ..Self::default() };
        }
    }

    /// Accounts for a command that is being sent. If it exceeds the limit, the next one has to wait.
    pub fn charge(&mut self, command: &Command, now: Nanos) {
        if self.policy.max_mbps == 0 {
            return;
        }
        let moved = [(&self.reads, command.data_in_length as usize), (&self.writes, command.data_out.len())];
        let due = moved.into_iter().filter(|it| it.1 > 0).map(|(pacer, bytes)| pacer.reserve(self.policy, bytes, now));
        self.paused_until = due.max().map(|it| it.saturating_sub(SLACK)).filter(|it| *it > now);
    }

    pub fn paused_until(&self) -> Option<Nanos> {
        self.paused_until
    }

    /// Returns whether a pause has just ended.
    pub fn resume(&mut self, now: Nanos) -> bool {
        self.paused_until.take_if(|it| *it <= now).is_some()
    }
}
