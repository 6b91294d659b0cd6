//! `lab up`: an interactive lab, until Ctrl-C.

use anyhow::Result;
use clap::Args;

use super::layout::RailFamily;
use super::storage::add_array;
use super::{Lab, Layout};

/// Its number and its size in MiB.
const LUN: (u16, u64) = (1, 256);

#[derive(Debug, Args)]
pub struct UpOptions {
    /// Start twinrail on every director and server. By default only the network and the LAN host's services are set up.
    #[arg(long)]
    cluster: bool,
    /// Add an iSCSI array, and the undeployed profile db-1, whose vHBA has a blank LUN there.
    ///
    /// The directors also get the driver `tgt`, for the array's target iqn.2026-11.example.twinrail:managed.
    #[arg(long, requires = "cluster")]
    san: bool,
    /// Ordinary hardware: MTU 1500, no tunnel offload, finite switch queues, IGMP and MLD snooping.
    #[arg(long)]
    plain: bool,
    /// Rail devices with InfiniBand's link type, as with IPoIB. A thread forwards their packets, so they are slow.
    #[arg(long, conflicts_with_all = ["plain", "ipv6"])]
    ipoib: bool,
    /// The rails' MTU [default: 9216; 1500 with --plain; 2044 with --ipoib]
    #[arg(long)]
    rail_mtu: Option<u32>,
    /// Use IPv6 on the rails.
    #[arg(long)]
    ipv6: bool,
}

pub fn run(options: &UpOptions) -> Result<()> {
    let layout = if options.plain { Layout::default().plain() } else { Layout::default() };
    let layout = if options.ipoib { layout.ipoib() } else { layout };
    let rail_family = if options.ipv6 { RailFamily::V6 } else { RailFamily::V4 };
    let rail_mtu = options.rail_mtu.unwrap_or(layout.rail_mtu);
    let layout = if options.san { layout.with_loop_devices() } else { layout };
    let mut lab = Lab::build(Layout {
        rail_mtu,
        rail_family,
        san: options.san,
        separate_cas: true,
        default_grace: true,
        ..layout
    })?;
    if options.cluster {
        lab.start_all()?;
    }
    let array = options.san.then(|| add_array(&lab, &lab.wait_for_directors()?, None, &[LUN])).transpose()?;
    array.iter().try_for_each(|array| array.define_driver(&lab, &[]))?;
    lab.stay();
    println!("lab {} is up; logs and configuration: {}", lab.id(), lab.run_dir().display());
    for (name, _) in lab.layout.machines() {
        let environment = lab.cli(&name).map(|it| it.environment()).unwrap_or_default();
        println!("  {name:<10} {environment}ip netns exec {} bash", lab.namespace(&name)?.name());
    }
    println!("  {:<10} ip netns exec {} bash", "switches", lab.fabric.name());
    println!("  {:<10} {} power-cut d1", "faults", lab.fault_command());
    println!("press Ctrl-C to remove the lab");
    lab.serve_faults(|| Ok(true))
}
