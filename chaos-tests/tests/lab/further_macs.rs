//! A machine behind a vNIC, with a MAC of its own: it is refused until that is allowed, and then follows the vNIC to
//! other directors without sending anything.

use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::layout::LAN_HOST_NAME;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Lab, Layout};

use crate::harness::with_cards;

const DONE_WITHIN: Duration = Duration::from_secs(5);
const ANNOUNCEMENTS: Duration = Duration::from_millis(2500);
const MAC: &str = "52:54:00:00:00:07";
const ADDRESS: &str = "10.70.0.9";

#[test]
fn in_the_kernel() -> Result<()> {
    with_cards(Layout::with_servers(1), &["s1"], |lab, _| lab.wait_for_kernel("web-1").and_then(|()| follow(lab)))
}

#[test]
fn in_user_space() -> Result<()> {
    with_cards(Layout::with_servers(1).in_user_space().short_timeouts(), &["s1"], |lab, _| follow(lab))
}

fn follow(lab: &mut Lab) -> Result<()> {
    let cli = lab.any_cli()?;
    let host_mac = lab.mac_of(LAN_HOST_NAME, "lan0")?;
    // Both know each other for good, so that nothing but a ping makes the guest send.
    lab.namespace("s1")?.script(&format!(
        "ip link add guest link eth0 address {MAC} type macvlan
         sysctl -qw net.ipv6.conf.guest.disable_ipv6=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.guest.rp_filter=0
         ip address add {ADDRESS}/32 dev guest; ip link set guest up
         ip route add default dev guest table 77; ip rule add from {ADDRESS} table 77
         ip neighbour add 10.70.0.1 lladdr {host_mac} dev guest"
    ))?;
    lab.namespace(LAN_HOST_NAME)?.script(&format!("ip neighbour add {ADDRESS} lladdr {MAC} dev lan0"))?;
    let pings =
        |lab: &Lab, from, line: &str| Ok(lab.namespace(from)?.script(&format!("ping -c 1 -W 1 {line}")).is_ok());
    let reaches_out = |lab: &Lab| pings(lab, "s1", &format!("-I {ADDRESS} 10.70.0.1"));
    let is_reached = |lab: &Lab| wait_until(DONE_WITHIN, "the guest's answer", || pings(lab, LAN_HOST_NAME, ADDRESS));
    ensure!(!reaches_out(lab)?, "a MAC passes that is not allowed");

    cli.must_fail("vnic update web-1/eth0 --allow-mac ff:ff:ff:ff:ff:ff", "multicast")?;
    cli.run("vnic update web-1/eth0 --allow-mac 5254.0000.0007 --allow-mac 00-00-5E-00-01-01")?;
    cli.run("vnic update web-1/eth0 --mtu 1400")?;
    ensure!(cli.run("vnic show web-1/eth0")?.contains(&format!("00:00:5e:00:01:01, {MAC}")), "they are not shown");
    wait_until(DONE_WITHIN, "the host's answer", || reaches_out(lab))?;

    let home = lab.layout.another_director(cli.vnic("web-1", "eth0")?.home())?;
    cli.run(&format!("vnic move web-1/eth0 --to {home}"))?;
    is_reached(lab)?;
    // A stopped director's kernel floods on, also what the server announces at the next one.
    lab.pause(&home)?;
    let cli = lab.cli(&lab.layout.another_director(&home)?)?;
    wait_until(DONE_WITHIN, "another home", || Ok(cli.vnic("web-1", "eth0").is_ok_and(|it| it.home() != home)))?;
    lab.resume(&home)?;
    std::thread::sleep(ANNOUNCEMENTS);
    cli.run_past_refusal(&format!("vnic move web-1/eth0 --to {home}"), &home, DONE_WITHIN)?;
    is_reached(lab)?;
    lab.power_cut(&home)?;
    is_reached(lab)?;

    cli.run("vnic update web-1/eth0 --allow-macs none")?;
    wait_until(DONE_WITHIN, "a refusal", || Ok(!reaches_out(lab)?))?;
    cli.run("vnic update web-1/eth0 --allow-macs any")?;
    wait_until(DONE_WITHIN, "the host's answer", || reaches_out(lab))
}
