//! One process per world, so that worlds share no clocks, threads or panics. The program starts itself again with a
//! preloaded library that derives all randomness from the seed.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tracing_subscriber::EnvFilter;
use twinrail_harness::{Named, Simulator, spread, write_schedule};
use twinrail_lab::preload;

use super::bugs::Bug;
use super::run::{Figures, Options, Outcome};

/// Where the library is told the seed.
const SEED: &str = "TWINRAIL_SIM_SEED";
/// What a world's process is told to be one by.
pub const WORLD: &str = "TWINRAIL_SIM_WORLD";
/// Before the line with what came of it.
const OUTCOME: &str = "outcome: ";
/// A world that takes longer does not come to its end: somebody in it waits without letting time pass.
const LONGEST: Duration = Duration::from_secs(300);
/// How a process ends then.
const TOO_LONG: i32 = 3;
/// Of what a process printed, so much is shown when it ends without an outcome.
const LAST_LINES: usize = 20;

/// What it takes to start worlds.
pub struct Worlds {
    program: PathBuf,
    library: PathBuf,
    /// Has the library.
    _folder: tempfile::TempDir,
}

impl Worlds {
    /// `program` is the one that calls [`answer`].
    pub fn new(program: &Path) -> Result<Self> {
        let folder =
            tempfile::TempDir::with_prefix("twinrail-sim-full-").context("could not create a temporary directory")?;
        let library = preload::compile(folder.path(), "seeded", include_str!("../seeded/seeded.c"))?;
        Ok(Self { program: program.to_owned(), library, _folder: folder })
    }
}

impl Simulator for Worlds {
    type Bug = Bug;
    type Figures = Figures;

    const SEEDS: u64 = 200;
    /// Each takes seconds.
    const SHRINK_RUNS: usize = 40;
    const SHRINKS_GIVEN: bool = false;

    fn summary(all: &[Figures]) -> String {
        let sum = |of: fn(&Figures) -> u64| all.iter().map(of).sum::<u64>();
        format!(
            "{} operations ({} of unknown outcome), {} retried changes, {} watched, {} terms, {} restarts, {} snapshots installed\n\
             recovery time: {}",
            sum(|it| it.operations),
            sum(|it| it.unknown),
            sum(|it| it.sent_again),
            sum(|it| it.watched),
            sum(|it| it.terms),
            sum(|it| it.restarts),
            sum(|it| it.snapshots_installed),
            spread(all.iter().filter_map(|it| it.healed)),
        )
    }

    fn run(&self, options: &Options) -> Result<Outcome> {
        let seed = options.seed.to_string();
        let mut command = Command::new(&self.program);
        command.args(["--seed", &seed]).env(WORLD, "1").env(SEED, &seed).env("LD_PRELOAD", &self.library);
        if let Some(bug) = options.bug {
            command.args(["--bug", bug.name()]);
        }
        if let Some(schedule) = &options.schedule {
            command.args(["--faults", &write_schedule(schedule)]);
        }
        if !options.kinds.is_empty() {
            let kinds: Vec<&str> = options.kinds.iter().map(|it| it.name()).collect();
            command.args(["--only", &kinds.join(",")]);
        }
        if options.lines {
            command.arg("--trace");
        }
        command.stdin(Stdio::null()).stderr(if options.lines { Stdio::inherit() } else { Stdio::piped() });
        let output = command.output().with_context(|| format!("could not start {}", self.program.display()))?;
        let said = String::from_utf8_lossy(&output.stdout);
        let mut outcome = None;
        for line in said.lines() {
            match line.strip_prefix(OUTCOME) {
                Some(json) => {
                    outcome = Some(serde_json::from_str(json).context("could not parse the simulation's result")?)
                }
                None if options.lines => println!("{line}"),
                None => {}
            }
        }
        match outcome {
            Some(outcome) => Ok(outcome),
            None => bail!(
                "the simulation of seed {seed} exited without a result ({}): {}",
                output.status,
                last_lines(&String::from_utf8_lossy(&output.stderr))
            ),
        }
    }
}

/// What a world's process does.
pub fn answer(options: &Options) -> Result<()> {
    std::thread::spawn(end_in_time);
    // The directors' log, if RUST_LOG asks for it. A world without a trace has it too: building it draws random numbers.
    tracing_subscriber::fmt().with_env_filter(EnvFilter::from_default_env()).without_time().with_ansi(false).init();
    let outcome = super::run::run(options);
    println!("{OUTCOME}{}", serde_json::to_string(&outcome)?);
    Ok(())
}

fn end_in_time() {
    std::thread::sleep(LONGEST);
    eprintln!("the simulation timed out after {} s", LONGEST.as_secs());
    std::process::exit(TOO_LONG);
}

fn last_lines(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(LAST_LINES)..].join("\n")
}
