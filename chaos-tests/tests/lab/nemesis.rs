//! A short nemesis run against real processes: a fixed schedule with one fault of each family, the invariants, and the
//! report. Also the refusal of bad input.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use twinrail_chaos_tests::nemesis::invariants::{self, Verdict, honest_status, working_path};
use twinrail_chaos_tests::nemesis::operator;
use twinrail_chaos_tests::nemesis::options::Options;
use twinrail_chaos_tests::nemesis::run::run;
use twinrail_lab::remnants;

/// Short ones: with the lab, half a minute.
const SCHEDULE: &str = "
    power-cut           target=leader    hold=600ms
    rails-cut           target=home      hold=3500ms
    rail-cut            hold=400ms
    agent-kill          hold=400ms
    disk-full           hold=400ms
    fsync-error         hold=1200ms
    fsync-stall         target=leader    hold=3500ms
    drain               target=home      hold=300ms
";

#[test]
fn the_invariants_hold_through_a_short_schedule_and_the_report_says_so() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (schedule, report) = (folder.path().join("short"), folder.path().join("report.html"));
    std::fs::write(&schedule, SCHEDULE)?;
    let options =
        Options { seed: Some(1), schedule: Some(schedule), report: Some(report.clone()), ..Options::default() };
    let _place = remnants::place()?;
    let mut plan = options.plan()?;
    // These need long faults.
    plan.invariants
        .retain(|invariant| ![honest_status::INVARIANT.name, working_path::INVARIANT.name].contains(&invariant.name));
    let outcome = run(&plan)?;
    ensure!(!outcome.evidence.listings.is_empty(), "no director returned its problems");
    ensure!(outcome.evidence.broken_off.is_none(), "{:?}", outcome.evidence.broken_off);
    let mut all_held = true;
    for (invariant, finding) in &outcome.findings {
        let held = finding.verdict() == Verdict::Held;
        // Only `make chaos` on an idle machine judges milliseconds.
        if invariant.name == "failover-time" {
            println!("failover-time: {finding:?}");
        } else {
            ensure!(held, "{}: {finding:?}", invariant.name);
        }
        all_held &= held;
    }
    let page = std::fs::read_to_string(&report).context("no report")?;
    for words in ["<svg", "<polyline", "power-cut", "linearizable", "make chaos SEED=1 SCHEDULE="] {
        ensure!(page.contains(words), "the report lacks {words:?}");
    }
    ensure!(page.contains("none was broken") == all_held, "the report says something else of the invariants");
    ensure!(!page.contains("<script") && !page.contains("href="), "the report needs something else");
    Ok(())
}

#[test]
#[ignore = "takes three minutes: `make test-long` runs it"]
fn long_outages_are_listed_as_problems() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let options = Options {
        seed: Some(2),
        rounds: Some(5),
        faults: ["majority-down", "array-down", "array-freeze", "target-deleted", "lun-missing"]
            .map(str::to_owned)
            .into(),
        invariants: [honest_status::INVARIANT.name, "serves-again", "commands-succeed"].map(str::to_owned).into(),
        report: Some(folder.path().join("report.html")),
        ..Options::default()
    };
    let _turn = alone()?;
    let outcome = run(&options.plan()?)?;
    ensure!(outcome.is_clean(), "{:?}: {:?}", outcome.evidence.broken_off, outcome.findings);
    for round in &outcome.evidence.rounds {
        let outage = outcome.evidence.blocks.gaps.longest(round.from, round.to());
        ensure!(outage > honest_status::LISTED_WITHIN, "{} caused no long outage", round.step);
    }
    Ok(())
}

#[test]
#[ignore = "needs PostgreSQL, and takes six minutes: `make test-long` runs it"]
fn postgresql_recovers_from_a_crash_a_hang_and_the_loss_of_its_server() -> Result<()> {
    const SCHEDULE: &str = "service-crash; service-hang; server-cut-off hold=45000ms; array-busy hold=36000ms; \
                            writes-hang hold=36000ms; file-system-frozen hold=36000ms; gateway-lost hold=36000ms";
    let folder = tempfile::tempdir()?;
    let schedule = folder.path().join("short");
    std::fs::write(&schedule, SCHEDULE)?;
    let report = Some(folder.path().join("report.html"));
    let options = Options { postgresql: true, seed: Some(2), schedule: Some(schedule), report, ..Options::default() };
    let _turn = alone()?;
    let outcome = run(&options.plan()?)?;
    ensure!(outcome.evidence.broken_off.is_none(), "{:?}", outcome.evidence.broken_off);
    for (invariant, finding) in &outcome.findings {
        ensure!(finding.verdict() == Verdict::Held, "{}: {finding:?}", invariant.name);
    }
    Ok(())
}

