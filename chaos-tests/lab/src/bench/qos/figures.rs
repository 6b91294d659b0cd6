//! The measurements of the QoS benchmark. While the neighbours run, nothing here needs a working cluster.

use std::path::Path;
use std::process::Stdio;
use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;
use derive_more::Display;
use twinrail_proto::domain::Rail;

use super::scene::{Adapters, GUARANTEES, LIMIT_MBPS, LINK_MBPS, MTU, Scene};
use crate::bench::table::median;
use crate::card::Card;
use crate::cluster::Vnic;
use crate::flow::{Flow, GREEDY};
use crate::layout::LAN_HOST;
use crate::links::Direction;
use crate::measure::clock::milliseconds;
use crate::meter::{Meter, Samples, record};
use crate::scenario::eventually;
use crate::storage::VHBA;
use crate::{Lab, Segment};

const STREAMS: usize = 8;
const IP_AND_UDP_HEADERS: u16 = 28;
const SECOND: Duration = Duration::from_secs(1);
/// The time between a change of load and its measurement.
const SETTLE: Duration = Duration::from_millis(500);
const PINGS: u32 = 75;
const PING_EVERY: Duration = Duration::from_millis(20);

/// What was measured, its target and its value. A time is infinite if the event never came.
pub struct Figure(pub String, pub Target, pub f64);

#[derive(Clone, Copy, Display)]
pub enum Target {
    #[display("≥ {_0:.1}")]
    AtLeast(f64),
    #[display("≤ {_0:.1}")]
    AtMost(f64),
    #[display("{_0:.1} ± 3 %")]
    Near(f64),
}

impl Figure {
    pub fn is_met(&self) -> bool {
        match *self {
            Self(_, Target::AtLeast(least), value) => value >= least,
            Self(_, Target::AtMost(most), value) => value <= most,
            Self(_, Target::Near(goal), value) => (value - goal).abs() <= 0.03 * goal,
        }
    }
}

pub fn measure(lab: &mut Lab, scene: Scene, adapters: &Adapters) -> Result<Vec<Figure>> {
    // A SYN that is sent on the rail that was just cut would cost a second.
    sleep(SETTLE / 2);
    let before = sum_of_epochs(lab)?;
    let mut figures = match scene {
        Scene::Limit => limits(lab, adapters),
        Scene::RailLoss | Scene::HomeLoss => recovery(lab, scene, adapters),
        _ => contention(lab, scene, adapters),
    }?;
    if scene != Scene::HomeLoss {
        let changes = sum_of_epochs(lab).map_or(f64::INFINITY, |after| (after - before) as f64);
        figures.push(Figure("changes of director".to_owned(), Target::AtMost(0.0), changes));
    }
    Ok(figures)
}

fn sum_of_epochs(lab: &Lab) -> Result<u64> {
    let cli = lab.any_cli()?;
    cli.vnics()?.iter().map(Vnic::epoch).chain([cli.vhba(VHBA)?.epoch()]).sum()
}

/// The victim is idle, then stays below its guarantees, then takes all it can get.
fn contention(lab: &Lab, scene: Scene, adapters: &Adapters) -> Result<Vec<Figure>> {
    let (direction, link) = (scene.direction(), scene.bottleneck(lab)?);
    let (vnic, disk) = (Flow::tcp(lab, &adapters.victim, direction, 1)?, Flow::disk(&adapters.export, direction)?);
    // A disk's traffic does not cross the LAN port.
    let guarantees = if scene == Scene::LanPort { &GUARANTEES[..1] } else { &GUARANTEES };
    let offer = |rate: fn(u32) -> u32| {
        [&vnic, &disk].iter().zip(guarantees).for_each(|(flow, (_, mbps))| flow.offer(rate(*mbps)));
        sleep(SETTLE);
    };
    let _neighbours = start_neighbours(lab, adapters, direction)?;
    let [idle] = record([&link], SECOND)?;
    offer(|guarantee| guarantee * 4 / 5);
    let (ping_ms, modest) = ping_and_record(lab, &adapters.victim, &link)?;
    offer(|_| GREEDY);
    let [greedy, victim @ ..] = record([&link, &vnic.meter(), &disk.meter()], 4 * SECOND)?;

    let mut figures: Vec<_> =
        guarantees.iter().zip(&victim).flat_map(|(it, samples)| throughput(*it, samples)).collect();
    figures.push(Figure("median ping at 80 % of the guarantee, ms".to_owned(), Target::AtMost(1.0), ping_ms));
    for (phase, samples) in [("greedy", greedy), ("at 80 %", modest), ("idle", idle)] {
        let percent = 100.0 * samples.mean_mbps() / f64::from(LINK_MBPS);
        figures.push(Figure(format!("link utilisation, victim {phase}, %"), Target::AtLeast(80.0), percent));
    }
    Ok(figures)
}

