//! Holds a disk's writes until the cluster has made its profile the writer (safety rule "One writer, one service").
//!
//! ```text
//!            a write waits             the rule allows writes
//!   Idle ───────────────────▶ Asking ────────────────────────▶ open
//!     ▲                         │ the rule refuses them
//!     └──────── Refusing ◀──────┘
//! ```
//!
//! A refusal ends the request, so a profile that once tried does not take the disk when its writer is undeployed. A
//! refused write fails and does not wait, because its client has read what the other writer is changing.

use twinrail_datapath::Nanos;
use twinrail_proto::domain::LunRule;

use super::limits::{CLAIM_OVERDUE, REFUSAL};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct WriteGate {
    rule: Rule,
    phase: Phase,
    /// Writes have failed, and the profile has not become the writer since.
    pub has_refused: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Rule {
    #[default]
    Open,
    Unclaimed,
    Refused,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Idle,
    Asking {
        since: Nanos,
        is_overdue: bool,
    },
    Refusing {
        until: Nanos,
    },
}

impl WriteGate {
    /// `None`: the cluster does not record writers yet.
    pub fn set_rule(&mut self, rule: Option<&LunRule>) {
        match rule {
            None | Some(LunRule { is_writer: true, .. }) => *self = Self::default(),
            Some(LunRule { is_refused: true, .. }) => self.rule = Rule::Refused,
            Some(_) => self.rule = Rule::Unclaimed,
        }
    }

    pub fn is_open(&self) -> bool {
        self.rule == Rule::Open
    }

    pub fn is_asking(&self) -> bool {
        matches!(self.phase, Phase::Asking { .. })
    }

    pub fn is_overdue(&self) -> bool {
        matches!(self.phase, Phase::Asking { is_overdue: true, .. })
    }

    /// Advances a closed gate. Returns whether the waiting writes must fail.
    pub fn step(&mut self, has_writes: bool, now: Nanos) -> bool {
        self.phase = match self.phase {
            Phase::Refusing { until } if now < until => self.phase,
            _ if !has_writes => Phase::Idle,
            Phase::Idle | Phase::Refusing { .. } => Phase::Asking { since: now, is_overdue: false },
            Phase::Asking { since, .. } if self.rule == Rule::Refused && now >= since + REFUSAL => {
                Phase::Refusing { until: now + REFUSAL }
            }
            Phase::Asking { since, .. } => Phase::Asking { since, is_overdue: now >= since + CLAIM_OVERDUE },
        };
        let refuses = matches!(self.phase, Phase::Refusing { .. });
        self.has_refused |= refuses;
        refuses
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        match self.phase {
            Phase::Asking { since, .. } if self.rule == Rule::Refused => Some(since + REFUSAL),
            Phase::Asking { since, is_overdue: false } => Some(since + CLAIM_OVERDUE),
            Phase::Asking { .. } | Phase::Idle | Phase::Refusing { .. } => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_waits_for_the_rule_and_a_refusal_ends_the_request() {
        for (events, expected) in [
            ("", "closed"),
            ("write", "asking"),
            ("write writer", "open"),
            ("write second second second", "overdue"),
            ("write refused", "asking"),
            ("write refused writer second", "open"),
            ("write refused second", "refusing"),
            ("write refused second unclaimed write", "refusing"),
            ("write refused second unclaimed second", "closed"),
            ("write refused second unclaimed second write", "asking"),
            ("refused second write", "asking"),
            ("write writer unclaimed write", "asking"),
        ] {
            let mut gate = WriteGate::default();
            gate.set_rule(Some(&LunRule::default()));
            let mut now = 0;
            let mut has_writes = false;
            let mut refuses = false;
            for event in events.split_whitespace() {
                let rule =
                    LunRule { is_writer: event == "writer", is_refused: event == "refused", ..LunRule::default() };
                match event {
                    "write" => has_writes = true,
                    "second" => now += 1_000_000_000,
                    _ => gate.set_rule(Some(&rule)),
                }
                refuses = !gate.is_open() && gate.step(has_writes, now);
                has_writes &= !refuses && !gate.is_open();
            }
            let states = [
                ("open", gate.is_open()),
                ("refusing", refuses),
                ("overdue", gate.is_overdue()),
                ("asking", gate.is_asking()),
            ];
            let state = states.into_iter().find(|(_, applies)| *applies).map_or("closed", |(name, _)| name);
            assert_eq!(state, expected, "{events}");
        }
    }
}
