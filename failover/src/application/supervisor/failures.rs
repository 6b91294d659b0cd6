//! The rows of the table that answer failures, and the decision whose fault a failure is.
//!
//! | failure | `on_failure` is `nothing` | otherwise |
//! |---|---|---|
//! | a file system is dead or unmounted | stop, mount and start, within a limit | the same |
//! | the start fails, or the service exits at once | start again, with growing pauses | restart within the limit, then once a minute |
//! | the service fails its check from the start | report | restart within the limit, then with growing pauses |
//! | the service exits later, or fails its check | report | restart within the limit |
//! | the server cannot set the application up | try again | try again, and report that no restart is left |
//!
//! Nothing is repaired during an outage or in maintenance. No limit applies while a dependency is not running, or
//! after the array has failed commands.

use std::time::Duration;

use super::stop::Purpose;
use super::{Flow, Halt, Supervisor};
use crate::Moment;
use crate::application::StepName::{Mounts, Start};
use crate::application::{Action, CHECK_EVERY, Goal, Host, Problem, Progress, Record, Report, problem, reason};
use crate::repair::{AFTERMATH, Attempts, Backoff, Condition, Next, SLOW_RETRY};

/// A file system that fails more often without an outage is probably corrupt.
const MAX_REMOUNTS: u32 = 3;
/// Longer than the pause between two attempts, so that each attempt finds out whether the errors continue.
const DISK_ERRORS_COUNT_FOR: Duration = SLOW_RETRY.saturating_add(AFTERMATH);
/// After this time the start is tried without its dependencies, because only the report on them may be missing.
const DEPENDENCIES_WITHIN: Duration = Duration::from_secs(600);
/// A failure must last this long before it is blamed on this server, or on a service that has dependencies. A check
/// takes 15 s or more to notice that one of those hangs.
const CONFIRMED_AFTER: Duration = Duration::from_secs(30);
/// The longest time for which a service that never passes its check is left running. It may be recovering its data.
const LONGEST_RECOVERY: Duration = Duration::from_secs(3600);

#[derive(Debug, Default)]
pub(super) struct Failures {
    /// The failure of the last start, or of the stop that was to precede it.
    pub failed_start: Option<Problem>,
    pub warning: Option<Problem>,
    restarts: Attempts,
    remounts: Attempts,
    /// The pauses between the attempts that are not counted.
    start_backoff: Backoff,
    remount_backoff: Backoff,
    /// The limit that was reached, and when.
    exhausted: Option<(Limit, Moment)>,
    /// An outage may have caused the failure that is being reported.
    is_excused: bool,
    /// Since when the reported failure is one that another server may not have.
    fails_locally_since: Option<Moment>,
    outage_since: Option<Moment>,
    /// The host's numbers of outages and of disk errors at the last call.
    counts: Option<(u64, u64)>,
    disk_error_at: Option<Moment>,
    lacked_dependency: bool,
    /// When the start is tried although a dependency is not running.
    start_anyway_at: Option<Moment>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Limit {
    Restarts(Retry),
    Remounts,
}

/// What follows the last restart.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Retry {
    Never,
    EveryMinute,
    GrowingPauses,
}

impl Failures {
    pub fn after(restarts: u32) -> Self {
        Self { restarts: Attempts::after(restarts), ..Self::default() }
    }

    pub fn restarts_used(&self) -> u32 {
        self.restarts.used()
    }

    /// The service is judged again. The counts stay.
    pub fn forget_observations(&mut self) {
        self.failed_start = None;
        self.warning = None;
        self.exhausted = None;
        self.fails_locally_since = None;
        self.start_backoff = Backoff::default();
    }

    pub fn reset_limits(&mut self) {
        self.forget_observations();
        self.restarts = Attempts::default();
        self.remounts = Attempts::default();
        self.remount_backoff = Backoff::default();
        self.is_excused = false;
    }

