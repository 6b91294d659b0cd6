//! Decides the next action of an upgrade. Each director passes through these steps:
//!
//! ```text
//!   Drain ── empty ──▶ Restart ── new process ──▶ Check ── reported ──▶ Resume ── enabled ──▶ next director
//! ```
//!
//! A director is drained, restarted or resumed only while everything works that worked at the start. The decision
//! depends on what is observed, not on what was requested, so a new leader can continue at any point.

use std::time::Duration;

use twinrail_common::upgrade::FIRST_REPORTS;
use twinrail_proto::domain::{Name, Upgrade, UpgradeStep};
use twinrail_proto::grpc::v1::RestartDirectorResponse;

/// What the leader knows about the current director and the cluster.
#[derive(Clone, Debug)]
pub struct Observation {
    pub leader: Name,
    pub is_drained: bool,
    pub adapters: u32,
    /// Why the upgrade must not continue, such as a new fault.
    pub obstacle: Option<String>,
    /// The director's process, or why it could not be inspected.
    pub process: Result<RestartDirectorResponse, String>,
    /// How long this leader has been working on the step.
    pub elapsed: Duration,
    /// The error of the previous action in this step.
    pub last_error: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    Wait,
    Drain,
    Restart { instance: String },
    Resume,
    Advance(Box<Upgrade>),
    Fail(String),
}

/// `director` is the first of the remaining directors.
pub fn next(upgrade: &Upgrade, director: &Name, seen: &Observation) -> Action {
    let step = Step { upgrade, director, seen };
    match &upgrade.step {
        UpgradeStep::Drain => step.drain(),
        UpgradeStep::Restart { instance } => step.restart(instance),
        UpgradeStep::Check if seen.elapsed < FIRST_REPORTS => Action::Wait,
        UpgradeStep::Check => step.if_safe(step.advance(UpgradeStep::Resume)),
        UpgradeStep::Resume if seen.is_drained => step.attempt(Action::Resume, "it was not resumed"),
        UpgradeStep::Resume => step.next_director(),
    }
}

struct Step<'a> {
    upgrade: &'a Upgrade,
    director: &'a Name,
    seen: &'a Observation,
}

