//! The full-stack simulator's part of `make test-all`: all invariants hold in worlds of real directors, deliberate bugs are
//! found, and bad input is refused.

use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

use anyhow::{Result, bail};
use twinrail_harness::{Simulator, in_parallel, parse_schedule};
use twinrail_sim_full::bugs::Bug;
use twinrail_sim_full::process::Worlds;
use twinrail_sim_full::run::{Options, Outcome};

const PROGRAM: &str = env!("CARGO_BIN_EXE_sim-full");
/// Each takes many seconds in an unoptimised build; `make test-long` runs hundreds.
const WORLDS: [&str; 2] = [
    "500 stop-all for 900; 1600 set-back d2 for 500; 2600 reinstall d1 for 700; 4000 disk-full d3 for 900; 5500 other-timing d1 for 800; 5600 copied-server for 900",
    "300 cut d2 d3 for 400; 900 power-all for 300; 1500 restore for 1; 1800 kill d1 for 400",
];
const AT_A_TIME: u64 = 2;
/// A little of what can happen, and soon over.
const SHORT: &str = "500 kill d1 for 600; 1500 cut d2 d3 for 400; 2200 power-all for 300";
/// What was found once must not be found again: seed, faults, what it was.
const FOUND: [(u64, &str, &str); 5] = [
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
    (
        94,
        "3786 cut-off d2 for 5497; 5313 transfer for 963; 6062 reinstall d2 for 5653",
        "a director that had lost its store took the leader's refusal for a sign of an old release, and rejected a retry",
    ),
    (
        852352159773,
        "1765 set-back d2 for 3345; 3184 set-back d1 for 3122; 3834 disk-full d3 for 3862",
        "the world rolled back both directors that had the newest changes, at the same moment",
    ),
];
/// The seeds in which a deliberate bug must show. Any change to the director can change what a seed does.
const MOST_SEEDS: u64 = 10;
/// Deliberate bugs, the faults that expose them, and the invariant that finds them.
const BUGS: [(Bug, &str, &str); 7] = [
    (Bug::AckBeforeFlush, "", "applied-alike"),
    (Bug::Amnesia, "", "applied-alike"),
    (Bug::NewIdEachTry, "", "request-ids"),
    (Bug::TablesOnlyAdd, "", "one-home"),
    (Bug::FoundsAlone, "400 isolate d2 for 3500; 500 reinstall d2 for 3000", "applied-alike"),
    (Bug::Deaf, "100 copied-server for 15000", "one-machine"),
    (Bug::OldShow, "500 kill d2 for 200", "shown-is-true"),
];

/// No faults: those that the seed draws.
fn run(options: Options, faults: &str) -> Result<Outcome> {
    let schedule = Some(parse_schedule(faults)?).filter(|it| !it.is_empty());
    Worlds::new(Path::new(PROGRAM))?.run(&Options { schedule, ..options })
}

#[test]
fn no_world_violates_an_invariant() -> Result<()> {
    in_parallel(WORLDS.iter(), AT_A_TIME, |faults| {
        let Outcome { finding, figures, .. } = run(Options::seed(1), faults)?;
        assert_eq!(finding, None, "`sim-full --seed 1 --faults '{faults}'` says more");
        assert!(figures.operations > figures.unknown && figures.watched > 0, "nothing happened: {figures:?}");
        Ok(())
    })
}

#[test]
#[ignore = "tests a test tool: `make test-long` runs it"]
fn a_seed_is_the_same_world_every_time_and_with_a_trace() -> Result<()> {
    let one = run(Options::seed(7), SHORT)?;
    assert_eq!(one, run(Options { lines: true, ..Options::seed(7) }, SHORT)?);
    assert_ne!(one.trace, run(Options::seed(8), SHORT)?.trace, "another seed is another world");
    Ok(())
}

/// d3 takes the leader for dead, and has stood for election in vain when it dies.
#[test]
fn a_candidate_that_cannot_win_delays_no_election() -> Result<()> {
    let figures = run(Options::seed(1), "100 one-way d1 d3 for 1500; 1400 kill d1 for 500")?.figures;
    let waited = Duration::from_nanos(figures.leaderless);
    assert!(figures.terms > 1 && waited < Duration::from_millis(250), "{waited:?} without a leader");
    Ok(())
}

#[test]
#[ignore = "tests a test tool: `make test-long` runs it"]
fn deliberate_bugs_are_found() -> Result<()> {
    in_parallel(BUGS.into_iter(), AT_A_TIME, |(bug, faults, invariant)| {
        for seed in 1..=MOST_SEEDS {
            if run(Options::with_bug(seed, bug), faults)?.finding.is_some_and(|it| it.invariant == invariant) {
                return Ok(());
            }
        }
        bail!("{invariant} does not find {bug} in {MOST_SEEDS} seeds")
    })
}

#[test]
fn what_was_found_once_is_not_found_again() -> Result<()> {
    in_parallel(FOUND.into_iter(), AT_A_TIME, |(seed, faults, what)| {
        assert_eq!(run(Options::seed(seed), faults)?.finding, None, "seed {seed}: {what}?");
        Ok(())
    })
}

fn sim_full(arguments: &[&str]) -> Output {
    Command::new(PROGRAM).args(arguments).output().expect("the simulator starts")
}

#[test]
fn what_is_wrong_with_the_input_is_said() {
    let cases: [(&[&str], &str); 6] = [
        (&["--seed", "seven"], "invalid value 'seven' for '--seed"),
        (&["--only", "kil"], "there is no fault 'kil'; did you mean 'kill'?"),
        (&["--bug", "amnesi"], "there is no bug 'amnesi'; did you mean 'amnesia'?"),
        (&["--faults", "3000 kill x9 for 5"], "'x9' is not a director (d1 to d9)"),
        (&["--seeds", "0"], "--seeds must be at least 1"),
        (&["--trace"], "--seed"),
    ];
    for (arguments, expected) in cases {
        let output = sim_full(arguments);
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && said.contains(expected), "{arguments:?}: {said}");
    }
}
