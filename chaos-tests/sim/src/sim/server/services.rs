//! Services. While there are faults, a start or a stop takes a random time, and may fail.
//!
//! A service keeps running while no agent runs. One that needs a permit runs for as long as it may: until the watchdog
//! would reset the server. It stops at once when the agent learns that its profile has left, because a real agent
//! delays its acknowledgement until then.

use std::collections::BTreeMap;

use twinrail_control::PermitGrant;
use twinrail_control::moves::Application;
use twinrail_failover::Moment;
use twinrail_failover::permit::{Permit, RENEW_EVERY};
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

#[derive(Debug, Default)]
pub(super) struct Services {
    by_profile: BTreeMap<Name, Service>,
    ask_at: Moment,
}

#[derive(Debug)]
struct Service {
    plan: ServicePlan,
    runs: bool,
    permit: Option<Permit>,
    step: Option<Step>,
    /// Whether the step that the plan asks for has succeeded, once it has ended.
    outcome: Option<bool>,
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
            let new = Service { plan, runs: false, permit: None, step: None, outcome: None };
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

    pub fn report(&self, profile: &Name, revision: Revision) -> Application {
        let service = self.by_profile.get(profile).filter(|service| service.plan.revision == revision);
        let problem = MoveProblem { reason: "REASON_SERVICE_FAILED".to_owned(), text: String::new() };
        match service.map(|service| (service.outcome, service.plan.stopping_since)) {
            None | Some((None, _)) => Application::Busy,
            Some((Some(false), _)) => Application::Failed(Vec::new(), problem),
            Some((Some(true), None)) => Application::Running(Vec::new()),
            Some((Some(true), Some(_))) => Application::Stopped(Vec::new()),
        }
    }
}

impl Service {
    fn follow(&mut self, plan: ServicePlan) {
        if std::mem::replace(&mut self.plan, plan).stopping_since != plan.stopping_since {
            self.outcome = None;
        }
    }

    fn enforce_permit(&mut self, now: Moment) {
        if self.permit.take_if(|permit| now >= permit.reset_at()).is_some() {
            self.runs = false;
            self.step = None;
            self.outcome = None;
        }
    }

    fn advance(&mut self, rng: &mut Rng, now: Nanos) {
        let stopping_since = self.plan.stopping_since;
        if let Some(step) = self.step.take_if(|step| now >= step.end) {
            self.runs &= step.succeeds == step.stopping_since.is_none();
            self.outcome = (step.stopping_since == stopping_since).then_some(step.succeeds);
        }
        let is_permitted = stopping_since.is_some() || !self.plan.needs_permit || self.permit.is_some();
        if self.step.is_none() && self.outcome.is_none() && is_permitted {
            let has_faults = (WARM_UP..WARM_UP + SAFETY).contains(&now);
            let end = if has_faults { now + rng.below(LONGEST_STEP) } else { now };
            self.step = Some(Step { stopping_since, end, succeeds: !(has_faults && rng.permille(FAILURES)) });
            self.runs |= stopping_since.is_none();
        }
    }
}

impl Server {
    pub(super) fn run_services(&mut self, ctx: &mut Context) {
        let now = self.clock.moment(ctx.now);
        for (profile, service) in &mut self.services.by_profile {
            service.enforce_permit(now);
            if self.runs {
                service.advance(&mut self.rng, ctx.now);
            }
            if service.runs {
                let ServicePlan { bound_since: since, needs_permit, .. } = service.plan;
                ctx.observe(&Observation::ServiceRuns { server: self.me, profile, since, needs_permit });
            }
        }
        let needs_permits = self.services.by_profile.values().any(|service| service.plan.needs_permit);
        if self.runs && needs_permits && now >= self.services.ask_at {
            self.services.ask_at = now + RENEW_EVERY;
            for director in self.attached_directors() {
                ctx.stream(self.node(), Node::Director(director), Message::AskPermits { asked_at: now });
            }
        }
    }
}
