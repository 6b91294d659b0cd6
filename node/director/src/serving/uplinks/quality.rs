//! The quality of the directors' uplinks: this director's probes, and the collection of all results for the control core.
//!
//! ```text
//!   lans        numbered frames between the directors' LAN ports ─┐
//!   sans        pings to the portals of iSCSI arrays ─────────────┼─▶ NetworkReport ─▶ all directors ─▶ Event::Measured
//!   discovery   whether an array shows its target ────────────────┘
//! ```

use std::sync::Arc;

use twinrail_common::clock;
use twinrail_control::{Event, Impairments, Measurements};
use twinrail_failover::vlan_probes::{MAX_REPORT_AGE, ROUND};
use twinrail_proto::domain::{DirectorId, Name};
use twinrail_proto::grpc::internal::v1::NetworkReport;

use super::handle::Uplinks;
use super::loss::read_loss;
use super::sans::Arrays;

pub async fn measure(uplinks: &Arc<Uplinks>) {
    let mut arrays = Arrays::default();
    let mut logged = Impairments::new();
    loop {
        tokio::time::sleep(ROUND).await;
        let measurements = collect(uplinks);
        let listings = measurements.listings.clone();
        uplinks.control.send(Event::Measured(measurements)).await;
        let shared = uplinks.clone();
        // Device queries wait while another program reconfigures the network.
        let round = tokio::task::spawn_blocking(move || (arrays.round(&shared, &listings), arrays));
        let Ok((report, returned)) = round.await else { return };
        arrays = returned;
        uplinks.reports.directors.update_own_network(|network| network.sans = report);
        log_changes(&mut logged, uplinks.control.read(|control| control.impairments().clone()));
    }
}

fn collect(uplinks: &Uplinks) -> Measurements {
    let mut measurements = Measurements::default();
    measurements.blocked_disk_ports.extend(uplinks.reports.agents.blocked_disk_ports());
    let own = (DirectorId(uplinks.own_id), uplinks.reports.directors.own().network.clone());
    for (id, report) in uplinks.reports.directors.recent_networks(MAX_REPORT_AGE, clock::now()).into_iter().chain([own])
    {
        if let Some(director) = uplinks.reports.members.name_of(id.0) {
            add_report(&mut measurements, uplinks, &director, &report);
        }
    }
    measurements
}

fn add_report(measurements: &mut Measurements, uplinks: &Uplinks, director: &Name, report: &NetworkReport) {
    for (lan, probes) in &report.probes {
        let Ok(lan) = lan.parse() else { continue };
        let link = |(from, loss): (&u64, _)| {
            Some(((uplinks.reports.members.name_of(*from)?, director.clone()), read_loss(loss)))
        };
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
