//! The stored history of problems, and their acknowledgements. The current list is in the leader's memory, which
//! records it here now and then, so that it outlasts a restart of all directors.

use std::collections::BTreeMap;

use twinrail_proto::domain::{Acknowledgement, ClusterProblem, Name};

use super::audit::cut;
use super::limits::{MAX_CLEARED_PROBLEMS, MAX_OPEN_PROBLEMS};
use super::{Command, Operation, State};

impl State {
    pub fn stored_problems(&self) -> &BTreeMap<Name, ClusterProblem> {
        &self.record.problems
    }

    pub fn acknowledgement(&self, problem: &Name) -> Option<&Acknowledgement> {
        self.record.acknowledgements.get(problem)
    }

    pub(super) fn commit_problems(&mut self, command: &Command) {
        let record = &mut self.record;
        match &command.operation {
            Operation::RecordProblems(problems) => {
                record.problems.extend(problems.iter().map(|problem| (problem.name.clone(), problem.abridged())));
            }
            Operation::AcknowledgeProblem { problem, withdraw: true } => {
                record.acknowledgements.remove(&problem.name);
            }
            Operation::AcknowledgeProblem { problem, withdraw: false } => {
                record.problems.entry(problem.name.clone()).or_insert_with(|| problem.abridged());
                let acknowledgement = Acknowledgement { actor: cut(&command.actor), at: record.last_at };
                record.acknowledgements.insert(problem.name.clone(), acknowledgement);
            }
            _ => return,
        }
        self.drop_oldest_problems(MAX_OPEN_PROBLEMS, |problem| problem.cleared.is_none());
        self.drop_oldest_problems(MAX_CLEARED_PROBLEMS, |problem| problem.cleared.is_some());
    }

    fn drop_oldest_problems(&mut self, limit: usize, counts: fn(&ClusterProblem) -> bool) {
        let counted = self.record.problems.values().filter(|problem| counts(problem));
        let mut by_age: Vec<_> =
            counted.map(|problem| (problem.cleared.unwrap_or(problem.started), problem.name.clone())).collect();
        by_age.sort();
        for (_, name) in by_age.iter().rev().skip(limit) {
            self.record.problems.remove(name);
            self.record.acknowledgements.remove(name);
        }
    }
}
