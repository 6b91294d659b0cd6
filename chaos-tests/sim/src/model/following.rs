//! The model's servers: the home that each agent decides to follow.

use std::sync::Arc;

use twinrail_failover::agent::{
    Agent, AssignedAdapter, AssignedProfile, Assignment, Effect, Memory, Phase, Refusal, Route,
};
use twinrail_proto::domain::{AdapterId, Epoch as DomainEpoch, Rail, Revision};

use super::failover::{Failover, LATER, NOW, same};
use super::names::{self, VHBA, VNIC};
use super::properties::{Event, Property};
use super::rules::Rule;
use super::state::{Entry, Epoch, Id, Server, State};

/// It has nothing, and knows nobody.
pub(super) fn new_server() -> Server {
    Server {
        agent: Arc::new(new_agent(Memory::default())),
        saved: Memory::default(),
        saved_before: Memory::default(),
        choice: None,
        newest: 0,
        acknowledged: None,
        prepared: None,
        life: 0,
        attached: None,
        outstanding: None,
    }
}

/// With all paths up: one that is down is a wait that is over.
fn new_agent(memory: Memory) -> Agent {
    let mut agent = Agent::new(memory);
    for id in 0..3 {
        agent.on_path(names::director(id), Rail::A, true, NOW);
    }
    agent
}

impl Server {
    /// Where frames go.
    pub(super) fn route(&self) -> Option<(Id, Epoch)> {
        self.choice.map(|it| (it.chosen, it.epoch)).or_else(|| known(self.agent.routes(), VNIC))
    }

    pub(super) fn takes(&self, director: Id, epoch: Epoch) -> bool {
        let chosen_before = self.choice.is_some_and(|it| it.epoch == epoch && it.before == Some(director));
        chosen_before || self.route() == Some((director, epoch))
    }

    /// Where commands go.
    pub(super) fn vhba_route(&self) -> Option<(Id, Epoch)> {
        known(self.agent.newest_routes(), VHBA)
    }
}

pub(super) fn known<'a>(
    mut routes: impl Iterator<Item = (AdapterId, &'a Route)>,
    adapter: AdapterId,
) -> Option<(Id, Epoch)> {
    let (_, route) = routes.find(|it| it.0 == adapter)?;
    Some((names::id(route.home.as_ref()?), route.epoch.0 as Epoch))
}

fn followed_by(agent: &Agent) -> Option<Epoch> {
    let epoch = |adapter| known(agent.newest_routes(), adapter).map(|it| it.1);
    epoch(VNIC).or(epoch(VHBA))
}

impl Failover {
    pub(super) fn assign(&self, state: &mut State, director: Id, server: Id) -> bool {
        let it = state.director(director);
        if !it.alive {
            return false;
        }
        let assignment = self.assignment(state, director, server);
        let (before, choice) = (Arc::clone(&state.server(server).agent), state.server(server).choice);
        let mut agent = Agent::clone(&before);
        if self.without(Rule::AgentOrder) && followed_by(&agent) != Some(state.shown(director).epoch) {
            agent = new_agent(Memory::default());
        }
        let mut effects = agent.on_assignment(&assignment, NOW);
        if !self.bounds.vnic {
            // Commands go to the newest home whether its word has come or not.
            effects.extend(agent.tick(LATER));
        }
        if effects.iter().any(|it| matches!(it, Effect::Refuse(Refusal::OldRevision { .. } | Refusal::OldEpoch { .. })))
        {
            self.seen.note(Event::OldAssignment);
        }
        if assignment.revision >= before.memory().revision {
            state.server_mut(server).prepared = state.shown(director).prepared_on(server);
        }
        self.adopt(state, server, agent, &effects);
        let it = state.server(server);
        !(effects.is_empty() && same(&before, &it.agent) && choice == it.choice)
    }

