//! What the loss of some machines would do to each deployed profile. The real planners choose the homes and the spares.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_failover::spares::{Agents, Loss, Report, Verdict, is_protected};
use twinrail_failover::{Health, placement};
use twinrail_proto::domain::{
    Adapter, AdapterId, BindingPhase, Director, MoveProblem, MoveState, Name, Profile, ProfileMove,
};
use twinrail_raft_store::state::State;

use crate::spares::victims;
use crate::{Quorum, World, fleet};

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Machines {
    pub servers: BTreeSet<Name>,
    pub directors: BTreeSet<Name>,
}

#[derive(Debug)]
pub struct Forecast<'a> {
    /// Includes the other role of each machine that has two.
    pub lost: Machines,
    pub quorum: Quorum,
    pub profiles: Vec<ProfileForecast<'a>>,
}

#[derive(Debug)]
pub struct ProfileForecast<'a> {
    pub profile: &'a Profile,
    pub fate: Fate,
    /// Why it stops or waits, or else what limits it.
    pub problem: Option<MoveProblem>,
    /// The number of its adapters whose home is lost.
    pub failovers: usize,
}

impl ProfileForecast<'_> {
    /// Whether it is stopped to make room, or needs that room.
    pub fn involves_preemption(&self) -> bool {
        self.problem.as_ref().is_some_and(|problem| problem.reason == ProfileMove::PREEMPTED)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub enum Fate {
    Continues,
    Moves(Name),
    /// It moves after a quorum grace, or after a confirmation.
    Waits(Name),
    Stops,
}

pub fn what_if<'a>(
    state: &'a State,
    mut world: World,
    quorum: &Quorum,
    mut agents: Agents,
    mut lost: Machines,
) -> Forecast<'a> {
    for director in state.directors().values().map(|stored| &stored.value) {
        let Some(server) = director.server.as_ref().filter(|name| state.servers().contains_key(*name)) else {
            continue;
        };
        if lost.directors.contains(&director.name) || lost.servers.contains(server) {
            lost.directors.insert(director.name.clone());
            lost.servers.insert(server.clone());
        }
    }
    world.health.extend(lost.directors.iter().map(|director| (director.clone(), Health::Failed)));
    let running = agents.len();
    agents.retain(|server, _| !lost.servers.contains(server));
    let verdict = Verdict::of_group(running - agents.len(), running);
    let scene = Scene {
        state,
        stranded: stranded(state, &world),
        takeover: Takeover::plan(state, &agents, &lost, verdict),
        quorum: quorum.without(&lost.directors),
        world,
        agents,
        lost,
    };
    let deployed = state.profiles().values().map(|stored| &stored.value);
    let mut profiles: Vec<_> = deployed.filter_map(|profile| scene.forecast(profile)).collect();
    note_dependencies(&mut profiles);
    Forecast { lost: scene.lost, quorum: scene.quorum, profiles }
}

/// The adapters of failed directors that no other director can serve.
pub(crate) fn stranded(state: &State, world: &World) -> BTreeSet<AdapterId> {
    let failed = world.health.iter().filter(|(_, health)| **health == Health::Failed);
    world.view(state, |view| failed.flat_map(|(name, _)| placement::on_director_lost(view, name).stranded).collect())
}

struct Takeover {
    /// The decision for each protected profile of a lost server.
    targets: BTreeMap<Name, Result<Name, MoveProblem>>,
    /// For each profile that needs the room of others: those profiles.
    preempts: BTreeMap<Name, String>,
    /// For each of those: the profile that needs its room.
    victims: BTreeMap<Name, Name>,
}

