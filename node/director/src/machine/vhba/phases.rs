//! The durations of a takeover's phases.

use std::time::Duration;

use twinrail_failover::takeover::Phase;
use twinrail_proto::grpc::internal::v1::PhaseTime;

/// As receipts and sessions show them.
pub fn phase_times(phases: &[(Phase, Duration)]) -> Vec<PhaseTime> {
    phases.iter().map(|(phase, took)| PhaseTime { phase: phase.name().to_owned(), ms: milliseconds(*took) }).collect()
}

/// Rounded up: JSON leaves a zero out, so programs would find no time for a quick phase.
pub fn milliseconds(duration: Duration) -> u64 {
    duration.as_nanos().div_ceil(1_000_000).try_into().unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_phase_that_took_any_time_shows_a_time() {
        assert_eq!([0, 1, 1_000, 1_001].map(|it| milliseconds(Duration::from_micros(it))), [0, 1, 1, 2]);
    }
}
