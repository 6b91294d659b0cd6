//! QoS policies through the command line. `make bench-qos` measures guarantees and the accuracy of limits.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use twinrail_lab::array::Array;
use twinrail_lab::card::Card;
use twinrail_lab::flow::{Flow, GREEDY};
use twinrail_lab::layout::LAN_HOST;
use twinrail_lab::links::Direction;
use twinrail_lab::meter::record;
use twinrail_lab::scenario::{network_lines, wait_until};
use twinrail_lab::storage::{PROFILE, SAN, TARGET, VHBA, storage_lines};
use twinrail_lab::{Cli, Lab, Layout, Segment};
use twinrail_proto::domain::{DirectorRole, Rail};

use crate::harness::in_lab;

const LIMIT_MBPS: f64 = 4.0;
/// Two seconds at the limit.
const TRANSFER_BYTES: u64 = 1_000_000;
/// Far more than the policy's burst.
const SLACK_BYTES: f64 = 256_000.0;
const DONE_WITHIN: Duration = Duration::from_secs(10);

#[test]
fn a_policy_from_a_template_limits_a_vnic_and_a_vhba_until_it_is_removed() -> Result<()> {
    in_lab(Layout { san: true, ..Layout::with_servers(1) }, |lab| {
        let cli = lab.start_cluster()?;
        let _array = deploy(lab, &cli)?;
        let card = lab.address_cards(PROFILE, "s1")?.remove(0);
        lab.wait_for_htb(true)?;
        limit_holds(lab, &card).context("after the deployment")?;
        lab.restart_agent("s1", PROFILE, true)?;
        limit_holds(lab, &card).context("after a restart of the agent")?;
        change_homes(lab, &cli)?;
        limit_holds(lab, &card).context("after a change of home")?;
        update_applies_to_running_traffic(lab, &cli, &card)?;
        excessive_guarantee_is_refused(&cli)?;
        remove_policy(lab, &cli)?;
        foreign_qdisc_stays(lab, &cli)?;
        disk_gets_a_share_without_a_policy(lab, &cli, &card)
    })
}

#[test]
#[ignore = "needs RDMA: `make test-guest` runs it"]
fn rdma_clusters_enforce_limits_and_report_that_guarantees_are_not_enforced() -> Result<()> {
    in_lab(Layout { san: true, ..Layout::of(&[("d1", DirectorRole::Active)], 1).short_timeouts() }, |lab| {
        let cli = lab.start_cluster()?;
        let _array = deploy(lab, &cli)?;
        let card = lab.address_cards(PROFILE, "s1")?.remove(0);
        for direction in Direction::ALL {
            cli.run(&format!("qos update slow --min 1Mbps --max {LIMIT_MBPS}Mbps"))?;
            wait_until(DONE_WITHIN, "the report", || Ok(cli.run(&format!("vhba show {VHBA}"))?.contains("IPoIB")))?;
            let flows = limited_flows(lab, &card, direction)?;
            cli.run("qos update slow --max 12Mbps")?;
            flows.iter().try_for_each(exceeds_former_limit)?;
        }
        Ok(())
    })
}

/// The options of the template for the two adapters under test.
fn adapters(keys: &str) -> String {
    format!("--vnic eth0,lan=prod,mac-pool=macs{keys} --vhba hba0,san={SAN},wwn-pool=wwns{keys}")
}

fn deploy(lab: &Lab, cli: &Cli) -> Result<Array> {
    let mut array = Array::start(lab, None)?;
    array.add_target(TARGET, &[(1, 16 << 20)])?;
    let [san, wwns, _] = storage_lines(&array);
    cli.run_all(network_lines().into_iter().chain([
        san,
        wwns,
        format!("qos create slow --max {LIMIT_MBPS}Mbps --burst-kib 64"),
        format!("template update web --mode updating {}", adapters(",qos=slow")),
        format!("profile create {PROFILE} --template web"),
    ]))?;
    array.admit(TARGET, &cli.vhba(VHBA)?.wwpn)?;
    cli.run(&format!("profile deploy {PROFILE} --server s1"))?;
    Ok(array)
}

