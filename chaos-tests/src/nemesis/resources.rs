//! The memory, descriptors, threads and disk space of each machine, sampled after each fault.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use anyhow::Result;
use twinrail_lab::Lab;
use twinrail_lab::measure::clock::{self, Nanos};
use twinrail_lab::measure::usage::Usage;

/// The name of each resource, and the growth that counts as noise.
pub const KINDS: [(&str, f64); 4] = [("memory (MB)", 4.0), ("descriptors", 8.0), ("threads", 4.0), ("disk (MB)", 4.0)];

/// The values are in the order of [`KINDS`].
pub type Sample = (Nanos, [f64; 4]);

/// By machine.
pub type Resources = BTreeMap<String, Vec<Sample>>;

/// A machine that is off gets no sample.
pub fn sample(lab: &Lab, into: &mut Resources) {
    for machine in lab.layout.directors_and_servers() {
        if let Ok(values) = measure(lab, &machine) {
            into.entry(machine).or_default().push((clock::now(), values));
        }
    }
}

fn measure(lab: &Lab, machine: &str) -> Result<[f64; 4]> {
    let daemon = lab.device_daemon(machine)?.map(|it| it.as_raw_nonzero().get().unsigned_abs());
    let pids = [Some(lab.pid(machine)?), daemon];
    let usages = pids.into_iter().flatten().map(Usage::of).collect::<Result<Vec<_>>>()?;
    let sum = |read: fn(&Usage) -> f64| usages.iter().map(read).sum();
    let disk = bytes_below(&lab.run_dir().join(machine)) as f64 / 1e6;
    Ok([sum(Usage::resident_mb), sum(|it| it.descriptors as f64), sum(|it| it.threads as f64), disk])
}

fn bytes_below(directory: &Path) -> u64 {
    let entries = directory.read_dir().into_iter().flatten().flatten();
    let files = entries.filter_map(|it| Some((it.path(), it.metadata().ok()?)));
    files.map(|(path, it)| if it.is_dir() { bytes_below(&path) } else { it.blocks() * 512 }).sum()
}
