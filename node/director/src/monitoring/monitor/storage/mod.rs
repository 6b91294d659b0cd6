//! The leader's work on volumes and snapshots. The state says what is left to do, so a new leader continues it.
//!
//! Nothing else calls a driver for a change: no failover, move or start depends on this loop.

mod jobs;
mod steps;

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use twinrail_proto::domain::{Goal, Name, Origin, Revision};
use twinrail_raft_store::state::State;

use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::SharedCore;
pub use steps::driver_of;

/// The shortest time between two searches for work.
const PAUSE: Duration = Duration::from_millis(25);
const IDLE: Duration = Duration::from_secs(1);
/// The pause before a step that has failed is repeated, unless an operator asks for it. The arrays' lists
/// are read as often.
const RETRY_AFTER: Duration = Duration::from_secs(30);
/// A call that was given up may still reach the array, so the volume that it names is deleted only after this time.
const LATE_CALLS: Duration = Duration::from_secs(15);
/// The calls of one SAN's driver that run at once, apart from snapshots. Further steps wait.
const CALLS_PER_SAN: usize = 4;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Work {
    Volume { san: Name, volume: Name },
    Job(Revision),
    Comparison { san: Name },
}

/// Dropping it ends all work.
#[derive(Default)]
struct Running {
    tasks: JoinSet<Work>,
    /// For work that has ended: when.
    known: BTreeMap<Work, Option<Instant>>,
    /// The discarded copies whose existence the driver has never confirmed: since when they are known.
    discarded: BTreeMap<Name, Instant>,
}

pub async fn follow_storage(core: SharedCore) {
    let cluster = Cluster::new(core.clone());
    let mut applied = core.state.applied();
    let mut running = Running::default();
    loop {
        let leads = core.consensus.leads();
        match leads {
            true => running.start_due(&cluster, &cluster.local_state()),
            false => running = Running::default(),
        }
        tokio::select! {
            Ok(()) = applied.changed(), if leads => {}
            Some(ended) = running.tasks.join_next() => {
                running.known.insert(ended.expect("work on volumes does not panic"), Some(Instant::now()));
            }
            () = sleep(IDLE) => {}
        }
        sleep(PAUSE).await;
    }
}

impl Running {
    fn start_due(&mut self, cluster: &Cluster, state: &State) {
        self.known.retain(|_, ended| ended.is_none_or(|at| at.elapsed() < RETRY_AFTER));
        let mut calls: BTreeMap<Name, usize> = BTreeMap::new();
        for (work, _) in self.known.iter().filter(|(_, ended)| ended.is_none()) {
            if let Work::Volume { san, .. } = work {
                *calls.entry(san.clone()).or_default() += 1;
            }
        }
        self.discarded.retain(|name, _| state.volumes().contains_key(name));
        for (name, volume) in state.volumes().iter().filter(|(_, volume)| volume.next_step().is_some()) {
            let may_appear = volume.is_doomed && volume.bytes == 0 && volume.origin != Origin::Blank;
            if may_appear && self.discarded.entry(name.clone()).or_insert_with(Instant::now).elapsed() < LATE_CALLS {
                continue;
            }
            let work = Work::Volume { san: volume.san.clone(), volume: name.clone() };
            let is_due = self.known.get(&work).is_none_or(|ended| ended.is_some() && volume.problem.is_none());
            let calls = calls.entry(volume.san.clone()).or_default();
            if is_due && *calls < CALLS_PER_SAN {
                *calls += 1;
                self.start(work, steps::take_next(cluster.clone(), name.clone()));
            }
        }
        for (san, _) in state.sans().iter().filter(|(_, stored)| stored.value.driver.is_some()) {
            let work = Work::Comparison { san: san.clone() };
            if !self.known.contains_key(&work) && !state.volumes().is_empty() {
                self.start(work, steps::compare(cluster.clone(), san.clone()));
            }
        }
        for (id, task) in state.unfinished_tasks() {
            if let Goal::Storage(_) = task.goal
                && jobs::owner(state, id).is_some()
                && self.known.get(&Work::Job(id)).is_none_or(Option::is_some)
            {
                self.start(Work::Job(id), jobs::run(cluster.clone(), id));
            }
        }
    }

    fn start(&mut self, work: Work, future: impl Future<Output = ()> + Send + 'static) {
        self.known.insert(work.clone(), None);
        self.tasks.spawn(async move {
            future.await;
            work
        });
    }
}
