//! The command line of both simulators, and what it prints.

use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use anyhow::{Context, Result, ensure};

use super::{Bug, Named, Options, Outcome, Simulator, in_parallel, parse_schedule};

/// Findings whose schedules are shortened, which takes many worlds each.
const SHORTENED: usize = 5;

type Kind<S> = <<S as Simulator>::Bug as Bug>::Kind;

#[derive(clap::Args)]
pub struct Arguments<S: Simulator> {
    /// Number of seeds to run, starting at --from.
    #[arg(long, default_value_t = S::SEEDS)]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Run only this seed.
    #[arg(long)]
    seed: Option<u64>,
    /// Use these faults instead of random ones: '3000 kill d1 for 500; 9000 isolate d2 for 700'.
    #[arg(long, conflicts_with = "schedule")]
    faults: Option<String>,
    /// Read the faults from a file, one per line.
    #[arg(long)]
    schedule: Option<PathBuf>,
    /// Use only these kinds of fault.
    #[arg(long, value_delimiter = ',', value_parser = Kind::<S>::from_str)]
    only: Vec<Kind<S>>,
    /// Enable this deliberate bug. The run should then fail with a violation.
    #[arg(long, value_parser = S::Bug::from_str)]
    bug: Option<S::Bug>,
    /// Check that each deliberate bug is detected within --seeds seeds.
    #[arg(long)]
    bugs: bool,
    /// Print every event. Requires --seed.
    #[arg(long, requires = "seed")]
    trace: bool,
    /// Run every Nth seed twice to check determinism; 0 disables the check.
    #[arg(long, default_value_t = 20)]
    twice: u64,
    /// Number of simulations to run in parallel.
    #[arg(long, visible_alias = "threads")]
    #[arg(default_value_t = std::thread::available_parallelism().map_or(1, |it| it.get() as u64))]
    at_a_time: u64,
    /// List the faults and deliberate bugs, and exit.
    #[arg(long)]
    list: bool,
}

impl<S: Simulator> Arguments<S> {
    pub fn options(&self) -> Result<Options<S::Bug>> {
        ensure!(self.seeds > 0, "--seeds must be at least 1");
        let schedule = match (&self.faults, &self.schedule) {
            (Some(text), _) => Some(parse_schedule(text).context("--faults")?),
            (None, Some(path)) => {
                let text = std::fs::read_to_string(path);
                let text = text.with_context(|| format!("cannot read the schedule {}", path.display()))?;
                Some(parse_schedule(&text).with_context(|| path.display().to_string())?)
            }
            (None, None) => None,
        };
        let seed = self.seed.unwrap_or(self.from);
        Ok(Options { seed, bug: self.bug, schedule, kinds: self.only.clone(), lines: self.trace })
    }

    /// Does what was asked for. Returns whether everything is as it should be.
    pub fn run(&self, simulator: &S) -> Result<bool> {
        let options = self.options()?;
        if self.list {
            list::<Kind<S>>("faults (--only, --faults):");
            list::<S::Bug>("deliberate bugs (--bug):");
            return Ok(true);
        }
        if self.bugs { self.find_bugs(simulator) } else { self.search(simulator, &options) }
    }

    fn search(&self, simulator: &S, options: &Options<S::Bug>) -> Result<bool> {
        let (started, findings, all) = (Instant::now(), AtomicUsize::new(0), Mutex::new(Vec::new()));
        let last = self.seed.or(self.from.checked_add(self.seeds - 1));
        let last = last.with_context(|| format!("--from and --seeds go beyond the last seed, {}", u64::MAX))?;
        in_parallel(options.seed..=last, self.at_a_time.max(1), |seed| {
            let options = Options { seed, ..options.clone() };
            let outcome = self.run_seed(simulator, &options).with_context(|| format!("`{}`", command_for(seed)))?;
            if outcome.finding.is_some() {
                let shorten = findings.fetch_add(1, Ordering::Relaxed) < SHORTENED
                    && (S::SHRINKS_GIVEN || options.schedule.is_none());
                tell(simulator, &options, &outcome, shorten)?;
            }
            all.lock().expect("nobody panics with it").push((outcome.simulated, outcome.figures));
            Ok(())
        })?;
        let (simulated, figures): (Vec<u64>, Vec<_>) = all.into_inner().expect("all have ended").into_iter().unzip();
        let (count, seconds, findings) = (figures.len(), started.elapsed().as_secs_f64(), findings.into_inner());
        let (rate, speed) = (count as f64 / seconds, simulated.iter().sum::<u64>() as f64 / 1e9 / seconds);
        println!(
            "{count} seeds in {seconds:.1} s: {rate:.2} seeds/s, {speed:.0}x real time, {findings} with a violation"
        );
        println!("{}", S::summary(&figures));
        Ok(findings == 0)
    }

    fn run_seed(&self, simulator: &S, options: &Options<S::Bug>) -> Result<Outcome<S::Figures>> {
        let outcome = simulator.run(options)?;
        if self.twice > 0 && options.seed.is_multiple_of(self.twice) {
            let again = simulator.run(&Options { lines: false, ..options.clone() })?;
            ensure!(again == outcome, "the simulation is not deterministic: {outcome:?} and {again:?}");
        }
        Ok(outcome)
    }

    fn find_bugs(&self, simulator: &S) -> Result<bool> {
        let mut all_found = true;
        for &bug in S::Bug::ALL {
            let started = Instant::now();
            let found = simulator.find_bug(bug, 1..=self.seeds)?;
            let took = started.elapsed().as_secs_f64();
            match &found {
                Some((seed, it)) => println!("{bug:30} {:22} seed {seed}, {took:.1} s: {}", it.invariant, it.detail),
                None => println!("{bug:30} NOT FOUND in {} seeds, {took:.1} s ({})", self.seeds, bug.what()),
            }
            all_found &= found.is_some();
        }
        Ok(all_found)
    }
}

fn list<T: Named>(heading: &str) {
    println!("{heading}");
    T::ALL.iter().for_each(|it| println!("  {it:30} {}", it.what()));
}

/// The command that runs this seed again, with the program that is running now.
pub fn command_for(seed: u64) -> String {
    format!("{} --seed {seed}", std::env::args().next().unwrap_or_default())
}

/// Prints a finding, and the line that makes it again.
fn tell<S: Simulator>(
    simulator: &S,
    options: &Options<S::Bug>,
    outcome: &Outcome<S::Figures>,
    shorten: bool,
) -> Result<()> {
    let outcome = if shorten { simulator.shrink(options, outcome.clone())? } else { outcome.clone() };
    let Outcome { seed, finding: Some(found), schedule, .. } = outcome else { return Ok(()) };
    let (at, bug) = (found.at as f64 / 1e6, options.bug.map(|it| format!(" --bug {it}")).unwrap_or_default());
    let again = format!("{}{bug} --faults '{schedule}'", command_for(seed));
    println!("seed {seed}: {} violated at {at:.1} ms: {}\n  {again}", found.invariant, found.detail);
    Ok(())
}
