//! vHBAs as NPIV ports, with the kernel's Fibre Channel stack and a software switch. These tests run in the guest.

mod controllers;
mod guard;
mod handlers;
mod masking;
mod overlap;
mod qualify;
mod session;
mod takeovers;

use std::time::Duration;

use anyhow::Result;
use twinrail_lab::array::{FcArray, Slowness};
use twinrail_lab::fibre_channel::Fabric;
use twinrail_lab::storage::{PROFILE, Vhba, plan_disk};
use twinrail_lab::{Cli, Lab, Layout};

const WITHIN: Duration = Duration::from_secs(15);

/// Fewer hellos than usual in the guest, which also runs the switch and the array.
const TIMING: &str = "timing = { hello_interval_ms = 200, missed_hellos = 4 }";

fn layout(servers: usize, director_extra: &str) -> Result<Layout> {
    let director_extra = format!("{TIMING}\n{director_extra}").parse()?;
    let servers = (1..=servers).map(|it| format!("s{it}")).collect();
    let server_extra = TIMING.parse()?;
    Ok(Layout { flight_recorder: false, san: true, director_extra, server_extra, servers, ..Layout::default() })
}

/// Starts the cluster, and deploys the profile with LUN 1 on s1. `options` is appended to each uplink.
fn deploy(lab: &mut Lab, array: &mut FcArray, options: &str, slowness: Option<Slowness>) -> Result<Cli> {
    Fabric::show_hbas(lab)?;
    let cli = lab.start_cluster()?;
    let uplinks = [1, 2, 3].map(|it| format!("--uplink d{it}=fc:{}{options}", Fabric::wwpn(it)));
    array.add(lab, &plan_disk(&cli, &uplinks.join(" "), slowness)?)?;
    cli.run(&format!("profile deploy {PROFILE} --server s1 --no-wait"))?;
    Ok(cli)
}

fn reports(vhba: &Vhba, problem: &str) -> bool {
    vhba.session.as_ref().is_some_and(|it| it.problem.contains(problem))
}

/// Waits until the kernel has this number of NPIV ports.
fn wait_for_ports(count: usize) -> Result<()> {
    let holds = || Ok(std::fs::read_dir("/sys/class/fc_vports")?.count() == count);
    twinrail_lab::scenario::wait_until(WITHIN, &format!("{count} NPIV ports"), holds)
}
