//! The command-line options, all validated before anything is created.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use twinrail_lab::storage::Interface;

use super::faults::{self, Fault};
use super::invariants::{self, Invariant};
use super::operator::steps::{COMMANDS, FAULTS, select};
use super::schedule::{self, Step};
use super::{operator, report};

pub const USUAL_DIRECTORS: u8 = 3;
const LONGEST_RUN: f64 = 24.0 * 60.0;
/// Where reports and schedules go.
const FOLDER: &str = "target/nemesis";

/// The default faults of `--soak`. A restart would hide a leak.
const SOAK_FAULTS: &str = "pause,path-cut,one-way-cut,partition-minority,drain,move,transfer-leadership,rail-cut,cable-cut,cut-off,uplink-cut";

#[derive(Args, Clone, Debug, Default)]
pub struct Options {
    /// Inject faults for this number of minutes, then check the invariants.
    #[arg(long, value_parser = minutes, conflicts_with_all = ["rounds", "schedule"])]
    pub minutes: Option<f64>,
    /// Inject this number of faults, without a time limit.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..), conflicts_with = "schedule")]
    pub rounds: Option<u32>,
    /// Seed for the faults and clients. By default a random seed is chosen and printed.
    #[arg(long)]
    pub seed: Option<u64>,
    /// Number of directors.
    #[arg(long, value_parser = clap::value_parser!(u8).range(3..=7))]
    pub directors: Option<u8>,
    /// Comma-separated faults to inject; `all` selects every available fault.
    #[arg(long, value_delimiter = ',', value_name = "FAULT", conflicts_with = "schedule")]
    pub faults: Vec<String>,
    /// Comma-separated invariants to check.
    #[arg(long, value_delimiter = ',', value_name = "INVARIANT")]
    pub invariants: Vec<String>,
    /// Read the faults from this file instead of generating them.
    #[arg(long, value_name = "FILE")]
    pub schedule: Option<PathBuf>,
    /// An older build of `twinrail`, for the fault `old-version`.
    #[arg(long, value_name = "PATH")]
    pub old_binary: Option<PathBuf>,
    /// Path of the report [default: `target/nemesis/seed-SEED.html`]
    #[arg(long, value_name = "FILE")]
    pub report: Option<PathBuf>,
    /// Also check that resource use stays flat, and by default inject only faults that restart no process.
    #[arg(long)]
    pub soak: bool,
    /// Use the user-space datapath on all machines.
    #[arg(long)]
    pub user_space: bool,
    /// How the block checker reaches its disk.
    #[arg(long, value_enum, default_value_t, conflicts_with = "postgresql")]
    pub interface: Interface,
    /// Run PostgreSQL on a protected profile, with the faults and invariants of applications.
    #[arg(long, conflicts_with_all = ["soak", "old_binary"])]
    pub postgresql: bool,
    /// With --postgresql: three machines that each are a director and a shared spare.
    #[arg(long, requires = "postgresql", conflicts_with = "directors")]
    pub compact: bool,
    /// Give all profiles a quorum grace, so that traffic must continue without a majority.
    #[arg(long, conflicts_with_all = ["old_binary", "postgresql"])]
    pub grace: bool,
    /// Let a random operator issue these commands, or all, between the faults, and check that no file is lost.
    #[arg(
        long,
        num_args = 0..=1,
        value_delimiter = ',',
        value_name = "COMMAND",
        conflicts_with_all = [
            "directors", "invariants", "schedule", "old_binary", "report", "soak", "user_space", "interface", "postgresql", "grace",
        ],
    )]
    pub operator: Option<Vec<String>>,
    /// List the faults and invariants, and exit.
    #[arg(long)]
    pub list: bool,
}

/// What shall be done.
#[derive(Clone, Debug)]
pub struct Plan {
    pub seed: u64,
    pub length: Length,
    pub directors: u8,
    pub user_space: bool,
    pub interface: Interface,
    pub soak: bool,
    pub postgresql: bool,
    pub compact: bool,
    pub grace: bool,
    /// Of these the steps are drawn.
    pub faults: Vec<Fault>,
    /// In place of drawn ones.
    pub steps: Option<Vec<Step>>,
    pub invariants: Vec<Invariant>,
    /// An older build, for the fault that needs one.
    pub old_program: Option<PathBuf>,
    pub report: PathBuf,
    /// As given, or `all`: for the line that reproduces the run.
    pub fault_words: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Length {
    Time(Duration),
    Rounds(usize),
}

impl Plan {
    pub fn includes(&self, fault: Fault) -> bool {
        self.steps.as_ref().map_or(self.faults.contains(&fault), |steps| steps.iter().any(|it| it.fault == fault))
    }
}

impl Options {
    pub fn plan(&self) -> Result<Plan> {
        if self.soak && self.faults.is_empty() {
            return Self { faults: SOAK_FAULTS.split(',').map(str::to_owned).collect(), ..self.clone() }.plan();
        }
        if let Some(path) = &self.old_binary {
            ensure!(path.is_file(), "--old-binary {}: no such file", path.display());
        }
        let seed = self.seed();
        let steps = self.schedule.as_ref().map(|path| self.read(path)).transpose()?;
        let length = steps.as_ref().map_or_else(|| self.length(), |steps| Length::Rounds(steps.len()));
        let report = self.report.clone().unwrap_or_else(|| PathBuf::from(format!("{FOLDER}/seed-{seed}.html")));
        let (faults, mut invariants) = (self.faults()?, self.invariants()?);
        invariants.extend(self.soak.then_some(invariants::FLAT_RESOURCES));
        report::prepare(&report)?;
        let all = self.faults.is_empty() || self.faults.iter().any(|it| it == "all");
        let fault_words = if all { "all".to_owned() } else { self.faults.join(",") };
        let directors = self.directors.unwrap_or(USUAL_DIRECTORS);
        Ok(Plan {
            seed,
            length,
            directors,
            soak: self.soak,
            postgresql: self.postgresql,
            compact: self.compact,
            grace: self.grace,
            user_space: self.user_space,
            interface: self.interface,
            faults,
            steps,
            invariants,
            old_program: self.old_binary.clone(),
            report,
            fault_words,
        })
    }

