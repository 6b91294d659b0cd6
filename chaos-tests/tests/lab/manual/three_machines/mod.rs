//! The guide for three machines, with Debian's packages and a real systemd. Each machine then fails in turn, under load.

mod clients;
mod power;

use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::array::Array;
use twinrail_lab::memory_limit::MemoryLimit;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::storage::TARGET;
use twinrail_lab::{Lab, Layout, Segment, shell};
use twinrail_proto::domain::DirectorRole::Active;

use self::clients::{Client, watch_instances};
use super::container::{Container, Containers, boot_all, run_blocks};
use super::{SOURCE, read_page};
use crate::harness::in_lab;

const MACHINES: [&str; 3] = ["m1", "m2", "m3"];
const ANSWERS_AFTER_POWER_CUT: Duration = Duration::from_secs(20);
const RECOVERS_WITHIN: Duration = Duration::from_secs(90);
const LUN_BYTES: u64 = 768 << 20;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    OneRail,
    PowerCut,
    Reboot,
    BothRails,
}

#[test]
#[ignore = "it boots three containers, and needs a release build for the default timeouts: `make test-long` runs it"]
fn the_guide_leads_to_databases_that_survive_the_loss_of_each_machine() -> Result<()> {
    with_guide(|lab, machines, page| {
        machines["m1"].run(include_str!("refusals.sh"))?;
        run_blocks(lab, machines, page)?;
        machines["m2"].run(include_str!("upkeep.sh"))?;
        let problems = machines["m1"].run("twinrail problem list")?;
        ensure!(!problems.contains("LAN_PORT_HAS_ADDRESS") && !problems.contains("RAIL_MISROUTED"), "{problems}");
        let mut clients = [Client::start(lab, &machines["m1"], 1)?, Client::start(lab, &machines["m2"], 2)?];
        watch_instances(|| {
            fill_with_dirty_pages(lab, &machines["m1"], &mut clients)?;
            for fault in [Fault::OneRail, Fault::PowerCut, Fault::Reboot, Fault::BothRails] {
                for victim in MACHINES {
                    let result = fail(lab, machines, &mut clients, victim, fault);
                    result.with_context(|| format!("{fault:?} of {victim}"))?;
                }
            }
            Ok(())
        })?;
        clients.into_iter().try_for_each(|client| client.finish(lab))
    })
}

/// Boots the machines, with the packages and the array that the guide needs.
fn with_guide(test: impl FnOnce(&Lab, &mut Containers, &str) -> Result<()>) -> Result<()> {
    let page = read_page("how-to/three-machines.md")?;
    in_lab(Layout { san: true, ..Layout::of(&MACHINES.map(|name| (name, Active)), 0) }, |lab| {
        let mut build = Command::new(format!("{SOURCE}/node/debian/build"));
        build.arg(lab.programs.twinrail()?).arg(lab.run_dir().join("share"));
        shell::run(build.env("DPKG_DEB_COMPRESSOR_TYPE", "none"))?;
        let mut array = Array::start(lab, None)?;
        array.add_target(TARGET, &[(1, LUN_BYTES), (2, LUN_BYTES), (3, 64 << 20)])?;
        super::admit_initiators_of(&page, &mut array)?;
        MACHINES.iter().try_for_each(|name| lab.reset_network(name))?;
        test(lab, &mut boot_all(lab, Lab::reset_network)?, &page)
    })
}

