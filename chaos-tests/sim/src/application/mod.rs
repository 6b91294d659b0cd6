//! A server's machine, as one profile's [`Supervisor`] sees it: the twin of the agent's `Performer`.
//!
//! It makes no decision. Each action takes the time, and has the result, that the caller's [`Fate`] gives it.

#[cfg(test)]
mod tests;

use std::time::Duration;

use twinrail_failover::Moment;
use twinrail_failover::application::{
    Action, CHECK_EVERY, Goal, Health, Host, Outcome, Problem, Record, Report, Supervisor, Timeouts, Wanted, reason,
};
use twinrail_failover::permit::{self, Permit};
use twinrail_proto::domain::Name;

pub const TIMEOUTS: Timeouts = Timeouts { command: Duration::from_secs(120), kill_after: Duration::from_secs(10) };
/// A start counts when the service has stayed up for this long.
const MIN_UPTIME: Duration = Duration::from_millis(200);
/// A supervisor that needs more actions in one instant is in a loop.
const MAX_ACTIONS: usize = 100;

/// How an action goes, unless the state of the machine makes it fail.
#[derive(Clone, Copy, Debug, Default)]
pub struct Fate {
    pub takes: Duration,
    pub fails: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Process {
    #[default]
    None,
    Runs {
        since: Moment,
    },
    /// It fails its check, and ends only when it is killed.
    Hangs,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum FileSystem {
    #[default]
    Unmounted,
    Mounted,
    /// The agent has recorded it as mounted, but it is of no use.
    Failed,
}

/// The faults around the application.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Surroundings {
    pub lacks_devices: bool,
    pub outages: u64,
    pub disks_are_silent: bool,
    /// Each mount and each start fails, and adds to `disk_errors`.
    pub array_fails: bool,
    pub disk_errors: u64,
    /// The service exits as soon as it runs.
    pub is_broken: bool,
    /// The service hangs as soon as it runs.
    pub never_answers: bool,
    /// The agent cannot record a start, so it does not try one.
    pub is_full: bool,
    pub awaited: Vec<Name>,
}

#[derive(Debug)]
pub struct Machine {
    pub wanted: Wanted,
    pub surroundings: Surroundings,
    pub process: Process,
    pub file_system: FileSystem,
    pub has_addresses: bool,
    /// The binding under which the service was last started.
    pub started_under: u64,
    /// The binding under which the file system was last mounted.
    pub mounted_under: u64,
    /// A deliberate bug: the end of the permit interrupts no action.
    pub ignores_expiry: bool,
    /// The newest permit, with the binding for which it was granted.
    permit: Option<(u64, Permit)>,
    held: Option<Permit>,
    /// What the agent has stored.
    pub record: Record,
    may_run: bool,
    agent: Option<Agent>,
}

#[derive(Debug)]
struct Agent {
    supervisor: Supervisor,
    running: Option<Running>,
}

#[derive(Debug)]
struct Running {
    action: Action,
    ends_at: Moment,
    fails: bool,
    /// What the supervisor had seen. A change ends a rest.
    seen: (Wanted, Host),
}

impl Default for Machine {
    fn default() -> Self {
        let mut machine = Self {
            wanted: Wanted::Unknown,
            surroundings: Surroundings::default(),
            process: Process::None,
            file_system: FileSystem::Unmounted,
            has_addresses: false,
            started_under: 0,
            mounted_under: 0,
            ignores_expiry: false,
            permit: None,
            held: None,
            record: Record::default(),
            may_run: false,
            agent: None,
        };
        machine.start_agent();
        machine
    }
}

impl Machine {
    pub fn start_agent(&mut self) {
        self.agent = Some(Agent { supervisor: Supervisor::new(self.record), running: None });
    }

    /// The service and the mounts stay. Only the permit of a service that may be running is stored.
    pub fn kill_agent(&mut self) {
        self.interrupt();
        self.agent = None;
        self.wanted = Wanted::Unknown;
        self.permit.take_if(|_| self.held.is_none());
    }

    pub fn reboot(&mut self) {
        *self = Self { record: self.record.after_boot(), surroundings: self.surroundings.clone(), ..Self::default() };
        self.start_agent();
    }

    /// The supervisor has ended, because the profile has left.
    pub fn has_left(&self) -> bool {
        self.agent.is_none() && self.wanted == Wanted::Gone
    }

    /// A permit for a later binding does not renew the service of an earlier one.
    pub fn on_grant(&mut self, bound_since: u64, granted: Permit) {
        let permit = match self.permit {
            Some((known, permit)) if known == bound_since => permit.renewed(granted),
            Some(_) if self.held.is_some() => return,
            _ => granted,
        };
        self.permit = Some((bound_since, permit));
        self.held = self.held.and(Some(permit));
    }

    pub fn holds_permit(&self) -> bool {
        self.held.is_some()
    }

