//! `make scale`: a large cluster, a failover, and what they cost.

use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use twinrail_crowd::site::Size;
use twinrail_crowd::trial::{self, Rounds};
use twinrail_crowd::{agents, array, web};
use twinrail_lab::remnants;

#[derive(Parser)]
#[command(about = "Measure failovers in a lab with many servers")]
struct Options {
    #[command(flatten)]
    size: Size,
    #[command(flatten)]
    rounds: Rounds,
    /// Share the machine with other labs. This makes timings unreliable.
    #[arg(long)]
    beside_others: bool,
    /// Measure the web UI instead.
    #[arg(long)]
    web: bool,
    #[command(subcommand)]
    role: Option<Role>,
}

/// What the trial starts on machines of its lab.
#[derive(Subcommand)]
enum Role {
    /// Run the agents of many servers.
    #[command(hide = true)]
    Agents(agents::AgentsOptions),
    /// Run the disk array.
    #[command(hide = true)]
    Array(array::ArrayOptions),
}

fn main() -> ExitCode {
    match run(&Options::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(options: &Options) -> Result<()> {
    match &options.role {
        Some(Role::Agents(options)) => agents::run(options),
        Some(Role::Array(options)) => array::run(options),
        None => {
            let _turn = if options.beside_others { remnants::place()? } else { remnants::turn()? };
            let program = std::env::current_exe().context("could not find the path of this program")?;
            if options.web {
                println!("{}", web::measure_failovers()?);
                println!("{}", trial::run_web(&program, options.size)?);
            } else {
                println!("{}", trial::run(&program, options.size, options.rounds)?);
            }
            Ok(())
        }
    }
}
