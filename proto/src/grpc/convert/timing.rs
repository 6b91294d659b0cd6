use std::time::Duration;

use super::{Path, Problems, duration};
use crate::domain::{QuorumGrace, QuorumGraceError, Timing};
use crate::grpc::v1;

pub fn write_timing(timing: &Timing) -> v1::Timing {
    let Timing { hello_interval_ms: _, missed_hellos, director_lost_after_ms: _, lease_ms: _ } = timing;
    v1::Timing {
        hello_interval: Some(duration(timing.hello_interval())),
        missed_hellos: *missed_hellos,
        director_lost_after: Some(duration(timing.director_lost_after())),
        lease: Some(duration(timing.lease())),
    }
}

/// Whether the values fit each other is checked where they are stored.
pub fn read_timing(timing: v1::Timing, at: &Path<'_>, problems: &mut Problems) -> Option<Timing> {
    let v1::Timing { hello_interval, missed_hellos, director_lost_after, lease } = timing;
    let hello_interval_ms = read_millis(hello_interval, &at.field("hello_interval"), problems);
    let director_lost_after_ms = read_millis(director_lost_after, &at.field("director_lost_after"), problems);
    let lease_ms = read_millis(lease, &at.field("lease"), problems);
    Some(Timing {
        hello_interval_ms: hello_interval_ms?,
        missed_hellos,
        director_lost_after_ms: director_lost_after_ms?,
        lease_ms: lease_ms?,
    })
}

pub fn write_grace(grace: QuorumGrace) -> prost_types::Duration {
    duration(grace.duration())
}

pub fn read_grace(value: prost_types::Duration, at: &Path<'_>, problems: &mut Problems) -> Option<QuorumGrace> {
    let value = Duration::try_from(value).map_err(|_| QuorumGraceError::OutOfRange);
    problems.check(at, value.and_then(QuorumGrace::try_from))
}

pub fn read_millis(value: Option<prost_types::Duration>, at: &Path<'_>, problems: &mut Problems) -> Option<u64> {
    let value = value.and_then(|it| Duration::try_from(it).ok());
    let whole = value.filter(|it| it.subsec_nanos() % 1_000_000 == 0).and_then(|it| u64::try_from(it.as_millis()).ok());
    problems.check(at, whole.ok_or("expected whole milliseconds, 1 or more"))
}
