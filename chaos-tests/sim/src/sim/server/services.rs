//! Services. While there are faults, a start or a stop takes a random time, and may fail. A service also crashes,
//! and is restarted by the real [`Attempts`].
//!
//! A service keeps running while no agent runs. One that needs a permit runs for as long as it may: until the watchdog
//! would reset the server. It stops at once when the agent learns that its profile has left, because a real agent
//! delays its acknowledgement until then.

use std::collections::BTreeMap;

use twinrail_control::moves::Application;
use twinrail_control::recovery::{Observations, Observed};
use twinrail_control::{AgentEvent, PermitGrant};
use twinrail_failover::Moment;
use twinrail_failover::permit::{Permit, RENEW_EVERY};
use twinrail_failover::recovery::{Attempts, Condition, Next};
use twinrail_proto::domain::{MoveProblem, Name, Revision};

use super::Server;
use crate::sim::context::Context;
use crate::sim::message::{Message, ServicePlan};
use crate::sim::network::Node;
use crate::sim::observation::Observation;
use crate::sim::params::{SAFETY, WARM_UP};
use crate::sim::queue::{MILLI, Nanos};
use crate::sim::rng::Rng;

const LONGEST_STEP: Nanos = 700 * MILLI;
/// Per thousand starts and stops, the number that fail.
const FAILURES: u64 = 200;
/// A service that is started during the faults crashes within this time, unless the faults end first.
const LONGEST_UPTIME: Nanos = 15_000 * MILLI;

#[derive(Debug, Default)]
pub(super) struct Services {
    by_profile: BTreeMap<Name, Service>,
    ask_at: Moment,
    /// The service of this profile cannot run on this server.
    broken: Option<Name>,
}

#[derive(Debug)]
struct Service {
    plan: ServicePlan,
    runs: bool,
    permit: Option<Permit>,
    step: Option<Step>,
    /// Whether the step that the plan asks for has succeeded, once it has ended.
    outcome: Option<bool>,
    crashes_at: Option<Nanos>,
    has_worked: bool,
    restarts: Attempts,
    is_exhausted: bool,
}

/// A start or a stop. It is never interrupted.
#[derive(Debug)]
struct Step {
    /// That of the plan for which the step began.
    stopping_since: Option<Revision>,
    end: Nanos,
    succeeds: bool,
}

impl Services {
    /// `revision`: that of the assignment.
    pub fn assign(&mut self, plans: &BTreeMap<Name, ServicePlan>, revision: Revision) {
        self.by_profile.retain(|profile, service| match plans.get(profile) {
            Some(plan) => plan.bound_since == service.plan.bound_since,
            None => {
                let stopping_since = service.plan.stopping_since.or(Some(revision));
                service.follow(ServicePlan { stopping_since, ..service.plan });
                service.runs && !service.plan.needs_permit
            }
        });
        for (profile, &plan) in plans {
            let new = Service {
                plan,
                runs: false,
                permit: None,
                step: None,
                outcome: None,
                crashes_at: None,
                has_worked: false,
                restarts: Attempts::default(),
                is_exhausted: false,
            };
            self.by_profile.entry(profile.clone()).or_insert(new).follow(plan);
        }
    }

    pub fn on_grant(&mut self, asked_at: Moment, grant: PermitGrant) {
        let granted = Permit { asked_at, duration: grant.duration };
        for (profile, service) in &mut self.by_profile {
            if grant.profiles.get(profile) == Some(&service.plan.bound_since) {
                service.permit = Some(service.permit.map_or(granted, |permit| permit.renewed(granted)));
            }
        }
    }

    fn failures(&self) -> Observations {
        let observe = |(profile, service): (&Name, &Service)| {
            let condition =
                Condition { is_stable: false, never_started: !service.has_worked, is_exhausted: service.is_exhausted };
            (profile.clone(), Observed { revision: service.plan.revision, condition, failure: Some(failure()) })
        };
        self.by_profile.iter().filter(|(_, service)| service.has_failed()).map(observe).collect()
    }

    pub fn report(&self, profile: &Name, revision: Revision) -> Application {
        let service = self.by_profile.get(profile).filter(|service| service.plan.revision == revision);
        match service.map(|service| (service.outcome, service.plan.stopping_since)) {
            None | Some((None, _)) => Application::Busy,
            Some((Some(false), _)) => Application::Failed(Vec::new(), failure()),
            Some((Some(true), None)) => Application::Running(Vec::new()),
            Some((Some(true), Some(_))) => Application::Stopped(Vec::new()),
        }
    }
}

