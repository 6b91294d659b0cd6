//! The applications of a server, each run by the real supervisor on a simulated [`Machine`].
//!
//! While there are faults, each action takes a random time and may fail, services crash or hang, and file systems die.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_control::moves::Application;
use twinrail_control::repair::{Observations, Observed};
use twinrail_control::{AgentEvent, PermitGrant};
use twinrail_failover::Moment;
use twinrail_failover::application::{Action, Report, State, Wanted, reason};
use twinrail_failover::permit::{Permit, RENEW_EVERY};
use twinrail_failover::repair::Condition;
use twinrail_proto::domain::{Name, Revision};

use super::{Server, TICK};
use crate::application::{Fate, FileSystem, Machine, Process};
use crate::sim::bugs::Bug;
use crate::sim::context::Context;
use crate::sim::message::{Message, ServicePlan};
use crate::sim::network::Node;
use crate::sim::observation::Observation;
use crate::sim::params::{SAFETY, WARM_UP};
use crate::sim::queue::{MILLI, Nanos};
use crate::sim::rng::Rng;

const LONGEST_STEP: Nanos = 700 * MILLI;
const LONGEST_CHECK: Nanos = 30 * MILLI;
/// Per thousand actions, the number that fail.
const FAILURES: u64 = 200;
/// The mean time between the failures of a running application.
const MEAN_UPTIME: Nanos = 8_000 * MILLI;

#[derive(Debug, Default)]
pub(super) struct Services {
    by_profile: BTreeMap<Name, Service>,
    ask_at: Moment,
    /// The service of this profile cannot run on this server.
    broken: Option<Name>,
}

#[derive(Debug)]
struct Service {
    /// The last plan for this server.
    plan: ServicePlan,
    machine: Machine,
}

impl Services {
    pub fn assign(&mut self, plans: &BTreeMap<Name, ServicePlan>) {
        self.by_profile.retain(|_, service| !service.machine.has_left());
        self.by_profile.values_mut().for_each(|service| service.machine.wanted = Wanted::Gone);
        for (profile, &plan) in plans {
            let new = || Service { plan, machine: Machine::default() };
            let service = self.by_profile.entry(profile.clone()).or_insert_with(new);
            service.plan = plan;
            service.machine.wanted = Wanted::Here(plan.goal);
        }
    }

    pub fn start_agent(&mut self) {
        self.by_profile.values_mut().for_each(|service| service.machine.start_agent());
    }

    pub fn kill_agent(&mut self) {
        self.by_profile.values_mut().for_each(|service| service.machine.kill_agent());
    }

    pub fn on_grant(&mut self, asked_at: Moment, grant: PermitGrant) {
        for (profile, service) in &mut self.by_profile {
            if let Some(bound_since) = grant.profiles.get(profile) {
                service.machine.on_grant(bound_since.0, Permit { asked_at, duration: grant.duration });
            }
        }
    }

    /// Whether the release of the profile must not be acknowledged yet, because its protected service may be running.
    pub fn delays_release(&self, profile: &Name) -> bool {
        self.by_profile.get(profile).is_some_and(|service| service.machine.holds_permit())
    }

    fn observations(&self) -> Observations {
        let observe = |(profile, service): (&Name, &Service)| {
            let Report { condition, progress, .. } = service.report()?;
            let observed =
                Observed { revision: service.plan.revision, condition, failure: progress.failure().cloned() };
            (condition != Condition::default()).then(|| (profile.clone(), observed))
        };
        self.by_profile.iter().filter_map(observe).collect()
    }

    pub fn report(&self, profile: &Name, revision: Revision) -> Application {
        let service = self.by_profile.get(profile).filter(|service| service.plan.revision == revision);
        let Some(Report { progress, .. }) = service.and_then(Service::report) else { return Application::Busy };
        match (progress.state(), progress.failure()) {
            (State::Running, _) => Application::Running(Vec::new()),
            (State::Stopped, _) => Application::Stopped(Vec::new()),
            (_, Some(problem)) if problem.reason != reason::NO_PERMIT => {
                Application::Failed(Vec::new(), problem.clone())
            }
            _ => Application::Busy,
        }
    }
}

impl Service {
    fn report(&self) -> Option<Report> {
        self.machine.report().filter(|_| self.machine.wanted == Wanted::Here(self.plan.goal))
    }

    fn draw_failure(&mut self, rng: &mut Rng) {
        let machine = &mut self.machine;
        if !matches!(machine.process, Process::Runs { .. }) || rng.below(MEAN_UPTIME / TICK) != 0 {
            return;
        }
        match rng.below(8) {
            0 if machine.file_system == FileSystem::Mounted => machine.file_system = FileSystem::Failed,
            // Without a restart, nothing ends a hang, and it would block every later move.
            1 if self.plan.goal.restart_limit.is_some() => machine.process = Process::Hangs,
            _ => machine.process = Process::None,
        }
    }
}

fn draw_fate(action: Action, rng: &mut Rng) -> Fate {
    let is_slow = matches!(action, Action::Start | Action::Stop { .. } | Action::Fence | Action::Remove { .. });
    let takes = Duration::from_nanos(rng.below(if is_slow { LONGEST_STEP } else { LONGEST_CHECK }));
    Fate { takes, fails: rng.permille(FAILURES) }
}

impl Server {
    /// `None` ends the fault.
    pub fn break_service(&mut self, profile: Option<&Name>) {
        self.services.broken = profile.cloned();
    }

    pub fn runs_service(&self, profile: &Name) -> bool {
        let report = self.services.by_profile.get(profile).and_then(Service::report);
        report.is_some_and(|report| report.progress.state() == State::Running)
    }

    /// Whether a service has hung while it was starting, which only the application's timeout ends.
    pub fn has_hung_start(&self) -> bool {
        let mut machines = self.services.by_profile.values().map(|service| &service.machine);
        machines.any(|machine| machine.process == Process::Hangs && !machine.record.started)
    }

    /// Whether the service has crashed, and its settings allow no further restart here.
    pub fn has_given_up(&self, profile: &Name) -> bool {
        self.services.by_profile.get(profile).is_some_and(|service| service.machine.has_crashed_for_good())
    }

    pub(super) fn run_services(&mut self, ctx: &mut Context) {
        let now = self.clock.moment(ctx.now);
        let has_faults = (WARM_UP..WARM_UP + SAFETY).contains(&ctx.now) && !ctx.params.steady_services;
        for (profile, service) in &mut self.services.by_profile {
            if has_faults {
                service.draw_failure(&mut self.rng);
            }
            let machine = &mut service.machine;
            machine.surroundings.is_broken = self.services.broken.as_ref() == Some(profile);
            machine.ignores_expiry = ctx.has(Bug::ExpiryIgnored);
            machine.advance(now, |action| if has_faults { draw_fate(action, &mut self.rng) } else { Fate::default() });
            if machine.process != Process::None {
                let since = Revision(machine.started_under);
                let needs_permit = service.plan.goal.needs_permit;
                ctx.observe(&Observation::ServiceRuns { server: self.me, profile, since, needs_permit });
            }
        }
        let needs_permits = self.services.by_profile.values().any(|service| service.plan.goal.needs_permit);
        if self.runs && ctx.params.services && now >= self.services.ask_at {
            self.services.ask_at = now + RENEW_EVERY;
            for director in self.attached_directors() {
                let observations = AgentEvent::Applications(self.services.observations());
                ctx.stream(self.node(), Node::Director(director), Message::Agent(observations));
                if needs_permits {
                    ctx.stream(self.node(), Node::Director(director), Message::AskPermits { asked_at: now });
                }
            }
        }
    }
}
