//! The fallback from RDMA to TCP on `rdma-disks` rails. Their hellos use UDP, so only a vHBA's own data can show that
//! RDMA is broken.

use std::collections::BTreeMap;

use twinrail_datapath::Nanos;
use twinrail_proto::domain::{DirectorId, Rail};

/// How long a failure counts against its path. RDMA is then tried again.
const REMEMBERED_FOR: Nanos = 60_000_000_000;
/// A retry that fails can stall the disk for a second, so each doubles the pause, up to about an hour.
const MAX_DOUBLINGS: u32 = 6;

pub type Path = (DirectorId, Rail);

/// What a failure means for the next connection on its path.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// It tries RDMA, because finding out costs nothing.
    TryAgain,
    /// RDMA had worked, so the cause may be another one. It uses TCP if this is the second such failure.
    Doubtful,
    UseTcp,
}

struct Failure {
    at: Nanos,
    verdict: Verdict,
    cause: String,
}

#[derive(Default)]
pub struct Fallback {
    /// The last one on each path.
    failures: BTreeMap<Path, Failure>,
    /// The number of retries since data last passed by RDMA, and the cause of the last.
    retries: u32,
    retried: Option<String>,
}

impl Fallback {
    pub fn on_failure(&mut self, path: Path, verdict: Verdict, cause: String, now: Nanos) {
        tracing::warn!(director = %path.0, rail = %path.1, cause, "cannot transfer a vHBA's data by RDMA");
        let is_repeated = verdict == Verdict::Doubtful && self.verdict(path, now) == Some(Verdict::Doubtful);
        self.failures
            .insert(path, Failure { at: now, verdict: if is_repeated { Verdict::UseTcp } else { verdict }, cause });
    }

    pub fn on_success(&mut self) {
        self.retries = 0;
        self.retried = None;
    }

    /// Returns whether a connection that uses TCP on this path is to be replaced now.
    pub fn begin_retry(&mut self, path: Path, now: Nanos) -> bool {
        let pause = REMEMBERED_FOR << self.retries.min(MAX_DOUBLINGS);
        let Some(failure) = self.failures.get(&path).filter(|failure| now >= failure.at + pause) else { return false };
        self.retried = Some(failure.cause.clone());
        self.retries += 1;
        true
    }

    /// The failure that RDMA is being tried again after. Only data that pass show that it is repaired.
    pub fn unproven_repair(&self) -> Option<&str> {
        self.retried.as_deref()
    }

    pub fn avoids_rdma(&self, path: Path, now: Nanos) -> bool {
        self.verdict(path, now) == Some(Verdict::UseTcp)
    }

    pub fn cause(&self, path: Path) -> Option<&str> {
        self.failures.get(&path).map(|failure| failure.cause.as_str())
    }

    fn verdict(&self, path: Path, now: Nanos) -> Option<Verdict> {
        self.failures.get(&path).filter(|failure| now < failure.at + REMEMBERED_FOR).map(|failure| failure.verdict)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_become_rarer_until_one_succeeds() {
        let mut fallback = Fallback::default();
        let path = (DirectorId(1), Rail::A);
        fallback.on_failure(path, Verdict::UseTcp, "timeout".to_owned(), 0);
        let mut minutes = Vec::new();
        for minute in 0..200 {
            if fallback.begin_retry(path, minute * REMEMBERED_FOR) {
                assert_eq!(fallback.unproven_repair(), Some("timeout"));
                fallback.on_failure(path, Verdict::UseTcp, "timeout".to_owned(), minute * REMEMBERED_FOR);
                minutes.push(minute);
            }
        }
        assert_eq!(minutes, [1, 3, 7, 15, 31, 63, 127, 191]);
        fallback.on_success();
        assert_eq!(fallback.unproven_repair(), None);
    }

    #[test]
    fn a_path_on_which_rdma_has_worked_is_avoided_after_two_failures_in_a_minute() {
        let (mut fallback, path) = (Fallback::default(), (DirectorId(1), Rail::A));
        for (now, is_avoided) in [(0, false), (REMEMBERED_FOR, false), (REMEMBERED_FOR + 1, true)] {
            fallback.on_failure(path, Verdict::Doubtful, "timeout".to_owned(), now);
            assert_eq!(fallback.avoids_rdma(path, now), is_avoided, "at {now}");
        }
        assert!(!fallback.avoids_rdma((DirectorId(1), Rail::B), REMEMBERED_FOR + 1));
        assert!(!fallback.avoids_rdma(path, 2 * REMEMBERED_FOR + 1));
    }
}
