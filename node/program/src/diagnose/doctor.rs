//! `doctor`. Kernel features are tried in a temporary network namespace, so nothing on the machine changes.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use serde_json::Value;
use twinrail_agent as agent;
use twinrail_common::config::{self, INTERNAL_PORT, ServerConfig, rail_kinds};
use twinrail_common::rails::route_check;
use twinrail_common::status::reason::texts;
use twinrail_datapath::{mtu_of_address, try_programs};
use twinrail_proto::domain::{Name, Rail, RailAddresses};
use twinrail_proto::grpc::v1::Reason;
use twinrail_proto::rail::UDP_RAIL_PORT;
use twinrail_proto::rail::command::COMMAND_PORT;

use super::cluster::other_directors;
use super::findings::Status::{Error, Warning};
use super::findings::{Findings, Status};
use super::machine::{Configs, kernel_setting, run, run_line};
use super::rdma;
use crate::namespace::{Visit, missing_devices};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// A frame of 1500 bytes in the kernel datapath's tunnel over IPv4.
const TUNNEL_MTU: u32 = 1554;

/// What needs a feature, its modules, and commands that use it.
const FEATURES: [(&str, &str, &str); 2] = [
    (
        "the kernel datapath",
        "veth, vxlan and sch_ingress",
        "ip link add type veth; ip link add type vxlan external dstport 7405; tc qdisc add dev lo clsact",
    ),
    ("QoS", "sch_htb", "tc qdisc add dev lo root htb"),
];
/// With their bit numbers.
const CAPABILITIES: [(&str, u32); 4] =
    [("CAP_NET_ADMIN", 12), ("CAP_NET_RAW", 13), ("CAP_SYS_ADMIN", 21), ("CAP_SYS_NICE", 23)];

pub fn examine(configs: &Configs) -> Findings {
    let mut findings = Findings::default();
    kernel_and_permissions(&mut findings);
    clock(&mut findings);
    network_manager(&mut findings);
    old_installation(&mut findings);
    configs.paths().iter().for_each(|it| role(&mut findings, it));
    if configs.paths().is_empty() {
        findings.add(
            Warning,
            "configuration",
            "there is none in /etc/twinrail, so rails, ports and MTUs were not checked",
        );
    }
    findings
}

fn kernel_and_permissions(findings: &mut Findings) {
    let release = kernel_setting("osrelease");
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let held = status.lines().find_map(|it| u64::from_str_radix(it.strip_prefix("CapEff:")?.trim(), 16).ok());
    let missing: Vec<&str> =
        CAPABILITIES.iter().filter(|it| held.unwrap_or(0) >> it.1 & 1 == 0).map(|it| it.0).collect();
    if !missing.is_empty() {
        return findings.add(Error, "permissions", format!("missing {}: run as root", missing.join(", ")));
    }
    findings.add(Status::Ok, "permissions", "this user may manage network devices and mounts");
    // Distributions add features to older kernels, so the version shows nothing.
    let refusal =
        try_programs().err().map(|error| format!("Linux {release}: only the user-space datapath works: {error}"));
    findings.report(Warning, "kernel", &format!("Linux {release} accepts the eBPF programs"), refusal);
    for (user, modules, script) in FEATURES {
        let failure = run(["unshare", "--net", "sh", "-ec", script]).err();
        findings.report(
            Warning,
            "kernel",
            &format!("has {modules}, for {user}"),
            failure.map(|it| format!("{user} needs {modules}: {it}")),
        );
    }
}

fn clock(findings: &mut Findings) {
    let problem = match run_line("timedatectl show --value --property=NTPSynchronized") {
        Ok(answer) if answer == "yes" => None,
        Ok(_) => Some("not synchronised: enable NTP, because certificates and tokens have expiry times".to_owned()),
        Err(error) => Some(format!("cannot check whether it is synchronised: {error}")),
    };
    findings.report(Warning, "clock", "synchronised", problem);
}