    /// The service has worked since its last start, and has then failed without a restart being left.
    pub fn has_crashed_for_good(&self) -> bool {
        let has_no_restart = self.goal().restart_limit.is_none_or(|limit| self.record.history.restarts >= limit);
        let has_worked = self.record.started && !self.record.history.is_starting;
        has_worked && has_no_restart && !matches!(self.process, Process::Runs { .. })
    }

    pub fn report(&self) -> Option<Report> {
        let agent = self.agent.as_ref()?;
        let is_current = agent.running.as_ref()?.seen.0 == self.wanted;
        agent.supervisor.report().filter(|_| is_current)
    }

    /// Performs the actions that are due. `fate` is called when an action begins.
    pub fn advance(&mut self, now: Moment, mut fate: impl FnMut(Action) -> Fate) {
        match self.process {
            Process::Runs { .. } if self.surroundings.is_broken => self.process = Process::None,
            Process::Runs { .. } if self.surroundings.never_answers => self.process = Process::Hangs,
            _ => {}
        }
        self.run_watchdog(now);
        for _ in 0..MAX_ACTIONS {
            // After a freeze, the watchdog is already due when a fence fails.
            let Some(outcome) = self.end_action(now) else { return self.run_watchdog(now) };
            let host = self.observe(now);
            let Some(agent) = &mut self.agent else { return };
            let action = agent.supervisor.next(outcome, self.wanted, &host, now);
            self.record = agent.supervisor.record();
            let running = self.begin(action, fate(action), host, now);
            self.agent.iter_mut().zip([running]).for_each(|(agent, running)| agent.running = Some(running));
        }
        panic!("the supervisor does not rest: {self:?}");
    }

    /// It stands in only for an agent that is gone, or has failed to kill the service. A supervisor that does not even
    /// try must violate an invariant.
    fn run_watchdog(&mut self, now: Moment) {
        let action = self.agent.as_ref().and_then(|agent| Some(agent.running.as_ref()?.action));
        let has_tried = matches!(action, None | Some(Action::RemoveAddresses | Action::Pause));
        if has_tried && self.held.is_some_and(|permit| now >= permit.reset_at()) {
            self.process = Process::None;
        }
    }

    fn goal(&self) -> Goal {
        match self.wanted {
            Wanted::Here(goal) => goal,
            Wanted::Unknown | Wanted::Gone => Goal::default(),
        }
    }

    fn observe(&self, now: Moment) -> Host {
        let goal = self.goal();
        let Surroundings { lacks_devices, outages, disk_errors, awaited, .. } = &self.surroundings;
        let is_monitored = self.agent.as_ref().is_some_and(|agent| {
            agent.supervisor.is_monitoring()
                || agent.running.as_ref().is_some_and(|last| last.action == Action::Monitor)
        });
        let has_mount = self.file_system != FileSystem::Unmounted;
        Host {
            outage: lacks_devices.then(|| problem("REASON_PATH_DOWN")),
            outages: *outages,
            disk_errors: *disk_errors,
            awaited: awaited.clone(),
            has_addresses: self.has_addresses == goal.has_addresses,
            has_mounts: has_mount == goal.has_mounts,
            is_outdated: has_mount && !goal.has_mounts
                || self.may_run && !(goal.has_service && has_mount == goal.has_mounts),
            service: self.may_run.then_some(TIMEOUTS),
            health: is_monitored.then(|| self.health(now)),
            permit_allows_start: self
                .permit
                .is_some_and(|(since, it)| since == goal.bound_since && it.allows_running(now)),
            permit_is_held: self.held.is_some(),
            is_diskless: false,
            wants_reboot: false,
        }
    }

    fn health(&self, now: Moment) -> Health {
        match self.process {
            Process::Runs { since } if now.since(since) < MIN_UPTIME => Health::Pending(None),
            Process::Runs { .. } => Health::Working(None),
            _ if self.surroundings.disks_are_silent => {
                Health::Unknown { problem: problem("REASON_DISK_UNREADABLE"), since: Moment::default() }
            }
            Process::None => Health::Failed(problem(reason::SERVICE_FAILED)),
            Process::Hangs => Health::Failed(problem(reason::CHECK_FAILED)),
        }
    }

    /// A start has its effect from the beginning, and a stop only at the end: the worst case for a second copy.
    fn begin(&mut self, action: Action, Fate { takes, fails }: Fate, host: Host, now: Moment) -> Running {
        let takes = match action {
            Action::Rest(until) => until.since(now),
            Action::Pause => CHECK_EVERY,
            Action::Leave | Action::HoldPermit | Action::ReleasePermit | Action::Monitor => Duration::ZERO,
            Action::Fence => {
                let left = self.held.map_or(Duration::ZERO, |permit| permit.kill_at().since(now));
                if self.process == Process::Hangs { left } else { takes.min(left) }
            }
            Action::Stop { kill_after } | Action::Remove { kill_after } if self.process == Process::Hangs => {
                kill_after.unwrap_or(TIMEOUTS.command)
            }
            _ => takes,
        };
        match action {
            Action::Start if !self.surroundings.is_full => {
                self.may_run = true;
                self.started_under = self.goal().bound_since;
                if self.process == Process::None {
                    self.process = Process::Runs { since: now + takes };
                }
            }
            Action::HoldPermit => {
                let provisional = Permit { asked_at: now, duration: permit::SHORTEST };
                self.held = Some(self.permit.filter(|_| host.permit_allows_start).map_or(provisional, |(_, it)| it));
            }
            _ => {}
        }
        Running { action, ends_at: now + takes, fails, seen: (self.wanted, host) }
    }

