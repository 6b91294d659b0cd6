//! The quality of the directors' uplinks: this director's probes, and the collection of all results for the control core.
//!
//! ```text
//!   lans        numbered frames between the directors' LAN ports ─┐
//!   sans        pings to the portals of iSCSI arrays ─────────────┼─▶ NetworkReport ─▶ all directors ─▶ Event::Measured
//!   discovery   whether an array shows its target ────────────────┘
//! ```

mod discovery;
pub mod lans;
mod sans;

use std::sync::Arc;

use twinrail_common::clock;
use twinrail_control::{Event, Impairments, Measurements};
use twinrail_datapath::{interface_index, link_speed, link_traffic};
use twinrail_failover::quality::{Loss, Saturation};
use twinrail_failover::vlan_probes::{MAX_REPORT_AGE, ROUND};
use twinrail_proto::domain::{DirectorId, Name};
use twinrail_proto::grpc::internal::v1::{NetworkReport, ProbeLoss};

use crate::cluster::core::{Core, SharedCore};

pub async fn measure(core: &SharedCore) {
    let mut arrays = sans::Arrays::default();
    let mut logged = Impairments::new();
    loop {
        tokio::time::sleep(ROUND).await;
        let measurements = collect(core);
        let listings = measurements.listings.clone();
        core.control.send(Event::Measured(measurements)).await;
        let shared = core.clone();
        // Device queries wait while another program reconfigures the network.
        let round = tokio::task::spawn_blocking(move || (arrays.round(&shared, &listings), arrays));
        let Ok((report, returned)) = round.await else { return };
        arrays = returned;
        *core.peers.own_san_probes.lock() = report;
        log_changes(&mut logged, core.control.read(|control| control.impairments().clone()));
    }
}

fn collect(core: &Core) -> Measurements {
    let mut measurements = Measurements::default();
    measurements.blocked_disk_ports.extend(core.agents.blocked_disk_ports());
    let own = (DirectorId(core.own_id), Arc::new(core.peers.network_report()));
    for (id, report) in core.peers.recent_networks(MAX_REPORT_AGE, clock::now()).into_iter().chain([own]) {
        if let Some(director) = core.members.name_of(id.0) {
            add_report(&mut measurements, core, &director, &report);
        }
    }
    measurements
}

fn add_report(measurements: &mut Measurements, core: &Core, director: &Name, report: &NetworkReport) {
    for (lan, probes) in &report.probes {
        let Ok(lan) = lan.parse() else { continue };
        let link = |(from, loss): (&u64, _)| Some(((core.members.name_of(*from)?, director.clone()), read_loss(loss)));
        measurements.lan_losses.entry(lan).or_default().extend(probes.losses.iter().filter_map(link));
    }
    for (san, probes) in &report.sans {
        let Ok(san) = san.parse::<Name>() else { continue };
        let loss = probes.loss.map(|loss| (director.clone(), read_loss(&loss)));
        measurements.san_losses.entry(san.clone()).or_default().extend(loss);
        let listing = probes.lists_target.map(|is_listed| (director.clone(), is_listed));
        measurements.listings.entry(san).or_default().extend(listing);
    }
}

fn log_changes(logged: &mut Impairments, current: Impairments) {
    for (director, impairment) in current.keys().filter(|key| !logged.contains_key(*key)) {
        tracing::warn!(%director, ?impairment, "adapters avoid a director; see `twinrail problem list`");
    }
    for (director, impairment) in logged.keys().filter(|key| !current.contains_key(*key)) {
        tracing::info!(%director, ?impairment, "adapters no longer avoid a director");
    }
    *logged = current;
}

fn is_saturated(saturation: &mut Saturation, device: &str) -> bool {
    let Ok(traffic) = interface_index(device).and_then(link_traffic) else { return false };
    saturation.observe([traffic.rx_bytes, traffic.tx_bytes], link_speed(device), clock::now())
}

fn write_loss(Loss { permille, persists }: Loss) -> ProbeLoss {
    ProbeLoss { permille: permille.into(), persists }
}

fn read_loss(&ProbeLoss { permille, persists }: &ProbeLoss) -> Loss {
    Loss { permille: permille.min(1000) as u16, persists }
}