impl Step<'_> {
    fn drain(&self) -> Action {
        match &self.seen.process {
            Err(error) => self.wait(error),
            Ok(process) if process.installed_version != self.upgrade.version => {
                self.wait(&format!("its installed version has changed to {}", process.installed_version))
            }
            Ok(_) if !self.seen.is_drained => self.attempt(Action::Drain, "it was not drained"),
            Ok(_) if self.seen.adapters > 0 => self.wait("it still serves adapters"),
            Ok(_) if self.seen.leader == *self.director => self.wait("it is still the leader"),
            Ok(process) => self.if_safe(self.advance(UpgradeStep::Restart { instance: process.instance.clone() })),
        }
    }

    fn restart(&self, instance: &str) -> Action {
        match &self.seen.process {
            Err(_) => self.wait("it did not answer after its restart"),
            Ok(process) if process.instance == instance => {
                self.attempt(Action::Restart { instance: instance.to_owned() }, "it did not stop")
            }
            Ok(process) if process.running_version == self.upgrade.version => self.advance(UpgradeStep::Check),
            Ok(process) => self.wait(&format!("it started with version {}", process.running_version)),
        }
    }

    fn next_director(&self) -> Action {
        let mut remaining = self.upgrade.remaining[1..].to_vec();
        remaining.sort_by_key(|director| *director == self.seen.leader);
        let done = self.upgrade.done + 1;
        Action::Advance(Box::new(Upgrade { remaining, done, step: UpgradeStep::Drain, ..self.upgrade.clone() }))
    }

    fn advance(&self, step: UpgradeStep) -> Action {
        Action::Advance(Box::new(Upgrade { step, ..self.upgrade.clone() }))
    }

    fn if_safe(&self, action: Action) -> Action {
        self.seen.obstacle.as_ref().map_or(action, |obstacle| self.wait(obstacle))
    }

    /// Repeats an action until its effect is observed.
    fn attempt(&self, action: Action, cause: &str) -> Action {
        self.if_safe(self.until_timeout(action, self.seen.last_error.as_deref().unwrap_or(cause)))
    }

    fn wait(&self, cause: &str) -> Action {
        self.until_timeout(Action::Wait, cause)
    }

    fn until_timeout(&self, action: Action, cause: &str) -> Action {
        let Self { upgrade, director, seen } = self;
        if seen.elapsed < Duration::from_millis(upgrade.step_timeout_ms) {
            return action;
        }
        let done = upgrade.done;
        let total = done + upgrade.remaining.len();
        let mut text =
            format!("the upgrade stopped at director {director}, after {done} of {total} directors: {cause}");
        if seen.is_drained {
            text += &format!(". Check its log, run `twinrail director resume {director}`, and repeat the upgrade");
        }
        Action::Fail(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(10);

    fn name(text: &str) -> Name {
        text.parse().unwrap()
    }

    fn at(step: UpgradeStep) -> Upgrade {
        let remaining = ["d1", "d2", "d3"].map(name).into();
        Upgrade { version: "new".into(), remaining, step, step_timeout_ms: 10_000, ..Default::default() }
    }

    fn next(upgrade: &Upgrade, seen: &Observation) -> Action {
        super::next(upgrade, &upgrade.remaining[0], seen)
    }

    fn restart() -> UpgradeStep {
        UpgradeStep::Restart { instance: "first".into() }
    }

    /// d1 is drained and empty, and runs this process.
    fn running(instance: &str, version: &str) -> Observation {
        Observation {
            leader: name("d2"),
            is_drained: true,
            adapters: 0,
            obstacle: None,
            process: Ok(RestartDirectorResponse {
                instance: instance.into(),
                running_version: version.into(),
                installed_version: "new".into(),
                restarting: false,
            }),
            elapsed: FIRST_REPORTS,
            last_error: None,
        }
    }

    fn old() -> Observation {
        running("first", "old")
    }

    fn new() -> Observation {
        running("second", "new")
    }

    fn assert_times_out(step: UpgradeStep, seen: Observation, cause: &str) {
        let action = next(&at(step), &Observation { elapsed: TIMEOUT, ..seen });
        assert!(matches!(&action, Action::Fail(text) if text.contains(cause)), "{cause}: {action:?}");
    }

    #[test]
    fn a_director_is_drained_restarted_checked_and_resumed() {
        let advance = |step| Action::Advance(Box::new(at(step)));
        for (step, seen, action) in [
            (UpgradeStep::Drain, Observation { is_drained: false, ..old() }, Action::Drain),
            (UpgradeStep::Drain, old(), advance(restart())),
            (restart(), old(), Action::Restart { instance: "first".into() }),
            (restart(), new(), advance(UpgradeStep::Check)),
            (UpgradeStep::Check, Observation { elapsed: Duration::ZERO, ..new() }, Action::Wait),
            (UpgradeStep::Check, new(), advance(UpgradeStep::Resume)),
            (UpgradeStep::Resume, new(), Action::Resume),
        ] {
            assert_eq!(next(&at(step), &seen), action);
        }
    }

    #[test]
    fn a_new_leader_puts_itself_last() {
        let action = next(&at(UpgradeStep::Resume), &Observation { is_drained: false, ..new() });
        let expected = Upgrade { remaining: vec![name("d3"), name("d2")], done: 1, ..at(UpgradeStep::Drain) };
        assert_eq!(expected.progress(), "draining d3 (2 of 3)");
        assert_eq!(action, Action::Advance(Box::new(expected)));
    }

    #[test]
    fn a_surprise_holds_the_upgrade_and_then_fails_it() {
        let faulty = Observation { obstacle: Some("a fault".into()), ..old() };
        for (step, seen, cause) in [
            (UpgradeStep::Drain, Observation { is_drained: false, ..faulty.clone() }, "a fault"),
            (UpgradeStep::Drain, faulty.clone(), "a fault"),
            (restart(), faulty.clone(), "a fault"),
            (UpgradeStep::Check, faulty.clone(), "a fault"),
            (UpgradeStep::Resume, faulty, "a fault"),
            (UpgradeStep::Drain, Observation { adapters: 1, ..old() }, "still serves"),
            (UpgradeStep::Drain, Observation { leader: name("d1"), ..old() }, "still the leader"),
            (UpgradeStep::Drain, Observation { process: Ok(Default::default()), ..old() }, "version has changed"),
            (restart(), Observation { process: Err("refused".into()), ..old() }, "did not answer"),
            (restart(), running("second", "old"), "started with version old"),
        ] {
            assert_eq!(next(&at(step.clone()), &seen), Action::Wait, "{step:?}: {cause}");
            assert_times_out(step, seen, cause);
        }
    }

    #[test]
    fn an_action_without_effect_is_not_repeated_forever() {
        assert_times_out(restart(), old(), "after 0 of 3 directors: it did not stop");
        assert_times_out(restart(), Observation { last_error: Some("no quorum".into()), ..old() }, "no quorum");
    }
}
