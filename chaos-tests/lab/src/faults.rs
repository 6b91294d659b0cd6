//! Fault injection in the lab.

use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::{Pid, Signal, kill_process};
use twinrail_datapath::{Role, keep_flight_records, remove_remnants};
use twinrail_proto::domain::Rail;

use super::build::port;
use super::config::{DISKS_FOLDER, INTERNAL_PORT, flight_file};
use super::process::Process;
use super::scenario::wait_until;
use super::{Lab, Machine, Segment, rdma, remnants, shell};
use crate::measure::clock::{self, Nanos};

/// The bridge family's table in which partitions are cut. One table, replaced whole.
const CUT_TABLE: &str = "cut";
/// A program that is asked to end does within this.
const STOPS_WITHIN: Duration = Duration::from_secs(10);

impl Lab {
    /// Cuts a machine's power: its links go down first, then SIGKILL, so that its kernel cannot say goodbye for it.
    /// Gives the time just before.
    pub fn power_cut(&mut self, name: &str) -> Result<Nanos> {
        let at = self.cut_off(name)?;
        self.kill(name)?;
        if self.machine(name)?.init.is_none() {
            self.fail_disks(name)?;
        } else {
            remnants::kill_all(self.namespace(name)?.name())?;
            self.machine_mut(name)?.init = None;
            // On a real server this is a tmpfs.
            std::fs::remove_dir_all(self.run_dir.join(name).join(DISKS_FOLDER)).ok();
        }
        Ok(at)
    }

    /// Sends a signal to every process on a machine: SIGSTOP freezes it, and SIGCONT wakes it.
    pub fn signal_all(&self, name: &str, signal: Signal) -> Result<()> {
        // A process may have ended since it was listed.
        remnants::processes(self.namespace(name)?.name())?.into_iter().for_each(|pid| _ = kill_process(pid, signal));
        Ok(())
    }

    /// The process that has a server's disks, if there is one.
    pub fn device_daemon(&self, name: &str) -> Result<Option<Pid>> {
        Ok(remnants::processes(self.namespace(name)?.name())?.into_iter().find(remnants::is_device_daemon))
    }

    /// The process that holds the device daemon's descriptors, if there is one.
    pub fn keeper(&self, name: &str) -> Result<Option<Pid>> {
        Ok(remnants::processes(self.namespace(name)?.name())?.into_iter().find(remnants::is_keeper))
    }

    /// Kills the device daemon together with its keeper.
    pub fn fail_disks(&self, name: &str) -> Result<()> {
        remnants::kill_disk_processes(&remnants::processes(self.namespace(name)?.name())?);
        Ok(())
    }

    /// SIGKILL, and waits until it is gone.
    pub fn kill_device_daemon(&self, name: &str) -> Result<()> {
        let Some(pid) = self.device_daemon(name)? else { return Ok(()) };
        // One that ended by itself since it was listed is as good as killed.
        kill_process(pid, Signal::KILL).ok();
        wait_until(STOPS_WITHIN, "the device daemon to exit", || Ok(self.device_daemon(name)? != Some(pid)))
    }

    /// Power comes back: links up, and the process starts with the data that it had on disk.
    pub fn power_on(&mut self, name: &str) -> Result<()> {
        self.boot(name)?;
        self.set_ports(name, "up")?;
        self.start(name)
    }

    /// A machine that starts has none of the devices and programs that outlive a process.
    pub fn boot(&self, name: &str) -> Result<()> {
        let flight = flight_file(&self.run_dir, name);
        if flight.exists() {
            keep_flight_records(&flight)?;
        }
        // The agent identifies a boot by a file that a real server keeps on a tmpfs.
        for entry in std::fs::read_dir(self.run_dir.join(name).join(DISKS_FOLDER)).into_iter().flatten() {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with(".boot-") {
                std::fs::remove_file(entry.path())?;
            }
        }
        if self.layout.applications {
            // The routing rules of profiles' addresses.
            self.namespace(name)?.script("for family in -4 -6; do ip $family rule flush priority 7405; done")?;
        }
        let remove =
            || [Role::Director, Role::Server].into_iter().try_for_each(|it| Ok(remove_remnants(it).map(drop)?));
        self.namespace(name)?.run(remove)
    }

