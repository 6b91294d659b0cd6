//! A service has the same peers, source addresses and clients beside other profiles as it has alone.
//!
//! The pairs that cannot share a server are in the state's `state_neighbours`, and more routes in the agent's `exits`.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::layout::{LAN_HOST, LAN_HOST_NAME};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::web::Site;
use twinrail_lab::{Cli, Lab};

use super::harness::for_sites_in;
use super::recovery::{monitored, runs_on};

const WITHIN: Duration = Duration::from_secs(20);
/// The LAN host has these: one in each subnet, and two that need a default route.
const PEERS: &str = "10.81.0.1 10.82.0.1 fd81::1 192.0.2.1 2001:db8::1";
/// Each exists on the server's network and with its own. `H` is the profile's number.
const VNICS: [&str; 3] = [
    "address=10.81.0.H/24+fd81::H/64,route=default@10.81.0.1+default@fd81::1",
    "address=10.81.0.H/24",
    "address=10.82.0.H/24,route=default@10.82.0.1",
];
/// On the server's network, each has a port of its own, which is its number. The others all have this one.
const PORT: usize = 80;
/// `neighbours.py` is beside it.
const SCRIPT: &str = r#"#!/bin/sh
[ "$1" = start ] || exec pkill --full "${0%.sh}.py serve $TWINRAIL_PROFILE "
case $TWINRAIL_PROFILE in own*) port=80 ;; *) port=${TWINRAIL_PROFILE#host} ;; esac
setsid /usr/bin/python3 "${0%.sh}.py" serve "$TWINRAIL_PROFILE" "$port" &
"#;

struct Tenant {
    name: String,
    has_own_network: bool,
    address: String,
    port: usize,
}

#[test]
fn a_service_works_the_same_beside_any_other() -> Result<()> {
    for_sites_in(monitored(2), |lab, cli, array| {
        let _peer = prepare(lab)?;
        let tenants = (0..2 * VNICS.len()).map(|index| Tenant::create(cli, index)).collect::<Result<Vec<_>>>()?;
        let mut alone = Vec::new();
        for tenant in &tenants {
            cli.run(&format!("profile deploy {} --server s1", tenant.name))?;
            alone.push(tenant.view(lab, cli, "s1")?);
            cli.run(&format!("profile move {} --to s2", tenant.name))?;
        }
        ensure!(
            alone[0].lines().all(|line| line.ends_with("10.81.0.10") || line.ends_with("fd81::10")),
            "{}",
            alone[0]
        );
        ensure!(
            alone[1].contains("10.82.0.1 plain lan sees 10.70.0.99"),
            "the server's route is unused:\n{}",
            alone[1]
        );
        for (tenant, alone) in tenants.iter().zip(&alone) {
            let beside = || tenant.view(lab, cli, "s2");
            wait_until(WITHIN, "the same peers as alone", || {
                Ok(beside()?.lines().all(|line| is_as_alone(line, alone)))
            })
            .map_err(|error| error.context(format!("{} alone:\n{alone}\n{:?}", tenant.name, beside())))?;
        }
        clients_reach_only_the_service_of_the_address(lab, cli, &tenants)?;
        the_servers_own_address_is_refused(lab, cli)?;
        other_files_are_no_cover(lab, cli)?;
        an_own_network_is_kept(lab, cli, &Site::create(cli, array, "shop")?.format()?)
    })
}

/// A datagram is refused where a neighbour's route hides the server's.
fn is_as_alone(line: &str, alone: &str) -> bool {
    alone.lines().any(|other| other == line || other.replace("datagram lan sees 10.70.0.99", "datagram nobody") == line)
}

/// The servers get the application `probe`, and a port of their own with a default route.
fn prepare(lab: &Lab) -> Result<twinrail_lab::Process> {
    let directory = lab.run_dir().display();
    std::fs::write(lab.run_dir().join("neighbours.py"), include_str!("neighbours.py"))?;
    std::fs::write(lab.run_dir().join("neighbours.sh"), SCRIPT)?;
    let addresses = "10.81.0.1/24 10.82.0.1/24 192.0.2.1/32 fd81::1/64 2001:db8::1/128";
    lab.script(
        LAN_HOST_NAME,
        &format!("for a in {addresses}; do ip address add $a dev lan0 nodad 2> /dev/null; done"),
    )?;
    // Advertised addresses and routes would come at any time.
    let chain = "add table ip6 quiet; add chain ip6 quiet out { type filter hook output priority 0; }";
    lab.script(LAN_HOST_NAME, &format!("nft '{chain}; add rule ip6 quiet out icmpv6 type nd-router-advert drop'"))?;
    for (server, host) in [("s1", 98), ("s2", 99)] {
        let namespace = lab.namespace(server)?.name();
        lab.fabric.ip(&format!("link add {server}-mgmt master lan up type veth peer name mgmt netns {namespace}\n"))?;
        lab.script(
            server,
            &format!(
                "ip address add 10.70.0.{host}/24 dev mgmt; ip link set mgmt up; ip route add default via {LAN_HOST}
                 mount --make-rshared /; chmod +x {directory}/neighbours.sh
                 cd {directory}/{server}; mkdir -p applications.d
                 cat > applications.d/probe.toml <<END
                 [[applications]]
                 name = 'probe'
                 script = '{directory}/neighbours.sh'
                 min_uptime_s = 0\nEND"
            ),
        )?;
    }
    let script = format!("{directory}/neighbours.py");
    lab.spawn(LAN_HOST_NAME, "peer", Path::new("/usr/bin/python3"), &[&script, "serve", "lan", &PORT.to_string()])
}

impl Tenant {
    fn create(cli: &Cli, index: usize) -> Result<Self> {
        let (number, has_own_network) = (10 + index, index >= VNICS.len());
        let vnic = VNICS[index % VNICS.len()].replace('H', &number.to_string());
        let (name, device, option, port) = match has_own_network {
            true => (format!("own{number}"), "mgmt", "--own-network", PORT),
            false => (format!("host{number}"), "{profile}", "--no-own-network", number),
        };
        let options = format!("www,lan=prod,mac-pool=macs,device-name={device},{vnic} --service probe {option}");
        cli.run(&format!("profile create {name} --vnic {options}"))?;
        let address = vnic.split(['=', '/']).nth(1).unwrap_or_default().to_owned();
        Ok(Self { name, has_own_network, address, port })
    }

    fn view(&self, lab: &Lab, cli: &Cli, server: &str) -> Result<String> {
        Ok(self.ask(lab, cli, server, &format!("{PORT} {PEERS}"))?.replace("10.70.0.98", "10.70.0.99"))
    }

    /// Runs a client as a process of the service.
    fn ask(&self, lab: &Lab, cli: &Cli, server: &str, arguments: &str) -> Result<String> {
        let (directory, name) = (lab.run_dir().display(), &self.name);
        let enter = match self.has_own_network {
            true => exec(lab, cli, server, name),
            false => format!(
                "echo $$ > $(find /sys/fs/cgroup -name \"*$(cat {directory}/{server}/machine-id)-{name}\")/cgroup.procs;"
            ),
        };
        lab.script(server, &format!("{enter} /usr/bin/python3 {directory}/neighbours.py ask {arguments}"))
    }
}

fn exec(lab: &Lab, cli: &Cli, server: &str, profile: &str) -> String {
    format!("{} profile exec {profile} --config {}/{server}.toml --", cli.program().display(), lab.run_dir().display())
}

fn clients_reach_only_the_service_of_the_address(lab: &Lab, cli: &Cli, tenants: &[Tenant]) -> Result<()> {
    let ask = |port: usize, address: &str| {
        lab.script(LAN_HOST_NAME, &format!("busybox nc -w 2 {address} {port} < /dev/null || echo nobody"))
    };
    for Tenant { name, address, port, .. } in tenants {
        let answer = ask(*port, address)?;
        ensure!(answer.starts_with(&format!("{name} sees")), "{address} has answered: {answer}");
    }
    let [first, second, _, own, ..] = tenants else { unreachable!() };
    let answer = ask(first.port, &second.address)?;
    ensure!(answer.trim() == "nobody", "a neighbour answers at {}: {answer}", second.address);
    for (client, service) in [(first, second), (second, own), (own, first)] {
        let answers = client.ask(lab, cli, "s2", &format!("{} {}", service.port, service.address))?;
        let expected = format!("plain {} sees {}", service.name, client.address);
        ensure!(answers.contains(&expected), "expected {expected}:\n{answers}");
    }
    Ok(())
}

fn the_servers_own_address_is_refused(lab: &Lab, cli: &Cli) -> Result<()> {
    lab.script("s2", "ip address add 198.51.100.2/24 dev mgmt")?;
    cli.run("vnic update host11/www --address 10.81.0.11/24 --address 198.51.100.2/24")?;
    cli.wait_until("profile show host11", WITHIN, |shown| {
        shown.to_string().contains("is an address of the server itself")
    })?;
    let addresses = lab.script("s2", "ip address show dev host11")?;
    ensure!(addresses.contains("10.81.0.11") && !addresses.contains("198.51.100.2"), "{addresses}");
    Ok(())
}

fn other_files_are_no_cover(lab: &Lab, cli: &Cli) -> Result<()> {
    let directory = lab.run_dir().display();
    cli.run_all(["server update s1 --shared-spare", "profile update own13 --on-server-loss spare"])?;
    let coverage_has = |text: &str| {
        cli.wait_until("cluster show", WITHIN, |cluster| cluster["spareCoverage"].to_string().contains(text)).map(drop)
    };
    coverage_has("\"serverLossesCovered\":1")?;
    lab.script(
        "s1",
        &format!("cd {directory}; cp neighbours.sh s1/old; echo '# old' >> s1/old; mount --bind s1/old neighbours.sh"),
    )?;
    coverage_has("s1 differs from the profile's server in the application's script")?;
    let warnings = cli.remarks("profile move own13 --to s1")?;
    ensure!(warnings.contains("s1 differs from"), "{warnings}");
    cli.run("server update s1 --shared-spare false").map(drop)
}

fn an_own_network_is_kept(lab: &mut Lab, cli: &Cli, site: &Site) -> Result<()> {
    let data = format!("{}/s1/mnt", lab.run_dir().display());
    let namespace = format!("{}/s1/disks/.applications-*/shop.net", lab.run_dir().display());
    cli.run("profile deploy shop --server s1")?;
    cli.run("profile update shop --own-network --wait")?;
    site.wait_for_starts(lab, &["s1"; 2])?;
    let inside = exec(lab, cli, "s1", "shop");
    let seen =
        lab.script("s1", &format!("{inside} sh -c 'echo /sys/class/net/* {data}/*/*/starts; ! mkdir {data}/other'"))?;
    ensure!(
        seen.trim() == format!("/sys/class/net/lo /sys/class/net/shop {data}/self/data/starts {data}/shop/data/starts"),
        "{seen}"
    );

    lab.kill("s1")?;
    lab.start("s1")?;
    cli.run("vnic update shop/www --mtu 1400 --wait")?;
    lab.script("s1", &format!("{inside} grep 1400 /sys/class/net/shop/mtu"))?;
    for damage in ["ip address flush dev shop", "ip link set lo down", "ip link delete shop", "ip link set shop name x"]
    {
        lab.script("s1", &format!("{inside} sh -c 'ip link set shop down; {damage}'"))?;
        site.wait_for_starts(lab, &["s1"; 2]).map_err(|error| error.context(damage))?;
    }
    wait_until(WITHIN, "the loopback device", || {
        Ok(lab.script("s1", &format!("{inside} ip link show lo"))?.contains(",UP"))
    })?;
    lab.script("s1", &format!("umount --lazy {namespace}"))?;
    site.wait_for_starts(lab, &["s1"; 3])?;
    runs_on(cli, "s1")?;

    cli.run("profile move shop --to s2")?;
    site.wait_for_starts(lab, &["s1", "s1", "s1", "s2"])?;
    wait_until(WITHIN, "the namespace to be removed", || Ok(lab.script("s1", &format!("ls {namespace}")).is_err()))?;
    cli.run("profile update shop --no-own-network --wait")?;
    site.wait_for_starts(lab, &["s1", "s1", "s1", "s2", "s2"])?;
    lab.script("s2", "ip link show shop")?;
    cli.run("profile undeploy shop")?;
    site.check_disk()
}
