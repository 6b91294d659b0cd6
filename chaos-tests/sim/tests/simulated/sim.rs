//! The simulator's part of `make test-all`: all invariants hold, deliberate bugs are found, and bad input is refused.

use std::process::{Command, Output};
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result};
use twinrail_harness::{Named, Simulator, in_parallel, parse_schedule};
use twinrail_sim::sim::bugs::Bug;
use twinrail_sim::sim::run::{Options, Sim};

const SIM: Sim = Sim { only: None };
/// An unoptimised build does a few in a second; `make test-long` runs thousands.
const WORLDS: u64 = 30;
/// Seeds in which a deliberate bug must show.
const MOST_SEEDS: u64 = 200;
/// Where the search begins for bugs that take many seeds. `make sim-bugs` prints the current ones.
const LATE: [(Bug, u64); 10] = [
    (Bug::AckBeforeFlush, 138),
    (Bug::PortReturnIgnored, 125),
    (Bug::NoStallGuard, 44),
    (Bug::FailedStopIgnored, 26),
    (Bug::ServerLeaseForAll, 24),
    (Bug::PermitUnrecorded, 22),
    (Bug::MeasurementsIgnored, 21),
    (Bug::ExpiryIgnored, 12),
    (Bug::ExhaustionIgnored, 12),
    (Bug::GradesIgnored, 12),
];

#[test]
fn no_world_violates_an_invariant() -> Result<()> {
    let moves = AtomicUsize::new(0);
    let live_moves = AtomicUsize::new(0);
    let bad_paths = AtomicUsize::new(0);
    in_parallel(1..=WORLDS, 2, |seed| {
        let outcome = SIM.run(&Options::seed(seed))?;
        assert_eq!(outcome.finding, None, "seed {seed}; `sim --seed {seed}` says more");
        moves.fetch_add(outcome.figures.moves, Ordering::Relaxed);
        live_moves.fetch_add(outcome.figures.live_moves, Ordering::Relaxed);
        bad_paths.fetch_add(outcome.figures.has_bad_path.into(), Ordering::Relaxed);
        Ok(())
    })?;
    assert!(bad_paths.into_inner() >= 5, "too few faults of paths were judged");
    assert!(moves.into_inner() >= 30, "too few moves ended");
    assert!(live_moves.into_inner() >= 10, "too few live moves completed");
    Ok(())
}

#[test]
fn a_seed_is_the_same_world_every_time() -> Result<()> {
    let mut traces = Vec::new();
    for seed in 1..=3 {
        let outcome = SIM.run(&Options::seed(seed))?;
        assert_eq!(outcome, SIM.run(&Options::seed(seed))?);
        traces.push(outcome.trace);
    }
    assert!(traces.windows(2).all(|it| it[0] != it[1]), "other seeds are other worlds");
    // The summary at the end has the real time in it.
    let story = || said(&["--seed", "1", "--trace"]).split_once("1 seeds in").map(|it| it.0.to_owned());
    assert!(story().is_some_and(|one| one.contains("fault begins") && Some(one) == story()));
    Ok(())
}

#[test]
#[ignore = "tests a test tool: `make test-long` runs it"]
fn every_deliberate_bug_is_found() -> Result<()> {
    in_parallel(Bug::ALL.iter(), 2, |&bug| {
        let first = LATE.iter().find(|it| it.0 == bug).map_or(1, |it| it.1);
        let found = SIM.find_bug(bug, first..=MOST_SEEDS)?;
        let (seed, finding) = found.with_context(|| format!("{bug} was not found in {MOST_SEEDS} seeds"))?;
        println!("{bug}: {} at seed {seed}", finding.invariant);
        Ok(())
    })
}

#[test]
fn a_finding_is_made_again_by_a_shorter_schedule() -> Result<()> {
    let (seed, finding) = SIM.find_bug(Bug::NoLease, 1..=MOST_SEEDS)?.context("the bug does not show")?;
    let options = Options::with_bug(seed, Bug::NoLease);
    let found = SIM.run(&options)?;
    let shortest = SIM.shrink(&options, found.clone())?;
    assert!(shortest.schedule.len() < found.schedule.len());
    let again = SIM.run(&Options { schedule: Some(parse_schedule(&shortest.schedule)?), ..options })?;
    assert_eq!(again.finding, shortest.finding);
    assert_eq!(again.finding.map(|it| it.invariant), Some(finding.invariant));
    Ok(())
}

/// What was found once: the flaw that brings it back, and the seed and the faults that show it.
const FOUND: [(Bug, u64, &str); 6] = [
    (Bug::AnnounceUnheard, 14, "3531 split d3 s3 for 527"),
    (Bug::WordWithoutNumber, 1, "4000 pause d1 for 40; 4032 kill s2 for 20"),
    // The only director that sees the traffic of s2 fails.
    (Bug::TrafficIgnored, 17, "3050 kill s2 for 6000; 6500 power d3 for 1000"),
    // The same, but that director is only the successor that s2 chose before its agent died.
    (Bug::TrafficIgnored, 17, "3000 pause d3 for 60; 3050 kill s2 for 6000; 6500 power d1 for 1000"),
    // A server chooses a director whose LAN port is down, and no commit follows before the port returns.
    (Bug::PortReturnIgnored, 601061611, "13325 no-lan d1 for 3163; 14193 power d3 for 2341; 14193 power d4 for 2341"),
    (Bug::PortReturnIgnored, 601071869, "8560 no-lan d3 for 3118; 9570 split d3 s2 for 5917"),
];