    /// `None`: the action is still in progress, or no agent runs.
    fn end_action(&mut self, now: Moment) -> Option<Outcome> {
        let Some(Running { action, ends_at, fails, seen }) = &self.agent.as_ref()?.running else {
            return Some(Outcome::Done);
        };
        if action.is_interruptible()
            && !self.ignores_expiry
            && self.held.is_some_and(|permit| !permit.allows_running(now))
        {
            self.interrupt();
            return Some(Outcome::Interrupted);
        }
        let is_woken = matches!(action, Action::Rest(_)) && *seen != (self.wanted, self.observe(now));
        (now >= *ends_at || is_woken).then_some((*action, *fails)).map(|(action, fails)| {
            match self.apply(action, fails) {
                Ok(()) => Outcome::Done,
                Err(reason) => Outcome::Failed(problem(reason)),
            }
        })
    }

    /// A mount is recorded before it begins.
    fn interrupt(&mut self) {
        let action = self.agent.as_ref().and_then(|agent| Some(agent.running.as_ref()?.action));
        if action == Some(Action::Mount) && self.goal().has_mounts && self.file_system == FileSystem::Unmounted {
            self.file_system = FileSystem::Failed;
        }
    }

    fn apply(&mut self, action: Action, fails: bool) -> Result<(), &'static str> {
        let fail_if = |condition: bool, reason| if condition { Err(reason) } else { Ok(()) };
        let goal = self.goal_of_action();
        match action {
            Action::Rest(_) | Action::Pause | Action::HoldPermit | Action::Monitor => {}
            Action::Leave => self.agent = None,
            Action::ReleasePermit => self.held = None,
            Action::Fence => {
                fail_if(fails && self.may_run, "REASON_STOP_FAILED")?;
                self.may_run &= self.process == Process::Hangs;
                self.process = Process::None;
            }
            Action::RemoveAddresses => self.has_addresses = false,
            Action::Remove { .. } => {
                self.process = Process::None;
                self.may_run = false;
                self.file_system = FileSystem::Unmounted;
                self.has_addresses = false;
            }
            Action::CheckMounts => fail_if(self.file_system == FileSystem::Failed, "REASON_FILE_SYSTEM_FAILED")?,
            Action::CheckDisks => fail_if(self.surroundings.disks_are_silent, "REASON_DISK_UNREADABLE")?,
            Action::CheckService => fail_if(self.process == Process::Hangs, reason::CHECK_FAILED)?,
            Action::StopUnmanaged => fail_if(fails, "REASON_UNIT_UNMANAGED")?,
            Action::ConfigureAddresses => {
                fail_if(fails && self.has_addresses != goal.has_addresses, "REASON_ADDRESS_FAILED")?;
                self.has_addresses = goal.has_addresses;
            }
            Action::Mount if goal.has_mounts && self.file_system == FileSystem::Unmounted => {
                fail_if(fails || self.hits_array_error(), "REASON_MOUNT_FAILED")?;
                self.file_system = FileSystem::Mounted;
                self.mounted_under = goal.bound_since;
            }
            Action::Mount => {}
            Action::Start => {
                fail_if(self.surroundings.is_full, "REASON_STATE_DIR_UNWRITABLE")?;
                if fails || self.hits_array_error() {
                    self.process = Process::None;
                    return Err(reason::SERVICE_FAILED);
                }
            }
            Action::Stop { kill_after } => {
                fail_if(kill_after.is_none() && (fails || self.process == Process::Hangs), "REASON_STOP_FAILED")?;
                self.process = Process::None;
                self.may_run = false;
            }
            Action::DropMounts if self.file_system == FileSystem::Mounted && goal.has_mounts => {}
            Action::DropMounts | Action::Unmount => {
                fail_if(fails && action == Action::Unmount && goal.has_mounts, "REASON_UNMOUNT_FAILED")?;
                self.file_system = FileSystem::Unmounted;
            }
        }
        Ok(())
    }

    fn goal_of_action(&self) -> Goal {
        match self.agent.as_ref().and_then(|agent| Some(agent.running.as_ref()?.seen.0)) {
            Some(Wanted::Here(goal)) => goal,
            _ => Goal::default(),
        }
    }

    fn hits_array_error(&mut self) -> bool {
        self.surroundings.disk_errors += u64::from(self.surroundings.array_fails);
        self.surroundings.array_fails
    }
}

fn problem(reason: &str) -> Problem {
    Problem { reason: reason.to_owned(), text: String::new() }
}
