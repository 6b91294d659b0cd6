//! The resources that a process uses, from `/proc`.

use std::collections::BTreeMap;
use std::fs::{read_dir, read_to_string};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

pub fn resident_mb(pid: u32) -> Result<f64> {
    let status = read_to_string(format!("/proc/{pid}/status"))?;
    let kib = status.split_once("VmRSS:").and_then(|it| it.1.split_whitespace().next()?.parse::<f64>().ok());
    Ok(kib.with_context(|| format!("process {pid} has ended"))? * 1024.0 / 1e6)
}

/// The number of entries in `fd` or `task`.
pub fn count(pid: u32, directory: &str) -> Result<f64> {
    Ok(read_dir(format!("/proc/{pid}/{directory}"))?.count() as f64)
}

/// The CPU use of a process in cores, by thread name, with the busiest first.
pub struct CpuUse(Vec<(String, f64)>);

impl CpuUse {
    pub fn measure(pid: u32, time: Duration) -> Result<Self> {
        let (before, start) = (cpu_seconds(pid)?, Instant::now());
        std::thread::sleep(time);
        let mut cores = BTreeMap::new();
        for (thread, seconds) in cpu_seconds(pid)? {
            let used = seconds - before.get(&thread).unwrap_or(&0.0);
            *cores.entry(thread.1).or_default() += used / start.elapsed().as_secs_f64();
        }
        let mut threads: Vec<(String, f64)> = cores.into_iter().collect();
        threads.sort_by(|a, b| b.1.total_cmp(&a.1));
        Ok(Self(threads))
    }

    pub fn cores(&self) -> f64 {
        self.0.iter().map(|it| it.1).sum()
    }

    /// The three busiest threads, in percent of a core.
    pub fn busiest(&self) -> String {
        self.0.iter().take(3).map(|(name, cores)| format!("{name} {:.1}", 100.0 * cores)).collect::<Vec<_>>().join(", ")
    }
}

/// By thread ID and name. Threads that end meanwhile are left out.
fn cpu_seconds(pid: u32) -> Result<BTreeMap<(std::ffi::OsString, String), f64>> {
    let threads = read_dir(format!("/proc/{pid}/task"))?.flatten().filter_map(|task| {
        let read = |file| read_to_string(task.path().join(file)).ok();
        let nanos: f64 = read("schedstat")?.split(' ').next()?.parse().ok()?;
        Some(((task.file_name(), read("comm")?.trim().to_owned()), nanos / 1e9))
    });
    Ok(threads.collect())
}
