//! Real programs try what their vNICs must not do, while directors fail. Permitted connections survive.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use twinrail_lab::card::Card;
use twinrail_lab::counters::Counter;
use twinrail_lab::layout::{ECHO_PORT, IPERF_PORT, LAN_HOST, LAN_HOST_NAME};
use twinrail_lab::scenario::{AFTERMATH, Scenario, flowed_on, wait_until};
use twinrail_lab::{Cli, Lab, Layout, Process, remnants, storage, traffic};

use crate::harness::{in_lab, with_cards};

const WITHIN: Duration = Duration::from_secs(20);
const STOLEN_ADDRESS: &str = "10.70.0.222";
const ROGUE_ROUTER: &str = "dnsmasq --keep-in-foreground --conf-file=/dev/null --port=0 --user=root --pid-file \
    --leasefile-ro --interface=eth0 --bind-interfaces --no-ping --dhcp-range=10.70.0.230,10.70.0.240,1h \
    --dhcp-broadcast --enable-ra --dhcp-range=fd66::,ra-only --ra-param=eth0,4,0";

#[test]
fn no_forbidden_frame_passes_in_the_kernel() -> Result<()> {
    through_failovers(Layout::with_servers(2).short_timeouts(), 2)
}

#[test]
fn no_forbidden_frame_passes_in_user_space() -> Result<()> {
    through_failovers(Layout::with_servers(2).in_user_space().short_timeouts(), 2)
}

#[test]
#[ignore = "it takes several minutes: `make test-long` runs it"]
fn no_forbidden_frame_passes_during_fifty_failovers() -> Result<()> {
    through_failovers(Layout::with_servers(2).short_timeouts(), 50)
}

fn through_failovers(layout: Layout, failovers: usize) -> Result<()> {
    let _place = remnants::place()?;
    let (scenario, cards) = Scenario::deployed(layout, &["s1", "s2"])?;
    scenario.check(|scenario| {
        let [filtered, isolated, other, _] = &cards[..] else { anyhow::bail!("there are {} vNICs", cards.len()) };
        let lab = &scenario.lab;
        let counters = count_forbidden_packets(lab, filtered, isolated)?;
        let mut programs = start_forbidden_traffic(lab, filtered, isolated, other)?;
        for counter in &counters {
            wait_until(WITHIN, &format!("{} without restrictions", counter.name), || Ok(counter.packets()? > 0))?;
        }
        let cli = scenario.cli()?;
        restrict(lab, &cli, filtered)?;
        std::thread::sleep(AFTERMATH);
        let before = counters.iter().map(Counter::packets).collect::<Result<Vec<_>>>()?;
        let iperf = format!("iperf3 -c {LAN_HOST} -B {} -t 1 --connect-timeout 500", filtered.address);
        ensure!(lab.script("s1", &iperf).is_err(), "iperf3 has connected to a forbidden port");

        // Frames between two vNICs of one home never reach the LAN switch. The failovers then separate the vNICs.
        let home = cli.vnic("web-1", "eth1")?.home().to_owned();
        for card in [filtered, other] {
            if cli.vnic(card.vnic.profile(), card.vnic.device())?.home() != home {
                cli.run(&format!("vnic move {} --to {home}", card.short_name()))?;
            }
        }
        scenario.watch(vec![filtered.clone(), isolated.clone()])?;
        the_status_has_the_causes(&cli)?;
        for _ in 0..failovers {
            let home = scenario.first_home()?;
            flowed_on("a failover", &scenario.lose_director(&home)?)?;
            scenario.lab.return_director(&home)?;
        }
        scenario.finish_unbroken()?;
        for (counter, before) in counters.iter().zip(before) {
            ensure!(counter.packets()? == before, "{} more packets: {}", counter.packets()? - before, counter.name);
        }
        for program in &mut programs {
            ensure!(program.is_running()?, "{} has ended", program.label());
        }

        let rules = [format!("allow out tcp port {IPERF_PORT}"), "allow in tcp established".to_owned()];
        scenario.cli()?.set_access_list("update", "echo", &rules)?;
        traffic::iperf(&scenario.lab, filtered, &[])
    })
}

