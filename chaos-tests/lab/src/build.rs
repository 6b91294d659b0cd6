//! Construction of a lab: namespaces, bridges, cables, addresses, and the LAN host's services.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use twinrail_proto::domain::Rail;

use super::ipoib::Cable;
use super::janitor::Registration;
use super::layout::{ECHO_PORT, IPERF_PORT, LAN_HOST, LAN_HOST_NAME, LAN_HOST_V6, Layout, MachineKind, Segment};
use super::programs::Programs;
use super::remnants::{self, LabId};
use super::start::Launch;
use super::{Lab, Machine, Namespace, dhcp, rdma, shell};

/// No IPv6 where machines only forward: nobody but the lab's machines speaks on its segments.
const FORWARDS_ONLY: &str = "echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6\n\
                             echo 1 > /proc/sys/net/ipv6/conf/default/disable_ipv6\n";
/// Two network cards of one server in one network, as a careful operator sets them: each answers ARP only for its own
/// addresses, so that the LAN learns which card is which.
const CARDS_OF_ONE_NETWORK: &str = "echo 1 > /proc/sys/net/ipv4/conf/all/arp_ignore\n\
                                    echo 2 > /proc/sys/net/ipv4/conf/all/arp_announce\n";
/// TCP doubles its rest after each try that fails, up to two minutes: after some outages in a row that would look like a dead connection. Older
/// kernels have no such setting.
const TCP_TRIES_EACH_SECOND: &str =
    "[ ! -e /proc/sys/net/ipv4/tcp_rto_max_ms ] || echo 1000 > /proc/sys/net/ipv4/tcp_rto_max_ms\n";
/// A bridge floods until its first query has been answered, so the queries at its start come quickly (in 1/100 s).
const SNOOPING: &str =
    "mcast_snooping 1 mcast_querier 1 mcast_query_response_interval 100 mcast_startup_query_interval 100";
const SWITCH_QUEUE: &str = "tbf rate 10gbit burst 256kb limit 512kb";
const NO_TUNNEL_OFFLOAD: &str = "tx-udp_tnl-segmentation off tx-udp_tnl-csum-segmentation off";

pub fn build(layout: Layout) -> Result<Lab> {
    let programs = Programs::find()?;
    let id = LabId::random();
    let run_dir = remnants::claim(&id)?;
    let registration = Registration::start(&id, programs.lab(), &run_dir)?;
    let fabric = Namespace::create(id.namespace("fabric"))?;
    let machines = create_machines(&id, &layout)?;
    if layout.secure {
        super::security::prepare(&layout, &run_dir)?;
    }
    mount_small_disk(&layout, &run_dir)?;
    build_fabric(&fabric, &layout)?;
    let mut ipoib_cables = Vec::new();
    for machine in machines.values() {
        ipoib_cables.extend(connect(&fabric, machine, &layout)?);
        rdma::connect(&id, &fabric, machine, &layout)?;
    }
    for (director, server) in layout.shared_machines() {
        share_nics(&machines[director].namespace, &machines[server].namespace, &layout)?;
    }
    for machine in machines.values() {
        configure(machine, &layout)?;
        if layout.plain {
            make_plain(&fabric, machine, &layout)?;
        }
    }
    dhcp::write_script(&run_dir)?;
    if layout.applications {
        super::web::write_script(&run_dir)?;
    }
    let services = Vec::new();
    let mut lab =
        Lab { layout, programs, id, run_dir, fabric, machines, services, ipoib_cables, keep_logs: false, registration };
    lab.services = start_services(&lab)?;
    Ok(lab)
}

fn create_machines(id: &LabId, layout: &Layout) -> Result<BTreeMap<String, Machine>> {
    let create = |(name, kind): (String, MachineKind)| {
        let mut namespace = Namespace::create(id.namespace(&name))?;
        namespace.variables = super::security::variables(layout, &id.run_dir(), &name, kind);
        Ok((name.clone(), Machine { name, kind, namespace, process: None, init: None, launch: Launch::default() }))
    };
    layout.machines().into_iter().map(create).collect()
}