/// Database N runs on machine N.
fn fail(lab: &Lab, machines: &mut Containers, clients: &mut [Client], victim: &str, fault: Fault) -> Result<()> {
    let (number, other) = (&victim[1..], if victim == "m3" { "m1" } else { "m3" });
    wait_for_cover(&machines[other])?;
    machines[other].run("twinrail cluster rebalance")?;
    let answer = json(&machines[other], &format!("cluster what-if --server s{number}"))?;
    let moving = clients.iter().position(|client| client.number.to_string() == number);
    let moving = moving.filter(|_| fault != Fault::OneRail);
    let (machine, began) = (machines.get_mut(victim).context("no such machine")?, Instant::now());
    match fault {
        Fault::OneRail => lab.cut_cable(victim, Segment::RAILS[0]).map(drop)?,
        Fault::PowerCut => machine.cut_power(lab)?,
        Fault::Reboot => machine.reboot(lab)?,
        Fault::BothRails => Segment::RAILS.iter().try_for_each(|rail| lab.cut_cable(victim, *rail).map(drop))?,
    }
    clients.iter().try_for_each(|client| client.wait_for_commits(RECOVERS_WITHIN))?;
    let time = began.elapsed();
    println!("{fault:?} of {victim}: both databases commit after {time:.1?}");
    ensure!(fault != Fault::PowerCut || time < ANSWERS_AFTER_POWER_CUT, "the takeover took {time:?}");
    if let Some(index) = moving {
        let profile = json(&machines[other], &format!("profile show db{number}"))?;
        ensure!(
            profile["binding"]["server"] == answer["profiles"][index]["target"],
            "predicted {answer}, got {profile}"
        );
    }
    match fault {
        Fault::PowerCut => machines.get_mut(victim).context("no such machine")?.power_on(lab)?,
        Fault::Reboot => {}
        Fault::OneRail | Fault::BothRails => {
            Segment::RAILS.iter().try_for_each(|rail| lab.restore_cable(victim, *rail))?
        }
    }
    wait_for_cover(&machines[other])?;
    machines[other].run(&format!("twinrail server refill s{number} --timeout 60s"))?;
    for (index, client) in clients.iter_mut().enumerate() {
        client.wait_for_commits(RECOVERS_WITHIN)?;
        if moving == Some(index) { client.restart_pgbench(lab) } else { client.check_pgbench() }?;
    }
    Ok(())
}

/// The writer's pages can reach the array only through the director on its own machine.
fn fill_with_dirty_pages(lab: &Lab, m1: &Container, clients: &mut [Client]) -> Result<()> {
    let lapses = || {
        m1.run("twinrail support-bundle lapses.tar.gz >&2; tar -xOf lapses.tar.gz --wildcards '*/metrics.txt' | grep ^twinrail_lease_lapses; rm lapses.tar.gz")
    };
    let is_at_d1 = || Ok::<_, anyhow::Error>(json(m1, "vhba show db1/hba0")?["home"]["director"] == "directors/d1");
    if !is_at_d1()? {
        m1.run("twinrail vhba move db1/hba0 --to d1 --wait")?;
    }
    let (before, limit, began) = (lapses()?, MemoryLimit::new(lab, 64)?, Instant::now());
    let write = "for pass in 1 2 3; do dd if=/dev/zero of=fill bs=1M count=400 conv=fsync; done; rm fill";
    let enter = format!("timeout 120 nsenter --mount --root --target {}", m1.init()?);
    let script = format!("{}; {enter} sh -ec 'cd /mnt/twinrail/db1/data; {write}'", limit.join_command());
    shell::run(Command::new("sh").args(["-ec", &script]))?;
    println!("wrote 1,200 MiB through 64 MiB of memory in {:.1?}", began.elapsed());
    ensure!(lapses()? == before && is_at_d1()?, "d1 lost its lease or the disk");
    clients.iter_mut().try_for_each(Client::check_pgbench)
}

fn wait_for_cover(machine: &Container) -> Result<()> {
    wait_until(RECOVERS_WITHIN, "all machines to be back", || {
        let cluster = json(machine, "cluster show").unwrap_or_default();
        let coverage = &cluster["spareCoverage"];
        let is_quiet = cluster["unhealthyServers"].is_null();
        Ok(is_quiet
            && cluster["lossesTolerated"] == 1
            && coverage["sharedSpares"] == 3
            && coverage["serverLossesCovered"] == 1)
    })
}

fn json(machine: &Container, command: &str) -> Result<Value> {
    Ok(serde_json::from_str(&machine.run(&format!("twinrail {command} --output json"))?)?)
}
