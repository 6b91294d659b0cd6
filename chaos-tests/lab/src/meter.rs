//! Byte counters, and the rates that follow from sampling them.

use std::fs::File;
use std::io::{Seek, read_to_string};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};

use super::Namespace;
use crate::measure::clock::{self, Nanos};

const SAMPLE_EVERY: Duration = Duration::from_millis(20);
/// Samples in an interval of 100 ms.
const INTERVAL: usize = 5;
/// A rate has recovered when it holds for this number of intervals in a row.
const STABLE_INTERVALS: usize = 5;
/// The column of `/proc/net/dev`.
const SENT_BYTES: usize = 8;

pub enum Meter {
    Counter(Arc<AtomicU64>),
    Devices { statistics: File, names: Vec<String> },
}

impl Meter {
    /// Counts what these devices send.
    pub fn sent_by(namespace: &Namespace, names: Vec<String>) -> Result<Self> {
        // The file keeps showing the namespace in which it was opened.
        let statistics = namespace.run(|| Ok(File::open("/proc/thread-self/net/dev")?))?;
        Ok(Self::Devices { statistics, names })
    }

    pub fn bytes(&self) -> Result<u64> {
        match self {
            Self::Counter(bytes) => Ok(bytes.load(Ordering::Relaxed)),
            Self::Devices { statistics, names } => sent_bytes(statistics, names),
        }
    }
}

fn sent_bytes(mut statistics: &File, devices: &[String]) -> Result<u64> {
    statistics.rewind()?;
    let text = read_to_string(statistics)?;
    let sent = |name| text.split_once(&format!("{name}:"))?.1.split_whitespace().nth(SENT_BYTES)?.parse::<u64>().ok();
    devices.iter().map(|name| sent(name).with_context(|| format!("no statistics for device {name}"))).sum()
}

/// The readings of one meter: time and bytes.
pub struct Samples(Vec<(Nanos, u64)>);

/// Samples the meters side by side.
pub fn record<const N: usize>(meters: [&Meter; N], duration: Duration) -> Result<[Samples; N]> {
    let mut all = meters.map(|_| Samples(Vec::new()));
    for _ in 0..=duration.as_millis().div_ceil(SAMPLE_EVERY.as_millis()) {
        for (samples, meter) in all.iter_mut().zip(meters) {
            samples.0.push((clock::now(), meter.bytes()?));
        }
        std::thread::sleep(SAMPLE_EVERY);
    }
    Ok(all)
}

impl Samples {
    pub fn mean_mbps(&self) -> f64 {
        mbps(&self.0)
    }

    /// The percentage of 100 ms intervals with at least this rate.
    pub fn percent_at_least(&self, least_mbps: f64) -> f64 {
        100.0 * intervals(&self.0).filter(|it| *it >= least_mbps).count() as f64 / intervals(&self.0).count() as f64
    }

    /// When traffic began to flow steadily with at least this rate.
    pub fn recovered_at(&self, least_mbps: f64) -> Option<Nanos> {
        // Without the first condition, a burst after an outage would hide the end of the outage.
        let holds = |run: &&[_]| mbps(&run[..2]) > 0.0 && intervals(run).all(|it| it >= least_mbps);
        self.0.windows(STABLE_INTERVALS * INTERVAL + 1).find(holds).map(|run| run[1].0)
    }
}

fn intervals(samples: &[(Nanos, u64)]) -> impl Iterator<Item = f64> {
    samples.windows(INTERVAL + 1).step_by(INTERVAL).map(mbps)
}

fn mbps(samples: &[(Nanos, u64)]) -> f64 {
    let [first, .., last] = samples else { return 0.0 };
    (last.1 - first.1) as f64 * 8e3 / (last.0 - first.0) as f64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::measure::clock::MILLISECOND;

    #[test]
    fn a_burst_after_an_outage_restores_the_mean_but_does_not_hide_the_outage() {
        let bytes = |ms| 1_000 * if (100..380).contains(&ms) { 100 } else { ms };
        let samples = Samples((0..=1_000).step_by(20).map(|ms| (ms * MILLISECOND, bytes(ms))).collect());
        assert_eq!((samples.mean_mbps(), samples.percent_at_least(7.0)), (8.0, 80.0));
        assert_eq!((samples.recovered_at(7.0), samples.recovered_at(9.0)), (Some(380 * MILLISECOND), None));
    }
}
