//! The agents of many servers in one process. Each is the product's agent; only its network devices are in memory.
//!
//! Each agent has its own thread and runtime. The kernel shares the CPU equally among threads, so the few workers of a
//! shared runtime would get almost none beside a thousand datapath threads, and their connections would time out.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::mpsc;

use anyhow::{Context, Result, bail};
use clap::Args;
use serde::Deserialize;
use twinrail_agent as agent;
use twinrail_common::config::ServerConfig;
use twinrail_common::telemetry;
use twinrail_datapath::edge::memory::MemoryEdges;
use twinrail_lab::measure::usage::raise_descriptor_limit;
use twinrail_lab::security::certify_server;
use twinrail_proto::domain::Rail;

use crate::beacons::{SharedBeacons, StandInDevices};
use crate::network;

#[derive(Debug, Args)]
pub struct AgentsOptions {
    /// Server configuration used as the template for every agent.
    #[arg(long)]
    config: PathBuf,
    /// Directory for the agents' state.
    #[arg(long)]
    folder: PathBuf,
    /// Index of the first server.
    #[arg(long)]
    first: usize,
    /// Number of servers.
    #[arg(long)]
    servers: usize,
}

/// Servers of one process: each has some forty descriptors, and a process may have 20,000 in some containers.
pub const AT_MOST: usize = 250;

/// The name of a server; they are counted from 0.
pub fn name(server: usize) -> String {
    format!("n{server}")
}

/// Until it is told to stop.
pub fn run(options: &AgentsOptions) -> Result<()> {
    let text = std::fs::read_to_string(&options.config).context("could not read the configuration")?;
    let common: toml::Table = text.parse().context("the configuration is not TOML")?;
    raise_descriptor_limit()?;
    let runtime = new_runtime()?;
    let _entered = runtime.enter();
    let machine = ServerConfig::deserialize(common.clone()).context("invalid server configuration")?;
    let own = Rail::ALL.map(|rail| match machine.rails.addresses().on(rail) {
        IpAddr::V4(address) => address,
        IpAddr::V6(_) => unreachable!("the crowd has IPv4 rails"),
    });
    let beacons = SharedBeacons::start(&machine.cluster, machine.timing.values().hello_interval(), own)?;
    let log = config(&common, &options.folder, options.first)?.telemetry;
    let _telemetry = telemetry::start(&log, "twinrail-servers", network::MACHINE)?;
    let (sender, ended) = mpsc::channel();
    for server in options.first..options.first + options.servers {
        let config = config(&common, &options.folder, server)?;
        let runtime = new_runtime()?;
        let sender = sender.clone();
        let devices = Box::new(StandInDevices { edges: MemoryEdges::default(), beacons: beacons.clone() });
        let work = move || {
            // Nobody hears it when another one has ended before.
            let _ = sender
                .send(runtime.block_on(agent::run_on(config, devices)).map_err(|it| format!("{}: {it}", name(server))));
        };
        std::thread::Builder::new().name(name(server)).spawn(work).context("could not start an agent's thread")?;
    }
    drop(sender);
    for ended in ended {
        if let Err(problem) = ended {
            bail!("agent failed: {problem}");
        }
    }
    Ok(())
}

fn new_runtime() -> Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().context("could not start a runtime")
}

fn config(common: &toml::Table, folder: &Path, server: usize) -> Result<ServerConfig> {
    let mut table = common.clone();
    table.remove("applications");
    table.insert("mount_dir".to_owned(), folder.join(format!("{server}/mnt")).display().to_string().into());
    let state = folder.join(server.to_string());
    let rail = |rail| (rail_key(rail).to_owned(), network::address(rail, server).to_string().into());
    let vhba = toml::Table::from_iter([("run_dir".to_owned(), state.join("disks").display().to_string().into())]);
    table.insert("name".to_owned(), name(server).into());
    table.insert("state_dir".to_owned(), state.display().to_string().into());
    table.insert("rails".to_owned(), toml::Table::from_iter(Rail::ALL.map(rail)).into());
    table.insert("vhba".to_owned(), vhba.into());
    table.insert("telemetry".to_owned(), toml::Table::from_iter([("log".to_owned(), "warn".into())]).into());
    certify_server(folder.parent().context("--folder must be inside a lab directory")?, &table)?;
    ServerConfig::deserialize(table).context("invalid server configuration")
}

fn rail_key(rail: Rail) -> &'static str {
    match rail {
        Rail::A => "a",
        Rail::B => "b",
    }
}
