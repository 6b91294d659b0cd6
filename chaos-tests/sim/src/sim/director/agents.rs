//! The streams of the attached agents, and the assignments that go over them.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use twinrail_control::{AgentEvent, Event, PermitGrant};
use twinrail_failover::agent::{AssignedAdapter, AssignedProfile, Assignment, Phase, Route};
use twinrail_failover::application::Goal;
use twinrail_failover::{Moment, permit, spares};
use twinrail_proto::domain::{Adapter, AdapterId, BindingPhase, Name, Profile, Revision};

use super::Director;
use super::frames::seen_epoch;
use crate::sim::bugs::Bug;
use crate::sim::context::Context;
use crate::sim::message::{Assigned, Device, Message, ServicePlan};
use crate::sim::network::Node;
use crate::sim::params::SERVICE;

#[derive(Debug, Default)]
pub(super) struct Agents {
    attached: BTreeMap<u8, Attached>,
    sessions: u64,
}

#[derive(Debug)]
struct Attached {
    session: u64,
    stream: u64,
    told: Option<Rc<Assigned>>,
}

impl Director {
    pub(super) fn on_agent(&mut self, server: u8, mut event: AgentEvent, ctx: &mut Context) {
        if let AgentEvent::Applications(observations) = &mut event
            && ctx.has(Bug::ExhaustionIgnored)
        {
            observations.values_mut().for_each(|observed| observed.condition.is_exhausted = false);
        }
        if event == AgentEvent::Attached {
            self.agents.sessions += 1;
            let stream = ctx.network.session(Node::Server(server), self.node());
            self.agents.attached.insert(server, Attached { session: self.agents.sessions, stream, told: None });
            self.tell(server, ctx);
        }
        let Some(session) = self.agents.attached.get(&server).map(|it| it.session) else { return };
        if event == AgentEvent::Detached {
            self.agents.attached.remove(&server);
        }
        self.control(Event::Agent { server: ctx.names.servers[usize::from(server)].clone(), session, event }, ctx);
    }

    /// Gives the control core an event of the server's current session.
    pub(super) fn on_agent_event(
        &mut self,
        server: u8,
        event: impl FnOnce(Name, u64) -> Event<'static>,
        ctx: &mut Context,
    ) {
        if let Some(attached) = self.agents.attached.get(&server) {
            self.control(event(ctx.names.servers[usize::from(server)].clone(), attached.session), ctx);
        }
    }

    /// Ends the streams that broke, and those whose paths are all down.
    pub(super) fn detach_lost_agents(&mut self, ctx: &mut Context) {
        for server in 0..ctx.params.servers {
            let (node, peer) = (self.node(), Node::Server(server));
            let Some(attached) = self.agents.attached.get(&server) else { continue };
            if ctx.network.session(peer, node) == attached.stream {
                if ctx.network.perceives_any(node, peer, ctx.now) && ctx.names.is_registered(peer, &self.state) {
                    continue;
                }
                ctx.network.close(node, peer);
            }
            self.on_agent(server, AgentEvent::Detached, ctx);
        }
    }

    pub(super) fn running_agents(&self, ctx: &Context) -> spares::Agents {
        let applications = BTreeMap::from([(SERVICE.parse().expect("a name"), spares::Defined::default())]);
        let offer = spares::Offer { applications, ..Default::default() };
        self.agents.attached.keys().map(|it| (ctx.names.servers[usize::from(*it)].clone(), offer.clone())).collect()
    }

    pub(super) fn on_ask_permits(&mut self, server: u8, asked_at: Moment, ctx: &mut Context) {
        let name = &ctx.names.servers[usize::from(server)];
        let grant = match ctx.has(Bug::PermitUnrecorded) {
            true => {
                let profiles =
                    self.services(name).into_iter().map(|(profile, plan)| (profile, Revision(plan.goal.bound_since)));
                Some(PermitGrant { duration: permit::SHORTEST, profiles: profiles.collect() })
            }
            false => self.driver.core.grant_permits(name, &self.state, self.now(ctx)),
        };
        if let Some(grant) = grant {
            ctx.stream(self.node(), Node::Server(server), Message::GrantPermits { asked_at, grant });
        }
    }

