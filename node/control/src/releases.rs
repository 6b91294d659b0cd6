//! Planned moves of profiles between servers.
//!
//! [`twinrail_failover::release`] decides when the old server has certainly released a profile. This module gives it
//! the state and the reports of agents and directors.

use std::collections::BTreeMap;

use twinrail_failover::Moment;
use twinrail_failover::lease::Grantor;
use twinrail_failover::release::{self, Complete, Graces, Releases, Releasing};
use twinrail_failover::spares::Report;
use twinrail_proto::domain::{Name, Profile, Revision};
use twinrail_raft_store::state::{Operation, State};

use crate::World;
use crate::agents::Agents;
use crate::grants::Grants;

/// The releases of one term.
#[derive(Debug, Default)]
pub struct ReleaseBook {
    term: u64,
    releases: Releases,
}

/// The reports that the leader has.
pub struct Heard<'a> {
    pub agents: &'a Agents,
    pub grants: &'a Grants,
    /// The stream of a lost server's agent may remain open, but no acknowledgement will come.
    pub lost: &'a Report,
    /// The leader's applied revision. An agent that reports a higher one got it from a former branch of the cluster.
    pub applied: Revision,
}

impl ReleaseBook {
    /// Whether this director must be refused a lease, because a release has waited too long for it.
    pub fn withholds_from(&self, director: &Name, now: Moment) -> bool {
        self.releases.withholds_from(director, now)
    }

    pub fn hear(&mut self, term: u64, state: &State, heard: &Heard<'_>, now: Moment) {
        if self.term != term {
            *self = Self { term, releases: Releases::default() };
        }
        let profiles = state.profiles().values();
        let releasing: Vec<_> =
            profiles.filter_map(|it| Some((Releasing::of_profile(&it.value, it.modified)?, &it.value))).collect();
        // All directors count: one that has just become a witness may serve adapters until its lease ends.
        let carriers = || state.directors().keys();
        self.releases.sync(releasing.iter().map(|(it, _)| it.clone()).collect(), carriers().cloned().collect(), now);
        for (it, profile) in releasing {
            self.releases.set_graces(&it.profile, graces(state, profile, &it.from), now);
            self.releases.on_agent(&it.from, heard.agents.is_attached(&it.from) && !heard.lost.contains_key(&it.from));
            let released = heard.agents.released(&it.from, profile.name_there());
            let is_same_machine = profile.binding.as_ref().is_some_and(|binding| binding.former_machine.is_none());
            if is_same_machine && released.is_some_and(|revision| (it.revision..=heard.applied).contains(&revision)) {
                self.releases.on_acknowledged(&it.profile, &it.from, it.revision);
            }
        }
        for director in carriers() {
            if let Some(revision) = heard.grants.enforced_by(term, director) {
                self.releases.on_applied(director, revision);
            }
        }
    }

    pub fn is_acknowledged(&self, release: &Complete) -> bool {
        self.releases.is_acknowledged(&release.profile)
    }

    /// See [`Releases::awaited_graces`].
    pub fn awaited_graces(&self, profile: &Name, leases: &Grantor) -> BTreeMap<Name, Moment> {
        self.releases.awaited_graces(profile, leases)
    }

    /// The releases that are complete, and when to check again.
    pub fn complete(&mut self, leases: &Grantor, now: Moment) -> (Vec<Complete>, Option<Moment>) {
        (self.releases.tick(leases, now), self.releases.next_deadline(leases))
    }
}

fn graces(state: &State, profile: &Profile, server: &Name) -> Graces {
    let mut directors = BTreeMap::new();
    for (name, director) in state.directors() {
        let possible = state.possible_grace_for(&director.value, profile);
        directors.extend((!possible.is_none()).then(|| (name.clone(), possible.duration())));
    }
    // While a replaced machine has profiles, a confirmation is about that machine and not about the new one.
    let is_on_new_machine =
        state.has_former_machine(server) && profile.binding.iter().any(|binding| binding.former_machine.is_none());
    Graces { directors, server_is_off: state.servers_off().contains_key(server) && !is_on_new_machine }
}

impl World {
    /// The operation that completes a release, with the homes that the adapters get on the target server.
    pub fn end_release(&self, state: &State, complete: Complete) -> Operation {
        let Complete { profile, from, revision } = complete;
        let target = state.profiles().get(&profile).and_then(|it| release::target(&it.value));
        let homes = target.map(|server| self.homes_on(state, &profile, server)).unwrap_or_default();
        Operation::CompleteRelease { profile, from, homes, revision }
    }
}
