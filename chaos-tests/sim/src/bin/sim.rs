//! `make sim`: runs seeded worlds and checks the invariants under faults.

use std::process::ExitCode;

use clap::Parser;
use twinrail_chaos_tests::harness;
use twinrail_sim::sim::invariants;
use twinrail_sim::sim::run::{SEED, Sim};

#[derive(Parser)]
#[command(about = "Simulates whole clusters on a virtual clock; fails when an invariant does not hold")]
struct CommandLine {
    #[command(flatten)]
    arguments: harness::Arguments<Sim>,
    /// This invariant alone counts.
    #[arg(long, value_parser = invariants::named)]
    invariant: Option<&'static str>,
}

fn main() -> ExitCode {
    let default = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        eprintln!("seed {}: a program panicked in this world", SEED.get());
        default(panic);
    }));
    let CommandLine { arguments, invariant } = CommandLine::parse();
    match arguments.run(&Sim { only: invariant }) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}
