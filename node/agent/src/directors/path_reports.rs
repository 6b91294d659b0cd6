//! The reports of this server's paths to one director. A change is sent at once. Loss rates and round trips are only
//! shown, so a server in a large cluster repeats them less often.

use std::time::Duration;

use twinrail_common::link::PathTable;
use twinrail_datapath::Machine;
use twinrail_failover::Moment;
use twinrail_proto::domain::{PathGrades, Rail};
use twinrail_proto::grpc::convert::write_path_quality;
use twinrail_proto::grpc::internal::v1::{PathReport, path_report};

const SLOW_HELLOS_PER_REPORT: u32 = 8;
const LONGEST_INTERVAL: Duration = Duration::from_secs(5);
/// When all servers start together, directors answer their first hellos at different times. An earlier report would
/// move each server's adapters to the director that answered first.
const MEETS_WITHIN: Duration = Duration::from_secs(3);

/// The revision and the epoch of [`Followed`](super::followed::Followed).
type Followed = (u64, u64);

/// What directors decide on: for each path, whether it is up, and its grades.
type Facts = (Vec<(Machine, Rail, bool, Option<PathGrades>)>, Followed);

#[derive(Default)]
pub struct PathReporter {
    sent: Facts,
    repeat_at: Moment,
    since: Option<Moment>,
}

impl PathReporter {
    /// None: nothing is due.
    pub fn report(&mut self, table: &PathTable, followed: Followed, now: Moment) -> Option<PathReport> {
        let paths = table.iter().map(|path| (path.peer.clone(), path.rail, path.up, path.quality.map(|it| it.grades)));
        let facts = (paths.collect(), followed);
        if facts == self.sent && now < self.repeat_at {
            return None;
        }
        let slow_interval = Duration::from_nanos(table.iter().map(|path| path.slow_interval_ns).max().unwrap_or(0));
        let was_met = |peer: &Machine| table.iter().any(|path| path.peer == *peer && path.since_ns != 0);
        let waits = match slow_interval {
            Duration::ZERO => !table.iter().any(|path| was_met(&path.peer)),
            _ => !table.iter().all(|path| was_met(&path.peer)),
        };
        if now.since(*self.since.get_or_insert(now)) < MEETS_WITHIN && waits {
            return None;
        }
        self.sent = facts;
        self.repeat_at = now + (slow_interval * SLOW_HELLOS_PER_REPORT).min(LONGEST_INTERVAL);
        Some(write(table, followed))
    }
}

fn write(table: &PathTable, (followed_revision, followed_epoch): Followed) -> PathReport {
    let paths = table.iter().filter_map(|state| match &state.peer {
        Machine::Director(name) => Some(path_report::Path {
            director: name.to_string(),
            rail: state.rail.index() as u32,
            up: state.up,
            quality: state.quality.filter(|_| state.up).map(write_path_quality),
        }),
        Machine::Server(_) => None,
    });
    PathReport { paths: paths.collect(), followed_revision, followed_epoch }
}

#[cfg(test)]
mod tests {
    use twinrail_datapath::PathState;

    use super::*;

    /// A slow path on rail A. With a `since_ns` of 0, it was never up.
    fn path(director: &str, up: bool, since_ns: u64) -> PathState {
        PathState {
            peer: Machine::Director(director.parse().unwrap()),
            rail: Rail::A,
            up,
            since_ns,
            last_heard_ns: since_ns,
            round_trip_ns: Some(since_ns),
            slow_interval_ns: 500_000_000,
            low_mtu: None,
            goodbye: false,
            refused_ns: None,
            quality: None,
        }
    }

    #[test]
    fn a_director_that_has_not_answered_yet_is_not_reported_at_once() {
        let table = PathTable::new(vec![path("d1", true, 1), path("d2", false, 0)]);
        let mut reporter = PathReporter::default();
        let reports = [0, 2_999, 3_000].map(|ms| reporter.report(&table, (0, 0), Moment::from_millis(ms)).is_some());
        assert_eq!(reports, [false, false, true]);
    }

    #[test]
    fn a_change_is_reported_at_once_and_a_repetition_rarely() {
        let mut reporter = PathReporter::default();
        let mut is_reported = |up, ms| {
            reporter.report(&PathTable::new(vec![path("d1", up, ms + 1)]), (0, 0), Moment::from_millis(ms)).is_some()
        };
        let steps = [(true, 0), (true, 1_000), (false, 1_001), (false, 5_000), (false, 5_001)];
        assert_eq!(steps.map(|(up, ms)| is_reported(up, ms)), [true, false, true, false, true]);
    }
}