    pub fn excuse(&mut self) {
        self.restarts.on_outage();
        self.remounts.on_outage();
        self.is_excused = true;
        self.exhausted = None;
    }

    pub fn outage_lasts(&self, duration: Duration, now: Moment) -> bool {
        self.outage_since.is_some_and(|since| now.since(since) >= duration)
    }

    pub fn skip_wait_for_dependencies(&mut self) {
        self.start_anyway_at = Some(Moment::default());
    }

    pub fn note_start(&mut self, now: Moment) {
        self.start_anyway_at = self.lacked_dependency.then_some(now + SLOW_RETRY);
    }

    pub fn note_progress(&mut self, progress: &Progress, host: &Host, now: Moment) {
        let is_local = |problem: &Problem| {
            [reason::SERVICE_FAILED, reason::CHECK_FAILED].contains(&problem.reason.as_str()) || is_obstacle(problem)
        };
        let is_local = progress.failure().is_some_and(is_local) && host.awaited.is_empty() && !self.blames_array(now);
        self.fails_locally_since = is_local.then(|| self.fails_locally_since.unwrap_or(now));
    }

    pub fn report(&self, goal: &Goal, record: &Record, progress: &Progress, now: Moment) -> Report {
        let has_lasted = |since: Moment| now.since(since) >= CONFIRMED_AFTER;
        let is_confirmed = |since: Moment| !goal.has_dependencies || has_lasted(since);
        let is_unproven = !record.history.has_worked && !self.is_excused;
        let must_start = goal.has_service && !goal.stopped && !record.started && goal.restart_limit.is_some();
        let cannot_start = must_start
            && progress.failure().is_some_and(is_obstacle)
            && self.fails_locally_since.is_some_and(has_lasted);
        let has_no_restart = matches!(self.exhausted, Some((Limit::Restarts(_), since)) if is_confirmed(since));
        Report {
            progress: progress.clone(),
            condition: Condition {
                is_stable: self.restarts.is_stable(now),
                never_started: is_unproven && self.fails_locally_since.is_some_and(is_confirmed),
                is_exhausted: has_no_restart || cannot_start,
            },
            restarts: self.restarts.used(),
            gave_up: self.gave_up(),
            warning: self.warning.clone(),
        }
    }

    fn gave_up(&self) -> Option<Problem> {
        let (limit, _) = self.exhausted?;
        let (what, attempts, advice) = match limit {
            Limit::Restarts(_) => ("restart", self.restarts.used(), "fix the cause"),
            Limit::Remounts => ("remount", self.remounts.used(), "check the file system"),
        };
        let plural = if attempts == 1 { "" } else { "s" };
        let next = match limit {
            Limit::Restarts(Retry::EveryMinute) => "it still tries the start once a minute".to_owned(),
            Limit::Restarts(Retry::GrowingPauses) => "it still tries the start, with growing pauses".to_owned(),
            _ => format!("{advice}, and run `twinrail profile start`"),
        };
        Some(problem(
            reason::RECOVERY_EXHAUSTED,
            format!("Twinrail has reached its limit of {attempts} {what}{plural}; {next}"),
        ))
    }

    fn blames_array(&self, now: Moment) -> bool {
        self.disk_error_at.is_some_and(|at| now.since(at) < DISK_ERRORS_COUNT_FOR)
    }

    /// Returns whether the repair is due now.
    fn allow(&mut self, next: Next, limit: Limit, now: Moment) -> bool {
        let since = self.exhausted.map_or(now, |(_, since)| since);
        self.exhausted = (next == Next::GiveUp).then_some((limit, since));
        next == Next::Repair
    }

    fn is_remount_due(&mut self, now: Moment) -> bool {
        if self.blames_array(now) {
            self.exhausted = None;
            self.remounts.on_ignored_failure();
            return self.remount_backoff.is_due_soon(now);
        }
        let next = self.remounts.on_failure(MAX_REMOUNTS, now);
        self.allow(next, Limit::Remounts, now)
    }

