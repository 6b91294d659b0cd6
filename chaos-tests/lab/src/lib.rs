//! The lab: a data centre of network namespaces on one machine.
//!
//! ```text
//!                      ┌──────── LAN host: dnsmasq, iperf3, echo
//!   bridge lan  ───────┴──┬───────────┬───────────┐
//!                       lan0        lan0        lan0
//!                        d1          d2          d3            directors
//!                    railA railB railA railB railA railB
//!   bridge railA ──────┴─────│─────┴─────│─────┴─────│──┬────────┬────────┬────────┐
//!   bridge railB ────────────┴───────────┴───────────┴──│─┬──────│─┬──────│─┬──────│─┐
//!                                                     railA B  railA B  railA B  railA B
//!                                                        s1       s2       s3       s4   servers (s4: spare)
//! ```
//!
//! With [`Layout::san`] there is a bridge `san` as well, a machine `array` on it ([`mod@array`]), and a port `san0` of every director.
//!
//! The bridges live in one namespace, `fabric`; every machine is a namespace of its own with one veth to each bridge that it
//! is on. Guarantees:
//!
//! * Names are unique (`twr-<6 hex digits>-<machine>`), so that several labs can be up at once.
//! * Nothing is left behind: see [`janitor`]. Nothing of the host's own network is touched: both ends of every veth are
//!   created inside the lab's namespaces.
//! * A power cut is a power cut: the links go down first, then SIGKILL, so that no process can say goodbye.
//!
//! [`measure`] has the probes for network traffic, and [`consistency`] the checker for disks. [`demo`] and [`mod@bench`]
//! use them; the benchmarks compare Twinrail with the programs in [`baseline`].

pub mod api;
pub mod array;
pub mod baseline;
pub mod bench;
mod browser;
mod build;
pub mod card;
pub mod cli;
pub mod cluster;
pub mod config;
pub mod consistency;
pub mod counters;
pub mod demo;
pub mod dhcp;
mod faults;
pub mod fibre_channel;
pub mod files;
pub mod fio;
pub mod flight;
pub mod flow;
pub mod interrupt;
mod ipoib;
pub mod janitor;
pub mod layout;
pub mod links;
pub mod measure;
pub mod memory_limit;
pub mod meter;
pub mod namespace;
pub mod peer;
pub mod planned;
pub mod postgresql;
pub mod preload;
pub mod probes;
pub mod process;
pub mod programs;
mod query;
pub mod rdma;
pub mod remnants;
pub mod remote;
pub mod requirements;
mod rootless;
pub mod scenario;
pub mod security;
pub mod setting;
pub mod shell;
pub mod sick;
pub mod start;
pub mod storage;
pub mod traffic;
pub mod up;
mod watchdog;
pub mod web;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use twinrail_proto::domain::Rail;

pub use self::build::port;
pub use self::cli::Cli;
use self::janitor::Registration;
use self::layout::MachineKind;
pub use self::layout::{Layout, Segment};
pub use self::namespace::Namespace;
pub use self::process::Process;
use self::programs::Programs;
use self::remnants::LabId;
use self::start::Launch;

/// One machine of the lab: a namespace, and the `twinrail` process that runs in it, if any.
pub struct Machine {
    pub name: String,
    pub kind: MachineKind,
    pub namespace: Namespace,
    pub process: Option<Process>,
    /// With [`Layout::applications`]: a process that holds a server's mount namespace until its power is cut.
    init: Option<Process>,
    launch: Launch,
}

/// A lab that is up. Dropping it removes every process, interface and namespace of it; its logs stay when the thread
/// panics or [`Lab::keep_logs`] was called.
pub struct Lab {
    pub layout: Layout,
    pub programs: Programs,
    id: LabId,
    run_dir: PathBuf,
    /// The namespace of the switches.
    pub fabric: Namespace,
    machines: BTreeMap<String, Machine>,
    services: Vec<Process>,
    ipoib_cables: Vec<ipoib::Cable>,
    keep_logs: bool,
    // Last: it removes the namespaces, after the processes above were ended.
    registration: Registration,
}

