//! `make sim-full`: runs real directors in seeded worlds, one process each, and checks the invariants under faults.

use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Parser;
use twinrail_harness::Arguments;
use twinrail_sim_full::process::{self, Worlds};

#[derive(Parser)]
#[command(about = "Run real directors on a virtual clock and network. Fails if an invariant is violated")]
struct CommandLine {
    #[command(flatten)]
    arguments: Arguments<Worlds>,
}

fn main() -> ExitCode {
    match start(&CommandLine::parse().arguments) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }
    }
}

/// Whether everything is as it should be.
fn start(arguments: &Arguments<Worlds>) -> Result<bool> {
    if std::env::var_os(process::WORLD).is_some() {
        return process::answer(&arguments.options()?).map(|()| true);
    }
    arguments.run(&Worlds::new(&std::env::current_exe().context("could not find the path of this program")?)?)
}
