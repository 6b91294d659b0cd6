//! The cluster's timing on this server. The configured timing applies until a director sends the cluster's.

use std::time::Duration;

use twinrail_common::clock;
use twinrail_common::config::{TimingSettings, tempo};
use twinrail_datapath::{ServerDatapath, Tempo};
use twinrail_failover::timing::InForce;
use twinrail_proto::domain::Timing;

/// The limits of [`AgentTiming::refresh_interval`].
pub const SHORTEST_REFRESH: Duration = Duration::from_secs(1);
const LONGEST_REFRESH: Duration = Duration::from_secs(5);

pub struct AgentTiming {
    file: TimingSettings,
    in_force: InForce,
    /// As directors said last.
    cluster: Option<Timing>,
    kept: Tempo,
}

impl AgentTiming {
    /// The datapath is started with what the file says.
    pub fn new(file: TimingSettings) -> Self {
        let timing = file.values();
        Self { file, in_force: InForce::new(timing), cluster: None, kept: tempo(&timing, &timing) }
    }

    pub fn follow(&mut self, cluster: Timing, datapath: &ServerDatapath) {
        if self.cluster.replace(cluster) != Some(cluster) {
            self.in_force.change(cluster, clock::now());
            self.keep(datapath);
            if let Some(problem) = self.overruled() {
                tracing::warn!("{problem}");
            }
        }
    }

    /// Call it now and then: what was before holds for a while.
    pub fn keep(&mut self, datapath: &ServerDatapath) {
        let now = clock::now();
        let current = tempo(&self.in_force.own(now), &self.in_force.of_others(now));
        if std::mem::replace(&mut self.kept, current) != current {
            datapath.set_tempo(current);
        }
    }

    /// The interval at which the agent checks its devices, and repeats its paths to the directors. Long hello intervals
    /// are chosen for clusters with many servers, whose directors receive all those reports.
    pub fn refresh_interval(&self) -> Duration {
        (self.kept.hello_interval * 5).clamp(SHORTEST_REFRESH, LONGEST_REFRESH)
    }

    /// The longest lease that a director may be using.
    pub fn lease(&self) -> Duration {
        self.in_force.of_others(clock::now()).lease()
    }

    /// Why the file is not followed.
    pub fn overruled(&self) -> Option<String> {
        self.file.overruled_by(&self.cluster?)
    }
}
