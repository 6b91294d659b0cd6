//! The state of all paths, shared within the process. The datapath's threads report changes, and a watch channel holds
//! the newest complete picture.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::watch;
use twinrail_datapath::{Machine, PathState};
use twinrail_failover::Moment;
use twinrail_proto::domain::Rail;

/// All paths of this machine.
#[derive(Clone, Debug, Default)]
pub struct PathTable {
    paths: BTreeMap<(Machine, Rail), PathState>,
}

pub type PathWatch = watch::Receiver<Arc<PathTable>>;

impl PathTable {
    pub fn new(states: Vec<PathState>) -> Self {
        Self { paths: states.into_iter().map(|state| ((state.peer.clone(), state.rail), state)).collect() }
    }

    pub fn up(&self, peer: &Machine, rail: Rail) -> bool {
        self.paths.get(&(peer.clone(), rail)).is_some_and(|state| state.up)
    }

    /// None: never.
    pub fn last_heard(&self, peer: &Machine, rail: Rail) -> Option<Moment> {
        let heard = self.paths.get(&(peer.clone(), rail))?.last_heard_ns;
        (heard > 0).then(|| Moment::from_nanos(heard))
    }

    /// The rails on which the peer is reached, `preferred` first.
    pub fn rails_up(&self, peer: &Machine, preferred: Rail) -> Vec<Rail> {
        let other = match preferred {
            Rail::A => Rail::B,
            Rail::B => Rail::A,
        };
        [preferred, other].into_iter().filter(|&rail| self.up(peer, rail)).collect()
    }

    pub fn alive(&self, peer: &Machine) -> bool {
        Rail::ALL.into_iter().any(|rail| self.up(peer, rail))
    }

    pub fn iter(&self) -> impl Iterator<Item = &PathState> {
        self.paths.values()
    }
}

/// Returns when the path was up and went down. A path that is not up yet is waited for: a server's first call to a director
/// goes out before that director knows whose hellos to answer.
pub(crate) async fn path_ended(mut watch: PathWatch, peer: Machine, rail: Rail) {
    let _ = watch.wait_for(|path_table| path_table.up(&peer, rail)).await;
    path_lost(watch, peer, rail).await;
}

/// Returns when the path is down (at once if it is), or never when nobody watches paths any more.
pub(crate) async fn path_lost(mut watch: PathWatch, peer: Machine, rail: Rail) {
    if watch.wait_for(|path_table| !path_table.up(&peer, rail)).await.is_err() {
        std::future::pending::<()>().await;
    }
}
