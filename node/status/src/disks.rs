//! Finds vHBAs that are logged in, but whose commands fail or do not complete.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_failover::Moment;
use twinrail_proto::domain::AdapterId;
use twinrail_proto::grpc::v1::Reason;

use super::observed::{Cause, DiskCounters, Observed};

/// Long enough that an application which retries every few seconds has one continuous problem.
const ERRORS_COUNT_FOR: Duration = Duration::from_secs(10);
/// Servers report their counters once a second, and a busy array can take seconds for a flush.
const STALLED_AFTER: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub struct DiskWatch(BTreeMap<AdapterId, Disk>);

#[derive(Debug)]
struct Disk {
    counters: DiskCounters,
    last_error: Option<Moment>,
    /// When a command last completed, or none was outstanding.
    last_progress: Moment,
}

impl DiskWatch {
    pub fn update(&mut self, observed: &Observed, now: Moment) -> BTreeMap<AdapterId, Cause> {
        let mut previous = std::mem::take(&mut self.0);
        let profiles = observed.servers.values().flat_map(|server| server.profiles.values());
        for (id, counters) in profiles.flat_map(|profile| &profile.disks) {
            let mut disk = previous.remove(id).unwrap_or_else(|| Disk {
                counters: counters.clone(),
                last_error: None,
                last_progress: now,
            });
            if counters.errors > disk.counters.errors && !counters.has_refused {
                disk.last_error = Some(now);
            }
            let is_idle = observed.sessions.get(id).is_none_or(|session| session.outstanding == 0);
            if is_idle || counters.completed != disk.counters.completed {
                disk.last_progress = now;
            }
            self.0.insert(*id, Disk { counters: counters.clone(), ..disk });
        }
        self.0.iter().filter_map(|(id, disk)| Some((*id, disk.fault(now)?))).collect()
    }
}

impl Disk {
    fn fault(&self, now: Moment) -> Option<Cause> {
        if now.since(self.last_progress) >= STALLED_AFTER {
            return Some(Cause::new(Reason::DiskStalled, "the array does not complete its SCSI commands"));
        }
        if let Some(stall) = &self.counters.stall {
            return Some(Cause::new(Reason::DiskStalled, stall));
        }
        if let Some(lun) = self.counters.failing_lun {
            let answer = self.counters.failure.as_ref().map(|answer| format!(". The array answers {answer}"));
            let answer = answer.unwrap_or_default();
            let text =
                format!("a read or write of LUN {lun} has failed, and none of its kind has succeeded since{answer}");
            return Some(Cause::new(Reason::DiskErrors, text));
        }
        let is_recent = now.since(self.last_error?) < ERRORS_COUNT_FOR;
        is_recent.then(|| Cause::new(Reason::DiskErrors, "reads or writes are failing"))
    }
}