    /// What a director tells a server, from what its tables show.
    fn assignment(&self, state: &State, director: Id, server: Id) -> Assignment {
        let shown = state.shown(director);
        let applied = state.director(director).applied;
        let revision = Revision(u64::from(applied) + 1);
        let phase = match (self.is_bound(shown, server), shown.releasing_to) {
            (true, Some(_)) => Some(Phase::Releasing),
            (true, None) => Some(Phase::Active),
            (false, _) => shown.prepared_on(server).map(|_| Phase::Prepared),
        };
        let adapters = [(VNIC, self.bounds.vnic), (VHBA, self.bounds.vhba)].into_iter().filter(|it| it.1);
        let adapters = adapters.map(|(adapter, _)| self.assigned(state, director, adapter, shown)).collect();
        let profile = |phase| AssignedProfile { profile: names::profile().clone(), revision, phase, adapters };
        let profiles = Vec::from_iter(phase.map(profile));
        Assignment { from: names::director(director).clone(), founded: 0, revision, profiles }
    }

    fn assigned(&self, state: &State, director: Id, adapter: AdapterId, shown: Entry) -> AssignedAdapter {
        let here = shown.home == director && shown.releasing_to.is_none();
        let admitted = || state.director(director).vhba.as_ref().is_some_and(|it| it.admitted);
        AssignedAdapter {
            adapter,
            route: Route { home: Some(names::director(shown.home).clone()), epoch: DomainEpoch(shown.epoch.into()) },
            successors: vec![names::director(shown.successor).clone()],
            carrying: here && (adapter == VNIC || admitted()),
        }
    }

    fn adopt(&self, state: &mut State, server: Id, agent: Agent, effects: &[Effect]) {
        if effects.iter().any(|it| matches!(it, Effect::AcknowledgeRelease { .. })) {
            let own = state.ups.iter_mut().filter(|it| it.server == server);
            own.for_each(|it| it.let_go = true);
        }
        let it = state.server_mut(server);
        it.agent = Arc::new(agent);
        let forgets = self.without(Rule::AheadRemembered) && it.choice.is_some_and(|it| it.is_ahead());
        for effect in effects {
            match effect {
                Effect::Persist if forgets => {}
                Effect::Persist => {
                    let memory = newer(it.agent.memory(), &it.saved);
                    it.saved_before = if self.bounds.lost_saves { it.saved.clone() } else { memory.clone() };
                    it.saved = memory;
                }
                Effect::AcknowledgeRelease { revision, .. } => {
                    // It is said when what was to be saved before is on the disk.
                    it.saved_before = it.saved.clone();
                    it.acknowledged = Some(revision.0);
                }
                Effect::Switch { .. } | Effect::Create { .. } | Effect::Remove { .. } | Effect::Refuse(_) => {}
            }
        }
        if self.bounds.ahead && !effects.iter().any(|it| matches!(it, Effect::Refuse(Refusal::OldRevision { .. }))) {
            self.steer(state, server);
        }
        self.settle(state, server);
    }

    /// The initiator follows its agent, and no route goes back.
    fn settle(&self, state: &mut State, server: Id) {
        let it = state.server_mut(server);
        let home = it.vhba_route();
        it.attached.take_if(|attached| home != Some((attached.home, attached.epoch)));
        if home.is_none() {
            it.outstanding = None;
        }
        if it.route().is_some_and(|(_, epoch)| epoch < it.newest) {
            self.violate(state, Property::Epochs);
        }
    }

    pub(super) fn follow(&self, state: &mut State, server: Id) {
        let mut agent = Agent::clone(&state.server(server).agent);
        let effects = agent.tick(LATER);
        self.adopt(state, server, agent, &effects);
    }

    pub(super) fn restart_agent(&self, state: &mut State, server: Id, lost: bool) {
        state.spent.agent_restarts += 1;
        self.seen.note(Event::AgentRestarted);
        let it = state.server_mut(server);
        let memory = if lost { it.saved_before.clone() } else { it.saved.clone() };
        it.agent = Arc::new(new_agent(memory.clone()));
        (it.saved, it.saved_before) = (memory.clone(), memory);
        it.life += 1;
        (it.attached, it.outstanding, it.acknowledged) = (None, None, None);
        if let Some(choice) = &mut it.choice {
            choice.inherited = true;
        }
    }
}

/// The epochs of a file, which never go back.
fn newer(memory: &Memory, other: &Memory) -> Memory {
    let mut memory = memory.clone();
    for (adapter, epoch) in &mut memory.epochs {
        *epoch = other.epochs.get(adapter).copied().unwrap_or_default().max(*epoch);
    }
    memory
}
