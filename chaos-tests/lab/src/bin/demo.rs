//! `make demo`. STAY=1 leaves the lab up at the end.

use std::process::ExitCode;

use clap::Parser;

/// Demonstrate failover with real traffic and power cuts, in network namespaces on this machine.
///
/// Without root, the demo runs in a user namespace, and leaves out eBPF, block devices and mounts.
#[derive(Parser)]
#[command(after_help = "The exit status is 0 if all checks pass. Set STAY=1 to keep the lab running until Ctrl-C.")]
struct Options {}

fn main() -> ExitCode {
    let Options {} = Options::parse();
    let stay = std::env::var("STAY").is_ok_and(|value| !matches!(value.as_str(), "" | "0"));
    twinrail_lab::demo::run(stay)
}