fn throughput((adapter, mbps): (&str, u32), samples: &Samples) -> [Figure; 2] {
    let (mean, steady) = (samples.mean_mbps(), samples.percent_at_least(0.9 * f64::from(mbps)));
    [
        Figure(format!("{adapter}: payload, Mb/s"), Target::AtLeast(0.97 * f64::from(mbps)), mean),
        Figure(format!("{adapter}: 100 ms intervals with ≥ 90 %, %"), Target::AtLeast(90.0), steady),
    ]
}

/// Returns the median round-trip time in ms. A lost ping counts as infinitely slow.
fn ping_and_record(lab: &Lab, card: &Card, link: &Meter) -> Result<(f64, Samples)> {
    let line = format!("-n -c {PINGS} -i {} -W 1 -I {} {LAN_HOST}", PING_EVERY.as_secs_f64(), card.address);
    let arguments: Vec<&str> = line.split(' ').collect();
    let ping = lab.command(&card.server, Path::new("ping"), &arguments)?.stdout(Stdio::piped()).spawn()?;
    let [samples] = record([link], PINGS * PING_EVERY)?;
    let output = String::from_utf8(ping.wait_with_output()?.stdout)?;
    let times = output.lines().filter_map(|line| line.split_once("time=")?.1.strip_suffix(" ms")?.parse().ok());
    Ok((median(times.chain(std::iter::repeat(f64::INFINITY)).take(PINGS as usize)), samples))
}

/// Together they run the TCP streams and a UDP flood of twice the link.
fn start_neighbours(lab: &Lab, adapters: &Adapters, direction: Direction) -> Result<Vec<(Flow, u32)>> {
    let (mut flows, count) = (Vec::new(), adapters.neighbours.len());
    for card in &adapters.neighbours {
        flows.push((Flow::tcp(lab, card, direction, STREAMS / count)?, GREEDY));
        flows.push((Flow::udp(lab, card, direction, MTU - IP_AND_UDP_HEADERS)?, 2 * LINK_MBPS / count as u32));
    }
    flows.iter().for_each(|(flow, mbps)| flow.offer(*mbps));
    sleep(SETTLE);
    Ok(flows)
}

fn limits(lab: &Lab, adapters: &Adapters) -> Result<Vec<Figure>> {
    let mut runs = Vec::new();
    for (direction, verb) in [(Direction::Send, "sends"), (Direction::Receive, "receives")] {
        let rails = || lab.link_meter("s1", &Segment::RAILS, direction);
        // Hellos and beacons do not count towards a limit.
        let idle_mbps = record([&rails()?], SETTLE)?[0].mean_mbps();
        runs.push((format!("vNIC {verb}"), Flow::tcp(lab, &adapters.victim, direction, STREAMS)?, rails()?, idle_mbps));
        runs.push((format!("disk {verb}"), Flow::disk(&adapters.export, direction)?, rails()?, idle_mbps));
    }
    let run = |(what, flow, rails, idle_mbps): (String, Flow, Meter, f64)| {
        flow.offer(GREEDY);
        sleep(SETTLE);
        let mbps = record([&rails], 2 * SECOND)?[0].mean_mbps() - idle_mbps;
        Ok(Figure(format!("{what}, Mb/s on the rails"), Target::Near(LIMIT_MBPS.into()), mbps))
    };
    runs.into_iter().map(run).collect()
}

fn recovery(lab: &mut Lab, scene: Scene, adapters: &Adapters) -> Result<Vec<Figure>> {
    let direction = scene.direction();
    let (vnic, disk) = (stream_on_rail_a(lab, &adapters.victim, direction)?, Flow::disk(&adapters.export, direction)?);
    disk.offer(GREEDY);
    let _neighbours = start_neighbours(lab, adapters, direction)?;
    sleep(SETTLE);
    let lost_at = if scene == Scene::RailLoss { lab.cut_rail(Rail::A) } else { lab.power_cut("d1") }?;
    let victim = record([&vnic.meter(), &disk.meter()], 3 * SECOND)?;
    let figure = |((adapter, mbps), samples): ((&str, u32), Samples)| {
        let ms = samples.recovered_at(0.9 * f64::from(mbps)).map_or(f64::INFINITY, |at| milliseconds(at - lost_at));
        Figure(format!("{adapter}: guarantee is back after, ms"), Target::AtMost(300.0), ms)
    };
    Ok(GUARANTEES.into_iter().zip(victim).map(figure).collect())
}

/// A greedy stream on the rail that vHBAs prefer. A hash chooses the rail of each connection.
fn stream_on_rail_a(lab: &Lab, card: &Card, direction: Direction) -> Result<Flow> {
    let meter = |rail| lab.link_meter(&card.server, &[Segment::Rail(rail)], direction);
    eventually(2 * SECOND, "a TCP connection on rail A", || {
        let flow = Flow::tcp(lab, card, direction, 1)?;
        flow.offer(GREEDY);
        let [a, b] = record([&meter(Rail::A)?, &meter(Rail::B)?], SETTLE / 2)?;
        Ok((a.mean_mbps() > 2.0 * b.mean_mbps()).then_some(flow))
    })
}