impl Lab {
    /// Builds the namespaces, the network and the LAN host's services. No director or server runs yet.
    pub fn build(layout: Layout) -> Result<Self> {
        requirements::check()?;
        if !layout.verbs.is_empty() {
            rdma::check()?;
        }
        interrupt::install()?;
        remnants::reap_orphans()?;
        build::build(layout)
    }

    /// Builds a lab for this work, and keeps its logs when the work fails.
    pub fn with<T>(layout: Layout, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let mut lab = Self::build(layout)?;
        work(&mut lab).inspect_err(|_| lab.keep_logs())
    }

    pub fn machine(&self, name: &str) -> Result<&Machine> {
        self.machines.get(name).with_context(|| format!("the lab has no machine '{name}'"))
    }

    pub fn namespace(&self, name: &str) -> Result<&Namespace> {
        Ok(&self.machine(name)?.namespace)
    }

    /// A machine's IPv4 address on a rail.
    pub fn rail_address(&self, name: &str, rail: Rail) -> Result<Ipv4Addr> {
        self.machine(name)?.kind.rail_address(rail).with_context(|| format!("{name} is not on rail {rail}"))
    }

    pub fn id(&self) -> &LabId {
        &self.id
    }

    /// Where the logs, configuration files and data folders of this lab are.
    pub fn run_dir(&self) -> &Path {
        &self.run_dir
    }

    /// Keeps the folder of logs when the lab goes, and adds what the machines that still run count: `<machine>.metrics`.
    pub fn keep_logs(&mut self) {
        self.keep_logs = true;
        for name in &self.layout.directors_and_servers() {
            if let Ok(metrics) = self.metrics(name)
                && let Err(error) = std::fs::write(self.run_dir.join(format!("{name}.metrics")), metrics)
            {
                eprintln!("could not save the metrics of {name}: {error}");
            }
        }
    }

    /// Keeps the lab until a signal ends it. That is not a failure, so its logs are removed too, unless they are kept.
    pub fn stay(&self) {
        if !self.keep_logs {
            self.registration.forget_logs();
        }
    }

    /// A client of the public API, as an operator on that machine would run it.
    pub fn cli(&self, machine: &str) -> Result<Cli> {
        let is_director = matches!(self.machine(machine)?.kind, MachineKind::Director { .. });
        // An open lab's directors may become secure, and only the command line follows that.
        let api = (is_director && self.layout.secure).then(|| self.api(machine)).transpose()?;
        Ok(Cli::new(self.namespace(machine)?.clone(), self.programs.twinrail()?.to_owned(), api))
    }

    /// Starts a program on a machine; its output goes to `<label>.log` in the run folder. It ends with its handle.
    pub fn spawn(&self, machine: &str, label: &str, program: &Path, arguments: &[&str]) -> Result<Process> {
        Process::spawn(label, self.command(machine, program, arguments)?, &self.run_dir)
    }

    fn machine_mut(&mut self, name: &str) -> Result<&mut Machine> {
        self.machines.get_mut(name).with_context(|| format!("the lab has no machine '{name}'"))
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        let has_failed = self.keep_logs || std::thread::panicking();
        self.services.clear();
        for mut process in self.machines.values_mut().filter_map(|machine| machine.process.take()) {
            // A fatal signal leaves nothing in the process's log.
            if has_failed && let Ok(Some(status)) = process.exit_status() {
                eprintln!("{} of lab {} had exited: {status}", process.label(), self.id);
            }
        }
        self.ipoib_cables.clear();
        self.registration.tear_down();
        if !self.layout.verbs.is_empty()
            && let Err(error) = rdma::wait_until_removed(&self.id)
        {
            eprintln!("could not fully remove lab {}: {error:#}", self.id);
        }
        if has_failed {
            eprintln!("the logs of lab {} are in {}", self.id, self.run_dir.display());
        } else if let Err(error) = std::fs::remove_dir_all(&self.run_dir) {
            eprintln!("could not remove the logs of lab {} from {}: {error}", self.id, self.run_dir.display());
        }
    }
}
