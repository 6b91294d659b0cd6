//! The rows of the table that set an application up, and keep it so.

use std::time::Duration;

use super::{Flow, Halt, Supervisor};
use crate::application::StepName::{self, Addresses, Devices, Mounts, Start, Stop};
use crate::application::{Action, Goal, Health, History, Host, Outcome, Problem, Progress, problem, reason};

/// Longer than a vHBA's takeover at a slow array.
const DEVICES_WITHIN: Duration = Duration::from_secs(30);
/// An outage that lasts longer is more than a failover, and the application does not count as running.
const OUTAGE_AFTER: Duration = Duration::from_secs(5);
/// A permit or a claim takes milliseconds. A step that has waited this long for one has failed.
const DIRECTORS_WITHIN: Duration = Duration::from_secs(30);

impl Supervisor {
    pub(super) fn arrive(&mut self, goal: &Goal, host: &Host) -> Flow {
        if host.is_outdated && !self.round.is_taken_down {
            self.progress = Progress::new(goal);
            self.take_down(goal)?;
        }
        self.follow_requests(goal, host)?;
        self.await_permit(goal, host)?;
        self.await_devices(goal, host)?;
        self.repair_mounts(goal)?;
        self.stop_unmanaged_unit(goal, host)?;
        let refusal = self.arrive_addresses(host)?;
        let arrived = self.arrive_mounts(goal, host).and_then(|()| self.arrive_service(goal, host));
        // Reported last, so that the directors can tell whether everything else works.
        if let Some(refusal) = refusal.filter(|_| matches!(arrived, Ok(()) | Err(Halt::Failed))) {
            self.fail(Addresses, refusal);
        }
        arrived
    }

    fn follow_requests(&mut self, goal: &Goal, host: &Host) -> Flow {
        if (goal.stopped || host.wants_reboot) && host.service.is_some() {
            self.take_down(goal)?;
        }
        let history = self.record.history;
        if goal.started_at > history.started_at {
            let has_failed = history.kill_after.is_some() || self.problem_of(Action::CheckMounts)?.is_some();
            if has_failed || goal.restarted_at > history.started_at {
                self.take_down(goal)?;
            }
            self.failures.reset_limits();
            self.record.history.started_at = goal.started_at;
            self.record.history.is_start_requested = true;
        }
        Ok(())
    }

    fn await_permit(&mut self, goal: &Goal, host: &Host) -> Flow {
        let must_start = !goal.stopped && !self.record.started;
        if !(goal.needs_permit && must_start) || host.permit_allows_start {
            self.is_fenced = false;
            self.progress.end_wait(Start, reason::NO_PERMIT);
            return Ok(());
        }
        let (text, timeout) = match self.is_fenced {
            true => ("the service was stopped, because no director with a quorum renewed its permit", Duration::ZERO),
            false => ("no director with a quorum has permitted the service to run", DIRECTORS_WITHIN),
        };
        let text = format!("{text}; it starts when one does. Check the rails and `twinrail cluster show`");
        self.progress.wait(Start, problem(reason::NO_PERMIT, text), timeout, self.now);
        Err(Halt::Waiting)
    }

    /// An application that is completely set up is left alone during an outage, and is not judged.
    fn await_devices(&mut self, goal: &Goal, host: &Host) -> Flow {
        let Some(outage) = host.outage.clone() else { return self.end(Devices, None) };
        let has_come_up = self.record.started && !self.record.history.is_starting;
        let is_started = !goal.has_service || goal.stopped || has_come_up;
        if !(host.has_addresses && host.has_mounts && is_started) {
            self.progress.wait(Devices, outage, DEVICES_WITHIN, self.now);
        } else if self.failures.outage_lasts(OUTAGE_AFTER, self.now) {
            self.fail(Devices, outage);
            self.progress.reset(Start);
        }
        Err(Halt::Waiting)
    }

    /// Runs before clients can reach the unit at the profile's addresses, and before it can reach the profile's data.
    fn stop_unmanaged_unit(&mut self, goal: &Goal, host: &Host) -> Flow {
        let is_due = goal.has_service && host.service.is_none() && (goal.has_mounts || goal.has_addresses);
        // In maintenance, an operator may run the unit of a stopped profile by hand.
        if !is_due || goal.stopped && goal.maintenance && host.has_mounts {
            return Ok(());
        }
        self.problem_of(Action::StopUnmanaged)?.map_or(Ok(()), |problem| Err(self.fail(Start, problem)))
    }

    /// Returns the refusal of an address. While any address is left, the arrival continues: one mistake must not keep
    /// the service from starting on a spare.
    fn arrive_addresses(&mut self, host: &Host) -> Flow<Option<Problem>> {
        match self.perform_step(Addresses, Action::ConfigureAddresses, host.has_addresses)? {
            Outcome::Partly(refusal) => Ok(Some(refusal)),
            _ => self.end(Addresses, None).map(|()| None),
        }
    }

