//! The resource usage of a process, read from `/proc`.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Of `/proc/PID/stat`: the kernel counts processor time in hundredths of a second for programs, whatever it does inside.
const TICKS_PER_SECOND: f64 = 100.0;

/// As far as this process may: what is on many machines elsewhere needs more than the usual 1,024.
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
        // Behind the program's name in brackets the state comes, which is the third field; the times are the 14th and 15th.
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

    /// Cores that it kept busy since then.
    pub fn cores_since(&self, earlier: &Self) -> f64 {
        (self.processor - earlier.processor).as_secs_f64() / (self.at - earlier.at).as_secs_f64()
    }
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
