//! `guest`: programs of this machine on a Debian kernel with RDMA, under QEMU.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::Result;
use clap::{Parser, Subcommand};
use twinrail_chaos_tests::guest::{Guest, quoted_line, trials};

/// What the guest's commands get of this program's environment.
const PASSED_ON: [&str; 2] = ["TWINRAIL_", "RUST_"];
/// `timeout` has it for a command that took too long.
const TOOK_TOO_LONG: u8 = 124;

#[derive(Parser)]
#[command(about = "Run local programs under QEMU, on a Debian kernel with RDMA")]
struct Options {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Boot, run a command in the current directory, and return its output and exit status.
    Run {
        /// Timeout for the command, in seconds.
        #[arg(long, default_value_t = 120)]
        timeout: u64,
        /// The command and its arguments.
        #[arg(trailing_var_arg = true, required = true)]
        command: Vec<String>,
    },
    /// Boot, and run the lab tests on RDMA rails.
    Test(trials::TrialOptions),
    /// Print the name prefix of each trial's tests.
    Trials,
}

fn main() -> ExitCode {
    let status = match Options::parse().command {
        Command::Run { timeout, command } => run(Duration::from_secs(timeout), &command),
        Command::Test(options) => trials::run(&options).map(|passed| i32::from(!passed)),
        Command::Trials => {
            trials::prefixes().for_each(|prefix| println!("{prefix}"));
            Ok(0)
        }
    };
    match status {
        Ok(status) => ExitCode::from(u8::try_from(status).unwrap_or(TOOK_TOO_LONG)),
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(timeout: Duration, command: &[String]) -> Result<i32> {
    let folder = std::env::current_dir()?.display().to_string();
    let passed_on = std::env::vars().filter(|(name, _)| PASSED_ON.iter().any(|it| name.starts_with(it)));
    let variables: Vec<String> = passed_on.map(|(name, value)| format!("{name}={value}")).collect();
    let line = ["env", "-C", &folder].into_iter();
    let line = line.chain(variables.iter().map(String::as_str)).chain(command.iter().map(String::as_str));
    Guest::boot()?.run(&quoted_line(line), timeout, &mut trials::print)
}
