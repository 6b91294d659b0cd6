//! A misconfigured switch, port or address is reported with its cause, and avoided where another path exists.

use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::scenario::{Scenario, wait_until};
use twinrail_lab::storage::VHBA;
use twinrail_lab::traffic::passes_full_size;
use twinrail_lab::{Cli, Layout};

use crate::harness::{in_lab, with_cards, with_disk};

const PATIENCE: Duration = Duration::from_secs(15);

/// Waits until the command's JSON has the reason, and its text has these words.
fn reports(cli: &Cli, line: &str, reason: &str, words: &str) -> Result<()> {
    cli.wait_until(line, PATIENCE, |it| it.to_string().contains(reason))?;
    wait_until(PATIENCE, words, || Ok(cli.run(line)?.contains(words)))
}

#[test]
fn a_disk_avoids_a_switch_without_jumbo_frames() -> Result<()> {
    with_disk(Layout::one_director(1).short_timeouts(), |storage| {
        let (cli, lab) = (storage.cli()?, &storage.lab);
        let disk = nbd(&lab.export(&cli, 1)?);
        lab.fabric.script("ip link set s1-railA mtu 1500")?;
        for line in ["cluster show", "server show s1"] {
            reports(&cli, line, "REASON_PATH_MTU_TOO_LOW", "rail A drops packets of 9216 bytes")?;
        }
        reports(&cli, "cluster paths", r#""reducedMtu":1500"#, "LOW MTU (1500)")?;
        reports(&cli, "server list", "SERVER_STATE_DEGRADED", "DEGRADED")?;
        cli.wait_until(&format!("vhba show {VHBA}"), PATIENCE, |it| it["path"]["rail"] == "B")?;
        qemu_io(lab.namespace("s1")?, &disk, &["write -P 0x5a 0 1M", "read -P 0x5a 0 1M"])?;
        lab.fabric.script("ip link set s1-railA mtu 9216")?;
        cli.wait_until("server show s1", PATIENCE, |it| it["state"] == "SERVER_STATE_ONLINE").map(drop)
    })
}

#[test]
fn a_cluster_starts_and_forwards_although_no_switch_has_jumbo_frames() -> Result<()> {
    in_lab(Layout::with_servers(1).short_timeouts(), |lab| {
        lab.fabric.script("cd /sys/class/net; for port in *-rail?; do ip link set $port mtu 1500; done")?;
        let cards = Scenario::deploy_in(lab, &["s1"])?;
        reports(&lab.any_cli()?, "cluster show", "REASON_PATH_MTU_TOO_LOW", "rail B drops")?;
        wait_until(PATIENCE, "a full-size ping", || passes_full_size(lab, &cards[0]))?;
        let list = "ss -Htn --tos state established '( sport = 7402 or dport = 7402 )'";
        wait_until(PATIENCE, "priority on all control connections", || {
            let sockets = lab.namespace("d1")?.script(list)?;
            Ok(!sockets.is_empty()
                && sockets.lines().all(|it| it.contains("tos:0xc0") && it.contains("class_id:0x74050006")))
        })
    })
}

#[test]
fn problems_of_lan_ports_and_a_missing_rail_address_are_reported() -> Result<()> {
    with_cards(Layout::with_servers(1), &["s1"], |lab, _| {
        let home = lab.any_cli()?.vnic("web-1", "eth0")?.home().to_owned();
        let cli = lab.cli(&lab.layout.another_director(&home)?)?;
        let healthy = cli.json("cluster show")?.to_string();
        ensure!(!healthy.contains("networkProblems"), "{healthy}");
        lab.namespace(&home)?.script("ip address add 10.70.0.250/24 dev lan0")?;
        cli.run("vnic update web-1/eth0 --mtu 9000")?;
        lab.namespace("s1")?.script("ip address flush dev railB")?;
        for line in ["cluster show", "vnic show web-1/eth0"] {
            reports(&cli, line, "REASON_LAN_MTU_TOO_LOW", "has an MTU of 1500")?;
            reports(&cli, line, "REASON_LAN_PORT_HAS_ADDRESS", "10.70.0.250")?;
        }
        lab.namespace(&home)?.script("ip link add mv0 up link lan0 type macvlan mode bridge")?;
        cli.run(&format!("lan update prod --uplink {home}=mv0"))?;
        reports(&cli, "cluster show", "REASON_LAN_PORT_FILTERS_MACS", &format!("mv0 of director {home} passes only"))?;
        reports(&cli, "cluster show", "UPLINK_STATE_FILTERS_MACS", "prod FILTERS MACS")?;
        wait_until(PATIENCE, "the vNIC leaves the port", || Ok(cli.vnic("web-1", "eth0")?.home() != home))?;
        cli.must_fail(&format!("vnic move web-1/eth0 --to {home}"), "does not work")?;
        let shown = cli.run("cluster show")?;
        ensure!(shown.matches("passes only").count() == 1, "a working port is reported: {shown}");
        reports(&cli, "server show s1", "REASON_RAIL_ADDRESS_MISSING", "no network device has the address 10.72.1.101")
    })
}
