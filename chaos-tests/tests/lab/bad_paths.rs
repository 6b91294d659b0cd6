//! Traffic avoids paths that are up but work badly, and a problem names the culprit. The nemesis generates more such
//! faults, and judges the times.

use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_chaos_tests::path_fault::{PathFault, impair};
use twinrail_harness::damage::{Manner, Traffic};
use twinrail_lab::Segment::{self, Lan, San};
use twinrail_lab::array::Array;
use twinrail_lab::card::Card;
use twinrail_lab::layout::LAN_HOST;
use twinrail_lab::scenario::{Scenario, wait_until};
use twinrail_lab::setting::lease;
use twinrail_lab::storage::{PROFILE, TARGET, VHBA, add_array};
use twinrail_lab::{Cli, Lab, Layout};
use twinrail_proto::domain::DirectorRole::Active;
use twinrail_proto::domain::Rail;

use crate::harness::in_lab;

const WITHIN: Duration = Duration::from_secs(20);
const RAIL_A: Segment = Segment::Rail(Rail::A);

#[test]
fn frames_and_disks_avoid_lossy_cables() -> Result<()> {
    with_adapters(Layout::with_servers(1), |lab, cli, cards, _| {
        impair(lab, &PathFault::at("s1", &[RAIL_A], Traffic::All, Manner::Lose(20)))?;
        is_listed(cli, "rail A loses or delays packets at server s1")?;
        cli.wait_until("server show s1", WITHIN, |server| server["state"] == "SERVER_STATE_DEGRADED")?;
        disk_uses_rail_b(cli)?;
        lose_nothing(lab, cards)?;

        let home = cli.vhba(VHBA)?.home().to_owned();
        cli.run(&format!("vnic move {} --to {home}", cards[0].short_name()))?;
        impair(lab, &PathFault::at(&home, &[Lan, San], Traffic::All, Manner::Lose(20)))?;
        is_listed(cli, &format!("the uplink of director {home} to LAN prod loses packets"))?;
        is_listed(cli, &format!("the uplink of director {home} to SAN disks loses packets"))?;
        cli.wait_for_vhba(VHBA, WITHIN, |vhba| vhba.is_admitted() && vhba.home() != home)?;
        lose_nothing(lab, cards)
    })
}

#[test]
fn blocked_ports_and_access_lists_are_found_and_avoided() -> Result<()> {
    with_adapters(Layout::with_servers(1), |lab, cli, _, array| {
        impair(lab, &PathFault::at("s1", &[RAIL_A], Traffic::Tcp, Manner::Drop))?;
        is_listed(cli, "at server s1: TCP port 7402 on rail A, TCP port 7404 on rail A")?;
        disk_uses_rail_b(cli)?;

        cli.run(&format!("vhba move {VHBA} --to d1"))?;
        array.admit_only(TARGET, &[address(lab, "d1", San)?, address(lab, "d3", San)?].map(without_prefix))?;
        impair(lab, &PathFault::at("d1", &Segment::RAILS, Traffic::Port(7404), Manner::Reject))?;
        // Unless discovery has already found the refusal, the disk gets stuck there.
        _ = cli.run(&format!("vhba move {VHBA} --to d2"));
        is_listed(cli, "shows its target to other directors, but not to d2")?;
        is_listed(cli, "TCP port 7404 on rail B")?;
        cli.wait_for_vhba(VHBA, WITHIN, |vhba| vhba.is_admitted() && vhba.home() == "d3").map(drop)
    })
}

