//! `make vhba-check`: checks that a vHBA's disk keeps acknowledged writes through many takeovers.

use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;
use twinrail_lab::array::{Make, Slowness};
use twinrail_lab::consistency::check::{self, CheckOptions};
use twinrail_lab::remnants;
use twinrail_lab::storage::Interface;

#[derive(Parser)]
#[command(about = "Verify a vHBA's disk under load during takeovers. Fails if a read returns wrong data")]
struct Options {
    /// Comma-separated seeds for the load and the faults, one run each.
    #[arg(long, value_delimiter = ',', default_value = "1")]
    seed: Vec<u64>,
    /// Takeovers for each seed.
    #[arg(long, default_value_t = 50)]
    takeovers: usize,
    /// Also kill the device daemon this often, between and during the takeovers. The load then uses a loop device.
    #[arg(long, default_value_t = 0, conflicts_with = "interface")]
    daemon_kills: usize,
    /// The iSCSI target to use as the array.
    #[arg(long, value_enum, default_value_t = Make::Tgt)]
    array: Make,
    /// How the load reaches the disk.
    #[arg(long, value_enum, default_value_t)]
    interface: Interface,
    /// Disable fencing, to confirm that the check detects stale reads.
    #[arg(long)]
    skip_fence: bool,
    /// Cut the directors off from each other, so that every takeover happens during the quorum grace.
    #[arg(long)]
    no_quorum: bool,
    /// Delay more writes at the array, and for longer. Use this on slow machines and with debug builds.
    #[arg(long)]
    harsh: bool,
}

fn main() -> ExitCode {
    match run(&Options::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(options: &Options) -> Result<bool> {
    let _turn = remnants::turn()?;
    let mut clean = true;
    for &seed in &options.seed {
        println!("seed {seed}, {} takeovers, {} kills of the device daemon", options.takeovers, options.daemon_kills);
        let slowness = match options.array {
            Make::Lio => Slowness::for_the_guest(seed),
            _ if options.harsh => Slowness::harsh(seed),
            _ => Slowness::usual(seed),
        };
        let Options { takeovers, daemon_kills, skip_fence, no_quorum, array, .. } = *options;
        let interface = if daemon_kills > 0 { Interface::LoopDevice } else { options.interface };
        let options = CheckOptions {
            seed,
            interface,
            takeovers,
            daemon_kills,
            array,
            slowness,
            skip_fence,
            no_quorum,
            until_violation: false,
        };
        let verdict = check::run(&options)?;
        println!("seed {seed}: {verdict}");
        clean &= verdict.is_clean();
    }
    Ok(clean)
}
