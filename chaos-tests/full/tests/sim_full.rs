//! The full-stack simulator's part of `make test`: all invariants hold in worlds of real directors, deliberate bugs are
//! found, and bad input is refused.

use std::path::Path;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use twinrail_sim_full::bugs::Bug;
use twinrail_sim_full::faults;
use twinrail_sim_full::process::Worlds;
use twinrail_sim_full::run::{Options, Outcome};

const PROGRAM: &str = env!("CARGO_BIN_EXE_sim-full");
/// Each takes many seconds in an unoptimised build; `make test-long` runs hundreds.
const WORLDS: [&str; 2] = [
    "500 stop-all for 900; 1600 set-back d2 for 500; 2600 reinstall d1 for 700; 4000 disk-full d3 for 900; 5500 other-timing d1 for 800; 5600 copied-server for 900",
    "300 cut d2 d3 for 400; 900 power-all for 300; 1500 restore for 1; 1800 kill d1 for 400",
];
const AT_A_TIME: usize = 2;
/// A little of what can happen, and soon over.
const SHORT: &str = "500 kill d1 for 600; 1500 cut d2 d3 for 400; 2200 power-all for 300";
/// What was found once must not be found again: seed, faults, what it was.
const FOUND: [(u64, &str, &str); 3] = [
    (
        9,
        "1000 replace d2 for 953; 1050 drain d2 for 3000",
        "the operator waited for the drain of a director that was removed meanwhile",
    ),
    (
        129,
        "1000 replace d2 for 301; 2107 replace d3 for 942; 3400 replace d3 for 942",
        "a director was removed whose vote the others needed, and nothing could be changed any more",
    ),
    (
        20,
        "1525 reinstall d2 for 4767; 2759 set-back d1 for 295",
        "the one director with the whole state was not elected, since the other one with a store had been set back",
    ),
];
/// Where deliberate bugs show, and which invariant finds them. No faults: those that the seed draws.
const BUGS: [(Bug, u64, &str, &str); 7] = [
    (Bug::AckBeforeFlush, 5, "", "applied-alike"),
    (Bug::Amnesia, 1, "", "applied-alike"),
    (Bug::NewIdEachTry, 1, "", "request-ids"),
    (Bug::TablesOnlyAdd, 4, "", "one-home"),
    (Bug::FoundsAlone, 1, "400 isolate d2 for 3500; 500 reinstall d2 for 3000", "applied-alike"),
    (Bug::Deaf, 1, "100 copied-server for 15000", "one-machine"),
    (Bug::OldShow, 1, "500 kill d2 for 200", "shown-is-true"),
];

fn run(worlds: &Worlds, options: &Options) -> Outcome {
    worlds.run(options).unwrap_or_else(|error| panic!("{error:#}"))
}

fn worlds() -> Worlds {
    Worlds::new(Path::new(PROGRAM)).unwrap_or_else(|error| panic!("{error:#}"))
}

#[test]
fn no_world_violates_an_invariant() {
    let (worlds, next) = (worlds(), AtomicUsize::new(0));
    let work = || {
        while let Some(faults) = WORLDS.get(next.fetch_add(1, Ordering::Relaxed)) {
            let schedule = Some(faults::parse(faults).unwrap());
            let outcome = run(&worlds, &Options { seed: 1, schedule, ..Options::default() });
            assert_eq!(outcome.finding, None, "`sim-full --seed 1 --faults '{faults}'` says more");
            assert!(outcome.operations > outcome.unknown && outcome.watched > 0, "nothing happened: {outcome:?}");
        }
    };
    std::thread::scope(|scope| (0..AT_A_TIME).for_each(|_| _ = scope.spawn(work)));
}

#[test]
fn a_seed_is_the_same_world_every_time_and_with_a_trace() {
    let schedule = faults::parse(SHORT).unwrap();
    let (worlds, options) = (worlds(), |seed| Options { seed, schedule: Some(schedule.clone()), ..Options::default() });
    let (one, other) = (run(&worlds, &options(7)), run(&worlds, &Options { lines: true, ..options(7) }));
    assert_eq!(one, other);
    assert_ne!(one.trace, run(&worlds, &options(8)).trace, "another seed is another world");
}

/// d3 takes the leader for dead, and has stood for election in vain when it dies.
#[test]
fn a_candidate_that_cannot_win_delays_no_election() {
    let schedule = Some(faults::parse("100 one-way d1 d3 for 1500; 1400 kill d1 for 500").unwrap());
    let outcome = run(&worlds(), &Options { seed: 1, schedule, ..Options::default() });
    let waited = Duration::from_nanos(outcome.leaderless);
    assert!(outcome.terms > 1 && waited < Duration::from_millis(250), "{waited:?} without a leader");
}

#[test]
fn deliberate_bugs_are_found() {
    let (worlds, next) = (worlds(), AtomicUsize::new(0));
    let work = || {
        while let Some(&(bug, seed, faults, invariant)) = BUGS.get(next.fetch_add(1, Ordering::Relaxed)) {
            let schedule = Some(faults::parse(faults).unwrap()).filter(|it| !it.is_empty());
            let options = Options { seed, bug: Some(bug), kinds: bug.kinds(), schedule, ..Options::default() };
            let finding = run(&worlds, &options).finding;
            let finding = finding.unwrap_or_else(|| panic!("{bug} ({}) is not found at seed {seed}", bug.what()));
            assert_eq!(finding.invariant, invariant, "{bug}: {}", finding.detail);
        }
    };
    std::thread::scope(|scope| (0..AT_A_TIME).for_each(|_| _ = scope.spawn(work)));
}

#[test]
fn what_was_found_once_is_not_found_again() {
    let (worlds, next) = (worlds(), AtomicUsize::new(0));
    let work = || {
        while let Some((seed, schedule, what)) = FOUND.get(next.fetch_add(1, Ordering::Relaxed)) {
            let schedule = Some(faults::parse(schedule).unwrap());
            let outcome = run(&worlds, &Options { seed: *seed, schedule, ..Options::default() });
            assert_eq!(outcome.finding, None, "seed {seed}: {what}?");
        }
    };
    std::thread::scope(|scope| (0..AT_A_TIME).for_each(|_| _ = scope.spawn(work)));
}

fn sim_full(arguments: &[&str]) -> Output {
    Command::new(PROGRAM).args(arguments).output().expect("the simulator starts")
}

#[test]
fn what_is_wrong_with_the_input_is_said() {
    let cases: [(&[&str], &str); 6] = [
        (&["--seed", "seven"], "invalid value 'seven' for '--seed"),
        (&["--only", "kil"], "there is no fault 'kil'; there are: kill, power"),
        (&["--bug", "amnesi"], "there is no bug 'amnesi'; there are: acknowledge-before-flush"),
        (&["--faults", "3000 kill x9 for 5"], "'x9' is not a director (d1 to d9)"),
        (&["--seeds", "0"], "--seeds 0: there would be nothing to do"),
        (&["--trace"], "--seed"),
    ];
    for (arguments, expected) in cases {
        let output = sim_full(arguments);
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && said.contains(expected), "{arguments:?}: {said}");
    }
}
