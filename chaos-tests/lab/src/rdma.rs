//! RDMA rails: the devices that a machine has on such a rail, beside its ordinary card.
//!
//! ```text
//!   initial namespace     rxe device ─ card ══╗ (a veth pair)
//!   the fabric                                ╚══ port ─┐
//!                                                       ├─ bridge of the rail
//!                                             ╔══ port ─┘
//!   the machine           ordinary card ══════╝           UDP and TCP: hellos, numbers of queue pairs
//! ```
//!
//! Linux 6.1 has Soft-RoCE devices in the initial namespace only; but a process in another one may use them, by their files in
//! /dev/infiniband (`rdma system` says `netns shared`, the default). Their addresses are link-local, made of the card's MAC, at
//! index 0: no routing is needed. Where a port is cut, the other end of its cable goes down with it, and RDMA's port too.
//!
//! The cards go with the fabric's namespace, which has their other ends, and the devices with the cards.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use twinrail_proto::domain::Rail;

use super::layout::{Layout, MachineKind, Segment};
use super::remnants::LabId;
use super::scenario::wait_until;
use super::{Lab, Machine, Namespace, Process, shell};

/// Where the kernel shows RDMA devices.
const DEVICES: &str = "/sys/class/infiniband";
/// Of every device: its only port, and the index of its link-local address there.
pub const PORT: u8 = 1;
pub const GID_INDEX: u8 = 0;
/// Buffers of a machine for what comes in on a rail: all machines share one memory here.
pub const RECEIVES: u16 = 256;
/// Where programs that are not ours exchange the numbers of their queue pairs.
const PEERS_PORT: u16 = 18_600;
/// A port follows its device, and its cable, within this.
const CHANGES_WITHIN: Duration = Duration::from_secs(10);
const ENDS_WITHIN: Duration = Duration::from_secs(20);
const REMOVED_WITHIN: Duration = Duration::from_secs(20);

/// The machine's device on a rail, and its card, which are in the initial namespace: their names are those of no other lab's.
pub fn device(id: &LabId, machine: &str, rail: Rail) -> String {
    format!("{id}-{machine}-{rail}")
}

/// The bridge's end of that card's cable; `None` without such a card.
pub fn port(machine: &str, segment: Segment, layout: &Layout) -> Option<String> {
    match segment {
        Segment::Rail(rail) if layout.verbs.contains(&rail) => Some(format!("{machine}-rdma{rail}")),
        _ => None,
    }
}

/// The card's MAC; None for machines that are on no rail.
pub fn mac(kind: MachineKind, rail: Rail) -> Option<String> {
    let [.., network, site, host] = kind.rail_address(rail)?.octets();
    Some(format!("02:52:44:{network:02x}:{site:02x}:{host:02x}"))
}

/// Connects a machine to the rails that are RDMA, and waits until its devices can be used.
pub fn connect(id: &LabId, fabric: &Namespace, machine: &Machine, layout: &Layout) -> Result<()> {
    for rail in &layout.verbs {
        let (segment, name) = (Segment::Rail(*rail), &machine.name);
        let (Some(port), Some(mac)) = (port(name, segment, layout), mac(machine.kind, *rail)) else { continue };
        let device = device(id, name, *rail);
        add(&device, &mac, &port, fabric, segment, layout)
            .with_context(|| format!("could not set up RDMA on {name}"))?;
    }
    Ok(())
}

fn add(device: &str, mac: &str, port: &str, fabric: &Namespace, segment: Segment, layout: &Layout) -> Result<()> {
    let (mtu, bridge, fabric_name) = (layout.mtu(segment), segment.bridge(), fabric.name());
    let card =
        format!("link add {device} address {mac} mtu {mtu} type veth peer name {port} mtu {mtu} netns {fabric_name}\n");
    shell::run_with_input(Command::new("ip").args(["-batch", "-"]), &card)?;
    // Nobody else has this address on the rail: it is not asked for.
    let setting = format!("/proc/sys/net/ipv6/conf/{device}/accept_dad");
    std::fs::write(&setting, "0").with_context(|| format!("could not write {setting}"))?;
    // Without a qdisc, a veth returns an error for each dropped packet. Soft-RoCE in Linux 6.1 then resends in a loop
    // that never yields the CPU, which also starves the kernel thread that would detect the cut cable and end the loop.
    shell::run(Command::new("tc").args(["qdisc", "add", "dev", device, "root", "pfifo", "limit", "10000"]))?;
    fabric.ip(&format!("link set {port} master {bridge} up\n"))?;
    shell::run_with_input(Command::new("ip").args(["-batch", "-"]), &format!("link set {device} up\n"))?;
    let link = ["link", "add", device, "type", "rxe", "netdev", device];
    shell::run(Command::new("rdma").args(link))?;
    wait_for_port(device, "ACTIVE")
}

/// Drops every RDMA packet that the machine sends on the rail, for the given duration. The link stays up.
pub fn drop_packets(lab: &Lab, machine: &str, rail: Rail, duration: Duration) -> Result<()> {
    let segment = Segment::Rail(rail);
    let port = port(machine, segment, &lab.layout).with_context(|| format!("rail {rail} is not RDMA"))?;
    // No RoCE packet over IPv6 fits into the smallest MTU.
    lab.fabric.ip(&format!("link set {port} mtu 68\n"))?;
    std::thread::sleep(duration);
    lab.fabric.ip(&format!("link set {port} mtu {}\n", lab.layout.mtu(segment)))
}

