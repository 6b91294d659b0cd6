//! The state of all paths, shared within the process. The datapath's threads report changes, and a watch channel holds
//! the newest complete picture.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::watch;
use twinrail_datapath::{LowMtu, Machine, PathState};
use twinrail_failover::Moment;
use twinrail_proto::domain::{Grade, PathGrades, Rail};
use twinrail_proto::grpc::v1::{Problem, Reason};

use crate::status::reason::problem;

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

    /// The rails on which the peer is reached. The better one for control traffic is first, or else `preferred`.
    pub fn rails_up(&self, peer: &Machine, preferred: Rail) -> Vec<Rail> {
        let mut rails: Vec<Rail> =
            [preferred, preferred.other()].into_iter().filter(|&rail| self.up(peer, rail)).collect();
        rails.sort_by_key(|&rail| self.paths.get(&(peer.clone(), rail)).map(|path| grades(path).for_control()));
        rails
    }

    pub fn alive(&self, peer: &Machine) -> bool {
        Rail::ALL.into_iter().any(|rail| self.up(peer, rail))
    }

    /// Whether the other path to this peer is better for disks. They stall on a path that drops full-size packets.
    pub fn is_avoided(&self, peer: &Machine, rail: Rail) -> bool {
        self.has_better(
            peer,
            rail,
            |path| if path.low_mtu.is_some() { Grade::Blocked } else { grades(path).for_disks() },
        )
    }

    fn has_better(&self, peer: &Machine, rail: Rail, grade: fn(&PathState) -> Grade) -> bool {
        let path = |rail| self.paths.get(&(peer.clone(), rail));
        let own = path(rail).map(grade).unwrap_or_default();
        Rail::ALL.into_iter().filter_map(path).any(|other| other.up && grade(other) < own)
    }

    /// One problem for each rail on which paths drop full-size packets.
    pub fn mtu_problems(&self) -> Vec<Problem> {
        let of_rail = |rail: Rail| {
            let mut paths = self.iter().filter(|it| it.rail == rail).filter_map(|it| Some((&it.peer, it.low_mtu?)));
            let (peer, LowMtu { configured, passes }) = paths.next()?;
            let others =
                Some(paths.count()).filter(|&it| it > 0).map(|it| format!(" and {it} more")).unwrap_or_default();
            let all_avoided =
                self.iter().all(|it| it.rail != rail || it.low_mtu.is_none() || self.is_avoided(&it.peer, rail));
            let effect =
                if all_avoided { "Traffic uses the other rail" } else { "The other rail is no better, so disks stall" };
            let text = format!(
                "rail {rail} drops packets of {configured} bytes to or from {peer}{others}; {passes} bytes pass. {effect}. \
                 Raise the MTU of its switches, or lower that of the hosts"
            );
            Some(problem(Reason::PathMtuTooLow, text))
        };
        Rail::ALL.into_iter().filter_map(of_rail).collect()
    }

    pub fn iter(&self) -> impl Iterator<Item = &PathState> {
        self.paths.values()
    }
}

fn grades(path: &PathState) -> PathGrades {
    path.quality.unwrap_or_default().grades
}

/// Like [`path_lost`], but a path that is not up yet is waited for: a server's first call to a director goes
/// out before that director knows whose hellos to answer.
pub async fn path_ended(mut watch: PathWatch, peer: Machine, rail: Rail) {
    let _ = watch.wait_for(|path_table| path_table.up(&peer, rail)).await;
    if watch.borrow().rails_up(&peer, rail).first() == Some(&rail) {
        path_lost(watch, peer, rail).await;
    }
}

/// Returns once the path is down, or has become worse for control traffic than the other. Never returns if path
/// monitoring has stopped.
pub async fn path_lost(mut watch: PathWatch, peer: Machine, rail: Rail) {
    let is_worse = |table: &PathTable| table.has_better(&peer, rail, |path| grades(path).for_control());
    // A call uses the worse path if the better one has failed it.
    let is_fallback = is_worse(&watch.borrow());
    if watch.wait_for(|table| !table.up(&peer, rail) || !is_fallback && is_worse(table)).await.is_err() {
        std::future::pending::<()>().await;
    }
}