    /// In maintenance, an operator may be working on the data, so only a request mounts or starts anything again. The
    /// system of a diskless server is mounted and started at each of its boots.
    fn await_operator(&mut self, step: StepName, goal: &Goal, host: &Host) -> Flow {
        let History { has_worked, worked_before_boot, is_start_requested, .. } = self.record.history;
        if !goal.maintenance || !(has_worked || worked_before_boot) || is_start_requested || host.is_diskless {
            return Ok(());
        }
        let reason = if step == Mounts { reason::MOUNT_FAILED } else { reason::SERVICE_FAILED };
        let text = "in maintenance, nothing is mounted or started by itself; run `twinrail profile start`";
        Err(self.fail(step, problem(reason, text)))
    }

    fn arrive_mounts(&mut self, goal: &Goal, host: &Host) -> Flow {
        if !host.has_mounts {
            self.await_operator(Mounts, goal, host)?;
        }
        self.perform_step(Mounts, Action::Mount, host.has_mounts)?;
        self.end(Mounts, None)
    }

    /// The action also runs if the step `is_done`, because it checks and reports the claims.
    fn perform_step(&mut self, step: StepName, action: Action, is_done: bool) -> Flow<Outcome> {
        if !is_done {
            self.progress.begin(step, self.now);
        }
        match self.perform(action)? {
            Outcome::Failed(problem) => Err(self.fail(step, problem)),
            Outcome::AwaitsClaim => {
                let text = format!("waiting for the directors to record the profile's {}", step.as_str());
                self.progress.wait(step, problem(reason::CLAIM_PENDING, text), DIRECTORS_WITHIN, self.now);
                Err(Halt::Waiting)
            }
            outcome => Ok(outcome),
        }
    }

    fn arrive_service(&mut self, goal: &Goal, host: &Host) -> Flow {
        if !goal.has_service || goal.stopped {
            self.note_working();
            return self.end(Stop, None);
        }
        if self.record.started {
            return self.judge_service(goal, host);
        }
        if let Ok(Outcome::Failed(problem)) = self.perform(Action::Start) {
            return self.report_failed_start(host, problem);
        }
        if let Some(problem) = self.failures.failed_start.clone() {
            self.after_failure(goal, host, problem)?;
        }
        self.start(goal, host)
    }

    fn start(&mut self, goal: &Goal, host: &Host) -> Flow {
        if goal.prepared_elsewhere {
            let text = "the guest may be paused on the target of a live move; resume it there, or cancel the move";
            return Err(self.fail(Start, problem(reason::LIVE_MOVE_PREPARED, text)));
        }
        self.await_operator(Start, goal, host)?;
        self.await_dependencies(host, None)?;
        self.progress.begin(Start, self.now);
        if self.is_killed && host.service.is_some() {
            return Err(Halt::Do(Action::Stop { kill_after: self.record.history.kill_after }));
        }
        // The table is read again after this action, so the permit is checked while it is held.
        if goal.needs_permit && !host.permit_is_held {
            return Err(Halt::Do(Action::HoldPermit));
        }
        self.is_killed = false;
        Err(Halt::Do(Action::Start))
    }

    pub(super) fn note_start(&mut self, outcome: &Outcome, host: &Host) {
        self.failures.note_start(self.now);
        match outcome {
            // Other reasons mean that the start was not even tried.
            Outcome::Failed(problem) if problem.reason != reason::SERVICE_FAILED => return,
            Outcome::Failed(problem) => {
                self.failures.failed_start = Some(problem.clone());
                self.record.history.kill_after = host.service.map(|timeouts| timeouts.command);
            }
            _ => {
                self.record.started = true;
                self.record.history.kill_after = None;
            }
        }
        self.record.history.is_starting = true;
        self.record.history.is_start_requested = false;
    }

    fn judge_service(&mut self, goal: &Goal, host: &Host) -> Flow {
        let is_starting = self.record.history.is_starting;
        match host.health.clone().filter(|_| self.is_monitored).ok_or(Halt::Do(Action::Monitor))? {
            Health::Working(warning) => {
                self.note_working();
                self.failures.warning = warning;
                self.end(Start, None)
            }
            Health::Pending(warning) => {
                // A service that was working keeps that state for the moment in which a new monitor first looks at it.
                if warning.is_some() || is_starting {
                    self.progress.begin(Start, self.now);
                }
                self.failures.warning = warning;
                Err(Halt::Waiting)
            }
            Health::Unknown { problem, since } => {
                self.failures.excuse();
                // A failed start would end a move, which a short outage should only delay.
                if is_starting && self.now.since(since) < DEVICES_WITHIN {
                    return Err(Halt::Waiting);
                }
                Err(self.fail(Start, problem))
            }
            Health::Failed(problem) => self.after_failure(goal, host, problem),
        }
    }
}