    /// SIGKILL alone: the links stay up and the kernel closes the sockets.
    pub fn kill(&mut self, name: &str) -> Result<()> {
        self.take_process(name)?.kill()
    }

    /// SIGTERM, and waits until it has ended in order.
    pub fn stop(&mut self, name: &str) -> Result<()> {
        self.take_process(name)?.terminate(STOPS_WITHIN).map(drop)
    }

    /// SIGSTOP: the machine hangs, with all that it knew.
    pub fn pause(&self, name: &str) -> Result<()> {
        self.process(name)?.signal(Signal::STOP)
    }

    pub fn resume(&self, name: &str) -> Result<()> {
        self.process(name)?.signal(Signal::CONT)
    }

    /// All of a machine's links go down; what runs on it goes on. Gives the time just before.
    pub fn cut_off(&self, name: &str) -> Result<Nanos> {
        let at = clock::now();
        self.set_ports(name, "down")?;
        Ok(at)
    }

    /// The end of [`Self::cut_off`].
    pub fn reconnect(&self, name: &str) -> Result<()> {
        self.set_ports(name, "up")
    }

    /// Takes a whole rail down for everybody.
    pub fn cut_rail(&self, rail: Rail) -> Result<Nanos> {
        let at = clock::now();
        self.set_rail(rail, "down")?;
        Ok(at)
    }

    pub fn restore_rail(&self, rail: Rail) -> Result<()> {
        self.set_rail(rail, "up")
    }

    /// Takes one cable of one machine down.
    pub fn cut_cable(&self, name: &str, segment: Segment) -> Result<Nanos> {
        let at = clock::now();
        self.fabric.ip(&self.set_lines(name, segment, "down"))?;
        Ok(at)
    }

    pub fn restore_cable(&self, name: &str, segment: Segment) -> Result<()> {
        self.fabric.ip(&self.set_lines(name, segment, "up"))
    }

    /// Nothing passes between these machines and those, on either rail; everything else does.
    pub fn partition(&self, these: &[&str], those: &[&str]) -> Result<()> {
        self.cut_ways(&[(these, those), (those, these)])
    }

    /// Nothing passes on either rail from the first machines of each pair to the second: other ways, the way back among them,
    /// are open.
    pub fn cut_ways(&self, ways: &[(&[&str], &[&str])]) -> Result<()> {
        let mut rules = String::new();
        let ip = self.layout.rail_family.header();
        for (rail, (from, to)) in Rail::ALL.into_iter().flat_map(|rail| ways.iter().map(move |way| (rail, way))) {
            let (from, to) = (self.addresses(from, rail)?, self.addresses(to, rail)?);
            writeln!(rules, "{ip} saddr {{ {from} }} {ip} daddr {{ {to} }} drop")?;
        }
        for (rail, (from, to)) in self.layout.verbs.iter().flat_map(|rail| ways.iter().map(move |way| (*rail, way))) {
            let (from, to) = (self.rdma_macs(from, rail)?, self.rdma_macs(to, rail)?);
            writeln!(rules, "ether saddr {{ {from} }} ether daddr {{ {to} }} drop")?;
        }
        self.replace_cuts(&rules)
    }

    /// Ends every partition.
    pub fn heal(&self) -> Result<()> {
        self.replace_cuts("")
    }

    /// A firewall on the machine drops what others of the cluster want of it, or also what it wants of them. Datagrams pass, hellos among them.
    pub fn drop_connections(&self, name: &str, hooks: &[&str]) -> Result<()> {
        self.raise_firewall(name, hooks, "")
    }