    fn is_restart_due(&mut self, limit: u32, retry: Retry, now: Moment) -> bool {
        if self.blames_array(now) {
            self.exhausted = None;
            self.restarts.on_ignored_failure();
            return self.start_backoff.is_due_soon(now);
        }
        let next = self.restarts.on_failure(limit, now);
        self.allow(next, Limit::Restarts(retry), now)
            || match retry {
                _ if next != Next::GiveUp => false,
                Retry::Never => false,
                Retry::EveryMinute => self.start_backoff.is_due(SLOW_RETRY, SLOW_RETRY, now),
                Retry::GrowingPauses => self.start_backoff.is_due(SLOW_RETRY, LONGEST_RECOVERY, now),
            }
    }
}

fn is_obstacle(problem: &Problem) -> bool {
    reason::LOCAL_OBSTACLES.contains(&problem.reason.as_str())
}

impl Supervisor {
    /// Notes the outside faults. Returns whether one has just ended, so that a retry is worthwhile at once.
    pub(super) fn note_surroundings(&mut self, host: &Host) -> bool {
        let failures = &mut self.failures;
        let counts = (host.outages, host.disk_errors);
        let (outages, disk_errors) = failures.counts.replace(counts).unwrap_or(counts);
        if host.disk_errors > disk_errors {
            failures.disk_error_at = Some(self.now);
        }
        // The wait for the devices of a new profile excuses nothing. A diskless server waits for them at each boot.
        let can_be_hurt = host.service.is_some() || self.record.history.has_worked && !host.is_diskless;
        if can_be_hurt && (host.outage.is_some() || host.outages > outages) {
            failures.excuse();
        }
        let had_outage = failures.outage_since.is_some();
        failures.outage_since = host.outage.is_some().then(|| failures.outage_since.unwrap_or(self.now));
        self.is_monitored &= host.outage.is_none();
        let has_ended = self.note_dependencies(host) || had_outage && host.outage.is_none();
        if has_ended {
            self.failures.start_backoff = Backoff::default();
        }
        has_ended
    }

    /// Returns whether the last dependency has just come back.
    fn note_dependencies(&mut self, host: &Host) -> bool {
        let failures = &mut self.failures;
        let lacked = std::mem::replace(&mut failures.lacked_dependency, !host.awaited.is_empty());
        if failures.lacked_dependency {
            // The dependency may have caused earlier failures before anything noticed its own.
            failures.restarts = Attempts::default();
            failures.restarts.on_outage();
            failures.exhausted.take_if(|(limit, _)| *limit != Limit::Remounts);
            return false;
        }
        if lacked {
            failures.start_anyway_at = None;
            failures.failed_start.take_if(|_| host.service.is_none());
            self.progress.end_wait(Start, reason::WAITING_FOR_PROFILE);
            // A service that failed its check may now pass it.
            self.is_monitored &= self.record.history.kill_after.is_none();
        }
        lacked
    }

    /// Halts while a dependency is not running, except for the rare attempts without it.
    pub(super) fn await_dependencies(&mut self, host: &Host, failure: Option<&Problem>) -> Flow {
        if host.awaited.is_empty() {
            return Ok(());
        }
        if self.now >= *self.failures.start_anyway_at.get_or_insert(self.now + DEPENDENCIES_WITHIN) {
            return Ok(());
        }
        let names: Vec<&str> = host.awaited.iter().map(|name| name.as_str()).collect();
        let plural = if names.len() == 1 { "" } else { "s" };
        let waiting = format!("waiting for profile{plural} {} to run", names.join(", "));
        let (text, timeout) = match failure {
            Some(failure) => (format!("{waiting}; {}", failure.text), Duration::ZERO),
            None => (waiting, Duration::MAX),
        };
        self.progress.wait(Start, problem(reason::WAITING_FOR_PROFILE, text), timeout, self.now);
        Err(Halt::Waiting)
    }

