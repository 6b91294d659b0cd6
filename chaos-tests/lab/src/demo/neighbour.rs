//! The demo's QoS part: one vNIC floods a server's links, and the other keeps its throughput.

use std::time::Duration;

use anyhow::Result;

use super::narrator::Step;
use crate::card::Card;
use crate::flow::Flow;
use crate::links::Direction::Send;
use crate::meter::record;
use crate::{Lab, Segment};

/// Slow enough for any machine to fill both rails.
const RAIL_MBPS: u32 = 50;
const GUARANTEE_MBPS: u32 = 30;
const VICTIM_MBPS: u32 = 20;
const FLOOD_MBPS: u32 = 4 * RAIL_MBPS;
const DATAGRAM: u16 = 1_400;
const SECOND: Duration = Duration::from_secs(1);

/// Both vNICs are on one server. Afterwards the links and the cluster are as they were.
pub fn tell(lab: &Lab, step: &mut Step, victim: &Card, neighbour: &Card) -> Result<()> {
    let (cli, server, vnic) = (lab.any_cli()?, &victim.server, victim.short_name());
    Segment::RAILS.into_iter().try_for_each(|rail| lab.cap_link(server, rail, RAIL_MBPS))?;
    let lines = [
        format!("server update {server} --rail-speed {RAIL_MBPS}Mbps"),
        format!("qos create gold --min {GUARANTEE_MBPS}Mbps"),
        format!("vnic update {vnic} --qos gold --wait"),
    ];
    cli.run_all(lines.iter().inspect(|line| step.command(&format!("twinrail {line}"))))?;
    lab.wait_for_htb(true)?;
    flood(lab, step, victim, neighbour)?;
    Segment::RAILS.into_iter().try_for_each(|rail| lab.uncap_link(server, rail))?;
    cli.run_all([
        &format!("vnic update {vnic} --qos= --wait"),
        "qos delete gold",
        &format!("server update {server} --rail-speed auto"),
    ])?;
    lab.wait_for_htb(false)
}

fn flood(lab: &Lab, step: &mut Step, victim: &Card, neighbour: &Card) -> Result<()> {
    let (stream, flood) = (Flow::tcp(lab, victim, Send, 1)?, Flow::udp(lab, neighbour, Send, DATAGRAM)?);
    let rails = lab.link_meter(&victim.server, &Segment::RAILS, Send)?;
    stream.offer(VICTIM_MBPS);
    std::thread::sleep(SECOND / 4);
    let alone = record([&stream.meter()], SECOND)?[0].mean_mbps();
    flood.offer(FLOOD_MBPS);
    let [beside, total] = record([&stream.meter(), &rails], 3 * SECOND)?.map(|it| it.mean_mbps());
    let (victim, neighbour, percent) =
        (victim.short_name(), neighbour.short_name(), 50.0 * total / f64::from(RAIL_MBPS));
    step.note(&format!(
        "{victim} sends {VICTIM_MBPS} Mb/s by TCP: {alone:.1} arrive before the flood, {beside:.1} during it"
    ));
    step.promise(
        percent >= 70.0,
        &format!("{neighbour} offered {FLOOD_MBPS} Mb/s of UDP and filled the rails to {percent:.0} %"),
    );
    step.promise(beside >= 0.9 * f64::from(VICTIM_MBPS), &format!("{victim} kept at least 90 % of its throughput"));
    Ok(())
}
