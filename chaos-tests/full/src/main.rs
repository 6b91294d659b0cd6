//! `make sim-full`: runs real directors in seeded worlds, one process each, and checks the invariants under faults.

use std::process::ExitCode;
use std::sync::Mutex;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use clap::Parser;
use twinrail_chaos_tests::seeds;
use twinrail_sim_full::bugs::Bug;
use twinrail_sim_full::faults::{self, Kind};
use twinrail_sim_full::process::{self, Worlds};
use twinrail_sim_full::run::{Options, Outcome};
use twinrail_sim_full::shrink::shrink;

#[derive(Parser)]
#[command(about = "Runs real directors on a virtual clock and network; fails when an invariant does not hold")]
struct Arguments {
    /// How many seeds, from --from on.
    #[arg(long, default_value_t = 200)]
    seeds: u64,
    /// The first of them.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// This seed alone.
    #[arg(long)]
    seed: Option<u64>,
    /// Faults instead of those that the seed draws: '3000 kill d1 for 500; 9000 cut d1 d2 for 700'.
    #[arg(long)]
    faults: Option<String>,
    /// Draw faults of these kinds alone.
    #[arg(long, value_delimiter = ',')]
    only: Vec<Kind>,
    /// With this deliberate bug, which must then be found.
    #[arg(long)]
    bug: Option<Bug>,
    /// Looks for every deliberate bug, in at most --seeds seeds each.
    #[arg(long)]
    bugs: bool,
    /// Says what happened. With --seed.
    #[arg(long, requires = "seed")]
    trace: bool,
    /// Runs every so many-th seed twice, and compares. 0: none.
    #[arg(long, default_value_t = 20)]
    twice: u64,
    /// Worlds at a time.
    #[arg(long, default_value_t = std::thread::available_parallelism().map_or(1, |it| it.get() as u64))]
    at_a_time: u64,
}

fn main() -> ExitCode {
    match start(&Arguments::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }
    }
}

/// Whether everything is as it should be.
fn start(arguments: &Arguments) -> Result<bool> {
    let options = options(arguments)?;
    if std::env::var_os(process::WORLD).is_some() {
        return process::answer(&options).map(|()| true);
    }
    let worlds = Worlds::new(&std::env::current_exe().context("where is this program?")?)?;
    if arguments.bugs {
        return bugs(&worlds, arguments.seeds);
    }
    let seeds = arguments.seed.map_or(arguments.from..=arguments.from + arguments.seeds - 1, |it| it..=it);
    run_all(&worlds, arguments, &options, seeds)
}

fn options(arguments: &Arguments) -> Result<Options> {
    ensure!(arguments.seeds > 0, "--seeds 0: there would be nothing to do");
    let schedule = arguments.faults.as_deref().map(faults::parse).transpose().map_err(anyhow::Error::msg)?;
    Ok(Options {
        seed: arguments.seed.unwrap_or(arguments.from),
        bug: arguments.bug,
        schedule,
        kinds: arguments.only.clone(),
        lines: arguments.trace,
    })
}

fn run_all(
    worlds: &Worlds,
    arguments: &Arguments,
    options: &Options,
    seeds: std::ops::RangeInclusive<u64>,
) -> Result<bool> {
    let started = Instant::now();
    let all: Mutex<Vec<Outcome>> = Mutex::default();
    seeds::run_all(&seeds, arguments.at_a_time, |seed| {
        let options = Options { seed, ..options.clone() };
        let outcome = worlds.run(&options)?;
        if arguments.twice > 0 && seed.is_multiple_of(arguments.twice) {
            let again = worlds.run(&options)?;
            ensure!(again == outcome, "seed {seed} is not the same world twice: {outcome:?} and {again:?}");
        }
        tell(worlds, &options, &outcome)?;
        all.lock().expect("nobody panics with it").push(outcome);
        Ok(())
    })?;
    let all = all.into_inner().expect("nobody panics with it");
    println!("{}", summary(&all, started.elapsed().as_secs_f64()));
    Ok(all.iter().all(|it| it.finding.is_none()))
}

/// A finding, and the line that makes it again.
fn tell(worlds: &Worlds, options: &Options, outcome: &Outcome) -> Result<()> {
    let Some(found) = &outcome.finding else { return Ok(()) };
    let at = found.at as f64 / 1e6;
    println!("seed {}: {} does not hold at {at:.1} ms: {}", outcome.seed, found.invariant, found.detail);
    let shortest = match options.schedule {
        Some(_) => outcome.clone(),
        None => shrink(worlds, options, outcome.clone())?,
    };
    println!("  {}", reproduce(options, &shortest));
    Ok(())
}

fn reproduce(options: &Options, outcome: &Outcome) -> String {
    let bug = options.bug.map(|it| format!(" --bug {it}")).unwrap_or_default();
    format!("cargo run --release -p twinrail-sim-full -- --seed {}{bug} --faults '{}'", outcome.seed, outcome.schedule)
}

fn summary(all: &[Outcome], seconds: f64) -> String {
    let sum = |of: fn(&Outcome) -> u64| all.iter().map(of).sum::<u64>();
    let hours = sum(|it| it.simulated) as f64 / 3.6e12;
    let mut healed: Vec<u64> = all.iter().filter(|it| it.finding.is_none()).map(|it| it.healed / 1_000_000).collect();
    healed.sort_unstable();
    let at = |part: usize| healed.get(healed.len().saturating_sub(1) * part / 100).copied().unwrap_or_default();
    format!(
        "{} seeds in {seconds:.0} s: {:.2} seeds/s, {:.1} simulated hours an hour, {} with a finding\n\
         {} operations ({} of unknown outcome), {} changes sent again, {} watched, {} terms, {} restarts, {} snapshots installed\n\
         serves again after {} / {} / {} ms (median, 99 %, longest)",
        all.len(),
        all.len() as f64 / seconds,
        hours / (seconds / 3600.0),
        all.iter().filter(|it| it.finding.is_some()).count(),
        sum(|it| it.operations),
        sum(|it| it.unknown),
        sum(|it| it.sent_again),
        sum(|it| it.watched),
        sum(|it| it.terms),
        sum(|it| it.restarts),
        sum(|it| it.snapshots_installed),
        at(50),
        at(99),
        at(100),
    )
}

/// Whether each of them is found.
fn bugs(worlds: &Worlds, most: u64) -> Result<bool> {
    let mut all_found = true;
    for &bug in Bug::ALL {
        let started = Instant::now();
        let mut found = None;
        for seed in 1..=most {
            let outcome = worlds.run(&Options { seed, bug: Some(bug), kinds: bug.kinds(), ..Options::default() })?;
            if outcome.finding.is_some() {
                found = Some(outcome);
                break;
            }
        }
        let took = started.elapsed().as_secs_f64();
        match found.as_ref().and_then(|it| Some((it.seed, it.finding.as_ref()?))) {
            Some((seed, it)) => println!("{bug:30} {:22} seed {seed}, {took:.0} s: {}", it.invariant, it.detail),
            None => {
                println!("{bug:30} NOT FOUND in {most} seeds, {took:.0} s ({})", bug.what());
                all_found = false;
            }
        }
    }
    Ok(all_found)
}
