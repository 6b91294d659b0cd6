//! Where the kernel carries, traffic outlives the agent, and a server leaves a dead home before the cluster knows. Where
//! one end cannot, user space carries, and the reason is shown.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use twinrail_lab::layout::LAN_HOST_NAME;
use twinrail_lab::measure::clock;
use twinrail_lab::scenario::{AFTERMATH, Scenario, flowed_on, wait_until};
use twinrail_lab::traffic::ping;
use twinrail_lab::{Lab, Layout, remnants};

use crate::harness::{in_lab, with_cards, with_traffic};

const DONE_WITHIN: Duration = Duration::from_secs(5);

#[test]
fn no_frame_is_lost_while_the_agent_is_killed_stopped_and_started() -> Result<()> {
    let _place = remnants::place()?;
    restart_agent(4)
}

#[test]
#[ignore = "the same, more often: `make test-long` runs it"]
fn no_frame_is_lost_in_twenty_restarts_of_the_agent() -> Result<()> {
    let _turn = remnants::turn()?;
    restart_agent(20)
}

fn restart_agent(times: usize) -> Result<()> {
    Scenario::watched(Layout::with_servers(1).calm(), &["s1"])?.check(|scenario| {
        let devices =
            |lab: &Lab| lab.namespace("s1")?.script("ip -o -4 address; ip route; cat /sys/class/net/eth?/ifindex");
        scenario.lab.wait_for_kernel("web-1")?;
        let (before, at) = (devices(&scenario.lab)?, clock::now());
        (0..times).try_for_each(|time| scenario.lab.restart_agent("s1", "web-1", time % 2 == 0))?;
        let windows = scenario.windows(at)?;
        ensure!(windows.iter().all(|it| it.lost == 0), "probes were lost: {windows:?}");
        ensure!(devices(&scenario.lab)? == before, "devices, addresses or routes were {before}");
        scenario.check_traffic()?;
        scenario.finish_unbroken().map(drop)
    })
}

/// A second director is cut off, so no commit is possible. The last one forwards on the rest of its lease of 8 s.
#[test]
fn a_server_switches_ahead_of_the_commit() -> Result<()> {
    switch_ahead(Layout::with_servers(1), |lab| lab.wait_for_kernel("web-1"))
}

/// `make test-guest` also runs it on RDMA rails.
#[test]
fn user_space_switches_ahead_of_the_commit() -> Result<()> {
    switch_ahead(Layout::with_servers(1).in_user_space(), |_| Ok(()))
}

fn switch_ahead(layout: Layout, wait_for_datapath: fn(&Lab) -> Result<()>) -> Result<()> {
    with_traffic(layout, &["s1"], |scenario| {
        wait_for_datapath(&scenario.lab)?;
        let home = scenario.first_home()?;
        let second = scenario.lab.layout.another_director(&home)?;
        // A power cut also waits for the process to exit, which can outlast the lease on an emulated machine.
        scenario.lab.cut_off(&second)?;
        let at = scenario.lab.cut_off(&home)?;
        scenario.wait_for_answers()?;
        std::thread::sleep(AFTERMATH);
        let windows = scenario.windows(at)?;
        ensure!(scenario.lab.log("s1")?.contains("switched ahead of the commit"), "the agent does not log the switch");
        flowed_on(&format!("{home} and {second} lost"), &windows)?;
        scenario.lab.check_flights().map(drop)
    })
}

#[test]
fn the_kernel_forwards_and_fails_over_on_ipoib() -> Result<()> {
    with_traffic(Layout::with_servers(1).ipoib(), &["s1"], |scenario| {
        let link = scenario.lab.namespace("s1")?.script("ip link show railA")?;
        ensure!(link.contains("link/infiniband") && link.contains("mtu 2044"), "{link}");
        scenario.lab.wait_for_kernel("web-1")?;
        let home = scenario.first_home()?;
        scenario.lose_director(&home)?;
        scenario.lab.wait_for_kernel("web-1")?;
        scenario.finish_unbroken()?;
        scenario.lab.check_flights().map(drop)
    })
}

