//! The queries of the list of problems.

use twinrail_proto::domain::{ClusterProblem, Name};
use twinrail_proto::grpc::v1::{Problem, ProblemList, Reason};
use twinrail_raft_store::state::State;
use twinrail_status::key::reason;

use super::handle::Reports;

impl Reports {
    pub fn problem_list(&self, state: &State, with_cleared: bool) -> ProblemList {
        self.monitor.list(state, with_cleared)
    }

    /// An open or cleared problem.
    pub fn find_problem(&self, name: &str) -> Option<ClusterProblem> {
        let problems = &self.monitor.snapshot().problems;
        let mut all = problems.open.iter().chain(&problems.cleared);
        all.find(|problem| problem.name.as_str() == name).map(ClusterProblem::abridged)
    }

    pub fn outage_of(&self, profile: &Name) -> Option<Problem> {
        let snapshot = self.monitor.snapshot();
        let outages = snapshot.problems.outages().filter(|problem| problem.profiles.contains(profile));
        // A silent server explains an outage better than its last report, but only the wait says why a move does not end it.
        let rank = |problem: &&ClusterProblem| match reason(&problem.key) {
            Reason::WaitingForGrace => 0,
            Reason::ServerOffline | Reason::AgentNotAttached => 1,
            _ => 2,
        };
        outages.min_by_key(rank).map(brief)
    }

    /// Set while this director cannot know that any adapter is served. It ends with the first lease, before the
    /// problem clears.
    pub fn quorum_problem(&self) -> Option<Problem> {
        let problem = self.monitor.snapshot().problems.no_quorum().map(brief)?;
        self.control.lease_left().is_none().then_some(problem)
    }

    /// The failed probes that concern, or may concern, the home of this vNIC.
    pub fn vlan_problems(&self, vnic: &str) -> Vec<Problem> {
        let reasons = [Reason::VlanUnreachable, Reason::VlanMtuTooLow, Reason::VlanProbeFailed];
        let snapshot = self.monitor.snapshot();
        let of_probes = snapshot.problems.outages().filter(|problem| reasons.contains(&reason(&problem.key)));
        of_probes.filter(|problem| problem.adapters.contains(vnic)).map(brief).collect()
    }
}

fn brief(problem: &ClusterProblem) -> Problem {
    Problem { reason: problem.key.reason, text: problem.text.clone() }
}
