//! How well the spares protect the deployed profiles.

use std::collections::BTreeMap;

use twinrail_proto::domain::{MoveProblem, Name, Profile};

use super::host::{Leniency, server_of};
use super::matching::Group;
use super::{Decision, Fleet, Wait, is_protected};

#[derive(Debug)]
pub struct Coverage {
    /// Dedicated spares that are running and empty.
    pub available_spares: usize,
    /// Shared spares that are running and not evacuated.
    pub shared_spares: usize,
    pub protected_profiles: usize,
    /// A lower bound for the number of server losses that the spares cover, whichever servers are lost.
    pub losses_covered: usize,
    /// The profiles that would get no spare even if only their own server were lost, or whose takeover is withheld.
    pub uncovered: Vec<Uncovered>,
}

#[derive(Debug)]
pub struct Uncovered {
    pub profile: Name,
    pub server: Name,
    pub problem: MoveProblem,
}

impl<'a> Fleet<'a> {
    /// `None` if no server is a spare and no profile asks for one. `withheld`: the servers that would have been
    /// replaced by now after a power cut. `obstacle`: what else would keep a profile from the spare that it gets.
    pub fn coverage(
        &self,
        withheld: &BTreeMap<Name, Wait>,
        obstacle: impl Fn(&Profile) -> Option<MoveProblem>,
    ) -> Option<Coverage> {
        let bound =
            self.hosts.iter().flat_map(|(name, it)| it.occupants.iter().filter(|it| server_of(it) == Some(name)));
        let protected_profiles = bound.filter(|it| is_protected(it)).count();
        if protected_profiles == 0 && self.spares.dedicated.is_empty() && self.spares.shared.is_empty() {
            return None;
        }
        let groups: Vec<Group<'a>> =
            self.hosts.keys().map(|it| self.movable_on(it)).filter(|it| !it.is_empty()).collect();
        let mut uncovered = Vec::new();
        for &server in self.hosts.keys() {
            let obstacle = |profile: &Profile| withheld.get(server).map(|wait| wait.problem()).or(obstacle(profile));
            for (profile, problem) in self.uncovered_on(server, obstacle) {
                uncovered.push(Uncovered { profile: profile.name.clone(), server: server.clone(), problem });
            }
        }
        // A single loss is also covered if the server's profiles need several spares, or shared ones.
        let is_covered = !groups.is_empty() && uncovered.is_empty();
        let available = self.spares.dedicated.iter().filter(|it| it.offer.is_some() && it.occupants.is_empty());
        let shared = self.spares.shared.iter().filter(|host| host.offer.is_some() && !host.server.evacuated);
        Some(Coverage {
            available_spares: available.filter(|host| !host.server.maintenance).count(),
            shared_spares: shared.filter(|host| !host.server.maintenance).count(),
            protected_profiles,
            losses_covered: if is_covered { self.losses_covered(&groups).max(1) } else { 0 },
            uncovered,
        })
    }

    /// Why a profile is still on a server whose replacement is withheld. `None`: it is leaving.
    pub fn obstacle(&self, profile: &Profile, wait: Wait) -> Option<MoveProblem> {
        let uncovered = self.uncovered_on(server_of(profile)?, |_| Some(wait.problem()));
        uncovered.into_iter().find(|(other, _)| other.name == profile.name).map(|(_, problem)| problem)
    }

    fn uncovered_on(
        &self,
        server: &Name,
        obstacle: impl Fn(&Profile) -> Option<MoveProblem>,
    ) -> Vec<(&'a Profile, MoveProblem)> {
        let problem = |Decision { profile, target, .. }| Some((profile, target.err().or_else(|| obstacle(profile))?));
        self.cover(self.movable_on(server))
            .into_iter()
            .filter_map(problem)
            .chain(self.in_maintenance_on(server))
            .collect()
    }

    /// The real takeover, except that a last resort is no cover.
    fn cover(&self, profiles: Group<'a>) -> Vec<Decision<'a>> {
        if profiles.is_empty() {
            return Vec::new();
        }
        let mut takeover = self.replace(&self.spares, vec![profiles.clone()], &[]);
        if profiles.iter().any(|profile| !profile.service_state.failed_on.is_empty()) {
            let without_last_resort = self.spares.clone().with(Leniency::Bandwidth).place(vec![profiles], &[]);
            for stay in without_last_resort.into_iter().filter(|decision| decision.target.is_err()) {
                takeover.retain(|decision| decision.profile.name != stay.profile.name);
                takeover.push(stay);
            }
        }
        takeover
    }

    /// By Hall's theorem, any k servers find spares if, for each n up to k, the server with the n-th fewest choices
    /// has at least n. The exact number is NP-hard to compute. Shared spares do not count, because the next loss may
    /// be one of them.
    fn losses_covered(&self, groups: &[Group<'a>]) -> usize {
        let spares = self.spares.clone().with(Leniency::Bandwidth).dedicated;
        let choices = |group: &Group<'a>| spares.iter().filter(|it| it.capacity_for(group) == group.len()).count();
        let mut choices: Vec<usize> = groups.iter().map(choices).collect();
        choices.sort_unstable();
        choices.into_iter().zip(1..).take_while(|(choices, n)| choices >= n).count()
    }
}
