//! A profile's addresses do not disturb the LAN or the server's own network.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::layout::{LAN_HOST, LAN_HOST_NAME, LAN_HOST_V6};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Cli, Lab, Layout};

use super::harness::for_sites_in;

const WITHIN: Duration = Duration::from_secs(15);
const ADDRESS: &str = "10.70.0.10";

#[test]
fn addresses_leave_the_lan_and_the_server_alone() -> Result<()> {
    for_sites_in(Layout::one_director(2), |lab, cli, _| {
        add_management_port(lab, "s1", "10.70.0.41/24")?;
        add_management_port(lab, "s2", "10.70.0.42/23")?;
        the_address_of_a_live_host_is_refused(lab, cli)?;
        only_the_vnic_answers(lab, cli, "s1")?;
        cli.run("profile move shop --server s2")?;
        only_the_vnic_answers(lab, cli, "s2")?;
        cli.run(&format!("vnic update shop/www --route 192.0.2.0/24@{LAN_HOST} --wait"))?;
        only_the_vnic_answers(lab, cli, "s2")?;
        another_vnic_cannot_claim_the_address(lab, cli)?;
        a_copy_stays_off_the_server_of_the_original(cli)?;
        a_server_that_disables_ipv6_can_take_the_profile(lab, cli)?;
        a_move_does_not_probe(lab, cli)
    })
}

fn a_copy_stays_off_the_server_of_the_original(cli: &Cli) -> Result<()> {
    cli.run(&format!("profile create copy --vnic test,lan=prod,mac-pool=macs,vlan=99,address={ADDRESS}/24"))?;
    cli.must_fail("profile deploy copy --server s2", "copy/test is in 10.70.0.0/24 on VLAN 99 of LAN prod")?;
    Ok(())
}

fn a_server_that_disables_ipv6_can_take_the_profile(lab: &Lab, cli: &Cli) -> Result<()> {
    lab.script("s1", "cd /proc/sys/net/ipv6/conf; echo 1 | tee all/disable_ipv6 default/disable_ipv6")?;
    cli.run(&format!("vnic update shop/www --address {ADDRESS}/24 --address fd99::10/64 --wait"))?;
    cli.run("profile move shop --server s1")?;
    lab.script("s1", "ping -c 1 -W 2 fd99::10").context("a check on the server would not reach the address")?;
    cli.run("profile move shop --server s2").map(drop)
}

fn another_vnic_cannot_claim_the_address(lab: &Lab, cli: &Cli) -> Result<()> {
    cli.run("profile create squatter --vnic squat,lan=prod,mac-pool=macs")?;
    cli.run("profile deploy squatter --server s1")?;
    lab.script("s1", &format!("ip address add {ADDRESS}/32 dev squat; ip route add {LAN_HOST} dev squat"))?;
    let conflict = format!("squatter/squat claims {ADDRESS}, which belongs to shop/www");
    wait_until(WITHIN, "the conflict to be listed", || {
        let answered = lab.script("s1", &format!("ping -c 1 -W 0.3 -I {ADDRESS} {LAN_HOST}"));
        ensure!(answered.is_err(), "the LAN has learnt the wrong MAC");
        Ok(cli.run("problem list")?.contains(&conflict))
    })?;
    cli.run("profile undeploy squatter").map(drop)
}

/// A port in the LAN, with Linux's default ARP settings and the metric of a DHCP client.
fn add_management_port(lab: &Lab, server: &str, address: &str) -> Result<()> {
    let namespace = lab.namespace(server)?;
    lab.fabric
        .ip(&format!("link add {server}-mgmt master lan up type veth peer name mgmt netns {}\n", namespace.name()))?;
    let defaults = "cd /proc/sys/net/ipv4/conf/all; echo 0 | tee arp_ignore arp_announce";
    namespace
        .script(&format!("{defaults}; ip address add {address} dev mgmt metric 100; ip link set mgmt up"))
        .map(drop)
}

fn the_address_of_a_live_host_is_refused(lab: &Lab, cli: &Cli) -> Result<()> {
    cli.run(&format!("profile create shop --vnic www,lan=prod,mac-pool=macs,address={LAN_HOST}/24"))?;
    let mac = lab.script(LAN_HOST_NAME, "cat /sys/class/net/lan0/address")?;
    cli.must_fail(
        "profile deploy shop --server s1",
        &format!("{LAN_HOST} is in use by the host with MAC {}", mac.trim()),
    )?;
    ensure!(!lab.script("s1", "ip address")?.contains(&format!("{LAN_HOST}/")), "the address was configured");

    cli.run(&format!("vnic update shop/www --address {ADDRESS}/24 --address {LAN_HOST_V6}/64"))?;
    wait_until(WITHIN, "the free address", || Ok(lab.script("s1", "ip address")?.contains(ADDRESS)))?;
    let refusal = format!("{LAN_HOST_V6} is in use");
    cli.wait_until("profile show shop", WITHIN, |it| it["application"].to_string().contains(&refusal))?;
    ensure!(!lab.script("s1", "ip address")?.contains(&format!("{LAN_HOST_V6}/")), "the address was configured");
    for server in ["s2", "s1"] {
        cli.must_fail(&format!("profile move shop --server {server}"), &refusal)?;
        let shown = cli.json("profile show shop")?;
        ensure!(shown["binding"]["server"] == format!("servers/{server}"), "the profile returned: {shown}");
    }
    cli.run(&format!("vnic update shop/www --address {ADDRESS}/24"))?;
    cli.wait_until("profile show shop", WITHIN, |it| it["application"]["state"] == "APPLICATION_STATE_RUNNING")
        .map(drop)
}

fn only_the_vnic_answers(lab: &Lab, cli: &Cli, server: &str) -> Result<()> {
    let shown = cli.json("vnic show shop/www")?;
    let mac = shown["mac"].as_str().context("the vNIC has no MAC")?;
    let answers = lab.script(LAN_HOST_NAME, &format!("busybox arping -b -c 2 -w 3 -I lan0 {ADDRESS} | grep reply"))?;
    ensure!(answers.lines().all(|line| line.contains(mac)), "not only {mac} answered:\n{answers}");
    let own = lab.script(server, &format!("ip route get {LAN_HOST}"))?;
    ensure!(own.contains("dev mgmt"), "the server's own route was displaced: {own}");
    let reply = lab.script(server, &format!("ip route get {LAN_HOST} from {ADDRESS}"))?;
    ensure!(reply.contains("dev www"), "replies do not leave through the vNIC: {reply}");
    Ok(())
}

/// A probe would find this second owner.
fn a_move_does_not_probe(lab: &Lab, cli: &Cli) -> Result<()> {
    lab.script(LAN_HOST_NAME, &format!("ip address add {ADDRESS}/32 dev lan0"))?;
    cli.run("profile move shop --server s1").map(drop)
}
