//! The resource usage of a process, read from `/proc`.

use std::collections::BTreeMap;
use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The unit of CPU times in `/proc/PID/stat`, regardless of the kernel's tick rate.
const TICKS_PER_SECOND: f64 = 100.0;

/// Raises the limit to the hard limit. A process that simulates many machines needs more than the usual 1,024.
pub fn raise_descriptor_limit() -> Result<()> {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum, ..limit };
    setrlimit(Resource::Nofile, raised).context("could not raise the open file limit")
}

#[derive(Clone, Copy, Debug)]
pub struct Usage {
    at: Instant,
    pub processor: Duration,
    pub mebibytes: u64,
    pub most_mebibytes: u64,
    pub threads: u64,
    pub descriptors: usize,
}

impl Usage {
    pub fn of(pid: u32) -> Result<Self> {
        let read = |file: &str| {
            fs::read_to_string(format!("/proc/{pid}/{file}")).with_context(|| format!("process {pid} not found"))
        };
        let (status, stat) = (read("status")?, read("stat")?);
        let number = |key: &str| -> Result<u64> {
            let line = status
                .lines()
                .find_map(|it| it.strip_prefix(key))
                .with_context(|| format!("process status lacks {key}"))?;
            line.split_whitespace().next().and_then(|it| it.parse().ok()).with_context(|| format!("{key}{line}"))
        };
        // The third field follows the parenthesised program name. The times are fields 14 and 15.
        let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
        let ticks: u64 = fields.skip(11).take(2).filter_map(|it| it.parse::<u64>().ok()).sum();
        Ok(Self {
            at: Instant::now(),
            processor: Duration::from_secs_f64(ticks as f64 / TICKS_PER_SECOND),
            mebibytes: number("VmRSS:")? / 1024,
            most_mebibytes: number("VmHWM:")? / 1024,
            threads: number("Threads:")?,
            descriptors: fs::read_dir(format!("/proc/{pid}/fd"))
                .context("could not count open file descriptors")?
                .count(),
        })
    }

    pub fn resident_mb(&self) -> f64 {
        (self.mebibytes << 20) as f64 / 1e6
    }

    /// The average number of cores in use since `earlier`.
    pub fn cores_since(&self, earlier: &Self) -> f64 {
        (self.processor - earlier.processor).as_secs_f64() / (self.at - earlier.at).as_secs_f64()
    }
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
    let threads = fs::read_dir(format!("/proc/{pid}/task"))?.flatten().filter_map(|task| {
        let read = |file| fs::read_to_string(task.path().join(file)).ok();
        let nanos: f64 = read("schedstat")?.split(' ').next()?.parse().ok()?;
        Some(((task.file_name(), read("comm")?.trim().to_owned()), nanos / 1e9))
    });
    Ok(threads.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_that_works_keeps_a_core_busy() {
        let before = Usage::of(std::process::id()).unwrap();
        while before.at.elapsed() < Duration::from_millis(300) {}
        let after = Usage::of(std::process::id()).unwrap();
        assert!(after.cores_since(&before) > 0.0 && after.mebibytes > 0 && after.descriptors > 2 && after.threads > 0);
    }
}
