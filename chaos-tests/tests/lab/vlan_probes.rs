//! A switch port that lacks a VLAN, or drops full-size frames, is reported and avoided by the vNICs that it affects.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use twinrail_lab::scenario::{network_lines, wait_until};
use twinrail_lab::{Cli, Lab, Layout};
use twinrail_proto::domain::DirectorRole::Active;

use crate::harness::in_lab;

const PATIENCE: Duration = Duration::from_secs(30);
const MEMBERS: [&str; 2] = ["first", "second"];

#[test]
fn vnics_avoid_a_port_without_their_vlan_also_after_the_leader_dies() -> Result<()> {
    in_lab(Layout::with_servers(2), |lab| {
        let cli = deploy(lab, "d3", "vlan=10")?;
        remove_vlan_20(lab, "d3")?;
        only_d3_is_avoided(lab, &cli, "REASON_VLAN_UNREACHABLE", "VLAN 20")?;

        if cli.leader()? != "d1" {
            cli.run("director transfer-leadership d1")?;
        }
        lab.power_cut("d1")?;
        let cli = lab.cli("d2")?;
        let is_on_d2 = |profile| cli.vnic(profile, "eth0").is_ok_and(|vnic| vnic.home() == "d2");
        wait_until(PATIENCE, "both vNICs on d2", || Ok(is_on_d2("near") && is_on_d2("far")))?;
        wait_until(PATIENCE, "a ping after the failover", || pings(lab))?;
        cli.must_fail("vnic move near/eth0 --to d3", "VLAN 20")?;

        lab.fabric.script("nft delete table bridge vlans")?;
        cli.run_past_refusal("vnic move near/eth0 --to d3", "VLAN 20", PATIENCE)?;
        wait_until(PATIENCE, "a ping through the repaired port", || pings(lab))
    })
}

#[test]
fn only_vnics_with_a_higher_mtu_avoid_a_port_that_drops_long_frames() -> Result<()> {
    in_lab(Layout::with_servers(2).in_user_space(), |lab| {
        let cli = deploy(lab, "d3", "vlan=20,mtu=1400")?;
        lab.fabric.script("ip link set d3-lan mtu 1400")?;
        only_d3_is_avoided(lab, &cli, "REASON_VLAN_MTU_TOO_LOW", "VLAN 20 at MTU 1500")
    })
}

#[test]
fn a_pair_reports_a_missing_vlan_and_moves_nothing() -> Result<()> {
    in_lab(Layout::of(&[("d1", Active), ("d2", Active)], 2), |lab| {
        let cli = deploy(lab, "d2", "vlan=10")?;
        let home = cli.vnic("near", "eth0")?.home;
        remove_vlan_20(lab, "d2")?;
        is_reported(&cli, "REASON_VLAN_PROBE_FAILED", "d1, d2 are lost on LAN prod: VLAN 20.")?;
        ensure!(cli.vnic("near", "eth0")?.home == home, "the vNIC's home or successors changed");
        Ok(())
    })
}

/// Probes use one member of a bond, so the manual says to test each member by taking the other one down.
#[test]
#[ignore = "needs the bonding driver: `make test-guest` runs it"]
fn an_lacp_bond_survives_a_member_and_reports_the_vlan_that_the_other_lacks() -> Result<()> {
    // In the guest, the default layout has only one server.
    let layout = Layout::of(&[("d1", Active), ("d2", Active), ("d3", Active)], 2);
    in_lab(layout.in_user_space().calm(), |lab| {
        connect_d3_by_lacp(lab)?;
        let cli = deploy(lab, "d3", "vlan=10")?;
        let is_on_d3 = |vnic| cli.vnic("near", vnic).map(|vnic| vnic.home() == "d3");
        for member in MEMBERS {
            lab.fabric.script(&format!("ip link set d3-{member} down"))?;
            wait_for_members(lab, 1)?;
            wait_until(PATIENCE, "a ping through the other member", || pings(lab))?;
            lab.fabric.script(&format!("ip link set d3-{member} up"))?;
            wait_for_members(lab, 2)?;
        }
        ensure!(is_on_d3("eth0")?, "the loss of one member moved a vNIC");

        let chain = |hook| {
            format!("chain {hook}_rules {{ type filter hook {hook} device d3-second priority 0; vlan id 20 drop; }};")
        };
        lab.fabric.script(&format!("nft 'table netdev member {{ {} {} }}'", chain("ingress"), chain("egress")))?;
        lab.fabric.script("ip link set d3-first down")?;
        is_reported(&cli, "REASON_VLAN_UNREACHABLE", "VLAN 20")?;
        wait_until(PATIENCE, "a ping through another director", || Ok(!is_on_d3("eth0")? && pings(lab)?))?;
        ensure!(is_on_d3("eth1")?, "an unaffected vNIC moved");

        let mode_is_reported = |list: &Value| list.to_string().contains("REASON_LAN_PORT_BOND_MODE");
        ensure!(!cli.run("problem list")?.contains("is a bond"), "the mode 802.3ad is reported");
        lab.namespace("d1")?.script("ip link add rotating up type bond mode balance-rr")?;
        cli.run("lan create other --uplink d1=rotating")?;
        cli.wait_until("problem list", PATIENCE, mode_is_reported).map(drop)
    })
}

