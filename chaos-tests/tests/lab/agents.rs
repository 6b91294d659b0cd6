//! A server's devices match the cluster's state, whatever happens to its agent.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::layout::LAN_HOST;
use twinrail_lab::scenario::{flowed_on, wait_until};
use twinrail_lab::{Lab, Layout};

use crate::harness::{with_cards, with_traffic};
use crate::steps::card_is_back;

const DONE_WITHIN: Duration = Duration::from_secs(5);

#[test]
fn a_restarted_agent_makes_the_same_devices_again() -> Result<()> {
    with_cards(Layout::one_director(1).short_timeouts(), &["s1"], |lab, cards| {
        for power in [false, true] {
            if power {
                lab.power_cut("s1")?;
                lab.power_on("s1")?;
            } else {
                lab.kill("s1")?;
                lab.start("s1")?;
            }
            cards.iter().try_for_each(|card| card_is_back(lab, card))?;
        }
        Ok(())
    })
}

/// It cannot write what it follows: its adapters move all the same, and it is told.
#[test]
fn an_agent_whose_disk_fails_goes_on() -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], |scenario| {
        let state_dir = scenario.lab.run_dir().join("s1");
        let away = state_dir.with_extension("away");
        std::fs::rename(&state_dir, &away)?;
        let home = scenario.first_home()?;
        flowed_on("the loss of a home", &scenario.lose_director(&home)?)?;
        let told = |server: &Value| server["problems"].to_string().contains("`state_dir`");
        let cli = scenario.lab.any_cli()?;
        cli.wait_until("server show s1", DONE_WITHIN, told)?;
        std::fs::rename(&away, &state_dir)?;
        cli.wait_until("server show s1", DONE_WITHIN, |server| !told(server)).map(drop)
    })
}

#[test]
fn devices_follow_the_profile() -> Result<()> {
    with_cards(Layout::one_director(1), &["s1"], |lab, _| {
        let cli = lab.any_cli()?;
        cli.run("vnic create web-1/eth2 --lan prod --mac-pool macs --mtu 1400")?;
        lab.wait_for_device("s1", "eth2")?;
        let link = lab.namespace("s1")?.script("ip link show dev eth2")?;
        ensure!(link.contains("mtu 1400"), "the MTU of the vNIC is not the device's: {link}");
        cli.run("vnic delete web-1/eth2")?;
        gone(lab, "s1", "eth2")?;
        cli.run("profile undeploy web-1")?;
        gone(lab, "s1", "eth0")?;
        gone(lab, "s1", "eth1")
    })
}

#[test]
fn an_agent_goes_on_while_directors_come_and_go() -> Result<()> {
    with_cards(Layout::with_servers(1).short_timeouts(), &["s1"], |lab, cards| {
        for director in lab.layout.director_names() {
            lab.power_cut(&director)?;
            ping(lab, &cards[0].address.to_string()).with_context(|| format!("without {director}"))?;
            lab.return_director(&director)?;
        }
        Ok(())
    })
}

fn gone(lab: &Lab, server: &str, device: &str) -> Result<()> {
    let what = format!("{device} goes away on {server}");
    wait_until(DONE_WITHIN, &what, || Ok(lab.mac_of(server, device).is_err()))
}

/// One answer. The kernel asks for a neighbour's MAC, which may get lost with the home, three times, and ping ends when it gives up.
fn ping(lab: &Lab, source: &str) -> Result<()> {
    let (host, server) = (LAN_HOST.to_string(), lab.namespace("s1")?);
    let arguments = ["-c", "1", "-W", "1", "-I", source, &host];
    wait_until(DONE_WITHIN, "an answer", || Ok(server.output("ping", &arguments).is_ok()))
}