/// Starts greedy flows on both adapters, and checks that their first bytes do not arrive too early. A slow machine can
/// only delay them.
fn limited_flows(lab: &Lab, card: &Card, direction: Direction) -> Result<[(&'static str, Flow); 2]> {
    let export = lab.export(&lab.any_cli()?, 1)?;
    let flows = [("vNIC", Flow::tcp(lab, card, direction, 4)?), ("vHBA", Flow::disk(&export, direction)?)];
    let start = Instant::now();
    flows.iter().for_each(|(_, flow)| flow.offer(GREEDY));
    for (name, flow) in &flows {
        wait_until(DONE_WITHIN, &format!("traffic on the {name} ({direction:?})"), || {
            let (bytes, elapsed) = (flow.meter().bytes()?, start.elapsed());
            let allowed = 1.1 * LIMIT_MBPS * 125_000.0 * elapsed.as_secs_f64() + SLACK_BYTES;
            ensure!(
                bytes as f64 <= allowed,
                "the {name} exceeded its limit ({direction:?}): {bytes} bytes in {elapsed:?}"
            );
            Ok(bytes >= TRANSFER_BYTES)
        })?;
    }
    Ok(flows)
}

fn limit_holds(lab: &Lab, card: &Card) -> Result<()> {
    Direction::ALL.into_iter().try_for_each(|direction| limited_flows(lab, card, direction).map(drop))
}

fn change_homes(lab: &Lab, cli: &Cli) -> Result<()> {
    let other = |home| lab.layout.another_director(home);
    let (vnic, vhba) = (cli.vnic(PROFILE, "eth0")?, cli.vhba(VHBA)?);
    cli.run_all([
        format!("vnic move {PROFILE}/eth0 --to {} --wait", other(vnic.home())?),
        format!("vhba move {VHBA} --to {} --wait", other(vhba.home())?),
    ])
}

fn update_applies_to_running_traffic(lab: &Lab, cli: &Cli, card: &Card) -> Result<()> {
    let flows = [limited_flows(lab, card, Direction::Send)?, limited_flows(lab, card, Direction::Receive)?];
    cli.run("qos update slow --max 30Mbps")?;
    flows.iter().flatten().try_for_each(exceeds_former_limit)
}

fn exceeds_former_limit((name, flow): &(&str, Flow)) -> Result<()> {
    wait_until(DONE_WITHIN, &format!("the {name} to exceed its former limit"), || {
        Ok(record([&flow.meter()], Duration::from_millis(500))?[0].mean_mbps() > 2.0 * LIMIT_MBPS)
    })
}

/// One adapter with this guarantee would fit, but two do not.
fn excessive_guarantee_is_refused(cli: &Cli) -> Result<()> {
    cli.run("server update s1 --rail-speed 50Mbps")?;
    cli.must_fail("qos update slow --min 30Mbps --dry-run", "s1")?;
    cli.must_fail("qos update slow --min 30Mbps", "s1")?;
    cli.run("qos update slow --min 15Mbps").map(drop)
}

fn remove_policy(lab: &Lab, cli: &Cli) -> Result<()> {
    cli.run(&format!("template update web {}", adapters("")))?;
    lab.wait_for_htb(false)?;
    lab.layout.director_names().iter().try_for_each(|name| {
        wait_until(DONE_WITHIN, "the HTB to leave the LAN port", || Ok(!lab.has_htb(name, Segment::Lan)?))
    })
}

fn foreign_qdisc_stays(lab: &Lab, cli: &Cli) -> Result<()> {
    let [a, b] = Segment::RAILS;
    let is_reported = || Ok(cli.run("server show s1")?.contains("qdisc"));
    ensure!(!is_reported()?, "`server show` reports a qdisc before the operator has installed one");
    lab.script("s1", &format!("tc qdisc add dev {} root handle 1: pfifo", b.device()))?;
    cli.run(&format!("template update web {}", adapters(",qos=slow")))?;
    wait_until(DONE_WITHIN, "the HTB on the other rail", || lab.has_htb("s1", a))?;
    wait_until(DONE_WITHIN, "`server show` to report the qdisc", is_reported)?;
    remove_policy(lab, cli)?;
    let qdisc = lab.root_qdisc("s1", b)?;
    ensure!(qdisc.contains("pfifo 1:"), "the operator's qdisc was replaced by {qdisc}");
    Ok(())
}

fn disk_gets_a_share_without_a_policy(lab: &mut Lab, cli: &Cli, card: &Card) -> Result<()> {
    const RAIL_MBPS: u32 = 40;
    let rail = Segment::Rail(Rail::A);
    lab.cap_link("s1", rail, RAIL_MBPS)?;
    cli.run(&format!("server update s1 --rail-speed {RAIL_MBPS}Mbps"))?;
    let export = lab.export(cli, 1)?;
    lab.cut_rail(Rail::B)?;
    wait_until(DONE_WITHIN, "the LAN on rail A", || Ok(lab.script("s1", &format!("ping -c1 -W1 {LAN_HOST}")).is_ok()))?;

    let flood = Flow::udp(lab, card, Direction::Receive, 1400)?;
    let disk = Flow::disk(&export, Direction::Receive)?;
    flood.offer(2 * RAIL_MBPS);
    disk.offer(GREEDY);
    wait_until(DONE_WITHIN, "the server to notice the flood", || lab.has_htb("s1", rail))?;
    wait_until(3 * DONE_WITHIN, "a third of the rail for the disk", || {
        Ok(record([&disk.meter()], Duration::from_secs(1))?[0].mean_mbps() > f64::from(RAIL_MBPS / 3))
    })?;

    drop((flood, disk));
    lab.layout.directors_and_servers().iter().try_for_each(|machine| {
        wait_until(3 * DONE_WITHIN, "the default qdisc to return", || Ok(!lab.has_htb(machine, rail)?))
    })
}
