//! The fallback from RDMA to TCP on `rdma-disks` rails. Their hellos use UDP, so only a vHBA's own data can show that
//! RDMA is broken.

use std::collections::BTreeMap;

use twinrail_datapath::Nanos;
use twinrail_proto::domain::{DirectorId, Rail};

/// How long a failure counts against its path. A connection that has begun without RDMA stays without it.
const REMEMBERED_FOR: Nanos = 60_000_000_000;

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

/// The last failure on each path.
#[derive(Default)]
pub struct Fallback(BTreeMap<Path, Failure>);

impl Fallback {
    pub fn on_failure(&mut self, path: Path, verdict: Verdict, cause: String, now: Nanos) {
        tracing::warn!(director = %path.0, rail = %path.1, cause, "cannot transfer a vHBA's data by RDMA");
        let is_repeated = verdict == Verdict::Doubtful && self.verdict(path, now) == Some(Verdict::Doubtful);
        self.0.insert(path, Failure { at: now, verdict: if is_repeated { Verdict::UseTcp } else { verdict }, cause });
    }

    pub fn avoids_rdma(&self, path: Path, now: Nanos) -> bool {
        self.verdict(path, now) == Some(Verdict::UseTcp)
    }

    pub fn cause(&self, path: Path) -> Option<&str> {
        self.0.get(&path).map(|failure| failure.cause.as_str())
    }

    fn verdict(&self, path: Path, now: Nanos) -> Option<Verdict> {
        self.0.get(&path).filter(|failure| now < failure.at + REMEMBERED_FOR).map(|failure| failure.verdict)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
