//! With RDMA on one or both rails, vNICs keep the same guarantees as on UDP under the same faults, while third-party
//! programs run verbs between the same devices. All steps share one cluster, because founding is the slowest step in
//! the guest. Needs RDMA: `make test-guest`.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::measure::clock;
use twinrail_lab::scenario::{Scenario, flowed_on};
use twinrail_lab::setting::setting;
use twinrail_lab::traffic::{iperf, ping};
use twinrail_lab::{Layout, Segment, rdma, remnants};
use twinrail_proto::domain::Rail;

const CUT_FOR: Duration = Duration::from_secs(1);
const HEALS_WITHIN: Duration = Duration::from_secs(20);

#[test]
#[ignore = "needs RDMA: `make test-guest` runs it"]
fn vnics_on_rdma_rails_live_through_the_loss_of_cables_and_directors() -> Result<()> {
    let _place = remnants::place()?;
    let shared = *setting().verbs.first().context("no rail is RDMA")?;
    let before = rdma::devices()?;
    // Each card has its address by DHCP when it is deployed.
    Scenario::watched(Layout::default(), &["s1"])?.check(|scenario| {
        step(scenario, "ping and iperf3", |scenario| carry_traffic(scenario))?;
        step(scenario, "verbs of others", |scenario| share_devices(scenario, shared))?;
        step(scenario, "a cable that drops packets", |scenario| drop_packets(scenario, shared))?;
        for rail in Rail::ALL {
            step(scenario, &format!("cable {rail} of a home"), |scenario| lose_cable(scenario, rail))?;
        }
        step(scenario, "both cables of a home", Scenario::lose_cables_of_a_home)?;
        step(scenario, "a home without power", lose_power)?;
        for seen in scenario.finish_unbroken()? {
            println!("{}: {:?}, {:?}", seen.card.short_name(), seen.probes, seen.transfer);
            scenario.lab.check_mac(&seen.card.server, &seen.card.vnic)?;
        }
        scenario.lab.check_flights().map(drop)
    })?;
    ensure!(rdma::devices()? == before, "the lab leaves RDMA devices");
    Ok(())
}

/// A long outage fails the step in which it happens. Otherwise only a dead TCP connection would show it, at the end.
fn step(scenario: &mut Scenario, what: &str, run: impl FnOnce(&mut Scenario) -> Result<()>) -> Result<()> {
    let start = clock::now();
    run(scenario).with_context(|| what.to_owned())?;
    flowed_on(what, &scenario.windows(start)?)
}

fn carry_traffic(scenario: &Scenario) -> Result<()> {
    let card = &scenario.watched.first().context("nothing is watched")?.card;
    ping(&scenario.lab, card)?;
    iperf(&scenario.lab, card, &[])?;
    iperf(&scenario.lab, card, &["--reverse"])
}

/// A second opinion on what our rails speak.
fn share_devices(scenario: &mut Scenario, rail: Rail) -> Result<()> {
    rdma::perftest(&scenario.lab, rail)?;
    scenario.wait_for_answers()
}

/// After a cable cut, the NIC drops packets until the kernel detects that the link is down. That interval is usually too
/// short to test, so this step drops packets while the link is up.
fn drop_packets(scenario: &mut Scenario, rail: Rail) -> Result<()> {
    let home = scenario.first_home()?;
    rdma::drop_packets(&scenario.lab, &home, rail, CUT_FOR)?;
    let errors = rdma::send_errors(&rdma::device(scenario.lab.id(), &home, rail))?;
    ensure!(errors == 0, "the NIC refused {errors} packets; Soft-RoCE resends them in a loop that can stop the guest");
    scenario.wait_for_answers()
}

fn lose_cable(scenario: &mut Scenario, rail: Rail) -> Result<()> {
    let homes = scenario.homes()?;
    let home = homes.first().context("nothing is watched")?;
    scenario.lab.cut_cable(home, Segment::Rail(rail))?;
    if setting().verbs.contains(&rail) {
        rdma::wait_for_port(&rdma::device(scenario.lab.id(), home, rail), "DOWN")?;
    }
    std::thread::sleep(CUT_FOR);
    scenario.wait_for_answers()?;
    scenario.lab.restore_cable(home, Segment::Rail(rail))?;
    std::thread::sleep(CUT_FOR);
    scenario.wait_for_answers()?;
    ensure!(scenario.homes()? == homes, "rail {rail}: a home changed");
    Ok(())
}

fn lose_power(scenario: &mut Scenario) -> Result<()> {
    let lost = scenario.first_home()?;
    scenario.lose_director(&lost)?;
    scenario.wait_for_failover(&lost, HEALS_WITHIN).map(drop)
}
