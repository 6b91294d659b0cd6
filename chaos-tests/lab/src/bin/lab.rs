//! The `lab` command: an interactive lab, the measuring programs, and the benchmarks.

use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand};
use twinrail_lab::bench;
use twinrail_lab::measure::{frames, prober, raw_responder, responder, round_trip, tcp_stream};
use twinrail_lab::{janitor, remote, up};

#[derive(Parser)]
#[command(about = "Build test networks from network namespaces, and measure traffic in them")]
struct Options {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Build a lab and keep it until Ctrl-C: bare namespaces, or a whole cluster.
    Up(up::UpOptions),
    /// Cut or restore the power or a cable of a machine, in `lab up` or `make demo STAY=1`.
    Fault(remote::FaultOptions),
    /// Compare Twinrail with etcd, kernel VXLAN and keepalived.
    Bench(bench::BenchOptions),
    /// Probe a responder every millisecond, and report gaps and lost probes.
    Prober(prober::ProberOptions),
    /// Answer probes and echo verified TCP streams.
    Responder(responder::ResponderOptions),
    /// Wait for a device to appear, and answer probes from its first frame.
    RawResponder(raw_responder::RawResponderOptions),
    /// Keep one TCP connection busy and verify the echoed data.
    TcpStream(tcp_stream::TcpStreamOptions),
    /// Measure round trips, one at a time.
    RoundTrip(round_trip::RoundTripOptions),
    /// Send 64-byte frames as fast as one core can.
    Frames(frames::FramesOptions),
    /// Remove a lab when standard input closes. For internal use.
    #[command(hide = true)]
    Janitor {
        /// Name of the lab.
        #[arg(long)]
        lab: String,
    },
}

fn main() -> ExitCode {
    match run(Options::parse().command) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> Result<()> {
    match command {
        Command::Up(options) => up::run(&options),
        Command::Fault(options) => remote::send(&options),
        Command::Bench(options) => bench::run(&options),
        Command::Prober(options) => prober::run(&options),
        Command::Responder(options) => responder::run(&options),
        Command::RawResponder(options) => raw_responder::run(&options),
        Command::TcpStream(options) => tcp_stream::run(&options),
        Command::RoundTrip(options) => round_trip::run(&options),
        Command::Frames(options) => frames::run(&options),
        Command::Janitor { lab } => janitor::serve(&lab),
    }
}