#[test]
fn what_was_found_does_not_come_back() {
    for (bug, seed, faults) in FOUND {
        let run = |more: &[&str]| sim(&[&["--seed", &seed.to_string(), "--faults", faults], more].concat());
        assert!(run(&[]).status.success(), "{bug}: `sim --seed {seed} --faults '{faults}'` says more");
        assert!(!run(&["--bug", bug.name()]).status.success(), "{bug} does not show any more: take another schedule");
    }
}

/// d4 restarts from an old snapshot. s1 chooses it before it has caught up with the epoch, and before it has a lease.
#[test]
fn a_successor_that_was_behind_announces_its_vnic() {
    let faults = "4057 power d1 for 5871; 4057 power d2 for 5871; 4057 power d4 for 5871; 6123 power-all for 361; \
                  7232 part d1 for 3244; 8478 split d4 s1 for 3367; 8917 fail-flush d2 for 510; 10712 power d4 for 591";
    said(&["--seed", "730049397164", "--faults", faults]);
}

/// s1 is frozen for longer than its permit lasts. When it continues, its agent fails to kill the service.
#[test]
fn the_watchdog_of_a_frozen_server_fires_as_soon_as_it_continues() {
    let faults = "4516 power d2 for 3782; 4516 power s2 for 3782; 6234 no-array d1 for 954; \
                  6868 slow-array 183 for 524; 8354 power s2 for 230; 9115 freeze s1 for 5190";
    said(&["--seed", "852352168599", "--faults", faults]);
}

#[test]
fn the_printed_command_repeats_a_violation() {
    let finding = |output: Output| {
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(!output.status.success() && text.contains("isolation violated"), "{text}");
        Vec::from_iter(text.lines().take(2).map(str::to_owned))
    };
    let lines = finding(sim(&["--from", "1000000000001", "--seeds", "1", "--bug", "no-isolation"]));
    assert_eq!(finding(Command::new("sh").args(["-c", &lines[1]]).output().unwrap()), lines);
}

/// One profile of s3 continues under its grace, while another one has lost its adapters and must move to a spare.
#[test]
fn a_server_may_be_replaced_although_a_cut_off_director_forwards_its_frames() {
    assert!(sim(&["--seed", "367", "--faults", "13748 split d2 s3 for 3024"]).status.success());
}

fn sim(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_sim")).args(arguments).output().expect("the simulator starts")
}

fn said(arguments: &[&str]) -> String {
    let output = sim(arguments);
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn what_is_wrong_with_the_input_is_said() {
    let folder = tempfile::tempdir().unwrap();
    let schedule = folder.path().join("schedule");
    std::fs::write(&schedule, "# what happened\n3000 kill d1 for 500\n4000 cutt d1 d2 A for 900\n").unwrap();
    let file = schedule.to_str().unwrap();
    let cases: [(&[&str], &str); 9] = [
        (&["--from", "18446744073709551615", "--seeds", "2"], "go beyond the last seed"),
        (&["--seed", "seven"], "invalid value 'seven' for '--seed"),
        (&["--only", "kil"], "there is no fault 'kil'; did you mean 'kill'?"),
        (&["--invariant", "leas"], "there is no invariant 'leas'; did you mean 'lease'?"),
        (&["--bug", "no-leas"], "there is no bug 'no-leas'; did you mean 'no-lease'?"),
        (&["--schedule", file], "line 3: `4000 cutt d1 d2 A for 900`: there is no fault 'cutt'"),
        (&["--schedule", "/nonexistent/schedule"], "cannot read the schedule /nonexistent/schedule"),
        (&["--faults", "3000 kill d9 for 5"], "'d9' is not a director (d1 to d5) or a server (s1 to s5)"),
        (&["--trace"], "--seed"),
    ];
    for (arguments, expected) in cases {
        let output = sim(arguments);
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(!output.status.success() && said.contains(expected), "{arguments:?}: {said}");
    }
}

/// The seed decides how many machines there are.
#[test]
fn a_fault_of_a_machine_that_this_world_lacks_does_nothing() {
    let faults = "3000 kill d5 for 500; 3100 pause d5 for 100; 3200 power s5 for 100; 3300 no-array d5 for 100; 3400 split d5 s5 for 9";
    said(&["--seed", "1", "--faults", faults]);
}

#[test]
fn a_schedule_from_a_file_is_what_happens() {
    let folder = tempfile::tempdir().unwrap();
    let schedule = folder.path().join("schedule");
    std::fs::write(&schedule, "3000 kill d1 for 500\n").unwrap();
    let said = said(&["--seed", "1", "--trace", "--threads", "1", "--schedule", schedule.to_str().unwrap()]);
    assert!(said.contains("fault begins: 3000 kill d1 for 500") && said.contains("d1 starts"), "{said}");
    assert!(said.contains("\n1 seeds in"), "{said}");
}
