//! The loss and delay of this director's rail paths and uplinks.

use std::fmt;

use twinrail_common::telemetry::metrics::Families;

use super::path_labels;
use crate::cluster::core::Core;
use crate::cluster::status::quality_of;

pub(super) fn rails(core: &Core, families: &mut Families<'_>) -> fmt::Result {
    let mut losses = Vec::new();
    let mut round_trips = Vec::new();
    let mut degraded = Vec::new();
    for path in core.frames.paths() {
        let Some(quality) = quality_of(core, &path) else { continue };
        for (direction, permille) in [("receive", quality.receive_loss_permille), ("send", quality.send_loss_permille)]
        {
            let labels = [path_labels(&path), vec![("direction", direction.to_owned())]].concat();
            losses.push((labels, f64::from(permille) / 1000.0));
        }
        round_trips.extend(quality.round_trip.map(|time| (path_labels(&path), time.as_secs_f64())));
        degraded.push((path_labels(&path), f64::from(quality.grades.worst().is_fault())));
    }
    families.gauges("path_loss_ratio", "Fraction of recent hellos and probes that the path lost", losses)?;
    families.gauges("path_round_trip_seconds", "Shortest recent round trip on the path", round_trips)?;
    families.gauges("path_degraded", "1 if the path loses or delays packets, or blocks a port", degraded)
}

pub(super) fn uplinks(core: &Core, families: &mut Families<'_>) -> fmt::Result {
    let report = core.reports.directors.own().network.clone();
    let mut losses = Vec::new();
    for (lan, probes) in &report.probes {
        losses.push((format!("lans/{lan}"), probes.losses.values().map(|loss| loss.permille).min()));
    }
    for (san, probes) in &report.sans {
        losses.push((format!("sans/{san}"), probes.loss.map(|loss| loss.permille)));
    }
    let row =
        |(network, permille): (String, Option<u32>)| Some((vec![("network", network)], f64::from(permille?) / 1000.0));
    let help = "Fraction of recent probes that were lost, from the best other director or portal";
    families.gauges("uplink_loss_ratio", help, losses.into_iter().filter_map(row))
}
