//! The election that starts as soon as the leader has failed.

use twinrail_failover::election::{Election, ElectionView, LastLeader, Voter};

use super::Director;
use crate::sim::context::Context;

#[derive(Debug, Default)]
pub(super) struct Elections {
    election: Election,
    last_leader: LastLeader,
}

impl Director {
    pub(super) fn stand_if_due(&mut self, ctx: &mut Context) {
        let now = self.now(ctx);
        let leader = self.leader_name(ctx);
        let directors = self.state.directors().values().map(|it| &it.value);
        let voters: Vec<Voter<'_>> = directors
            .map(|it| Voter { name: &it.name, id: it.id, role: it.role, health: self.driver.core.health(&it.name) })
            .collect();
        let leader = self.elections.last_leader.of(&self.name, leader.as_ref());
        let Some(my_id) = voters.iter().find(|it| *it.name == self.name).map(|it| it.id) else { return };
        let view = ElectionView { me: &self.name, my_id, voters: &voters, leader };
        if self.elections.election.step(&view, now).is_some() {
            self.raft.stand(now);
            self.run_consensus(ctx);
        }
    }
}
