//! Reports what a change disrupts: as a prompt at a terminal, a warning in a script, or a list in a dry run.

use std::io::{self, BufRead, IsTerminal, Write};

use twinrail_proto::grpc::v1;

use super::failure::Failure;
use super::session::Session;

/// Maximum number of disruptions in a prompt or warning. `--dry-run` lists them all.
const NAMED: usize = 10;

impl Session {
    /// Whether a change is previewed first, so that the user can be asked.
    pub fn is_interactive(&self) -> bool {
        !self.options.yes && !self.dry_run() && io::stdin().is_terminal() && io::stderr().is_terminal()
    }

    /// Asks whether to make a previewed change, unless it disrupts nothing or will be refused. Warnings alone do not
    /// prompt.
    pub fn confirm(&self, plan: &v1::Outcome) -> Result<(), Failure> {
        if plan.disruptions.is_empty() || is_refused(plan) {
            print_warnings(plan.warnings.iter());
            return Ok(());
        }
        ask_to_continue(&describe(plan, NAMED))
    }

    /// Reports what a change disrupts to a user who was not asked. Blockers are reported by the command that waits for
    /// them.
    pub fn warn(&self, outcome: &v1::Outcome) {
        if !self.dry_run() && !self.is_interactive() {
            print_warnings(outcome.disruptions.iter().filter(|it| !it.blocking));
            print_warnings(outcome.warnings.iter());
        }
    }
}

pub fn ask_to_continue(consequence: &str) -> Result<(), Failure> {
    note!("{consequence}");
    let mut answer = String::new();
    match write!(io::stderr(), "Continue? [y/N] ").and_then(|()| io::stdin().lock().read_line(&mut answer)) {
        Ok(_) if ["y", "yes"].contains(&answer.trim().to_lowercase().as_str()) => Ok(()),
        _ => Err(Failure::Declined),
    }
}

fn print_warnings<'a>(warnings: impl Iterator<Item = &'a v1::Disruption>) {
    lines(warnings, NAMED).iter().for_each(|line| note!("warning: {line}"));
}

pub fn is_refused(plan: &v1::Outcome) -> bool {
    !plan.pending && plan.disruptions.iter().any(|it| it.blocking)
}

/// The disruptions and warnings of a plan, at most `most` of each kind.
pub fn describe(plan: &v1::Outcome, most: usize) -> String {
    let blocked = match plan.pending {
        true => "It would wait until these are resolved (--force overrides):",
        false => "It would be refused until these are resolved (--force overrides):",
    };
    let disrupted = "This change would disrupt:";
    let warned = "Warning:";
    let heading_of = |disruption: &v1::Disruption| match disruption.reason() {
        _ if disruption.blocking => blocked,
        v1::Reason::NotApart | v1::Reason::FilesDiffer => warned,
        _ => disrupted,
    };
    let parts = [disrupted, warned, blocked].into_iter().filter_map(|heading| {
        let disruptions = plan.disruptions.iter().filter(|disruption| heading_of(disruption) == heading);
        let warnings = plan.warnings.iter().filter(|_| heading == warned);
        let lines = lines(disruptions.chain(warnings), most);
        (!lines.is_empty()).then(|| format!("{heading}\n  {}", lines.join("\n  ")))
    });
    parts.collect::<Vec<_>>().join("\n")
}

fn lines<'a>(disruptions: impl Iterator<Item = &'a v1::Disruption>, most: usize) -> Vec<String> {
    let mut lines: Vec<String> = disruptions.map(|it| it.text.clone()).collect();
    if lines.len() > most {
        let others = lines.split_off(most).len();
        lines.push(format!("and {others} more"));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plan_separates_what_stops_from_what_blocks() {
        let disruption = |text: &str, blocking| v1::Disruption { text: text.into(), blocking, ..Default::default() };
        let disruptions = vec![disruption("a", false), disruption("mount", true), disruption("b", false)];
        let plan = v1::Outcome { disruptions, pending: true, ..Default::default() };
        let expected = "This change would disrupt:\n  a\n  and 1 more\nIt would wait until these are resolved \
            (--force overrides):\n  mount";
        assert_eq!(describe(&plan, 1), expected);
        assert!(!is_refused(&plan) && is_refused(&v1::Outcome { pending: false, ..plan }));
    }

    #[test]
    fn sharing_a_server_with_the_apart_group_is_a_warning() {
        let shared = v1::Disruption { reason: v1::Reason::NotApart.into(), text: "a".into(), ..Default::default() };
        let warnings = vec![v1::Disruption { text: "b".into(), ..Default::default() }];
        let plan = v1::Outcome { disruptions: vec![shared], warnings, ..Default::default() };
        assert_eq!(describe(&plan, NAMED), "Warning:\n  a\n  b");
    }
}
