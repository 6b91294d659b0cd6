//! Flushes a device daemon's disks from outside, before the daemon is told to stop. An older daemon does not flush by
//! itself, and no daemon can report a failure once it has stopped.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use twinrail_proto::grpc::internal::v1::HolderReport;
use twinrail_proto::grpc::v1::Reason;

use super::socket::{ANSWERS_WITHIN, Connection};
use crate::vhba::{FLUSH_WITHOUT_DIRECTOR, usage};

/// How often the deadline is checked while the daemon reports nothing new.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Call it right after the greeting or the first report. Returns a line for each device node that could not be flushed.
pub(super) async fn flush_disks(connection: &mut Connection, first: Option<HolderReport>) -> Vec<String> {
    let first = match first {
        Some(report) => Some(report),
        None => timeout(ANSWERS_WITHIN, connection.receive()).await.ok().and_then(Result::ok),
    };
    let Some(mut report) = first else { return Vec::new() };
    let (mut pending, mut flushes) = (device_nodes(&report), JoinSet::new());
    for device in pending.keys().cloned() {
        flushes.spawn_blocking(move || (usage::flush_for_removal(Path::new(&device)), device));
    }
    let (mut failures, mut last_served) = (Vec::new(), Instant::now());
    while !pending.is_empty() && last_served.elapsed() < FLUSH_WITHOUT_DIRECTOR {
        tokio::select! {
            Some(Ok((result, device))) = flushes.join_next() => {
                pending.remove(&device);
                failures.extend(result.err().map(|error| format!("{device}: {error}")));
            }
            next = connection.receive() => match next {
                Ok(next) => report = next,
                Err(_) => break,
            },
            () = sleep(CHECK_INTERVAL) => {}
        }
        if pending.iter().any(|(device, &adapter)| is_served(&report, adapter) && outage(&report, device).is_none()) {
            last_served = Instant::now();
        }
    }
    let cause = |device| outage(&report, device).unwrap_or("no director serves it");
    failures.extend(pending.keys().map(|device| format!("{device}: {}", cause(device))));
    failures
}

/// Each device node with its adapter.
fn device_nodes(report: &HolderReport) -> BTreeMap<String, u32> {
    let luns = report.vhbas.iter().flat_map(|vhba| vhba.luns.iter().map(|lun| (lun.device.clone(), vhba.adapter)));
    luns.filter(|(device, _)| !device.is_empty()).collect()
}

fn is_served(report: &HolderReport, adapter: u32) -> bool {
    let mut paths = report.vhbas.iter().filter(|it| it.adapter == adapter).filter_map(|it| it.vhba.as_ref());
    paths.any(|path| !path.director.is_empty())
}

/// Why the device's I/O waits, although a director may serve it.
fn outage(report: &HolderReport, device: &str) -> Option<&'static str> {
    let lun = report.vhbas.iter().flat_map(|vhba| &vhba.luns).find(|lun| lun.device == device)?;
    match lun.reason() {
        Reason::LunMissing | Reason::VolumeChanged => Some("the SAN does not present its volume"),
        Reason::ClaimPending => Some("its first write needs a running agent and a quorum of directors"),
        _ => None,
    }
}