fn network_manager(findings: &mut Findings) {
    let Ok(devices) = run_line("nmcli --terse --fields DEVICE,STATE device") else {
        return findings.add(Status::Ok, "NetworkManager", "not running");
    };
    let links: Vec<Value> = serde_json::from_str(&run_line("ip -json link").unwrap_or_default()).unwrap_or_default();
    let has = |link: &Value, key: &str, prefix| link[key].as_str().is_some_and(|it| it.starts_with(prefix));
    let vnics = links.iter().filter(|it| has(it, "link", "twr_") || has(it, "ifalias", "twinrail"));
    let is_managed = |name: &&str| {
        let mut states = devices.lines().filter_map(|it| it.strip_prefix(name)?.strip_prefix(':'));
        states.any(|it| it != "unmanaged" && !it.contains("externally"))
    };
    let problems = vnics.filter_map(|it| it["ifname"].as_str()).filter(is_managed).map(|name| {
            format!(
                "it manages the vNIC {name}, and may remove the profile's addresses. Unless you configure {name} with it, add \
                 `unmanaged-devices+=interface-name:{name}` under [keyfile] in NetworkManager.conf"
            )
        });
    findings.report(Warning, "NetworkManager", "manages none of the present vNICs", problems);
}

fn old_installation(findings: &mut Findings) {
    let units =
        ["director", "server", "devices", "wait"].map(|it| format!("/etc/systemd/system/twinrail-{it}.service"));
    for path in units.iter().map(String::as_str).chain(["/usr/local/bin/twinrail"]) {
        if Path::new("/usr/bin/twinrail").exists() && Path::new(path).is_file() {
            findings.add(Warning, "installation", format!("{path} overrides the package's file: remove it"));
        }
    }
}

fn role(findings: &mut Findings, path: &Path) {
    let text = match config::read(path) {
        Ok(text) => text,
        Err(error) => return findings.add(Error, "configuration", error.to_string()),
    };
    let problems = config::review(&text).1.into_iter().map(|it| format!("{}: {it}", path.display()));
    findings.report(Error, "configuration", &format!("{} is valid", path.display()), problems);
    if let Ok(director) = config::load_director(path) {
        if let Some(namespace) = &director.namespace {
            let missing = missing_devices(namespace).join(", ");
            let problem = (!missing.is_empty()).then(|| {
                format!("{missing} missing: `twinrail director namespace up` adds devices, or gives the cause")
            });
            findings.report(Error, "namespace", "the rails and ports exist", problem);
        }
        let _visit = match Visit::to(&director) {
            Ok(visit) => visit,
            Err(error) => return findings.add(Error, "namespace", error.to_string()),
        };
        let mut ports = vec![director.listen.api.port(), INTERNAL_PORT, COMMAND_PORT];
        ports.extend(director.listen.metrics.map(|address| address.port()));
        own_ports(findings, &ports);
        let others = other_directors(&director);
        if others.is_empty() {
            findings.add(Warning, "configuration", "no other director is known, so no paths were checked");
        }
        rails(findings, director.rails.addresses(), &others);
        rdma::examine(findings, director.rails.addresses(), rail_kinds(director.rail, &director.verbs));
    } else if let Ok(server) = config::parse_server(path, &text) {
        let devices =
            &["/dev/net/tun", "/dev/fuse", "/dev/loop-control"][..if server.vhba.device_nodes { 3 } else { 1 }];
        let problems =
            devices.iter().filter_map(|it| Some(format!("cannot open {it}: {}", std::fs::File::open(it).err()?)));
        findings.report(Error, "permissions", &format!("can open {}", devices.join(", ")), problems);
        if server.vhba.scsi_disks {
            let modules = ["target_core_user", "tcm_loop", "sd_mod"].into_iter();
            let missing = modules.filter(|it| !Path::new("/sys/module").join(it).exists());
            let problems = missing.map(|it| format!("`scsi_disks` needs the module {it}; load it with modprobe"));
            findings.report(Warning, "kernel", "the modules for SCSI disks are loaded", problems);
        }
        applications(findings, &server);
        own_ports(findings, &[]);
        rdma::examine(findings, server.rails.addresses(), rail_kinds(server.rail, &server.verbs));
        rails(
            findings,
            server.rails.addresses(),
            &server.directors.iter().map(|it| (it.name.clone(), it.rails())).collect(),
        );
    }
}

