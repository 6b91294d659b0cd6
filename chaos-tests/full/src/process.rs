//! One process per world, so that worlds share no clocks, threads or panics. The program starts itself again with a
//! preloaded library that derives all randomness from the seed.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tracing_subscriber::EnvFilter;
use twinrail_chaos_tests::lab::preload;

use super::faults;
use super::run::{Options, Outcome};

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
    _folder: Folder,
}

struct Folder(PathBuf);

/// Of the folders of one process.
static NUMBER: AtomicU32 = AtomicU32::new(0);

impl Drop for Folder {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0) {
            eprintln!("could not remove {}: {error}", self.0.display());
        }
    }
}

impl Worlds {
    /// `program` is the one that calls [`answer`].
    pub fn new(program: &Path) -> Result<Self> {
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let folder = std::env::temp_dir().join(format!("twinrail-sim-full-{}-{number}", std::process::id()));
        std::fs::create_dir_all(&folder).with_context(|| format!("could not make {}", folder.display()))?;
        let folder = Folder(folder);
        let library = preload::compile(&folder.0, "seeded", include_str!("../seeded/seeded.c"))?;
        Ok(Self { program: program.to_owned(), library, _folder: folder })
    }

    /// Runs one world to its end. With `options.lines` what happens in it is printed.
    pub fn run(&self, options: &Options) -> Result<Outcome> {
        let seed = options.seed.to_string();
        let mut command = Command::new(&self.program);
        command.args(["--seed", &seed]).env(WORLD, "1").env(SEED, &seed).env("LD_PRELOAD", &self.library);
        if let Some(bug) = options.bug {
            command.args(["--bug", bug.name()]);
        }
        if let Some(schedule) = &options.schedule {
            command.args(["--faults", &faults::write(schedule)]);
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
                Some(json) => outcome = Some(serde_json::from_str(json).context("the world's outcome")?),
                None if options.lines => println!("{line}"),
                None => {}
            }
        }
        match outcome {
            Some(outcome) => Ok(outcome),
            None => bail!(
                "the world of seed {seed} ended without an outcome ({}): {}",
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
    eprintln!("it did not come to its end within {} s", LONGEST.as_secs());
    std::process::exit(TOO_LONG);
}

fn last_lines(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(LAST_LINES)..].join("\n")
}