#[test]
fn a_profile_leaves_a_dead_agent_whose_kernel_still_sends() -> Result<()> {
    with_cards(Layout::with_servers(2).short_timeouts(), &["s1"], |lab, cards| {
        lab.wait_for_kernel("web-1")?;
        lab.kill("s1")?;
        ping(lab, &cards[0])?;
        lab.any_cli()?.run("profile move web-1 --server s2")?;
        lab.wait_for_device("s2", "eth0")?;
        let address = cards[0].address.to_string();
        let former =
            lab.namespace("s1")?.output("ping", &["-c", "3", "-i", "0.2", "-W", "1", "-I", &address, "10.70.0.1"]);
        ensure!(former.is_err(), "the former server still reaches the LAN");
        lab.dhcp("s2", "eth0")?;
        lab.start("s1")?;
        wait_until(DONE_WITHIN, "the next agent removes the device", || Ok(lab.mac_of("s1", "eth0").is_err()))?;
        lab.check_flights().map(drop)
    })
}

#[test]
fn a_drain_names_the_vnics_of_a_dead_agent_and_goes_on_carrying_them() -> Result<()> {
    with_cards(Layout::with_servers(1), &["s1"], |lab, cards| {
        lab.wait_for_kernel("web-1")?;
        let cli = lab.any_cli()?;
        let home = cli.vnic("web-1", "eth0")?.home().to_owned();
        lab.kill("s1")?;
        cli.wait_until("vnic show web-1/eth0", DONE_WITHIN, |it| it["device"]["state"] == "DEVICE_STATE_PENDING")?;
        cli.run(&format!("vnic move web-1/eth0 --to {}", lab.layout.another_director(&home)?))?;
        let said = cli.remarks(&format!("director drain {home}"))?;
        ensure!(said.contains("no agent is connected for web-1/eth0"), "{said}");
        // Longer than a home waits for a server's word.
        std::thread::sleep(Duration::from_millis(300));
        let address = cards[0].address.to_string();
        lab.namespace(LAN_HOST_NAME)?.output("ping", &["-c", "1", "-W", "5", &address]).map(drop)
    })
}

#[test]
fn leave_removes_what_a_stopped_agent_has_left() -> Result<()> {
    with_cards(Layout::one_director(1).short_timeouts(), &["s1"], |lab, _| {
        let cli = lab.cli("s1")?;
        cli.must_fail("server leave", "an agent is running on this machine; stop it first")?;
        lab.stop("s1")?;
        lab.mac_of("s1", "eth0")?;
        ensure!(cli.run("server leave")?.contains("2 vNICs were removed"), "it does not say what it removed");
        let left = lab.namespace("s1")?.script("ls /sys/class/net")?;
        ensure!(!left.contains("twr_") && !left.contains("eth"), "devices are left: {left}");
        ensure!(cli.json("server leave")?["removedVnics"] == 0, "it removes something again");
        Ok(())
    })
}

#[test]
fn machines_that_carry_in_user_space_mix_with_others_and_say_why() -> Result<()> {
    let user = |file: &mut toml::Table| _ = file.insert("carrier".into(), "user".into());
    in_lab(Layout::with_servers(2).short_timeouts(), |lab| {
        let cards = Scenario::deploy_in(lab, &["s1", "s2"])?;
        for machine in ["d3", "s2"] {
            lab.stop(machine)?;
            lab.start_with(machine, user)?;
        }
        let cli = lab.cli("d1")?;
        let carrier = |vnic: &str, words: &str| {
            wait_until(DONE_WITHIN, words, || Ok(cli.run(&format!("vnic show {vnic}"))?.contains(words)))
        };
        carrier("web-2/eth0", "user space (on its server: `carrier` is \"user\")")?;
        let cards = [&cards[..2], &lab.address_cards("web-2", "s2")?].concat();
        let is_user_space = |it: &Value| it["directors"][2]["carrier"]["kind"] == "CARRIER_KIND_USER_SPACE";
        cli.wait_until("cluster show", DONE_WITHIN, is_user_space)?;
        ensure!(cli.run("cluster show")?.contains("d1, d2: kernel"), "`cluster show` does not name the carriers");
        for (home, words) in [("d3", "user space (director d3 uses the user-space datapath)"), ("d1", "kernel")] {
            for vnic in ["web-1/eth0", "web-2/eth0"] {
                if cli.vnic(&vnic[..5], "eth0")?.home() != home {
                    cli.run_past_refusal(&format!("vnic move {vnic} --to {home}"), "d3", DONE_WITHIN)?;
                }
            }
            carrier("web-1/eth0", words)?;
            cards.iter().try_for_each(|card| ping(lab, card))?;
            let neighbour = ["-c", "1", "-W", "1", "-I", &cards[0].address.to_string(), &cards[2].address.to_string()];
            wait_until(DONE_WITHIN, "an answer", || Ok(lab.namespace("s1")?.output("ping", &neighbour).is_ok()))?;
        }
        lab.check_flights().map(drop)
    })
}