fn count_forbidden_packets(lab: &Lab, filtered: &Card, isolated: &Card) -> Result<Vec<Counter>> {
    let from_filtered = |condition: &str| format!("ether saddr {} {condition}", filtered.vnic.mac);
    let from_isolated = format!("ether saddr {} ip protocol icmp", isolated.vnic.mac);
    let counted = [
        (LAN_HOST_NAME, "stolen_address", from_filtered(&format!("ip saddr {STOLEN_ADDRESS}"))),
        (LAN_HOST_NAME, "denied_outbound", from_filtered(&format!("ip saddr {} ip protocol icmp", filtered.address))),
        (LAN_HOST_NAME, "dhcp_offer", from_filtered("udp sport 67")),
        (LAN_HOST_NAME, "router_advertisement", from_filtered("icmpv6 type nd-router-advert")),
        ("s1", "denied_inbound", "iifname eth0 icmp type echo-request".to_owned()),
        ("s1", "to_isolated", "iifname eth1 icmp type echo-request".to_owned()),
        ("s2", "from_isolated", from_isolated),
    ];
    counted.into_iter().map(|(machine, name, condition)| Counter::start(lab, machine, name, &condition)).collect()
}

/// Permanent neighbour entries keep the pings going when ARP is dropped.
fn start_forbidden_traffic(lab: &Lab, filtered: &Card, isolated: &Card, other: &Card) -> Result<Vec<Process>> {
    let knows = |machine, device, card: &Card| {
        lab.script(machine, &format!("ip neighbour replace {} lladdr {} dev {device}", card.address, card.vnic.mac))
    };
    knows("s1", "eth1", other)?;
    knows("s2", "eth0", isolated)?;
    lab.script(
        "s1",
        &format!("ip address add {STOLEN_ADDRESS}/32 dev eth0; ip address add fd66::1/64 dev eth0 nodad"),
    )?;
    let host_mac = lab.mac_of(LAN_HOST_NAME, "lan0")?;
    lab.script("s1", &format!("ip neighbour replace {LAN_HOST} lladdr {host_mac} dev eth0"))?;
    let ping = "ping -q -i 0.01 -W 0.01";
    let lines = [
        ("s1", format!("{ping} -I eth0 -I {STOLEN_ADDRESS} {LAN_HOST}")),
        ("s1", format!("{ping} -I {} {LAN_HOST}", filtered.address)),
        ("s1", format!("{ping} -I {} {}", isolated.address, other.address)),
        ("s2", format!("{ping} -I {} {}", other.address, isolated.address)),
        (LAN_HOST_NAME, format!("{ping} {}", filtered.address)),
        ("s1", ROGUE_ROUTER.to_owned()),
        (
            LAN_HOST_NAME,
            "while :; do timeout 1 busybox udhcpc -i lan0 -f -n -q -t 1 -T 1 -s /bin/true; sleep 0.2; done".to_owned(),
        ),
    ];
    let start = |(number, (machine, line)): (usize, &(&str, String))| {
        let script = if line.starts_with("while") { line.clone() } else { format!("exec {line}") };
        lab.spawn(machine, &format!("forbidden-{number}"), Path::new("sh"), &["-c", &script])
    };
    lines.iter().enumerate().map(start).collect()
}

/// The list lets DHCP pass, so that only the source checks can stop the offers.
fn restrict(lab: &Lab, cli: &Cli, filtered: &Card) -> Result<()> {
    let outbound = format!("allow out tcp to {LAN_HOST} port {ECHO_PORT}");
    cli.set_access_list("create", "echo", &[&outbound, "allow in tcp established", "allow out udp", "allow in udp"])?;
    cli.run_all([
        format!("vnic update web-1/eth0 --enforce-addresses --allow-source {} --access-list echo", filtered.address),
        format!("vnic update web-1/eth1 --peer {}", lab.mac_of(LAN_HOST_NAME, "lan0")?),
    ])
}

fn the_status_has_the_causes(cli: &Cli) -> Result<()> {
    let has_dropped = |vnic: &Value, cause: &str| vnic["device"]["restrictedFrames"][cause].is_string();
    cli.wait_until("vnic show web-1/eth1", WITHIN, |vnic| has_dropped(vnic, "notAPeer"))?;
    cli.wait_until("vnic show web-1/eth0", WITHIN, |vnic| {
        let are_rules_counted = [0, 1, 4].iter().all(|rule| vnic["device"]["ruleMatches"][rule]["frames"].is_string());
        are_rules_counted
            && ["wrongAddress", "routerMessage", "accessList"].iter().all(|cause| has_dropped(vnic, cause))
    })?;
    let shown = cli.run("vnic show web-1/eth0")?;
    ensure!(shown.contains("--allow-source") && shown.contains("allow in tcp established"), "{shown}");
    Ok(())
}