/// Replaces the LAN cable of d3 by two, with a bond at each end.
fn connect_d3_by_lacp(lab: &Lab) -> Result<()> {
    let (director, bond) = (lab.namespace("d3")?, "type bond mode 802.3ad lacp_rate fast miimon 100");
    director.ip(&format!("link delete lan0\nlink add lan0 up {bond}"))?;
    lab.fabric.ip(&format!("link add d3-lan up master lan {bond}"))?;
    for member in MEMBERS {
        let cable = format!("link add d3-{member} type veth peer name {member} netns {}", director.name());
        lab.fabric.ip(&format!("{cable}\nlink set d3-{member} master d3-lan"))?;
        director.ip(&format!("link set {member} master lan0"))?;
    }
    wait_for_members(lab, 2)
}

fn wait_for_members(lab: &Lab, count: usize) -> Result<()> {
    wait_until(PATIENCE, &format!("{count} members that LACP has enabled"), || {
        let members = lab.namespace("d3")?.script("ip -details link show master lan0 | sed -n '/LOWER_UP/,+3p'")?;
        Ok(members.matches("ad_actor_oper_port_state_str <active,short_timeout,aggregating,in_sync,collecting").count()
            == count)
    })
}

/// Deploys two vNICs on VLAN 20: far/eth0 on d1, and near/eth0 on `home`. near/eth1 is on `home` too, with `settings`.
fn deploy(lab: &mut Lab, home: &str, settings: &str) -> Result<Cli> {
    let cli = lab.start_cluster()?;
    cli.run_all(network_lines())?;
    let common = "lan=prod,mac-pool=macs";
    cli.run(&format!("profile create near --vnic eth0,{common},vlan=20 --vnic eth1,{common},{settings}"))?;
    cli.run(&format!("profile create far --vnic eth0,{common},vlan=20"))?;
    for (profile, server, address) in [("near", "s1", "10.80.0.1"), ("far", "s2", "10.80.0.2")] {
        cli.run(&format!("profile deploy {profile} --server {server}"))?;
        lab.wait_for_device(server, "eth0")?;
        lab.namespace(server)?.script(&format!("ip address add {address}/24 dev eth0"))?;
    }
    for (vnic, director) in [("near/eth0", home), ("near/eth1", home), ("far/eth0", "d1")] {
        cli.run(&format!("vnic move {vnic} --to {director}"))?;
    }
    wait_until(PATIENCE, "a ping on VLAN 20", || pings(lab))?;
    Ok(cli)
}

fn remove_vlan_20(lab: &Lab, director: &str) -> Result<()> {
    let rules = ["iifname", "oifname"].map(|side| format!("{side} \"{director}-lan\" vlan id 20 drop;")).join(" ");
    let chain = format!("add chain bridge vlans ports {{ type filter hook forward priority 0; {rules} }}");
    lab.fabric.script(&format!("nft add table bridge vlans; nft '{chain}'")).map(drop)
}

/// Whether a full-size ping from near/eth0 to far/eth0 is answered.
fn pings(lab: &Lab) -> Result<bool> {
    Ok(lab.namespace("s1")?.script("ping -c 1 -W 1 -M do -s 1472 10.80.0.2").is_ok())
}

fn only_d3_is_avoided(lab: &Lab, cli: &Cli, reason: &str, vlan: &str) -> Result<()> {
    // On a busy machine, a server may briefly use a successor, and bypass the faulty port.
    wait_until(PATIENCE, "a lost ping", || Ok(!pings(lab)?))?;
    let arguments = ["-i", "eth0", "-n", "-l", "--immediate-mode", "icmp or (rarp and greater 70)"];
    let tcpdump = lab.spawn("s2", "tcpdump", Path::new("tcpdump"), &arguments)?;
    is_reported(cli, reason, vlan)?;
    cli.must_fail("vnic move near/eth0 --to d3", vlan)?;
    for vnic in ["near/eth0", "far/eth0"] {
        cli.wait_until(&format!("vnic show {vnic}"), PATIENCE, |shown| !shown["home"].to_string().contains("d3"))?;
    }
    ensure!(cli.vnic("near", "eth1")?.home() == "d3", "an unaffected vNIC moved");
    let receipts = cli.run("failover list")?;
    ensure!(receipts.contains("uplink lost: d3 to prod"), "no receipt has the cause: {receipts}");
    let captured = || std::fs::read_to_string(tcpdump.log());
    wait_until(PATIENCE, "a ping through another director", || Ok(pings(lab)? && captured()?.contains("ICMP")))?;
    ensure!(!captured()?.contains("Reverse"), "a vNIC received probes: {}", captured()?);
    Ok(())
}

/// Waits until this is the only problem with VLANs.
fn is_reported(cli: &Cli, reason: &str, words: &str) -> Result<()> {
    let is_listed = |list: &Value| {
        let problems = list["problems"].as_array().into_iter().flatten().map(Value::to_string);
        let problems: Vec<String> = problems.filter(|problem| problem.contains("REASON_VLAN")).collect();
        matches!(&problems[..], [problem] if problem.contains(reason) && problem.contains(words))
    };
    cli.wait_until("problem list", PATIENCE, is_listed).map(drop)
}
