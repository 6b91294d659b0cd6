//! Logging of datapath problems. Each published table brings all current problems; a lasting one is logged when it
//! appears and when it ends, not for each table.

use std::collections::BTreeSet;

use twinrail_datapath::Problem;
use twinrail_proto::grpc::v1;

use super::error_text;

/// The problems that were seen last, in words. There are no more of them than things that were looked at.
#[derive(Debug, Default)]
pub struct ProblemLog(BTreeSet<String>);

impl ProblemLog {
    /// Logs what is new and what is gone; `what` says of which whole they are a part.
    pub fn tell(&mut self, present: &[Problem], what: &str) {
        let (appeared, gone) = self.update(present.iter().map(|it| error_text(it)).collect());
        for problem in appeared {
            tracing::warn!(problem, "cannot apply part of {what}");
        }
        for problem in gone {
            tracing::info!(problem, "a problem with {what} is resolved");
        }
    }

    /// The same for problems of rails and LAN ports.
    pub fn log_network<'a>(&mut self, present: impl IntoIterator<Item = &'a v1::Problem>) {
        let (appeared, gone) = self.update(present.into_iter().map(|it| it.text.clone()).collect());
        appeared.iter().for_each(|problem| tracing::warn!(problem, "network problem"));
        gone.iter().for_each(|problem| tracing::info!(problem, "network problem resolved"));
    }

    /// What appeared, and what is gone. A problem that changes is another one.
    pub fn update(&mut self, present: BTreeSet<String>) -> (Vec<String>, Vec<String>) {
        let appeared = present.difference(&self.0).cloned().collect();
        let gone = self.0.difference(&present).cloned().collect();
        self.0 = present;
        (appeared, gone)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_is_told_when_it_appears_changes_and_is_gone() {
        let mut problems = ProblemLog::default();
        let mut update = |present: &[&str]| {
            let (appeared, gone) = problems.update(present.iter().map(ToString::to_string).collect());
            (appeared.join(" "), gone.join(" "))
        };
        let told = |appeared: &str, gone: &str| (appeared.to_owned(), gone.to_owned());
        assert_eq!(update(&["port-down"]), told("port-down", ""));
        assert_eq!(update(&["port-down"]), told("", ""), "it lasts");
        assert_eq!(update(&["no-vlan", "port-down"]), told("no-vlan", ""));
        assert_eq!(update(&["no-vlan", "port-gone"]), told("port-gone", "port-down"));
        assert_eq!(update(&[]), told("", "no-vlan port-gone"));
        assert_eq!(update(&["port-down"]), told("port-down", ""), "it is back");
    }
}