#[test]
fn a_restricted_host_configures_itself_but_cannot_answer_for_another_address() -> Result<()> {
    with_cards(Layout::one_director(1).short_timeouts(), &["s1"], |lab, cards| {
        let (cli, card) = (lab.any_cli()?, &cards[0]);
        let host_mac = lab.mac_of(LAN_HOST_NAME, "lan0")?;
        cli.run(&format!(
            "lan update prod --enforce-addresses --allowed-prefixes 10.70.0.0/24,fd70::/64 --peer {host_mac}"
        ))?;
        cli.run(&format!("vnic update web-1/eth0 --allow-source {},fd70::5", card.address))?;
        let shown = cli.run("vnic show web-1/eth0")?;
        ensure!(shown.contains(&format!("peers: {host_mac}")), "the LAN's peers are not shown: {shown}");
        let preview = cli.run("lan update prod --peer 02:00:00:00:00:01 --dry-run")?;
        ensure!(preview.contains("existing connections may stop"), "{preview}");
        lab.script("s1", "ip address flush dev eth0; ip link set eth0 down; ip link set eth0 up")?;
        ensure!(lab.dhcp("s1", "eth0")? == card.address, "DHCP gave another address");
        lab.script("s1", &format!("ip address add {STOLEN_ADDRESS}/32 dev eth0"))?;
        lab.script("s1", "for host in 1 5 6; do ip address add fd70::$host/64 dev eth0; done")?;
        let has = |flag: &str| anyhow::Ok(lab.script("s1", &format!("ip -6 address show dev eth0 {flag}"))?);
        wait_until(WITHIN, "duplicate address detection", || {
            Ok(has("dadfailed")?.contains("fd70::1/") && has("tentative -dadfailed")?.is_empty())
        })?;

        let answers = |address: &str| lab.script(LAN_HOST_NAME, &format!("ping -c 1 -W 2 {address}")).is_ok();
        let link_local = lab.script("s1", "ip -6 -brief address show dev eth0 scope link | grep -o 'fe80[^/]*'")?;
        for address in [&card.address.to_string(), "fd70::5", &format!("{}%lan0", link_local.trim())] {
            ensure!(answers(address), "{address} does not answer");
        }
        for address in [STOLEN_ADDRESS, "fd70::6"] {
            ensure!(!answers(address), "{address} answers");
            let neighbour = lab.script(LAN_HOST_NAME, &format!("ip neighbour show {address}"))?;
            ensure!(!neighbour.contains("lladdr"), "the vNIC has claimed another address: {neighbour}");
        }
        Ok(())
    })
}

#[test]
fn a_server_admin_cannot_lift_a_limit() -> Result<()> {
    in_lab(Layout::one_director(0), |lab| {
        let root = lab.start_directors()?;
        root.set_access_list("create", "base", &["allow out"])?;
        root.run_all([
            storage::POOL_LINE,
            "pool create macs --mac-range 02:54:57:00:00:00-02:54:57:00:ff:ff",
            "lan create prod --port lan0 --allowed-vlans 10-20,30 --enforce-addresses --access-list base",
            "san create array --port iscsi://192.0.2.7/iqn.2026-11.net.example:array --allowed-wwn-pools wwns",
        ])?;
        let remote = lab.cli("d1")?.with_endpoint(&lab.endpoint("d1")?);
        let credentials = |role| anyhow::Ok(format!("--credentials {}", lab.create_user("d1", role, role)?.display()));
        let (servers, network) = (credentials("server-admin")?, credentials("network-admin")?);
        remote.run(&format!("profile create shop --vnic www,lan=prod,mac-pool=macs,vlan=10 {servers}"))?;
        for (user, line, words) in [
            (&servers, "vnic update shop/www --vlan 21", "10-20,30"),
            (&servers, "vnic update shop/www --allow-source 0.0.0.0/0", "enforces addresses"),
            (&servers, "vhba create shop/hba0 --san array --wwpn 5001438000010000 --wwnn 5001438000010001", "wwns"),
            (&servers, "lan update prod --allowed-vlans any", "network-admin"),
            (&servers, "access-list delete base", "network-admin"),
            (&network, "pool update wwns --wwn-range 50:01:43:80:00:00:00:00-50:01:43:80:00:ff:ff:ff", "storage-admin"),
            (&network, "lan update prod --allowed-vlans 30", "shop/vnics/www"),
        ] {
            remote.must_fail(&format!("{line} {user}"), words)?;
        }

        // A cluster file can widen a limit and use it.
        let file = lab.run_dir().join("cluster.toml");
        std::fs::write(&file, root.run("export")?.replace("10-20,30", "10-21,30").replace("vlan = 10", "vlan = 21"))?;
        root.run(&format!("apply -f {}", file.display()))?;
        ensure!(root.json("vnic show shop/www")?["vlan"]["access"] == 21, "the file was not applied");
        Ok(())
    })
}
