//! How well the spares protect the deployed profiles.

use std::collections::BTreeMap;

use twinrail_proto::domain::{MoveProblem, Name, Profile};

use super::fleet::{place, unlimited};
use super::host::server_of;
use super::matching::Group;
use super::{Decision, Fleet, Wait, is_protected};

#[derive(Debug)]
pub struct Coverage<'a> {
    /// Spares that are running and empty.
    pub available_spares: usize,
    pub protected_profiles: usize,
    /// A lower bound for the number of server losses that the spares cover, whichever servers are lost.
    pub losses_covered: usize,
    /// The profiles that would get no spare even if only their own server were lost, or whose takeover is withheld.
    pub uncovered: Vec<(&'a Profile, MoveProblem)>,
}

impl<'a> Fleet<'a> {
    /// `None` if no server is a spare and no profile asks for one. `withheld`: the servers that would have been
    /// replaced by now after a power cut.
    pub fn coverage(&self, withheld: &BTreeMap<Name, Wait>) -> Option<Coverage<'a>> {
        let bound =
            self.hosts.iter().flat_map(|(name, it)| it.occupants.iter().filter(|it| server_of(it) == Some(name)));
        let protected_profiles = bound.filter(|it| is_protected(it)).count();
        if protected_profiles == 0 && self.spares.is_empty() {
            return None;
        }
        let groups: Vec<Group<'a>> =
            self.hosts.keys().map(|it| self.movable_on(it)).filter(|it| !it.is_empty()).collect();
        let uncovered: Vec<_> =
            self.hosts.keys().flat_map(|server| self.uncovered_on(server, withheld.get(*server).copied())).collect();
        // A single loss is also covered if the server's profiles need several spares.
        let is_covered = !groups.is_empty() && uncovered.is_empty();
        let losses_covered = if is_covered { self.losses_covered(&groups).max(1) } else { 0 };
        let available = self.spares.iter().filter(|it| it.offer.is_some() && it.occupants.is_empty());
        Some(Coverage { available_spares: available.count(), protected_profiles, losses_covered, uncovered })
    }

    /// Why a profile is still on a server whose replacement is withheld. `None`: it is leaving.
    pub fn obstacle(&self, profile: &Profile, wait: Wait) -> Option<MoveProblem> {
        let uncovered = self.uncovered_on(server_of(profile)?, Some(wait));
        uncovered.into_iter().find(|(other, _)| other.name == profile.name).map(|(_, problem)| problem)
    }

    fn uncovered_on(&self, server: &Name, wait: Option<Wait>) -> Vec<(&'a Profile, MoveProblem)> {
        let decisions = place(unlimited(&self.spares), vec![self.movable_on(server)], &[]);
        let obstacle = |Decision { profile, target }| Some((profile, target.err().or(wait.map(Wait::problem))?));
        decisions.into_iter().filter_map(obstacle).chain(self.in_maintenance_on(server)).collect()
    }

    /// By Hall's theorem, any k servers find spares if, for each n up to k, the server with the n-th fewest choices
    /// has at least n. The exact number is NP-hard to compute.
    fn losses_covered(&self, groups: &[Group<'a>]) -> usize {
        let spares = unlimited(&self.spares);
        let choices = |group: &Group<'a>| spares.iter().filter(|it| it.capacity_for(group) == group.len()).count();
        let mut choices: Vec<usize> = groups.iter().map(choices).collect();
        choices.sort_unstable();
        choices.into_iter().zip(1..).take_while(|(choices, n)| choices >= n).count()
    }
}
