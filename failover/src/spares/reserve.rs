//! The dedicated and the shared spares, and the order in which profiles fill them.
//!
//! Dedicated spares come first, one for each lost server. The remaining profiles go to shared spares one by one: by
//! priority, then the largest first, each to the server with the most free memory. If one fits nowhere, those before it
//! on one server choose again after it. The last resort is [preemption](super::preemption).

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use twinrail_proto::domain::{MoveProblem, Name, Priority, Profile};

use super::host::{Host, Leniency, Misfit, memory_of, priority_of, server_of};
use super::matching::{Group, assign};
use super::preemption::{Needs, harm};

/// The name of a `twinrail.v1.Reason`.
pub const NO_SPARE: &str = "REASON_NO_SPARE";
/// No spare fits, and one of them would but for a file.
pub const FILES_DIFFER: &str = "REASON_FILES_DIFFER";

/// The number of spares that a problem's text explains. The others are only counted.
const MAX_EXPLAINED: usize = 4;

#[derive(Debug, PartialEq)]
pub struct Decision<'a> {
    pub profile: &'a Profile,
    /// The profile's new server, or the reason why it stays.
    pub target: Result<&'a Name, MoveProblem>,
    /// The profiles that must leave the new server first.
    pub preempts: Vec<&'a Profile>,
}

impl<'a> Decision<'a> {
    pub fn new(profile: &'a Profile, target: Result<&'a Name, MoveProblem>) -> Self {
        Self { profile, target, preempts: Vec::new() }
    }
}

/// The spares, with the profiles that a plan has given them so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Reserve<'a> {
    pub dedicated: Vec<Host<'a>>,
    pub shared: Vec<Host<'a>>,
    /// Set if profiles may be preempted.
    pub needs: Option<Arc<Needs<'a>>>,
}

impl<'a> Reserve<'a> {
    pub fn with(mut self, leniency: Leniency) -> Self {
        self.dedicated.iter_mut().chain(&mut self.shared).for_each(|host| host.leniency = leniency);
        self
    }

