//! `make chaos`: injects seeded faults into real processes and checks what their clients saw.

use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;
use twinrail_chaos_tests::nemesis::operator;
use twinrail_chaos_tests::nemesis::options::{self, Options};
use twinrail_chaos_tests::nemesis::run::{self, Outcome};
use twinrail_lab::{interrupt, remnants};

/// As shells tell the end by SIGINT.
const INTERRUPTED: u8 = 130;

/// Inject random faults into a real cluster in the lab and write an HTML report. Fails if an invariant is violated.
#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    options: Options,
    /// Share the machine with other labs. This lengthens the cluster's timeouts and makes timings unreliable.
    #[arg(long)]
    beside_others: bool,
}

fn main() -> ExitCode {
    let Arguments { options, beside_others } = Arguments::parse();
    if options.list {
        options::list();
        return ExitCode::SUCCESS;
    }
    chaos(&options, beside_others).unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}

fn chaos(options: &Options, beside_others: bool) -> Result<ExitCode> {
    let reserve = if beside_others { remnants::place } else { remnants::turn };
    if let Some(commands) = &options.operator {
        let plan = options.operator_plan(commands)?;
        let _turn = reserve()?;
        println!("all {} files are intact", operator::run(&plan)?);
        return Ok(if interrupt::was_told() { INTERRUPTED.into() } else { ExitCode::SUCCESS });
    }
    let plan = options.plan()?;
    let _turn = reserve()?;
    Ok(match run::run(&plan)? {
        outcome if !outcome.is_clean() => ExitCode::FAILURE,
        Outcome { interrupted: true, .. } => INTERRUPTED.into(),
        _ => ExitCode::SUCCESS,
    })
}
