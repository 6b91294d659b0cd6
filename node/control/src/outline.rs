//! The resources on which the cover by spares depends, as they are or as a change would leave them.

use std::borrow::Cow;
use std::collections::BTreeMap;

use twinrail_failover::spares::{Agents, Coverage, Fleet, Policies, Wait};
use twinrail_proto::domain::{
    Binding, CopiedAddresses, Director, Lan, MoveProblem, Name, Profile, Resource, ResourceKind, Server,
};
use twinrail_raft_store::state::{Event, Link, State, Table, Vocabulary, reservable};

use crate::Quorum;

pub struct Outline<'a> {
    state: &'a State,
    directors: BTreeMap<&'a Name, &'a Director>,
    servers: BTreeMap<&'a Name, &'a Server>,
    lans: BTreeMap<&'a Name, &'a Lan>,
    profiles: BTreeMap<&'a Name, &'a Profile>,
}

impl<'a> Outline<'a> {
    pub fn of(state: &'a State) -> Self {
        fn values<T>(table: &Table<T>) -> BTreeMap<&Name, &T> {
            table.iter().map(|(name, stored)| (name, &stored.value)).collect()
        }
        Self {
            state,
            directors: values(state.directors()),
            servers: values(state.servers()),
            lans: values(state.lans()),
            profiles: values(state.profiles()),
        }
    }

    /// The events of a change, as they would be if the moves that it begins had ended.
    pub fn settled(events: &[Event]) -> Vec<Cow<'_, Event>> {
        let settle = |event: &Event| {
            let Some(Resource::Profile(profile)) = &event.resource else { return None };
            let binding = profile.binding.as_ref().filter(|binding| binding.is_leaving())?;
            let arrive =
                |server: &Name| Binding { claims: binding.claims.clone(), ..Binding::active(server.clone(), None) };
            let profile = Profile { binding: binding.target().map(arrive), ..Profile::clone(profile) };
            Some(Event { resource: Some(Resource::Profile(Box::new(profile))), ..event.clone() })
        };
        events.iter().map(|event| settle(event).map_or(Cow::Borrowed(event), Cow::Owned)).collect()
    }

    /// Applies a change. The state may already include it.
    pub fn after(mut self, events: &'a [Cow<'_, Event>]) -> Self {
        for event in events {
            let name = &event.key.name;
            match (&event.resource, event.key.kind) {
                (Some(Resource::Director(director)), _) => _ = self.directors.insert(name, director),
                (Some(Resource::Server(server)), _) => _ = self.servers.insert(name, server),
                (Some(Resource::Lan(lan)), _) => _ = self.lans.insert(name, lan),
                (Some(Resource::Profile(profile)), _) => _ = self.profiles.insert(name, profile),
                (None, ResourceKind::Server) => _ = self.servers.remove(name),
                _ => {}
            }
        }
        self
    }

    /// Replaces these profiles.
    pub(crate) fn with_profiles(mut self, profiles: impl Iterator<Item = &'a Profile>) -> Self {
        self.profiles.extend(profiles.map(|profile| (&profile.name, profile)));
        self
    }

    pub(crate) fn profiles_on(&self, server: &Name) -> impl Iterator<Item = &'a Profile> {
        let is_there =
            move |profile: &&Profile| profile.binding.as_ref().is_some_and(|binding| binding.server == *server);
        self.profiles.values().copied().filter(is_there)
    }

    pub fn fleet(&self, agents: &'a Agents) -> Fleet<'a> {
        let guarantees = self.state.qos_policies().iter().map(|(name, stored)| (name, stored.value.guarantee().into()));
        let restricted = self.lans.iter().filter(|(_, lan)| !lan.limits.restrictions().is_empty());
        let policies = Policies {
            guarantees: guarantees.collect(),
            restricted_lans: restricted.map(|(name, _)| *name).collect(),
            allows_preemption: self.state.level() >= Vocabulary::RELEASE_0_6,
            copies: CopiedAddresses::among(self.profiles.values().copied()),
        };
        let reservable = |server: &Name| self.state.link_speed(&Link::ServerRail(server.clone())).map(reservable);
        Fleet::new(self.servers.values().copied(), self.profiles.values().copied(), agents, policies, reservable)
    }

    /// See [`Fleet::coverage`]. A server takes the director on its machine with it.
    pub fn coverage(&self, agents: &'a Agents, withheld: &BTreeMap<Name, Wait>, quorum: &Quorum) -> Option<Coverage> {
        let beside: BTreeMap<&Name, &Director> =
            self.directors.values().filter_map(|director| Some((director.server.as_ref()?, *director))).collect();
        let obstacle =
            |profile: &Profile| self.obstacle(profile, beside.get(&profile.binding.as_ref()?.server)?, quorum);
        let mut coverage = self.fleet(agents).coverage(withheld, obstacle)?;
        let sharing_voters = beside.values().filter(|director| quorum.running.contains(&director.name)).count();
        if sharing_voters > quorum.losses_tolerated() {
            coverage.losses_covered = coverage.losses_covered.min(quorum.losses_tolerated().max(1));
        }
        Some(coverage)
    }

    fn obstacle(&self, profile: &Profile, director: &Director, quorum: &Quorum) -> Option<MoveProblem> {
        let name = &director.name;
        let (reason, text) = if !quorum.without([name]).exists() {
            ("REASON_QUORUM_AT_RISK", format!("the quorum would be lost with director {name}, on the same machine"))
        } else if !self.state.possible_grace_for(director, profile).is_none() {
            let text = format!(
                "director {name} is on the same machine, so a takeover would wait for the profile's quorum grace, or for \
                 `twinrail server confirm-off`"
            );
            ("REASON_REPLACEMENT_WITHHELD", text)
        } else {
            return None;
        };
        Some(MoveProblem { reason: reason.to_owned(), text })
    }
}