/// The data folder of the machine that has a small disk. It goes with the lab ([`remnants::remove`]).
fn mount_small_disk(layout: &Layout, run_dir: &Path) -> Result<()> {
    let Some((machine, bytes)) = &layout.small_disk else { return Ok(()) };
    let folder = run_dir.join(machine);
    std::fs::create_dir_all(&folder).with_context(|| format!("could not create {}", folder.display()))?;
    let size = format!("size={bytes}");
    shell::run(Command::new("mount").args(["-t", "tmpfs", "-o", &size, "twinrail-lab"]).arg(&folder)).map(drop)
}

/// The bridges learn and forward like switches, at once: there is no spanning tree. Only plain ones snoop.
fn build_fabric(fabric: &Namespace, layout: &Layout) -> Result<()> {
    let mut script = FORWARDS_ONLY.to_owned();
    for segment in layout.segments() {
        let (bridge, mtu) = (segment.bridge(), layout.mtu(segment));
        writeln!(script, "ip link add {bridge} mtu {mtu} type bridge stp_state 0 forward_delay 0 mcast_snooping 0")?;
        if layout.plain {
            // An MLD querier needs a link-local address.
            writeln!(script, "cd /proc/sys/net/ipv6/conf/{bridge}; echo 0 | tee accept_dad accept_ra disable_ipv6")?;
            writeln!(script, "ip link set {bridge} type bridge {SNOOPING}")?;
        }
        writeln!(script, "ip link set {bridge} up")?;
    }
    fabric.script(&script).context("could not build the lab's bridges").map(drop)
}

/// The bridge's end of a machine's cable.
pub fn port(machine: &str, segment: Segment) -> String {
    format!("{machine}-{}", segment.bridge())
}

/// Both ends are made inside the lab's namespaces: the host never sees them.
fn connect(fabric: &Namespace, machine: &Machine, layout: &Layout) -> Result<Vec<Cable>> {
    let (mut lines, mut ipoib_cables) = (String::new(), Vec::new());
    for segment in cables(machine, layout) {
        let (port, bridge) = (port(&machine.name, segment), segment.bridge());
        let (device, mtu, peer) = (layout.nic(segment), layout.mtu(segment), machine.namespace.name());
        if layout.ipoib && Segment::RAILS.contains(&segment) {
            ipoib_cables.push(Cable::connect(fabric, &port, &machine.namespace, segment, mtu)?);
            continue;
        }
        writeln!(lines, "link add {port} mtu {mtu} type veth peer name {device} mtu {mtu} netns {peer}")?;
        writeln!(lines, "link set {port} master {bridge} up")?;
    }
    fabric.ip(&lines).with_context(|| format!("could not connect {}", machine.name))?;
    Ok(ipoib_cables)
}

fn cables<'a>(machine: &'a Machine, layout: &'a Layout) -> impl Iterator<Item = Segment> + 'a {
    layout.segments_of(machine.kind).filter(|segment| layout.cable_owner(&machine.name, *segment) == machine.name)
}

/// As `twinrail director namespace up` does, with the lab's names.
fn share_nics(director: &Namespace, server: &Namespace, layout: &Layout) -> Result<()> {
    for segment in Segment::RAILS {
        let (nic, device) = (layout.nic(segment), segment.device());
        server.ip(&format!(
            "link set {nic} up\n\
             link add link {nic} name {device} netns {} type macvlan mode bridge\n\
             link add link {nic} name {device} type macvlan mode bridge\n",
            director.name()
        ))?;
    }
    Ok(())
}

impl Lab {
    /// Gives a machine the network of one that has just been switched on: NICs that are down and have no addresses.
    pub fn reset_network(&self, name: &str) -> Result<()> {
        let machine = self.machine(name)?;
        for segment in cables(machine, &self.layout) {
            // A cable is already gone if its NIC was in a namespace that has ended.
            _ = self.fabric.ip(&format!("link delete {}\n", port(name, segment)));
        }
        shell::run(Command::new("ip").args(["netns", "delete", machine.namespace.name()]))?;
        Namespace::create(machine.namespace.name().to_owned())?.ip("link set lo up\n")?;
        connect(&self.fabric, machine, &self.layout).map(drop)
    }
}

