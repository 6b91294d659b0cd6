//! The [server leases](twinrail_failover::grace) under which this director serves without a quorum.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_failover::detector::Detector;
use twinrail_failover::grace::{self, Boot, Consent, GraceHolder, Request};
use twinrail_failover::lease::renew_every;
use twinrail_failover::{Health, Moment};
use twinrail_proto::domain::{AdapterId, Epoch, Name, Profile, Revision, SanKind, TrafficState, Vhba};
use twinrail_raft_store::state::{Shared, State, Versioned};

use crate::Lease;
use crate::uplinks::Uplinks;

/// A lease for some adapters of one server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerLease {
    pub lease: Lease,
    pub vnics: Vec<AdapterId>,
    pub vhbas: Vec<(AdapterId, Epoch)>,
}

/// The vHBAs that this director serves in place of their committed homes, each in one epoch.
pub type StandIns = BTreeMap<AdapterId, Epoch>;

/// What the rest of the control core knows.
pub struct Context<'a> {
    pub state: &'a State,
    /// A lease covers what the tables say, so it needs tables that show the same revision of its profile.
    pub enforced: Revision,
    pub lease: Duration,
    pub detector: &'a Detector,
    pub uplinks: &'a Uplinks,
    pub now: Moment,
}

#[derive(Debug)]
pub struct Grace {
    own: Name,
    holder: GraceHolder,
    asked_at: Option<Moment>,
    /// The end of the server lease of each profile, and of each of their adapters that it covers.
    profiles: BTreeMap<Name, Moment>,
    adapters: BTreeMap<AdapterId, Moment>,
    stand_ins: StandIns,
    /// The directors that were silent at the last look, and when the next one will be.
    silent: BTreeSet<Name>,
    next_silent_at: Option<Moment>,
}

impl Grace {
    pub fn new(own: Name) -> Self {
        Self {
            own,
            holder: GraceHolder::default(),
            asked_at: None,
            profiles: BTreeMap::new(),
            adapters: BTreeMap::new(),
            stand_ins: StandIns::new(),
            silent: BTreeSet::new(),
            next_silent_at: None,
        }
    }

    pub fn on_quorum_lease(&mut self, lease: Lease) {
        self.holder.on_quorum_lease(lease.asked_at, lease.until);
    }

    pub fn on_boot(&mut self, server: &Name, boot: Option<Boot>, state: &State, now: Moment) {
        self.holder.retain_servers(|server| state.servers().contains_key(server));
        self.holder.on_boot(server, boot, now);
    }

    /// Forgets the leases that have ended. Returns whether that has changed the stand-ins.
    pub fn expire(&mut self, now: Moment) -> bool {
        self.profiles.retain(|_, until| now < *until);
        self.adapters.retain(|_, until| now < *until);
        let before = self.stand_ins.len();
        self.stand_ins.retain(|adapter, _| self.adapters.contains_key(adapter));
        self.stand_ins.len() < before
    }

    /// Returns whether a director has just become silent, and this one can offer to stand in for it.
    pub fn watch_homes(&mut self, context: &Context<'_>) -> bool {
        let silent = context.detector.silent().filter(|(_, from)| *from <= context.now);
        let before = std::mem::replace(&mut self.silent, silent.map(|(director, _)| director.clone()).collect());
        self.next_silent_at = context.detector.silent().map(|(_, from)| from).filter(|from| context.now < *from).min();
        let has_offers = |found: &Shared<Versioned<Profile>>| {
            !self.offers(&found.value, context).is_empty() && self.grace_for(found, context).is_some()
        };
        !self.silent.is_subset(&before) && context.state.profiles().values().any(has_offers)
    }

    pub fn next_deadline(&self) -> Option<Moment> {
        self.next_silent_at
    }

    /// The request for each server. While the quorum lease lasts, only a stand-in needs server leases. `Err`: the last
    /// requests were sent too recently, and these must wait until that time.
    pub fn ask(
        &mut self,
        quorum_lease_left: Option<Duration>,
        context: &Context<'_>,
    ) -> Result<BTreeMap<Name, Request>, Moment> {
        let &Context { state, lease, now, .. } = context;
        let is_needed = grace::is_needed(quorum_lease_left, lease);
        let mut requests = BTreeMap::new();
        if !is_needed && self.stand_ins.is_empty() && self.silent.is_empty() {
            return Ok(requests);
        }
        // Each step of a fence asks for a lease at once, and each request goes to all servers.
        let allowed_at = self.asked_at.map(|asked_at| asked_at + renew_every(lease) / 10);
        if let Some(allowed_at) = allowed_at.filter(|allowed_at| now < *allowed_at) {
            return Err(allowed_at);
        }
        for found in state.profiles().values() {
            let (profile, offers) = (&found.value, self.offers(&found.value, context));
            let stands_in = profile.vhbas.values().any(|vhba| self.stand_ins.contains_key(&vhba.id));
            let is_wanted = is_needed || stands_in || !offers.is_empty();
            if let Some((server, _)) = self.grace_for(found, context).filter(|_| is_wanted) {
                let empty = Request { asked_at: now, ..Request::default() };
                let request = requests.entry(server.clone()).or_insert(empty);
                request.profiles.insert(profile.name_there().clone(), found.modified);
                request.offers.extend(offers);
                request.grades.extend(context.uplinks.own_grades(profile, state));
                self.asked_at = Some(now);
            }
        }
        Ok(requests)
    }