impl Takeover {
    fn plan(state: &State, agents: &Agents, lost: &Machines, verdict: Verdict) -> Self {
        let loss = Loss { verdict, silent: Duration::ZERO, was_heard: true };
        let silent: BTreeSet<Name> =
            state.servers().keys().filter(|server| !agents.contains_key(*server)).cloned().collect();
        // The takeover of a server that has just fallen silent is still to come, and needs room too.
        let is_undecided = |server: &&Name| state.profiles_on(server).all(|profile| refusal(profile).is_none());
        let earlier =
            silent.iter().filter(is_undecided).map(|server| (server.clone(), Loss { verdict: Verdict::Lost, ..loss }));
        let report: Report = earlier.chain(lost.servers.iter().map(|server| (server.clone(), loss))).collect();
        let decisions = fleet(state, agents).decide(&report, &silent);
        let names =
            |profiles: &[&Profile]| Vec::from_iter(profiles.iter().map(|profile| profile.name.as_str())).join(", ");
        let waiting = decisions.iter().filter(|decision| !decision.preempts.is_empty());
        Self {
            preempts: waiting.map(|decision| (decision.profile.name.clone(), names(&decision.preempts))).collect(),
            victims: victims(&decisions).into_iter().map(|(victim, (_, by))| (victim.clone(), by.clone())).collect(),
            targets: decisions
                .into_iter()
                .map(|decision| (decision.profile.name.clone(), decision.target.cloned()))
                .collect(),
        }
    }
}

/// Why the cluster has left the profile on its lost server.
fn refusal(profile: &Profile) -> Option<&MoveProblem> {
    profile.last_move.as_ref().filter(|record| record.state == MoveState::Stayed)?.problem.as_ref()
}

/// The cluster after the loss.
struct Scene<'a> {
    state: &'a State,
    world: World,
    quorum: Quorum,
    agents: Agents,
    lost: Machines,
    stranded: BTreeSet<AdapterId>,
    takeover: Takeover,
}

/// A fate with its remark, or the reason why the profile stops.
type Outcome = Result<(Fate, Option<MoveProblem>), MoveProblem>;

impl<'a> Scene<'a> {
    fn forecast(&self, profile: &'a Profile) -> Option<ProfileForecast<'a>> {
        let server = &profile.binding.as_ref()?.server;
        let outcome = if self.lost.servers.contains(server) {
            self.on_lost_server(profile)
        } else if !self.agents.contains_key(server) {
            self.on_silent_server(profile, server)
        } else if self.quorum.exists() {
            self.with_quorum(profile)
        } else {
            self.without_quorum(profile)
        };
        let (fate, problem) = outcome.unwrap_or_else(|problem| (Fate::Stops, Some(problem)));
        let homes = profile.adapters().filter_map(|adapter| adapter.home.director.as_ref());
        let failovers = homes.filter(|home| self.lost.directors.contains(*home)).count();
        Some(ProfileForecast { profile, fate, problem, failovers })
    }

    fn with_quorum(&self, profile: &Profile) -> Outcome {
        if let Some(other) = self.takeover.victims.get(&profile.name) {
            let text = format!("it is undeployed to make room for profile {other}, which has a higher priority");
            return Err(problem(ProfileMove::PREEMPTED, text));
        }
        let is_homeless =
            |adapter: &Adapter<'_>| adapter.home.director.is_none() || self.stranded.contains(&adapter.id);
        profile.adapters().find(is_homeless).map_or(Ok((Fate::Continues, None)), |adapter| Err(no_home(&adapter)))
    }

    /// Nothing is planned then, so only an adapter's home and its committed successors can serve it.
    fn without_quorum(&self, profile: &Profile) -> Outcome {
        let grace = self.state.grace_of(profile);
        if grace.is_none() {
            return Err(problem("REASON_NO_QUORUM", "the quorum is lost, and the profile has no quorum grace"));
        }
        let serves =
            |director: &&Director| !self.has_failed(director) && !self.state.grace_at(director, grace).is_none();
        let is_unserved = |adapter: &Adapter<'_>| {
            !self.directors().filter(serves).any(|director| adapter.home.has_candidate(&director.name))
        };
        if let Some(adapter) = profile.adapters().find(is_unserved) {
            return Err(no_home(&adapter));
        }
        let text = format!("the quorum is lost, so it stops when its grace of {grace} ends");
        Ok((Fate::Continues, Some(problem("REASON_NO_QUORUM", text))))
    }