    /// Decides for each of the `urgent` profiles. The `expected` ones may need a spare next.
    pub fn place(mut self, mut urgent: Vec<Group<'a>>, expected: &[Group<'a>]) -> Vec<Decision<'a>> {
        let mut decisions = self.fill_dedicated(&mut urgent, expected);
        decisions.extend(self.fill_shared(&mut urgent, expected));
        let stay = |profile| Decision::new(profile, Err(self.no_spare(profile)));
        decisions.extend(urgent.into_iter().flatten().map(stay));
        decisions
    }

    /// Assigns spares in rounds, at most one more per group and round, until no further profile fits. Profiles without
    /// a spare remain in `urgent`.
    pub fn fill_dedicated(&mut self, urgent: &mut [Group<'a>], expected: &[Group<'a>]) -> Vec<Decision<'a>> {
        urgent.iter_mut().for_each(|group| group.sort_by_key(|profile| turn_of(profile)));
        let mut decisions = Vec::new();
        while urgent.iter().any(|group| !group.is_empty()) {
            urgent.sort_by_key(|group| group.first().map_or(Priority::Normal, |profile| priority_of(profile)));
            let assigned = assign(&self.dedicated, urgent, expected);
            if assigned.is_empty() {
                break;
            }
            for (spare, group) in assigned {
                let server = &self.dedicated[spare].server.name;
                let taken = self.dedicated[spare].take(&urgent[group]);
                urgent[group].retain(|left| taken.iter().all(|profile| profile.name != left.name));
                decisions.extend(taken.into_iter().map(|profile| Decision::new(profile, Ok(server))));
            }
        }
        decisions
    }

    /// Profiles without room remain in `urgent`. Servers that fail together are not detected at the same moment, so
    /// room is kept for the `expected` profiles of a higher priority.
    pub fn fill_shared(&mut self, urgent: &mut [Group<'a>], expected: &[Group<'a>]) -> Vec<Decision<'a>> {
        if self.shared.is_empty() && self.needs.is_none() || urgent.iter().all(Vec::is_empty) {
            return Vec::new();
        }
        let mut expected = expected.to_vec();
        Self { dedicated: self.dedicated.clone(), ..Self::default() }.fill_dedicated(&mut expected, &[]);
        let mut queue: Vec<_> = urgent.iter().flatten().map(|profile| (*profile, false)).collect();
        queue.extend(expected.into_iter().flatten().map(|profile| (profile, true)));
        queue.sort_by_key(|&(profile, is_expected)| (priority_of(profile), is_expected, turn_of(profile)));
        let needed = queue.iter().rposition(|(_, is_expected)| !is_expected).map_or(0, |last| last + 1);
        for &(profile, is_expected) in &queue[..needed] {
            if !self.share(profile) && !self.rearrange(profile) && !is_expected {
                self.preempt(profile);
            }
        }
        let mut planned = BTreeMap::new();
        for host in self.shared.iter().chain(&self.dedicated) {
            for &(profile, waits) in &host.planned {
                let preempts = if waits { host.preempted.clone() } else { Vec::new() };
                planned.insert(&profile.name, Decision { profile, target: Ok(&host.server.name), preempts });
            }
        }
        urgent.iter_mut().for_each(|group| group.retain(|left| !planned.contains_key(&left.name)));
        let in_order = queue.into_iter().filter(|(_, is_expected)| !is_expected);
        in_order.filter_map(|(profile, _)| planned.remove(&profile.name)).collect()
    }

    /// Puts the profile on the best shared spare that fits, if there is one.
    fn share(&mut self, profile: &'a Profile) -> bool {
        let rank = |host: &Host<'a>| (host.leniency_for(profile), Reverse(host.free_memory()), host.occupants.len());
        let mut ranked: Vec<&mut Host<'a>> = self.shared.iter_mut().collect();
        ranked.sort_by_cached_key(|host| rank(host));
        let best = ranked.into_iter().find(|host| host.check_as_shared(profile).is_ok());
        best.map(|host| host.plan(profile)).is_some()
    }

    /// Gives the profile the room that the plan has given to others, if all of those fit afterwards too.
    fn rearrange(&mut self, profile: &'a Profile) -> bool {
        let attempt = |index: usize| {
            let mut host = self.shared[index].clone();
            let mut displaced = host.unplan();
            host.check_as_shared(profile).ok()?;
            host.plan(profile);
            let mut other = Self { shared: self.shared.clone(), ..Self::default() };
            other.shared[index] = host;
            displaced.sort_by_key(|profile| Reverse(memory_of(profile)));
            displaced.into_iter().all(|profile| other.share(profile)).then_some(other.shared)
        };
        let found = (0..self.shared.len()).filter(|index| !self.shared[*index].planned.is_empty()).find_map(attempt);
        found.map(|shared| self.shared = shared).is_some()
    }

    fn preempt(&mut self, profile: &'a Profile) {
        let Some(needs) = &self.needs else { return };
        let hosts = self.dedicated.iter_mut().chain(&mut self.shared);
        let choices = hosts.filter_map(|host| Some((needs.victims(host, profile)?, host)));
        if let Some((victims, host)) = choices.min_by_key(|(victims, _)| harm(victims)) {
            host.occupants.retain(|other| victims.iter().all(|victim| victim.name != other.name));
            host.preempted.extend(victims);
            host.plan(profile);
        }
    }

    fn no_spare(&self, profile: &'a Profile) -> MoveProblem {
        // List free spares first, because an operator can act on their reasons.
        let mut dedicated: Vec<&Host<'a>> = self.dedicated.iter().collect();
        dedicated.sort_by_key(|host| !host.occupants.is_empty());
        let shared = self.shared.iter().filter(|host| Some(&host.server.name) != server_of(profile));
        let spares: Vec<&Host<'a>> = dedicated.into_iter().chain(shared).collect();
        let misfit = |host: &&Host<'a>| host.check_by_role(profile).err();
        let explain = |host: &&Host<'a>| Some(format!("{} {}", host.server.name, misfit(host)?));
        let differs = spares.iter().take(MAX_EXPLAINED).any(|host| matches!(misfit(host), Some(Misfit::Differs(_))));
        let mut reasons: Vec<String> = spares.iter().take(MAX_EXPLAINED).filter_map(explain).collect();
        reasons.extend((spares.len() > MAX_EXPLAINED).then(|| format!("and {} more", spares.len() - MAX_EXPLAINED)));
        let text = match (spares.is_empty(), self.shared.is_empty()) {
            (true, true) => "the cluster has no spare server".to_owned(),
            (true, false) => "its own server is the only spare".to_owned(),
            (false, _) => format!("no spare server fits: {}", reasons.join("; ")),
        };
        MoveProblem { reason: if differs { FILES_DIFFER } else { NO_SPARE }.to_owned(), text }
    }
}

/// The profile with the lowest value chooses first.
fn turn_of(profile: &Profile) -> (Priority, Reverse<u64>) {
    (priority_of(profile), Reverse(memory_of(profile)))
}
