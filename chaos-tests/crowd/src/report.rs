//! The results of `make scale`, as a table.

use std::fmt;
use std::time::Duration;

use twinrail_lab::bench::table::{median, ratio, table};

/// What was measured at one size. Gaps and pauses are in milliseconds.
#[derive(Debug, Default)]
pub struct Figures {
    pub servers: usize,
    pub adapters: usize,
    /// The mean of the directors.
    pub director_cores: f64,
    pub director_mebibytes: u64,
    pub agent_cores: f64,
    pub idle_failovers: u64,
    pub vnic_after_power_cut: Vec<f64>,
    pub vnic_after_rail_cut: Vec<f64>,
    pub disk_after_power_cut: Vec<f64>,
    pub disk_after_rail_cut: Vec<f64>,
    /// In seconds. It is first checked when a fault has been watched.
    pub all_ready: Vec<f64>,
}

pub struct Restart {
    pub ready_after: Duration,
    pub lease_lapses: u64,
    pub failovers: u64,
}

pub struct Report {
    /// The small cluster, then the large one.
    pub figures: Vec<Figures>,
    pub restart: Restart,
}

impl Figures {
    fn rows(&self) -> [(&'static str, f64); 12] {
        let middle = |values: &[f64]| median(values.iter().copied());
        let longest = |values: &[f64]| values.iter().copied().fold(0.0, f64::max);
        [
            ("adapters", self.adapters as f64),
            ("power cut: a vNIC's gap, median ms", middle(&self.vnic_after_power_cut)),
            ("power cut: a vNIC's gap, longest ms", longest(&self.vnic_after_power_cut)),
            ("power cut: the disk's pause, median ms", middle(&self.disk_after_power_cut)),
            ("power cut: the disk's pause, longest ms", longest(&self.disk_after_power_cut)),
            ("power cut: all adapters ready, at most s", longest(&self.all_ready)),
            ("rail cut: the vNICs' longest gap, median ms", middle(&self.vnic_after_rail_cut)),
            ("rail cut: the disk's pause, longest ms", longest(&self.disk_after_rail_cut)),
            ("idle: failovers", self.idle_failovers as f64),
            ("idle: a director, % of a core", 100.0 * self.director_cores),
            ("idle: a real agent, % of a core", 100.0 * self.agent_cores),
            ("idle: the largest director, MiB", self.director_mebibytes as f64),
        ]
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [small, large] = &self.figures[..] else { return Err(fmt::Error) };
        let mut out = table(&["servers", &small.servers.to_string(), &large.servers.to_string(), "ratio"]);
        for ((name, small), (_, large)) in small.rows().into_iter().zip(large.rows()) {
            out.add_row([name.to_owned(), format!("{small:.1}"), format!("{large:.1}"), ratio(large, small)]);
        }
        let Restart { ready_after, lease_lapses, failovers } = self.restart;
        writeln!(f, "{out}")?;
        write!(
            f,
            "The crowd started together at normal priority: ready after {ready_after:.1?}, with {lease_lapses} expired \
             leases and {failovers} failovers"
        )
    }
}