    fn services(&self, server: &Name) -> BTreeMap<Name, ServicePlan> {
        let active = |profile: &Profile| {
            let binding = profile.binding.as_ref().filter(|binding| binding.phase == BindingPhase::Active)?;
            let goal = Goal {
                bound_since: binding.since?.0,
                stopping_since: binding.stopping_since().unwrap_or_default().0,
                has_addresses: true,
                has_mounts: !profile.vhbas.is_empty(),
                has_service: true,
                needs_permit: permit::is_needed(profile),
                restart_limit: profile.application.settings.restart_limit(),
                ..Goal::default()
            };
            Some((profile.name.clone(), ServicePlan { revision: self.state.profiles()[&profile.name].modified, goal }))
        };
        self.state
            .profiles_on(server)
            .filter(|profile| profile.application.service.is_some())
            .filter_map(active)
            .collect()
    }

    pub(super) fn is_attached(&self, server: u8) -> bool {
        self.agents.attached.contains_key(&server)
    }

    pub(super) fn is_prepared_on(&self, server: u8, adapter: AdapterId, ctx: &Context) -> bool {
        let mut profiles = self.state.profiles_prepared_on(&ctx.names.servers[usize::from(server)]);
        profiles.any(|it| it.adapters().any(|it| it.id == adapter))
    }

    pub(super) fn notify_agents(&mut self, servers: Option<&BTreeSet<Name>>, ctx: &mut Context) {
        for server in 0..ctx.params.servers {
            if servers.is_none_or(|it| it.contains(&ctx.names.servers[usize::from(server)])) {
                self.tell(server, ctx);
            }
        }
    }

    /// The assignment, if it differs from what was told last.
    fn tell(&mut self, server: u8, ctx: &mut Context) {
        let assigned = Rc::new(self.assignment(server, ctx));
        let Some(attached) = self.agents.attached.get_mut(&server) else { return };
        let same = attached.told.as_ref().is_some_and(|told| {
            told.assignment.profiles == assigned.assignment.profiles
                && told.has_quorum_lease == assigned.has_quorum_lease
        });
        attached.told = Some(assigned.clone());
        if !same {
            ctx.stream(Node::Director(self.me), Node::Server(server), Message::Assigned(assigned));
        }
    }

    fn assignment(&self, server: u8, ctx: &Context) -> Assigned {
        let name = &ctx.names.servers[usize::from(server)];
        let (mut profiles, mut devices, mut prepared) = (Vec::new(), Vec::new(), BTreeMap::new());
        let state = &self.state;
        for profile in state.profiles_on(name).chain(state.profiles_prepared_on(name)) {
            devices.extend(profile.vnics.values().map(|it| (it.id, Device::Vnic { mac: it.mac.to_u64() })));
            devices.extend(profile.vhbas.values().map(|it| (it.id, Device::Vhba { wwpn: it.wwpn.to_u64() })));
            let mut assigned = self.assigned(profile, state.profiles()[&profile.name].modified, ctx);
            if let Some(target) = profile.prepared().filter(|it| it.server == *name) {
                assigned.phase = if ctx.has(Bug::TargetServed) { Phase::Active } else { Phase::Prepared };
                prepared.insert(target.since, profile.adapters().map(|it| it.id).collect());
            }
            profiles.push(assigned);
        }
        let revision = state.told_revision();
        Assigned {
            assignment: Assignment { from: self.name.clone(), founded: 0, revision, profiles },
            has_quorum_lease: self.driver.core.has_told_lease(),
            devices,
            prepared,
            services: self.services(name),
        }
    }

    fn assigned(&self, profile: &Profile, revision: Revision, ctx: &Context) -> AssignedProfile {
        let releasing = profile.binding.as_ref().is_some_and(|it| matches!(it.phase, BindingPhase::Releasing { .. }));
        let adapters = profile.adapters().map(|it| self.assigned_adapter(&it, ctx)).collect();
        let phase = if releasing { Phase::Releasing } else { Phase::Active };
        AssignedProfile { profile: profile.name.clone(), revision, phase, adapters }
    }

    fn assigned_adapter(&self, adapter: &Adapter<'_>, ctx: &Context) -> AssignedAdapter {
        let epoch = seen_epoch(adapter.home.epoch, ctx);
        AssignedAdapter {
            adapter: adapter.id,
            route: Route { home: adapter.home.director.clone(), epoch },
            successors: adapter.home.successors.clone(),
            carrying: self.driver.core.carries(adapter.id, epoch),
        }
    }
}