/// Only single packets leave a switch port, and the machine's NIC merges them by GRO.
fn make_plain(fabric: &Namespace, machine: &Machine, layout: &Layout) -> Result<()> {
    let (mut switch, mut host) = (String::new(), String::new());
    for segment in cables(machine, layout) {
        let port = port(&machine.name, segment);
        writeln!(switch, "ethtool -K {port} {NO_TUNNEL_OFFLOAD} tso off tx-udp-segmentation off")?;
        writeln!(switch, "tc qdisc add dev {port} root {SWITCH_QUEUE}")?;
        writeln!(host, "ethtool -K {} {NO_TUNNEL_OFFLOAD} gro on", layout.nic(segment))?;
    }
    fabric
        .script(&switch)
        .and_then(|_| machine.namespace.script(&host))
        .context("could not set offloads and queues")
        .map(drop)
}

fn configure(machine: &Machine, layout: &Layout) -> Result<()> {
    let script = match machine.kind {
        MachineKind::LanHost => lan_host_script(),
        MachineKind::Director { .. } => {
            let san = if layout.san { san_script(machine)? } else { String::new() };
            format!("{FORWARDS_ONLY}{}ip link set lan0 up\n{san}", rails_script(machine, layout)?)
        }
        MachineKind::Array => format!("{FORWARDS_ONLY}ip link set lo up\n{}", san_script(machine)?),
        MachineKind::Server { .. } => {
            format!("{CARDS_OF_ONE_NETWORK}{TCP_TRIES_EACH_SECOND}{}", rails_script(machine, layout)?)
        }
    };
    machine.namespace.script(&script).with_context(|| format!("could not configure {}", machine.name)).map(drop)
}

fn lan_host_script() -> String {
    format!(
        "{TCP_TRIES_EACH_SECOND}ip link set lo up\n\
         echo 0 > /proc/sys/net/ipv6/conf/lan0/accept_dad\n\
         ip addr add {LAN_HOST}/24 dev lan0\n\
         ip addr add {LAN_HOST_V6}/64 dev lan0\n\
         ip link set lan0 up\n"
    )
}

fn rails_script(machine: &Machine, layout: &Layout) -> Result<String> {
    let mut script = "ip link set lo up\n".to_owned();
    for rail in Rail::ALL {
        let device = Segment::Rail(rail).device();
        let address = layout.rail_address(machine.kind, rail).context("this machine is on no rail")?;
        let (no_ipv6, network) = if address.is_ipv4() { (1, "24") } else { (0, "64 nodad") };
        writeln!(script, "echo {no_ipv6} > /proc/sys/net/ipv6/conf/{device}/disable_ipv6")?;
        if address.is_ipv6() {
            // A machine reaches its own rail address through this device, as `cluster backup` does.
            writeln!(script, "echo 0 > /proc/sys/net/ipv6/conf/lo/disable_ipv6")?;
        }
        writeln!(script, "ip addr add {address}/{network} dev {device}")?;
        writeln!(script, "ip link set {device} up")?;
    }
    Ok(script)
}

fn san_script(machine: &Machine) -> Result<String> {
    let address = machine.kind.san_address().context("this machine is not on the SAN")?;
    Ok(format!("ip addr add {address}/24 dev san0\nip link set san0 up\n"))
}

fn start_services(lab: &Lab) -> Result<Vec<super::Process>> {
    let iperf_port = IPERF_PORT.to_string();
    let echo = format!("0.0.0.0:{ECHO_PORT}");
    let dnsmasq = dhcp::server_arguments(&lab.run_dir);
    let dnsmasq: Vec<&str> = dnsmasq.iter().map(String::as_str).collect();
    Ok(vec![
        lab.spawn(LAN_HOST_NAME, "dnsmasq", Path::new("dnsmasq"), &dnsmasq)?,
        lab.spawn(LAN_HOST_NAME, "iperf3", Path::new("iperf3"), &["--server", "--port", &iperf_port])?,
        lab.spawn(LAN_HOST_NAME, "responder", lab.programs.lab(), &["responder", "--listen", &echo])?,
    ])
}