    /// The same for what it wants of one of them.
    pub fn drop_connections_to(&self, name: &str, other: &str) -> Result<()> {
        let [a, b] = [self.addresses(&[other], Rail::A)?, self.addresses(&[other], Rail::B)?];
        self.raise_firewall(name, &["output"], &format!("ip daddr {{ {a}, {b} }} "))
    }

    fn raise_firewall(&self, name: &str, hooks: &[&str], which: &str) -> Result<()> {
        let chain = |hook: &&str| {
            format!("chain {hook} {{\ntype filter hook {hook} priority 0;\n{which}tcp dport {INTERNAL_PORT} drop\n}}\n")
        };
        let table = format!("table inet firewall {{\n{}}}\n", hooks.iter().map(chain).collect::<String>());
        let mut nft = self.namespace(name)?.command(Path::new("nft"), &["-f", "-"]);
        shell::run_with_input(&mut nft, &table).map(drop)
    }

    pub fn admit_connections(&self, name: &str) -> Result<()> {
        self.namespace(name)?.script("nft delete table inet firewall").map(drop)
    }

    fn replace_cuts(&self, rules: &str) -> Result<()> {
        let text = format!(
            "add table bridge {CUT_TABLE}\ndelete table bridge {CUT_TABLE}\ntable bridge {CUT_TABLE} {{\n\
             chain forward {{\ntype filter hook forward priority 0; policy accept;\n{rules}}}\n}}\n"
        );
        shell::run_with_input(&mut self.fabric.command(Path::new("nft"), &["-f", "-"]), &text).map(drop)
    }

    fn addresses(&self, machines: &[&str], rail: Rail) -> Result<String> {
        let address = |name: &&str| {
            let address = self.layout.rail_address(self.machine(name)?.kind, rail);
            Ok(address.with_context(|| format!("{name} is not on rail {rail}"))?.to_string())
        };
        Ok(machines.iter().map(address).collect::<Result<Vec<_>>>()?.join(", "))
    }

    fn rdma_macs(&self, machines: &[&str], rail: Rail) -> Result<String> {
        let mac =
            |name: &&str| rdma::mac(self.machine(name)?.kind, rail).with_context(|| format!("{name} is on no rail"));
        Ok(machines.iter().map(mac).collect::<Result<Vec<_>>>()?.join(", "))
    }

    /// Of the process on a director or server.
    pub fn pid(&self, name: &str) -> Result<u32> {
        Ok(self.process(name)?.pid())
    }

    fn process(&self, name: &str) -> Result<&Process> {
        self.machine(name)?.process.as_ref().with_context(|| format!("no process is running on {name}"))
    }

    pub(super) fn take_process(&mut self, name: &str) -> Result<Process> {
        self.machine_mut(name)?.process.take().with_context(|| format!("no process is running on {name}"))
    }

    fn set_ports(&self, name: &str, state: &str) -> Result<()> {
        let segments = self.layout.segments_of(self.machine(name)?.kind);
        let lines: String = segments.map(|segment| self.set_lines(name, segment, state)).collect();
        self.fabric.ip(&lines)
    }

    fn set_rail(&self, rail: Rail, state: &str) -> Result<()> {
        let segment = Segment::Rail(rail);
        let is_on_it = |machine: &&Machine| self.layout.segments_of(machine.kind).any(|it| it == segment);
        let on_rail = self.machines.values().filter(is_on_it);
        let lines: String = on_rail.map(|machine| self.set_lines(&machine.name, segment, state)).collect();
        self.fabric.ip(&lines)
    }

    /// A machine's cable, and on a rail that is RDMA the one beside it.
    fn set_lines(&self, name: &str, segment: Segment, state: &str) -> String {
        let rdma = rdma::port(name, segment, &self.layout);
        [port(self.layout.cable_owner(name, segment), segment)]
            .into_iter()
            .chain(rdma)
            .map(|port| format!("link set {port} {state}\n"))
            .collect()
    }
}
