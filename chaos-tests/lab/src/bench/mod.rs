//! The benchmarks: Twinrail beside the baselines. Both are measured in one run, because results on this kind of machine
//! vary by tens of percent between runs. The ratio counts; the absolute figures are only for orientation.

pub mod api;
mod cpu;
mod directions;
pub mod failover;
pub mod lan;
pub mod load;
mod many;
mod planned;
mod portals;
mod qos;
mod receipts;
pub mod table;
pub mod vhba;

use anyhow::Result;
use clap::{Args, ValueEnum};

use crate::remnants;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Benchmark {
    /// Committed writes per second, compared with etcd.
    Api,
    /// Throughput, packet rate and latency, compared with kernel VXLAN and a veth pair.
    Lan,
    /// Throughput from the LAN and between two servers, compared with kernel VXLAN.
    Directions,
    /// Throughput with an access list of 64 rules, compared with none.
    Filters,
    /// Failover gap compared with keepalived; gaps of planned moves.
    Failover,
    /// Gaps when a rail is cut and restored.
    Rails,
    /// Failover gaps when a director with 4,000 vNICs loses power.
    Many,
    /// Requests per second of a block device and an NBD socket, compared with direct iSCSI.
    Vhba,
    /// Buffered I/O, fsync and pgbench on ext4.
    VhbaApplications,
    /// Disk latency on a busy server.
    VhbaBusy,
    /// I/O gap when a disk's home loses power.
    VhbaFailover,
    /// Loop devices and SCSI disks, compared with open-iscsi. Runs only in the guest, and only if named.
    VhbaGuest,
    /// I/O gap when an array portal stops responding.
    Portals,
    /// Guarantees and limits on congested links, compared with the same run without QoS.
    Qos,
    /// CPU and memory of idle directors and agents.
    Idle,
    /// Throughput and CPU time of a director with one thread and with two.
    Threads,
}

#[derive(Debug, Args)]
pub struct BenchOptions {
    /// The benchmarks to run; all by default.
    which: Vec<Benchmark>,
    /// Measure only one side, without ratios.
    #[arg(long)]
    only: Option<Side>,
    #[command(flatten)]
    qos: qos::QosOptions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Side {
    Twinrail,
    Others,
}

/// Who is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sides {
    pub twinrail: bool,
    pub others: bool,
}

pub fn run(options: &BenchOptions) -> Result<()> {
    let _turn = remnants::turn()?;
    let which = if options.which.is_empty() { Benchmark::value_variants() } else { &options.which };
    let sides = Sides { twinrail: options.only != Some(Side::Others), others: options.only != Some(Side::Twinrail) };
    which.iter().try_for_each(|benchmark| match benchmark {
        Benchmark::Api => api::run(sides),
        Benchmark::Lan => lan::run(sides),
        Benchmark::Failover => failover::run(sides),
        Benchmark::Vhba => vhba::requests::run(sides),
        Benchmark::Qos => qos::run(&options.qos, sides),
        // The remaining benchmarks cannot run without Twinrail.
        _ if !sides.twinrail => Ok(()),
        Benchmark::Directions => directions::run(),
        Benchmark::Filters => lan::filters(),
        Benchmark::Rails => planned::rails(),
        Benchmark::Many => many::run(),
        Benchmark::Portals => portals::run(),
        Benchmark::Idle => cpu::idle(),
        Benchmark::Threads => cpu::threads(),
        Benchmark::VhbaApplications => vhba::applications::run(),
        Benchmark::VhbaBusy => vhba::busy::run(),
        Benchmark::VhbaFailover => vhba::failover::run(),
        Benchmark::VhbaGuest if options.which.is_empty() => Ok(()),
        Benchmark::VhbaGuest => vhba::guest::run(),
    })
}