fn failure() -> MoveProblem {
    MoveProblem { reason: "REASON_SERVICE_FAILED".to_owned(), text: String::new() }
}

impl Service {
    fn has_failed(&self) -> bool {
        self.plan.stopping_since.is_none() && self.outcome == Some(false)
    }

    fn works(&self) -> bool {
        self.plan.stopping_since.is_none() && self.outcome == Some(true)
    }

    fn crash(&mut self, is_broken: bool, now: Nanos) {
        if self.works() && (is_broken || self.crashes_at.is_some_and(|at| at <= now)) {
            self.runs = false;
            self.outcome = Some(false);
        }
        self.has_worked |= self.works();
    }

    /// Returns whether to start the service again. It counts as failed until that succeeds.
    fn recover(&mut self, now: Moment) -> bool {
        if self.works() {
            self.restarts.on_working(now);
        }
        let limit = self.plan.restart_limit.filter(|_| self.has_failed() && self.step.is_none());
        let next = limit.map(|limit| self.restarts.on_failure(limit, now));
        self.is_exhausted = next == Some(Next::GiveUp);
        next == Some(Next::Repair)
    }

    fn follow(&mut self, plan: ServicePlan) {
        if std::mem::replace(&mut self.plan, plan).stopping_since != plan.stopping_since {
            self.outcome = None;
        }
    }

    fn enforce_permit(&mut self, now: Moment) {
        if self.permit.take_if(|permit| now >= permit.reset_at()).is_some() {
            self.runs = false;
            self.step = None;
            self.restarts.on_outage();
            self.outcome = None;
        }
    }

    fn advance(&mut self, restarts: bool, rng: &mut Rng, now: Nanos) {
        let stopping_since = self.plan.stopping_since;
        if let Some(step) = self.step.take_if(|step| now >= step.end) {
            self.runs &= step.succeeds == step.stopping_since.is_none();
            self.outcome = (step.stopping_since == stopping_since).then_some(step.succeeds);
        }
        let is_permitted = stopping_since.is_some() || !self.plan.needs_permit || self.permit.is_some();
        if self.step.is_none() && (self.outcome.is_none() || restarts) && is_permitted {
            let has_faults = (WARM_UP..WARM_UP + SAFETY).contains(&now);
            let end = if has_faults { now + rng.below(LONGEST_STEP) } else { now };
            self.step = Some(Step { stopping_since, end, succeeds: !(has_faults && rng.permille(FAILURES)) });
            self.crashes_at = Some(end + rng.below(LONGEST_UPTIME)).filter(|at| has_faults && *at < WARM_UP + SAFETY);
            self.runs |= stopping_since.is_none();
        }
    }
}

impl Server {
    pub fn break_service(&mut self, profile: &Name) {
        self.services.broken = Some(profile.clone());
    }

    pub fn runs_service(&self, profile: &Name) -> bool {
        self.services.by_profile.get(profile).is_some_and(Service::works)
    }

    pub(super) fn run_services(&mut self, ctx: &mut Context) {
        let now = self.clock.moment(ctx.now);
        for (profile, service) in &mut self.services.by_profile {
            service.enforce_permit(now);
            if self.runs {
                let restarts = service.recover(now);
                service.advance(restarts, &mut self.rng, ctx.now);
            }
            service.crash(self.services.broken.as_ref() == Some(profile), ctx.now);
            if service.runs {
                let ServicePlan { bound_since: since, needs_permit, .. } = service.plan;
                ctx.observe(&Observation::ServiceRuns { server: self.me, profile, since, needs_permit });
            }
        }
        let needs_permits = self.services.by_profile.values().any(|service| service.plan.needs_permit);
        if self.runs && ctx.params.services && now >= self.services.ask_at {
            self.services.ask_at = now + RENEW_EVERY;
            for director in self.attached_directors() {
                let failures = AgentEvent::Applications(self.services.failures());
                ctx.stream(self.node(), Node::Director(director), Message::Agent(failures));
                if needs_permits {
                    ctx.stream(self.node(), Node::Director(director), Message::AskPermits { asked_at: now });
                }
            }
        }
    }
}