    pub(super) fn repair_mounts(&mut self, goal: &Goal) -> Flow {
        let Some(fault) = self.problem_of(Action::CheckMounts)? else {
            self.failures.remounts.on_working(self.now);
            return Ok(());
        };
        self.is_monitored = false;
        self.failures.restarts.on_ignored_failure();
        self.fail(Mounts, fault);
        self.progress.reset(Start);
        if goal.is_suspended() || self.round.is_taken_down || !self.disks_answer()? {
            return Err(Halt::Failed);
        }
        if self.failures.is_remount_due(self.now) { self.take_down(goal) } else { Err(Halt::Failed) }
    }

    /// Ends the round in which a start has failed.
    pub(super) fn report_failed_start(&mut self, host: &Host, problem: Problem) -> Flow {
        self.failures.is_excused = !self.disks_answer()? || self.failures.restarts.is_excused();
        self.await_dependencies(host, Some(&problem))?;
        Err(self.fail(Start, problem))
    }

    /// Succeeds if the service is to be started again without a stop.
    pub(super) fn after_failure(&mut self, goal: &Goal, host: &Host, problem: Problem) -> Flow {
        self.failures.is_excused = self.failures.restarts.is_excused();
        self.failures.warning = None;
        let limit = goal.restart_limit.filter(|_| !goal.is_suspended());
        // Unless a restart is waiting for it, the stop of a failed service still gets its whole timeout.
        self.record.history.kill_after =
            host.service.map(|timeouts| if limit.is_some() { timeouts.kill_after } else { timeouts.command });
        let retry = match (self.record.started, self.record.history.is_starting) {
            (true, false) => Retry::Never,
            // A reboot would forget the pause, and end the session of an operator who is repairing the system.
            (true, true) if problem.reason == reason::CHECK_FAILED && host.is_diskless => Retry::Never,
            (true, true) if problem.reason == reason::CHECK_FAILED => Retry::GrowingPauses,
            _ => Retry::EveryMinute,
        };
        let is_retried = limit.is_some() || retry == Retry::EveryMinute && !goal.is_suspended();
        if is_retried {
            self.await_dependencies(host, Some(&problem))?;
        }
        self.fail(Start, problem.clone());
        let Some(limit) = limit else {
            self.failures.restarts.on_ignored_failure();
            return if is_retried { self.retry_start(host, problem) } else { Err(Halt::Failed) };
        };
        if host.awaited.is_empty() && !self.failures.is_restart_due(limit, retry, self.now) {
            return Err(Halt::Failed);
        }
        self.begin_stop(Purpose::Restart)
    }

    /// A service whose start has failed is not stopped first: it may only be slow.
    fn retry_start(&mut self, host: &Host, problem: Problem) -> Flow {
        if self.record.started {
            return self.begin_stop(Purpose::FailedStart(problem));
        }
        if host.awaited.is_empty() && !self.failures.start_backoff.is_due(CHECK_EVERY, SLOW_RETRY, self.now) {
            return Err(Halt::Failed);
        }
        self.failures.failed_start = None;
        Ok(())
    }

    pub(super) fn note_working(&mut self) {
        let failures = &mut self.failures;
        // A start that succeeds after the last restart shows that an outside fault has used up the others.
        if failures.exhausted.take().is_some() && self.record.history.is_starting {
            failures.restarts = Attempts::default();
        }
        failures.restarts.on_working(self.now);
        failures.failed_start = None;
        failures.start_anyway_at = None;
        if !failures.blames_array(self.now) {
            failures.start_backoff = Backoff::default();
            failures.remount_backoff = Backoff::default();
        }
        let history = &mut self.record.history;
        history.has_worked = true;
        history.is_starting = false;
        history.is_start_requested = false;
        history.kill_after = None;
    }
}