    pub fn operator_plan(&self, commands: &[String]) -> Result<operator::Plan> {
        let (commands, faults) = (select(&COMMANDS, commands)?, select(&FAULTS, &self.faults)?);
        Ok(operator::Plan { seed: self.seed(), length: self.length(), commands, faults })
    }

    fn seed(&self) -> u64 {
        self.seed.unwrap_or_else(|| rand::random::<u32>().into())
    }

    fn length(&self) -> Length {
        let time = Length::Time(Duration::from_secs_f64(60.0 * self.minutes.unwrap_or(1.0)));
        self.rounds.map_or(time, |rounds| Length::Rounds(rounds as usize))
    }

    fn faults(&self) -> Result<Vec<Fault>> {
        if self.faults.is_empty() || self.faults.iter().any(|it| it == "all") {
            if self.compact {
                return Ok(faults::compact::all());
            }
            let all = if self.postgresql { &faults::database::ALL[..] } else { &faults::ALL };
            return Ok(all.iter().copied().filter(|it| self.check(*it).is_ok()).collect());
        }
        self.faults.iter().map(|name| self.check(faults::named(name)?)).collect()
    }

    fn invariants(&self) -> Result<Vec<Invariant>> {
        let all: &[Invariant] = if self.postgresql { &invariants::database::ALL } else { &invariants::ALL };
        let all: Vec<Invariant> =
            all.iter().copied().chain(self.compact.then_some(invariants::database::WHAT_IF)).collect();
        if self.invariants.is_empty() {
            return Ok(all);
        }
        self.invariants.iter().map(|name| invariants::named(name, &all)).collect()
    }

    fn read(&self, path: &PathBuf) -> Result<Vec<Step>> {
        let text = std::fs::read_to_string(path).with_context(|| format!("could not read {}", path.display()))?;
        let steps = schedule::parse(&text).with_context(|| format!("invalid schedule {}", path.display()))?;
        steps.iter().try_for_each(|it| self.check(it.fault).map(drop))?;
        Ok(steps)
    }

    /// Refuses a fault that cannot be inflicted with these options.
    fn check(&self, fault: Fault) -> Result<Fault> {
        let needs_compact = fault == faults::compact::MACHINE_POWER_CUT;
        ensure!(self.compact || !needs_compact, "the fault '{}' needs --postgresql and --compact", fault.name);
        let is_impossible = self.compact && fault == faults::database::SERVER_POWER_CUT;
        ensure!(!is_impossible, "with --compact, a server cannot lose power alone: use 'machine-power-cut'");
        if !faults::ALL.contains(&fault) {
            ensure!(self.postgresql, "the fault '{}' needs --postgresql", fault.name);
        } else if !faults::database::ALL.contains(&fault) {
            ensure!(!self.postgresql, "the fault '{}' cannot be combined with --postgresql", fault.name);
        }
        let able = fault != faults::OLD_VERSION || self.old_binary.is_some();
        ensure!(able, "the fault '{}' needs an older build: give its path with --old-binary", fault.name);
        let is_new = fault == faults::SERVER_LOSS && self.old_binary.is_some();
        ensure!(!is_new, "the fault '{}' cannot be combined with --old-binary", fault.name);
        Ok(fault)
    }
}

fn minutes(text: &str) -> Result<f64, String> {
    let number: f64 = text.parse().map_err(|_| format!("'{text}' is not a number of minutes"))?;
    if number > 0.0 && number <= LONGEST_RUN {
        return Ok(number);
    }
    Err(format!("{text} is out of range: use more than 0 and at most {LONGEST_RUN} minutes"))
}

/// Prints what there is.
pub fn list() {
    println!("faults (--faults):");
    faults::ALL.iter().for_each(|it| println!("  {:<20} {}", it.name, it.means));
    println!("\ninvariants (--invariants):");
    invariants::ALL.iter().for_each(|it| println!("  {:<20} {}", it.name, it.means));
    println!("\nfaults with --postgresql:");
    faults::database::ALL
        .iter()
        .chain([&faults::compact::MACHINE_POWER_CUT])
        .for_each(|it| println!("  {:<20} {}", it.name, it.means));
    println!("\ninvariants with --postgresql:");
    invariants::database::ALL
        .iter()
        .chain([&invariants::database::WHAT_IF])
        .for_each(|it| println!("  {:<20} {}", it.name, it.means));
    for (heading, steps) in [("commands of", &COMMANDS[..]), ("faults with", &FAULTS)] {
        println!("\n{heading} --operator:");
        steps.iter().for_each(|step| println!("  {:<20} {}", step.name, step.means));
    }
}