    /// The vHBAs with a silent home, of which this director is the first alive successor. On Fibre Channel, a stand-in
    /// waits for longer than the commit takes.
    fn offers(&self, profile: &Profile, context: &Context<'_>) -> Vec<AdapterId> {
        let is_alive = |director: &&Name| context.detector.health(director) == Health::Alive;
        let is_offered = |vhba: &&Vhba| {
            vhba.home.director.as_ref().is_some_and(|home| self.silent.contains(home))
                && vhba.home.successors.iter().find(is_alive) == Some(&self.own)
                && context.state.sans().get(&vhba.san).is_some_and(|san| !matches!(san.value.kind, SanKind::Fc { .. }))
        };
        profile.vhbas.values().filter(is_offered).map(|vhba| vhba.id).collect()
    }

    /// Turns a server's consent into a lease for each profile.
    pub fn on_consent(&mut self, server: &Name, consent: &Consent, context: &Context<'_>) -> Vec<ServerLease> {
        let &Context { state, lease, now, .. } = context;
        let mut leases = Vec::new();
        for profile in state.profiles_on(server) {
            let found = &state.profiles()[&profile.name];
            let is_confirmed = consent.profiles.get(profile.name_there()) == Some(&found.modified);
            let Some((_, grace)) = self.grace_for(found, context).filter(|_| is_confirmed) else { continue };
            if let Some(until) = self.holder.server_lease(server, grace, consent.asked_at, lease, now) {
                leases.push(self.extend(profile, consent, Lease { asked_at: consent.asked_at, until }));
            }
        }
        leases
    }

    fn extend(&mut self, profile: &Profile, consent: &Consent, lease: Lease) -> ServerLease {
        let vnics = profile.vnics.values().filter(|vnic| vnic.home.has_candidate(&self.own));
        let mut granted = ServerLease { lease, vnics: vnics.map(|vnic| vnic.id).collect(), vhbas: Vec::new() };
        for vhba in profile.vhbas.values() {
            self.stand_ins.remove(&vhba.id);
            if consent.vhbas.contains(&vhba.id) && vhba.home.has_candidate(&self.own) {
                granted.vhbas.push((vhba.id, vhba.home.epoch));
                if vhba.home.director.as_ref() != Some(&self.own) {
                    self.stand_ins.insert(vhba.id, vhba.home.epoch);
                }
            }
        }
        let adapters = granted.vnics.iter().chain(granted.vhbas.iter().map(|(adapter, _)| adapter));
        self.adapters.extend(adapters.map(|adapter| (*adapter, lease.until)));
        self.profiles.insert(profile.name.clone(), lease.until);
        granted
    }

    /// The server and the grace of a profile that this director may serve under a server lease now.
    fn grace_for<'p>(&self, found: &'p Versioned<Profile>, context: &Context<'_>) -> Option<(&'p Name, Duration)> {
        let (server, grace) = self.setting(&found.value, context.state)?;
        let is_running = context.now < self.holder.ends_at(server, grace)?;
        (is_running && found.modified <= context.enforced).then_some((server, grace))
    }

    fn setting<'p>(&self, profile: &'p Profile, state: &State) -> Option<(&'p Name, Duration)> {
        let TrafficState::Carry(server) = profile.traffic_state() else { return None };
        let grace = state.grace_at(&state.directors().get(&self.own)?.value, state.grace_of(profile));
        (!state.servers_off().contains_key(server)).then_some((server, grace.duration()))
    }

    /// Whether the profile's server would give this director leases.
    pub fn knows_server_of(&self, profile: &Profile, state: &State) -> bool {
        let grace = state.grace_of(profile).duration();
        self.setting(profile, state).is_some_and(|(server, _)| self.holder.ends_at(server, grace).is_some())
    }

    /// The remaining grace of each profile that has a server lease.
    pub fn left(&self, state: &State, now: Moment) -> BTreeMap<Name, Duration> {
        let left = |name: &Name| {
            let (server, grace) = self.setting(&state.profiles().get(name)?.value, state)?;
            Some((name.clone(), self.holder.ends_at(server, grace)?.since(now)))
        };
        self.profiles.keys().filter(|name| self.covers_profile(name, now)).filter_map(left).collect()
    }

    /// As of the last [`Self::expire`].
    pub fn has_leases(&self) -> bool {
        !self.profiles.is_empty()
    }

    pub fn covers_profile(&self, profile: &Name, now: Moment) -> bool {
        self.profiles.get(profile).is_some_and(|until| now < *until)
    }

    pub fn covers_adapter(&self, adapter: AdapterId, now: Moment) -> bool {
        self.adapters.get(&adapter).is_some_and(|until| now < *until)
    }

    pub fn stand_ins(&self) -> &StandIns {
        &self.stand_ins
    }
}
