//! `make sim`: runs seeded worlds and checks the invariants under faults.

use std::process::ExitCode;

use clap::Parser;
use twinrail_harness as harness;
use twinrail_sim::sim::invariants;
use twinrail_sim::sim::run::{SEED, Sim};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Parser)]
#[command(about = "Simulate clusters on a virtual clock. Fails if an invariant is violated")]
struct CommandLine {
    #[command(flatten)]
    arguments: harness::Arguments<Sim>,
    /// Check only this invariant.
    #[arg(long, value_parser = invariants::named)]
    invariant: Option<&'static str>,
}

fn main() -> ExitCode {
    let default = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        eprintln!("seed {}: the simulation panicked\n  {}", SEED.get(), harness::command_for(SEED.get()));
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
