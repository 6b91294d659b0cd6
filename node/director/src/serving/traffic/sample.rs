//! The tasks that read this director's counters. Ports have their own task, because reading a device waits while
//! another program reconfigures the network.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::sleep;
use twinrail_common::clock::unix_millis;
use twinrail_datapath::{
    AdapterCounters, Nanos, device_of_address, interface_index, link_speed, link_traffic, monotonic_ns,
};
use twinrail_proto::domain::{AdapterId, Rail, ResourceKind};
use twinrail_proto::grpc::convert::{resource_name, write_rail};
use twinrail_proto::grpc::v1::PortTraffic;
use twinrail_raft_store::state::Link;

use super::drops::{Counts, DropWatch};
use super::history::{Reading, Recorder};
use super::stalls::Stalls;
use crate::cluster::core::{Core, SharedCore};
use crate::reports::rates::Meter;

const INTERVAL: Duration = Duration::from_secs(1);
/// Restrictions are judged only in one of this number of intervals, because each rule has its own counter to read.
const JUDGE_DROPS_EVERY: u64 = 3;

pub(crate) async fn sample_adapters(core: SharedCore) {
    let mut meter = Meter::new();
    let mut recorder = Recorder::default();
    let mut stalls = Stalls::default();
    let mut drops = DropWatch::default();
    for round in 0..=u64::MAX {
        let vnics = core.frames.counters().adapters;
        let readings = read_adapters(&core, &vnics, &mut stalls);
        if round % JUDGE_DROPS_EVERY == 0 {
            judge_drops(&core, &vnics, &mut drops);
        }
        let rates = meter.update(readings.iter().map(|(id, at, reading)| (*id, *at, reading.bytes)));
        *core.reports.rates.adapters.lock() = Arc::new(rates);
        let readings = readings.into_iter().map(|(id, _, reading)| (id, reading));
        if let Some(step) = recorder.update(readings.collect(), unix_millis()) {
            core.reports.rates.history.publish(step.into_batch(&core.state.read(), &core.own));
        }
        // A reading must coincide with the end of each step of the history.
        sleep(until_next(INTERVAL)).await;
    }
}

/// The time until the wall clock shows a multiple of `period`.
pub(super) fn until_next(period: Duration) -> Duration {
    period - Duration::from_millis(unix_millis() % period.as_millis() as u64)
}

fn judge_drops(core: &Core, vnics: &BTreeMap<AdapterId, AdapterCounters>, watch: &mut DropWatch) {
    // A successor has the filter too, but no traffic.
    let is_home =
        |id| core.state.read().adapter(id).is_some_and(|(_, vnic)| vnic.home.director.as_ref() == Some(&core.own));
    let read = |(id, counters): (&AdapterId, _)| {
        let (filter, matches) = core.frames.rule_matches(*id)?;
        let counts = Counts::of(&filter, &matches, counters);
        Some((*id, filter, counts))
    };
    let verdicts = watch.update(vnics.iter().filter(|(id, _)| is_home(**id)).filter_map(read));
    *core.reports.monitor.restricted.lock() = verdicts;
}

fn read_adapters(
    core: &Core,
    vnics: &BTreeMap<AdapterId, AdapterCounters>,
    stalls: &mut Stalls,
) -> Vec<(AdapterId, Nanos, Reading)> {
    let now = monotonic_ns();
    let vnics = vnics.iter().map(|(&id, counters)| {
        (id, now, Reading { bytes: [counters.from_server.bytes, counters.to_server.bytes], ..Reading::default() })
    });
    let vhbas = core.vhbas.shared.counters();
    let held = core.reports.agents.held_vhbas();
    let waiting = vhbas.iter().filter(|(id, ..)| held.contains(id) || core.vhbas.shared.has_waiting_commands(*id));
    // An agent that holds commands polls the array. Those completions are no progress.
    let progress = |id, completed| if held.contains(id) { 0 } else { completed };
    let stalls = stalls.update(waiting.map(|(id, at, counters)| (*id, progress(id, counters.completed), *at)));
    let vhbas = vhbas.into_iter().map(|(id, at, counters)| {
        let bytes = [counters.written_octets, counters.read_octets];
        let stall_ms = stalls.get(&id).copied().unwrap_or(0);
        (id, at, Reading { bytes, commands: counters.completed, latency_us: counters.latency_us, stall_ms })
    });
    vnics.chain(vhbas).collect()
}

pub(crate) async fn sample_ports(core: SharedCore) {
    let mut meter = Meter::new();
    loop {
        let reader = core.clone();
        let Ok(ports) = spawn_blocking(move || read_ports(&reader)).await else { return };
        let rates = meter.update(ports.iter().map(|(port, at, bytes)| (port.device.clone(), *at, *bytes)));
        let ports = ports.into_iter().filter_map(|(port, ..)| Some(with_rates(*rates.get(&port.device)?, port)));
        *core.reports.rates.ports.lock() = ports.collect();
        sleep(INTERVAL).await;
    }
}

/// Each port that exists, with the bytes that it has sent and received.
fn read_ports(core: &Core) -> Vec<(PortTraffic, Nanos, [u64; 2])> {
    let read = |(device, port): (String, PortTraffic)| {
        let speed_mbps = if port.speed_mbps == 0 { link_speed(&device).unwrap_or(0) } else { port.speed_mbps };
        let counted = interface_index(&device).and_then(link_traffic).ok()?;
        let director = resource_name(ResourceKind::Director, &core.own);
        let port = PortTraffic { director, device, speed_mbps, ..port };
        Some((port, monotonic_ns(), [counted.tx_bytes, counted.rx_bytes]))
    };
    configured_ports(core).into_iter().filter_map(read).collect()
}

/// What each device is used for, and its speed if the operator has set one.
fn configured_ports(core: &Core) -> BTreeMap<String, PortTraffic> {
    let rails = Rail::ALL.map(|rail| Some((rail, device_of_address(core.config.rails.addresses().on(rail)).ok()??)));
    let (state, mut ports) = (core.state.read(), BTreeMap::<_, PortTraffic>::new());
    for (rail, device) in rails.into_iter().flatten() {
        let port = ports.entry(device).or_default();
        port.push_rails(write_rail(rail));
        port.speed_mbps = state.configured_speed(&Link::DirectorRail(core.own.clone())).unwrap_or(0);
    }
    for lan in state.lans().values().map(|it| &it.value) {
        let Some(device) = lan.uplinks.get(&core.own) else { continue };
        let port = ports.entry(device.clone()).or_default();
        if port.lans.is_empty() && port.rails.is_empty() {
            port.speed_mbps = state.configured_speed(&Link::port(&core.own, device)).unwrap_or(0);
        }
        port.lans.push(resource_name(ResourceKind::Lan, &lan.name));
    }
    ports
}

fn with_rates([sent, received]: [u64; 2], port: PortTraffic) -> PortTraffic {
    let one_percent = u64::from(port.speed_mbps) * 10_000;
    let utilization_percent = (sent.max(received) + one_percent / 2).checked_div(one_percent).map(|it| it as u32);
    PortTraffic { sent_bits_per_second: sent, received_bits_per_second: received, utilization_percent, ..port }
}