/// Waits until the port of a device is in this state, as the kernel names it: `ACTIVE`, `DOWN`.
pub fn wait_for_port(device: &str, state: &str) -> Result<()> {
    let path = Path::new(DEVICES).join(device).join(format!("ports/{PORT}/state"));
    wait_until(CHANGES_WITHIN, &format!("the RDMA port of {device} in state {state}"), || {
        Ok(std::fs::read_to_string(&path).unwrap_or_default().contains(state))
    })
}

pub fn sent_packets(device: &str) -> Result<u64> {
    counter(device, "sent_pkts")
}

/// The number of packets that the device's NIC has refused to send.
pub fn send_errors(device: &str) -> Result<u64> {
    counter(device, "send_err")
}

fn counter(device: &str, name: &str) -> Result<u64> {
    let path = Path::new(DEVICES).join(device).join(format!("ports/{PORT}/hw_counters/{name}"));
    Ok(std::fs::read_to_string(&path).with_context(|| format!("could not read {}", path.display()))?.trim().parse()?)
}

/// Waits until the lab's devices are gone: the kernel removes a namespace, and what is in it, after the call that asks for it, and
/// makes no new one meanwhile.
pub fn wait_until_removed(id: &LabId) -> Result<()> {
    let prefix = format!("{id}-");
    wait_until(REMOVED_WITHIN, "the lab's RDMA devices to disappear", || {
        let left = devices()?.iter().any(|it| it.to_string_lossy().starts_with(&prefix));
        Ok(!left)
    })
}

/// The RDMA devices of this kernel.
pub fn devices() -> Result<BTreeSet<OsString>> {
    let entries = std::fs::read_dir(DEVICES).with_context(|| format!("could not read {DEVICES}"))?;
    Ok(entries.map(|it| it.map(|it| it.file_name())).collect::<std::io::Result<_>>()?)
}

/// Programs that are not ours speak verbs between a server's device and a director's. Numbers of queue pairs go by TCP over the rail
/// itself, in the machines' namespaces, where no RDMA device is.
pub fn perftest(lab: &Lab, rail: Rail) -> Result<()> {
    let address = lab.rail_address("d1", rail)?.to_string();
    let mut server = start_end(lab, "d1", rail, None)?;
    wait_for_listener(lab, "d1")?;
    let mut client = start_end(lab, "s1", rail, Some(&address))?;
    for process in [&mut client, &mut server] {
        let status = process.wait(ENDS_WITHIN)?;
        ensure!(status.success(), "{} exited with {status}; see {}", process.label(), process.log().display());
    }
    Ok(())
}

/// Starts one end of perftest's `ib_send_lat` on a machine's device. It sleeps until something comes (`-e`): who polls on a small
/// machine keeps the kernel's own part from running.
fn start_end(lab: &Lab, machine: &str, rail: Rail, server: Option<&str>) -> Result<Process> {
    let device = device(&lab.id, machine, rail);
    let (index, port) = (GID_INDEX.to_string(), PEERS_PORT.to_string());
    let arguments = ["-e", "-F", "-d", &device, "-x", &index, "-p", &port, "-n", "100", "-s", "1024"].into_iter();
    let arguments: Vec<&str> = arguments.chain(server).collect();
    lab.spawn(machine, &format!("perftest-{machine}"), Path::new("ib_send_lat"), &arguments)
}

/// Waits until the server's end of it listens.
fn wait_for_listener(lab: &Lab, machine: &str) -> Result<()> {
    let namespace = lab.namespace(machine)?;
    wait_until(CHANGES_WITHIN, "ib_send_lat to listen", || {
        Ok(namespace.script(&format!("ss -Hltn sport = :{PEERS_PORT} | grep -q .")).is_ok())
    })
}

/// Fails where this kernel has no Soft-RoCE.
pub fn check() -> Result<()> {
    if !Path::new("/sys/module/rdma_rxe").exists() {
        bail!("this kernel has no Soft-RoCE (rdma_rxe): run verbs rails with `make test-guest`");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_rails_that_are_rdma_have_a_second_port() {
        let layout = Layout { verbs: vec![Rail::B], ..Layout::default() };
        let port = |segment| port("d1", segment, &layout);
        assert_eq!(port(Segment::Rail(Rail::B)).as_deref(), Some("d1-rdmaB"));
        assert_eq!((port(Segment::Rail(Rail::A)), port(Segment::Lan)), (None, None));
    }

    #[test]
    fn names_fit_into_what_the_kernel_allows() {
        let longest = device(&LabId::random(), "s100", Rail::A);
        assert!(longest.len() < 16, "{longest}");
    }

    #[test]
    fn each_card_has_its_own_mac() {
        let kinds: Vec<_> = Layout::default().machines().into_iter().map(|it| it.1).collect();
        let macs: Vec<_> = Rail::ALL.iter().flat_map(|rail| kinds.iter().filter_map(|it| mac(*it, *rail))).collect();
        assert_eq!((macs.len(), macs.iter().collect::<std::collections::BTreeSet<_>>().len()), (14, 14));
    }
}
