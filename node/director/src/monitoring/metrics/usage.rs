//! What the applications use, as their agents have reported it within the last 10 seconds.

use std::fmt;
use std::time::Duration;

use twinrail_common::telemetry::metrics::{Families, Labels};
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::ApplicationUsage;
use twinrail_proto::grpc::internal::v1::application_usage::FileSystem;

use crate::cluster::core::Core;

pub fn applications(core: &Core, families: &mut Families<'_>) -> fmt::Result {
    if !core.reports.monitor.is_leading() {
        return Ok(());
    }
    let usages = core.reports.timeline.usages.lock().clone();
    let all = || usages.iter().map(|(profile, (_, usage))| (vec![("profile", profile.to_string())], usage));
    let of = |pick: fn(&ApplicationUsage) -> Option<u64>| {
        all().filter_map(move |(labels, usage)| Some((labels, pick(usage)?)))
    };
    let time = |(labels, micros): (Labels, u64)| (labels, Duration::from_micros(micros));
    families.durations(
        "profile_cpu_seconds",
        "CPU time of the profile's service (leader only)",
        of(|it| it.cpu_us).map(time),
    )?;
    let memory = of(|usage| usage.memory_bytes).map(|(labels, bytes)| (labels, bytes as f64));
    families.gauges("profile_memory_bytes", "Memory of the profile's service (leader only)", memory)?;
    let pressures = all().flat_map(|(labels, usage)| {
        let times =
            [("cpu", usage.cpu_pressure_us), ("memory", usage.memory_pressure_us), ("io", usage.io_pressure_us)];
        times.into_iter().filter_map(move |(resource, micros)| Some((with(&labels, "resource", resource), micros?)))
    });
    let help = "Time for which the profile's service has waited for cpu, memory or io (leader only)";
    families.durations("profile_pressure_seconds", help, pressures.map(time))?;
    let checks = of(|usage| (usage.checks > 0).then_some(usage.checks));
    families.counters("profile_checks", "Runs of the service's check (leader only)", checks)?;
    let durations = of(|usage| (usage.checks > 0).then_some(usage.check_us)).map(time);
    families.durations("profile_check_seconds", "Total duration of those runs (leader only)", durations)?;
    let mounts = |pick: fn(&FileSystem) -> u64| {
        all().flat_map(move |(labels, usage)| {
            // The encoder does not escape values, and these come from a server.
            let named = usage.file_systems.iter().filter(|(mount, _)| Name::new(*mount).is_ok());
            named.map(move |(mount, size)| (with(&labels, "mount", mount), pick(size) as f64))
        })
    };
    families.gauges(
        "mount_size_bytes",
        "Size of a profile's writable file system (leader only)",
        mounts(|it| it.size_bytes),
    )?;
    families.gauges(
        "mount_free_bytes",
        "Its free space for users other than root (leader only)",
        mounts(|it| it.free_bytes),
    )
}

fn with(labels: &Labels, name: &'static str, value: &str) -> Labels {
    labels.iter().cloned().chain([(name, value.to_owned())]).collect()
}
