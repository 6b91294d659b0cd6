//! Limits for traffic that passes no qdisc.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use twinrail_proto::domain::Rail;

use super::{AdapterQos, Class, from_mbps, plan};
use crate::Cause;
use crate::rail::Nanos;

/// Assigns departure times that keep one direction of an adapter within its limit. Threads may share it.
#[derive(Debug, Default)]
pub struct Pacer {
    next: AtomicU64,
}

impl Pacer {
    /// Accounts for the bytes, and returns when they may leave.
    pub fn reserve(&self, policy: AdapterQos, bytes: usize, now: Nanos) -> Nanos {
        if policy.max_mbps == 0 {
            return now;
        }
        self.next.fetch_max(now.saturating_sub(duration(policy, plan::burst(policy))), Relaxed);
        self.next.fetch_add(duration(policy, bytes as u64), Relaxed).max(now)
    }

    pub(super) fn delay(&self, now: Nanos) -> Nanos {
        self.next.load(Relaxed).saturating_sub(now)
    }
}

fn duration(policy: AdapterQos, bytes: u64) -> Nanos {
    bytes * 8000 / u64::from(policy.max_mbps)
}

/// The records of one thread that wait for their departure times.
#[derive(Default)]
pub(crate) struct Delayed {
    records: BTreeMap<(Nanos, u64), DelayedRecord>,
    count: u64,
}

pub(crate) struct DelayedRecord {
    pub class: u32,
    pub to: (Rail, IpAddr),
    pub bytes: Vec<u8>,
}

impl Delayed {
    /// Keeps a copy of a record that must wait, and returns whether it did.
    pub fn keep(&mut self, class: &Class, to: (Rail, IpAddr), parts: [&[u8]; 2], now: Nanos) -> Result<bool, Cause> {
        let Class { id, policy, pacer: Some(ref pacer) } = *class else { return Ok(false) };
        if pacer.delay(now) > duration(policy, plan::queue(from_mbps(policy.max_mbps), u64::MAX)) {
            return Err(Cause::OverLimit);
        }
        let due = pacer.reserve(policy, parts[0].len() + parts[1].len(), now);
        if due > now {
            self.count += 1;
            self.records.insert((due, self.count), DelayedRecord { class: id, to, bytes: parts.concat() });
        }
        Ok(due > now)
    }

    pub fn take_due(&mut self, now: Nanos) -> Option<DelayedRecord> {
        self.records.first_entry().filter(|it| it.key().0 <= now).map(|it| it.remove())
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        self.records.first_key_value().map(|it| it.0.0)
    }
}