    fn on_silent_server(&self, profile: &Profile, server: &Name) -> Outcome {
        let offline = problem("REASON_SERVER_OFFLINE", format!("server {server} is already offline, or has no agent"));
        match self.on_lost_server(profile) {
            Ok((fate, remark)) => Ok((fate, remark.or(Some(offline)))),
            Err(_) => Err(offline),
        }
    }

    fn on_lost_server(&self, profile: &Profile) -> Outcome {
        if !self.quorum.exists() {
            return Err(problem("REASON_NO_QUORUM", "its server is lost, and nothing moves without a quorum"));
        }
        let target = self.target(profile)?;
        let homes = self.world.homes_on(self.state, &profile.name, &target);
        if let Some(adapter) = profile.adapters().find(|adapter| homes.iter().all(|home| home.adapter != adapter.id)) {
            return Err(no_home(&adapter));
        }
        let graces = self.directors().filter(|director| self.has_failed(director));
        let longest = graces.map(|director| (self.state.possible_grace_for(director, profile), &director.name)).max();
        Ok(match longest.filter(|(grace, _)| !grace.is_none()) {
            None => {
                let victims = self.takeover.preempts.get(&profile.name);
                let remark = victims.map(|names| format!("it starts once these are undeployed: {names}"));
                (Fate::Moves(target), remark.map(|text| problem(ProfileMove::PREEMPTED, text)))
            }
            Some((grace, director)) => {
                let text = format!(
                    "director {director} may serve it for its quorum grace of {grace}; `twinrail server confirm-off` \
                     ends the wait"
                );
                (Fate::Waits(target), Some(problem("REASON_WAITING_FOR_GRACE", text)))
            }
        })
    }

    fn target(&self, profile: &Profile) -> Result<Name, MoveProblem> {
        if let Some(decision) = self.takeover.targets.get(&profile.name) {
            return decision.clone();
        }
        let text = match profile.binding.as_ref().map(|binding| &binding.phase) {
            Some(BindingPhase::Releasing { to: Some(to) }) if self.agents.contains_key(to) => return Ok(to.clone()),
            _ if is_protected(profile) => "its server is lost while the profile is leaving it",
            _ => "its server is lost, and the profile does not have `--on-server-loss spare`",
        };
        Err(problem("REASON_SERVER_OFFLINE", text))
    }

    fn directors(&self) -> impl Iterator<Item = &'a Director> {
        self.state.directors().values().map(|stored| &stored.value)
    }

    fn has_failed(&self, director: &Director) -> bool {
        self.world.health(director) == Health::Failed
    }
}

fn note_dependencies(profiles: &mut [ProfileForecast<'_>]) {
    let is_down = |forecast: &&ProfileForecast<'_>| matches!(forecast.fate, Fate::Stops | Fate::Waits(_));
    let down: BTreeSet<Name> = profiles.iter().filter(is_down).map(|forecast| forecast.profile.name.clone()).collect();
    for forecast in profiles.iter_mut().filter(|forecast| forecast.problem.is_none()) {
        if let Some(needed) = forecast.profile.application.settings.after.intersection(&down).next() {
            let consequence = if forecast.fate == Fate::Continues { "may fail" } else { "does not start" };
            let text = format!("its service {consequence} while profile {needed} is down");
            forecast.problem = Some(problem("REASON_WAITING_FOR_PROFILE", text));
        }
    }
}

fn no_home(adapter: &Adapter<'_>) -> MoveProblem {
    problem("REASON_NO_HOME", format!("no remaining director can serve its adapter {}", adapter.name))
}

fn problem(reason: &str, text: impl Into<String>) -> MoveProblem {
    MoveProblem { reason: reason.to_owned(), text: text.into() }
}

#[cfg(test)]
pub(crate) mod tests;
