//! How well the spares protect the deployed profiles.

use twinrail_proto::domain::{MoveProblem, Profile};

use super::fleet::{place, unlimited};
use super::host::server_of;
use super::matching::Group;
use super::{Fleet, is_protected};

#[derive(Debug)]
pub struct Coverage<'a> {
    /// Spares that are running and empty.
    pub available_spares: usize,
    pub protected_profiles: usize,
    /// A lower bound for the number of server losses that the spares cover, whichever servers are lost.
    pub losses_covered: usize,
    /// The profiles that would get no spare even if only their own server were lost.
    pub uncovered: Vec<(&'a Profile, MoveProblem)>,
}

impl<'a> Fleet<'a> {
    /// `None` if no server is a spare and no profile asks for one.
    pub fn coverage(&self) -> Option<Coverage<'a>> {
        let bound =
            self.hosts.iter().flat_map(|(name, it)| it.occupants.iter().filter(|it| server_of(it) == Some(name)));
        let protected_profiles = bound.filter(|it| is_protected(it)).count();
        if protected_profiles == 0 && self.spares.is_empty() {
            return None;
        }
        let groups: Vec<Group<'a>> =
            self.hosts.keys().map(|it| self.protected_on(it)).filter(|it| !it.is_empty()).collect();
        let decisions = groups.iter().flat_map(|it| place(unlimited(&self.spares), vec![it.clone()], &[]));
        let uncovered: Vec<_> = decisions.filter_map(|it| Some((it.profile, it.target.err()?))).collect();
        // A single loss is also covered if the server's profiles need several spares.
        let losses_covered = self.losses_covered(&groups).max(usize::from(!groups.is_empty() && uncovered.is_empty()));
        let available = self.spares.iter().filter(|it| it.applications.is_some() && it.occupants.is_empty());
        Some(Coverage { available_spares: available.count(), protected_profiles, losses_covered, uncovered })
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