#[test]
fn a_pair_keeps_its_vnics_through_a_lan_outage_and_a_restart_without_a_quorum() -> Result<()> {
    with_adapters(Layout::of(&[("d1", Active), ("d2", Active)], 1), |lab, cli, cards, _| {
        cli.run("cluster update --quorum-grace 1h")?;
        lab.wait_for_grace(2)?;
        ["d1", "d2"].into_iter().try_for_each(|director| lab.cut_cable(director, Lan).map(drop))?;
        is_listed(cli, "no director can reach LAN prod")?;
        let home = cli.vnics()?[0].home().to_owned();
        let other = lab.layout.another_director(&home)?;
        lab.power_cut(&home)?;
        lab.restore_cable(&other, Lan)?;
        lose_nothing(lab, cards)?;

        // The home starts without a quorum, and without the address of one rail.
        let on_rail_a = address(lab, &home, RAIL_A)?;
        lab.script(&home, &format!("ip address del {on_rail_a} dev railA"))?;
        lab.partition(&["d1"], &["d2"])?;
        lab.power_on(&home)?;
        lab.cli(&home)?.wait_until("cluster paths", WITHIN, |list| list.to_string().contains(r#""up":true"#))?;
        std::thread::sleep(lease());
        lose_nothing(lab, cards)?;

        lab.script(&home, &format!("ip address add {on_rail_a} dev railA"))?;
        lab.heal()?;
        lab.cut_rail(Rail::B)?;
        lab.wait_for_grace(2)?;
        lose_nothing(lab, cards)
    })
}

#[test]
fn without_a_quorum_adapters_leave_a_home_whose_uplinks_fail() -> Result<()> {
    with_adapters(Layout::of(&[("d1", Active), ("d2", Active)], 1).in_user_space(), |lab, cli, cards, _| {
        cli.run_all([format!("vhba move {VHBA} --to d1"), "cluster update --quorum-grace 1h".to_owned()])?;
        ensure!(cli.vnics()?.iter().any(|vnic| vnic.home() == "d1"), "d1 serves no vNIC");
        lab.wait_for_grace(2)?;
        lab.partition(&["d1"], &["d2"])?;
        [Lan, San].into_iter().try_for_each(|segment| lab.cut_cable("d1", segment).map(drop))?;
        lose_nothing(lab, cards)?;
        let cli = lab.cli("d2")?.stale();
        cli.wait_for_vhba(VHBA, WITHIN, |vhba| vhba.is_admitted() && vhba.director_in_use() == "d2").map(drop)
    })
}

/// s1 has two vNICs and a vHBA.
fn with_adapters(layout: Layout, test: impl FnOnce(&mut Lab, &Cli, &[Card], &mut Array) -> Result<()>) -> Result<()> {
    in_lab(Layout { san: true, ..layout.short_timeouts() }, |lab| {
        let cards = Scenario::deploy_in(lab, &["s1"])?;
        let cli = lab.any_cli()?;
        let mut array = add_array(lab, &cli, None, &[(1, 16)])?;
        cli.run(&format!("profile deploy {PROFILE} --server s1"))?;
        lab.export(&cli, 1)?;
        test(lab, &cli, &cards, &mut array)
    })
}

fn is_listed(cli: &Cli, text: &str) -> Result<()> {
    cli.wait_until("problem list", WITHIN, |list| list.to_string().contains(text)).map(drop)
}

fn disk_uses_rail_b(cli: &Cli) -> Result<()> {
    cli.wait_until(&format!("vhba show {VHBA}"), WITHIN, |vhba| vhba["path"]["rail"] == "B").map(drop)
}

/// Waits until each vNIC has passed a series of pings that a lossy path would practically never pass.
fn lose_nothing(lab: &Lab, cards: &[Card]) -> Result<()> {
    for card in cards {
        let ping = format!("ping -q -c 80 -i 0.005 -W 1 -I {} {LAN_HOST} | grep ' 0% packet loss'", card.address);
        wait_until(WITHIN, &format!("{} to lose nothing", card.short_name()), || Ok(lab.script("s1", &ping).is_ok()))?;
    }
    Ok(())
}

/// With its prefix length.
fn address(lab: &Lab, machine: &str, segment: Segment) -> Result<String> {
    let script = format!("ip -brief address show dev {} scope global | awk '{{ print $3 }}'", segment.device());
    Ok(lab.script(machine, &script)?.trim().to_owned())
}

fn without_prefix(address: String) -> String {
    address.split('/').take(1).collect()
}
