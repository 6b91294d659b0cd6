use twinrail_lab::measure::clock::SECOND;

use super::ALL;
use crate::nemesis::database::{Commit, DatabaseSeen, Instance, Table};
use crate::nemesis::evidence::{Evidence, Round};
use crate::nemesis::faults::database::SERVER_CUT_OFF;
use crate::nemesis::faults::site::SITE_POWER_CUT;
use crate::nemesis::faults::{Interruption, Struck};
use crate::nemesis::invariants::{Invariant, Verdict, honest_status};
use crate::nemesis::schedule;

/// s1 hangs from second 10 to 110, and s2 takes over at 80. Row `n` is committed in second `n`.
fn takeover() -> Evidence {
    let rows = (1..10).chain(80..130);
    let database = DatabaseSeen {
        commits: rows.clone().map(|row| Commit { row, sent: row * SECOND, acknowledged: row * SECOND }).collect(),
        table: Table { requested: 130 * SECOND, rows: rows.collect() },
        instances: vec![
            Instance { server: "s1", from: 0, to: 111 * SECOND },
            Instance { server: "s2", from: 80 * SECOND, to: 130 * SECOND },
        ],
    };
    let round = Round {
        number: 1,
        step: schedule::parse("server-hang").unwrap()[0],
        struck: Struck { server: Some("s1".to_owned()), ..Struck::seen("s1", Interruption::Outage) },
        from: 9 * SECOND,
        inflicted: 10 * SECOND,
        healing: 110 * SECOND,
        healed: 110 * SECOND,
        served: Some(110 * SECOND),
        still_running: Vec::new(),
        missing: String::new(),
    };
    Evidence { database, rounds: vec![round], ..Evidence::default() }
}

/// `honest-status` has its own tests.
fn invariants() -> impl Iterator<Item = Invariant> {
    ALL.into_iter().filter(|invariant| invariant.name != honest_status::INVARIANT.name)
}

fn broken_by(change: fn(&mut Evidence)) -> Vec<&'static str> {
    let mut seen = takeover();
    change(&mut seen);
    let broken = invariants().filter(|invariant| (invariant.judge)(&seen).verdict() == Verdict::Broken);
    broken.map(|invariant| invariant.name).collect()
}

#[test]
fn a_takeover_passes_and_an_empty_run_proves_nothing() {
    for invariant in invariants() {
        assert_eq!((invariant.judge)(&takeover()).verdict(), Verdict::Held, "{}", invariant.name);
        assert_eq!((invariant.judge)(&Evidence::default()).verdict(), Verdict::NotSeen, "{}", invariant.name);
    }
}

#[test]
fn only_acknowledged_rows_are_required() {
    assert_eq!(broken_by(|seen| _ = seen.database.table.rows.remove(&9)), ["acknowledged-rows"]);
    assert!(broken_by(|seen| _ = seen.database.table.rows.insert(10)).is_empty());
}

#[test]
fn only_an_instance_on_a_frozen_server_may_overlap_another() {
    assert_eq!(broken_by(|seen| seen.rounds[0].step.fault = SERVER_CUT_OFF), ["one-instance"]);
    assert_eq!(broken_by(|seen| seen.database.instances[0].to = 114 * SECOND), ["one-instance"]);
    assert_eq!(broken_by(|seen| seen.database.instances[0].server = "s3"), ["one-instance"]);
    assert_eq!(broken_by(|seen| seen.database.instances[1].server = "s1"), ["one-instance"]);
    assert_eq!(broken_by(|seen| seen.database.instances[1].from = 9 * SECOND), ["one-instance"]);
}

#[test]
fn a_late_or_missing_recovery_is_a_violation() {
    assert_eq!(broken_by(|seen| seen.rounds[0].served = Some(171 * SECOND)), ["answers-again"]);
    let never = |seen: &mut Evidence| {
        seen.rounds[0].served = None;
        seen.rounds[0].missing = "commits keep failing".to_owned();
    };
    assert_eq!(broken_by(never), ["answers-again"]);
}

#[test]
fn a_site_has_90_seconds_to_recover() {
    for (seconds, verdict) in [(90, Verdict::Held), (91, Verdict::Broken)] {
        let mut seen = takeover();
        let round = &mut seen.rounds[0];
        round.step.fault = SITE_POWER_CUT;
        round.served = Some(round.healed + seconds * SECOND);
        assert_eq!((super::answers_again::INVARIANT.judge)(&seen).verdict(), verdict);
    }
}

#[test]
fn a_short_series_of_commits_is_no_recovery() {
    assert_eq!(takeover().database.recovery_after(0), Some(80 * SECOND));
    assert_eq!(takeover().database.recovery_after(125 * SECOND), None);
}

#[test]
fn waiting_for_the_old_server_is_a_violation() {
    assert_eq!(broken_by(|seen| seen.database.commits.retain(|commit| commit.row > 110)), ["spare-takes-over"]);
}