fn applications(findings: &mut Findings, server: &ServerConfig) {
    let definitions = server.definitions();
    if !definitions.errors.is_empty() {
        findings.report(Error, "applications", "", definitions.errors.clone());
    }
    if definitions.iter().all(|application| application.unit.is_none()) {
        return;
    }
    let problems = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => texts(&runtime.block_on(agent::unmanaged_units(server))),
        Err(error) => vec![format!("cannot check their units: {error}")],
    };
    findings.report(Warning, "applications", "no unit is enabled, or running without its profile", problems);
}

fn own_ports(findings: &mut Findings, tcp: &[u16]) {
    let ports = tcp.iter().map(|it| ("tcp", *it)).chain([("udp", UDP_RAIL_PORT)]);
    let problems =
        ports.filter_map(|(protocol, port)| match run_line(&format!("ss -Hlnp --{protocol} sport = :{port}")) {
            Ok(sockets) => {
                // A director that has restarted in place after an upgrade of its file is named `exe`.
                let mut programs = sockets.lines().filter_map(|it| it.split('"').nth(1));
                programs
                    .find(|it| !it.starts_with("twinrail") && *it != "exe")
                    .map(|it| format!("{port}/{protocol} is used by {it}"))
            }
            Err(error) => Some(format!("cannot check {port}/{protocol}: {error}")),
        });
    findings.report(Error, "ports", "no other program uses Twinrail's ports", problems);
}

fn rails(findings: &mut Findings, own: RailAddresses, directors: &BTreeMap<Name, RailAddresses>) {
    for problem in route_check::check(own, directors) {
        findings.add(
            if problem.reason() == Reason::RailAddressMissing { Error } else { Warning },
            "rails",
            problem.text,
        );
    }
    for rail in Rail::ALL {
        let Ok(Some(mtu)) = mtu_of_address(own.on(rail)) else { continue };
        let needed = TUNNEL_MTU + if own.on(rail).is_ipv6() { 20 } else { 0 };
        let low = (mtu < needed).then(|| format!("rail {rail} has MTU {mtu}: below {needed}, full-size frames other than TCP use the slower user-space datapath"));
        findings.report(Warning, "MTU", &format!("rail {rail} has MTU {mtu}"), low);
        directors.iter().for_each(|(name, it)| path(findings, &format!("{name} on rail {rail}"), it.on(rail), mtu));
    }
}

fn path(findings: &mut Findings, peer: &str, address: IpAddr, mtu: u32) {
    let closed = [INTERNAL_PORT, COMMAND_PORT].into_iter().filter_map(|port| {
        let error = TcpStream::connect_timeout(&SocketAddr::new(address, port), CONNECT_TIMEOUT).err()?;
        Some(format!("cannot reach {port}/tcp of {peer}: {error}. Check the director, the cables and the firewalls"))
    });
    findings.report(Error, "ports", &format!("{peer} accepts TCP connections"), closed);
    let ping = |bytes: u32| run_line(&format!("ping -n -c 1 -W 1 -M do -s {bytes} {address}")).is_ok();
    if ping(mtu.min(65_535).saturating_sub(if address.is_ipv6() { 48 } else { 28 })) {
        findings.add(Status::Ok, "MTU", format!("{peer} answers packets of {mtu} bytes"));
    } else if ping(56) {
        findings.add(
            Warning,
            "MTU",
            format!("{peer} does not answer packets of {mtu} bytes: check its MTU and that of the switches"),
        );
    } else {
        findings.add(Warning, "MTU", format!("cannot check the path to {peer}: it does not answer `ping`"));
    }
}