#[test]
#[ignore = "tests a test tool: `make test-long` runs it"]
fn an_interrupted_run_writes_its_report() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let report = folder.path().join("report.html");
    let mut chaos = Command::new(env!("CARGO_BIN_EXE_chaos"));
    chaos.args(["--seed", "2", "--faults", "pause", "--rounds", "50", "--beside-others", "--report"]).arg(&report);
    // Time limits are not judged while other tests share the machine.
    let untimed = invariants::ALL.iter().map(|it| it.name).filter(|it| *it != "failover-time");
    chaos.args(["--invariants", &untimed.collect::<Vec<_>>().join(",")]).stdout(Stdio::piped());
    let mut child = chaos.spawn()?;
    let lines = BufReader::new(child.stdout.take().context("no output")?).lines();
    let mut said = Vec::new();
    for line in lines {
        said.push(line?);
        // The first line of a round: it is in the middle of the second then.
        if said.last().is_some_and(|line| line.contains("recovered after")) && said.len() == 2 {
            kill_process(Pid::from_child(&child), Signal::INT)?;
        }
    }
    let status = child.wait()?;
    said.retain(|line| !line.starts_with("held"));
    ensure!(status.code() == Some(130), "it ended with {status}:\n{}", said.join("\n"));
    let page = std::fs::read_to_string(&report).context("no report")?;
    ensure!(page.contains("The run was interrupted") && page.contains("<svg"), "the report does not say so");
    Ok(())
}

/// Nothing is built, and nobody needs to be root.
#[test]
fn what_is_wrong_is_named() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let schedule = folder.path().join("typo");
    std::fs::write(&schedule, "pause target=leader\npower-cut hold=long\n")?;
    let schedule = schedule.to_str().context("a path that is not UTF-8")?;
    for (arguments, words) in [
        (&["--faults", "power-cut,puase"][..], "there is no fault 'puase'; did you mean 'pause'?"),
        (&["--faults", "earthquake"], "there is no fault 'earthquake'; there are: kill, power-cut"),
        (&["--invariants", "one-hom"], "there is no invariant 'one-hom'; did you mean 'one-home'?"),
        (&["--faults", "service-hang"], "the fault 'service-hang' needs --postgresql"),
        (&["--postgresql", "--faults", "pause"], "the fault 'pause' cannot be combined with --postgresql"),
        (&["--minutes", "ten"], "'ten' is not a number of minutes"),
        (&["--minutes", "-1"], "-1"),
        (&["--minutes", "0"], "0 is out of range"),
        (&["--minutes", "NaN"], "NaN is out of range"),
        (&["--seed", "x"], "invalid value 'x' for '--seed <SEED>'"),
        (&["--rounds", "0"], "0 is not in 1.."),
        (&["--directors", "2"], "2 is not in 3..=7"),
        (&["--schedule", schedule], "line 2: `power-cut hold=long`: 'long' is not a time like 250ms"),
        (&["--schedule", "/nowhere"], "could not read /nowhere"),
        (&["--faults", "old-version"], "the fault 'old-version' needs an older build: give its path with --old-binary"),
        (&["--report", "/proc/nowhere/report.html"], "could not create /proc/nowhere"),
        (&["--old-binary", "/nowhere"], "--old-binary /nowhere: no such file"),
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_chaos")).args(arguments).output()?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(!output.status.success() && said.contains(words), "{arguments:?}: {said}");
    }
    Ok(())
}

#[test]
fn what_there_is_is_listed() -> Result<()> {
    let output = Command::new(env!("CARGO_BIN_EXE_chaos")).arg("--list").output()?;
    let said = String::from_utf8(output.stdout)?;
    ensure!(output.status.success() && said.contains("partition-bridge") && said.contains("linearizable"), "{said}");
    Ok(())
}

/// The time limits of `honest-status` do not hold on a machine that other labs overload. An unoptimised cluster still
/// needs the longer timeouts.
fn alone() -> Result<remnants::Place> {
    twinrail_lab::setting::share();
    remnants::turn()
}

/// Each of these lost files in release 0.5.
#[test]
#[ignore = "one of its outages lasts 70 s: `make test-long` runs it"]
fn a_random_operator_loses_no_file() -> Result<()> {
    let _place = remnants::place()?;
    for (commands, faults, rounds) in
        [("move", "server-cut-off", 4), ("none", "server-outage", 1), ("edit-settings", "none", 2)]
    {
        let options =
            Options { seed: Some(1), rounds: Some(rounds), faults: vec![faults.to_owned()], ..Options::default() };
        let files = operator::run(&options.operator_plan(&[commands.to_owned()])?)?;
        ensure!(files == 6 * rounds as usize, "{commands} and {faults}: {files} files were verified");
    }
    Ok(())
}
