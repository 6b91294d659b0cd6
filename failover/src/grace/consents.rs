use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_proto::domain::{AdapterId, Grade, Name, Revision};

use super::{Consent, Request};
use crate::Moment;
use crate::agent::{Assignment, Phase, Route};
use crate::quality::CONFIRM_AFTER;

/// How long a vHBA's director must have been unable to serve before the server leaves it. Each move costs a LUN reset.
pub const LEAVE_AFTER: Duration = Duration::from_millis(300);

/// How long the home must have been able to serve before a vHBA returns to it from a stand-in.
pub const RETURN_AFTER: Duration = Duration::from_millis(500);

/// How long a server waits for the kernel of an unreachable director to answer, before it accepts an offer to stand in.
const PROBE_WITHIN: Duration = Duration::from_millis(5);

/// A server's side of the grace: it answers requests for server leases, and chooses the director of each vHBA.
///
/// ```text
///             the home cannot serve, and a successor requests a server lease
///   at home ────────────────────────────────────────────────────────────────▶ at a stand-in ──┐ it cannot serve,
///      ▲                                                                         │      ▲     │ and another
///      └──────── the home can serve again, or a commit has made a new epoch ─────┘      └─────┘ candidate asks
/// ```
///
/// A director *can serve* while it is reachable, and either has a quorum lease or requests server leases. A director
/// that was restarted without a quorum does neither.
///
/// A server leaves a director without waiting for [`LEAVE_AFTER`] if that director's machine is *off* by three signs: the
/// server has no path to it, its kernel accepts no connection, and a successor has not heard it either and
/// [offers](Request::offers) to stand in. A stalled process or one broken path therefore resets no LUN.
///
/// No commit can replace a director whose uplink fails, so each request also has the director's [grades](Request::grades).
/// A vHBA leaves for a director whose grade has been better for [`CONFIRM_AFTER`].
#[derive(Clone, Debug, Default, Hash)]
pub struct Consents {
    /// The active profiles of the last accepted assignment.
    profiles: BTreeMap<Name, Revision>,
    vhbas: BTreeMap<AdapterId, Vhba>,
    directors: BTreeMap<Name, Director>,
}

#[derive(Clone, Debug, Hash)]
struct Vhba {
    profile: Name,
    route: Route,
    successors: Vec<Name>,
    stand_in: Option<Name>,
    /// Since when another candidate has had a better grade than the vHBA's director.
    worse_since: Option<Moment>,
}

#[derive(Clone, Debug, Default, Hash)]
struct Director {
    is_unreachable: bool,
    /// The state of the probe since the director last became unreachable.
    probe: Probe,
    /// Its last report.
    has_quorum_lease: Option<bool>,
    /// The profiles of the last consent that it got.
    profiles: BTreeSet<Name>,
    /// From its last request.
    grades: BTreeMap<AdapterId, Grade>,
    /// Until this time, its last request shows that it can serve.
    asks_until: Moment,
    /// Since when it can serve without a break.
    serves_since: Moment,
    /// When it last lost its quorum lease or its paths.
    failed_at: Moment,
}

/// A TCP connection that tests whether a director's machine is on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Probe {
    #[default]
    Unsent,
    SentAt(Moment),
    Answered,
}

impl Director {
    fn can_serve(&self, now: Moment) -> bool {
        !self.is_unreachable && (self.has_quorum_lease == Some(true) || now < self.asks_until)
    }

    /// `None` unless it is requesting server leases.
    fn grade(&self, adapter: AdapterId, now: Moment) -> Option<Grade> {
        (now < self.asks_until).then(|| self.grades.get(&adapter).copied().unwrap_or_default())
    }

    fn has_served_for(&self, time: Duration, now: Moment) -> bool {
        self.can_serve(now) && now >= self.serves_since + time
    }

    fn has_failed_for(&self, time: Duration, now: Moment) -> bool {
        !self.can_serve(now) && now >= self.failed_at.max(self.asks_until) + time
    }

    fn seems_off(&self, now: Moment) -> bool {
        self.is_unreachable && matches!(self.probe, Probe::SentAt(sent_at) if now >= sent_at + PROBE_WITHIN)
    }

    /// Call this before a change that lets it serve.
    fn resume(&mut self, now: Moment) {
        if !self.can_serve(now) {
            self.serves_since = now;
        }
    }
}

impl Consents {
    /// Follows an assignment that the agent has accepted. A choice lasts as long as its epoch.
    pub fn on_assignment(&mut self, assignment: &Assignment, is_vhba: impl Fn(AdapterId) -> bool) {
        let active = assignment.profiles.iter().filter(|profile| profile.phase == Phase::Active);
        self.profiles = active.clone().map(|profile| (profile.profile.clone(), profile.revision)).collect();
        let mut before = std::mem::take(&mut self.vhbas);
        for profile in active {
            for adapter in profile.adapters.iter().filter(|adapter| is_vhba(adapter.adapter)) {
                let stand_in = before.remove(&adapter.adapter).filter(|known| known.route == adapter.route);
                let vhba = Vhba {
                    profile: profile.profile.clone(),
                    route: adapter.route.clone(),
                    successors: adapter.successors.clone(),
                    worse_since: stand_in.as_ref().and_then(|known| known.worse_since),
                    stand_in: stand_in.and_then(|known| known.stand_in),
                };
                self.vhbas.insert(adapter.adapter, vhba);
            }
        }
    }

    /// Records what a director reports about its quorum lease.
    pub fn on_quorum_lease(&mut self, director: &Name, has_lease: bool, now: Moment) {
        let director = self.directors.entry(director.clone()).or_default();
        director.resume(now);
        if director.has_quorum_lease.replace(has_lease) == Some(true) && !has_lease {
            director.failed_at = now;
        }
    }

    /// Records whether the server has a path to a director, and is attached to it.
    pub fn set_reachable(&mut self, director: &Name, is_reachable: bool, now: Moment) {
        let director = self.directors.entry(director.clone()).or_default();
        director.resume(now);
        if !std::mem::replace(&mut director.is_unreachable, !is_reachable) && !is_reachable {
            (director.failed_at, director.asks_until, director.probe) = (now, now, Probe::Unsent);
        }
    }

    /// Whether vHBAs use this director, which is unreachable and has not been probed yet.
    pub fn needs_probe(&self, name: &Name) -> bool {
        self.directors.get(name).is_some_and(|director| director.is_unreachable && director.probe == Probe::Unsent)
            && self.vhbas.values().any(|vhba| vhba.director() == Some(name))
    }

    pub fn on_probe_sent(&mut self, director: &Name, now: Moment) {
        self.directors.entry(director.clone()).or_default().probe = Probe::SentAt(now);
    }

    /// The director's kernel has accepted the connection, so its process may only be stalled.
    pub fn on_probe_answered(&mut self, director: &Name) {
        self.directors.entry(director.clone()).or_default().probe = Probe::Answered;
    }

    /// Whether the director has reported the loss of its quorum lease, and has no server lease for the profile either.
    pub fn lacks_lease(&self, director: &Name, profile: &Name, now: Moment) -> bool {
        self.directors.get(director).is_some_and(|director| {
            let has_server_lease = now < director.asks_until && director.profiles.contains(profile);
            director.has_quorum_lease == Some(false) && !has_server_lease
        })
    }

    /// Answers a request. It may move vHBAs to the requesting director: see [`Self::stand_in`].
    pub fn on_request(&mut self, from: &Name, request: &Request, lease: Duration, now: Moment) -> Consent {
        let mut profiles = request.profiles.clone();
        profiles.retain(|name, revision| self.profiles.get(name) == Some(revision));
        let director = self.directors.entry(from.clone()).or_default();
        director.resume(now);
        (director.is_unreachable, director.asks_until) = (false, now + lease);
        director.profiles = profiles.keys().cloned().collect();
        director.grades.clone_from(&request.grades);
        self.tick(now);
        let mut consent = Consent { asked_at: request.asked_at, profiles, vhbas: Default::default() };
        for (adapter, vhba) in self.vhbas.iter_mut().filter(|(_, vhba)| consent.profiles.contains_key(&vhba.profile)) {
            // An offer is evidence only about the home. With long timeouts, it comes later than LEAVE_AFTER.
            let is_offered = request.offers.contains(adapter) && vhba.stand_in.is_none();
            let has_failed = |name: &Name| {
                let director = self.directors.get(name);
                director
                    .is_none_or(|it| if is_offered { it.seems_off(now) } else { it.has_failed_for(LEAVE_AFTER, now) })
            };
            let is_home = vhba.route.home.as_ref() == Some(from);
            let is_better = vhba.worse_since.is_some_and(|since| now >= since + CONFIRM_AFTER);
            if (is_better || vhba.director().is_some_and(has_failed))
                && vhba.candidates().any(|candidate| candidate == from)
                && !is_outranked(&self.directors, from, *adapter, vhba.candidates(), now)
            {
                vhba.worse_since = None;
                vhba.stand_in = (!is_home).then(|| from.clone());
            }
            if vhba.director() == Some(from) {
                consent.vhbas.insert(*adapter);
            }
        }
        consent
    }

    /// Returns vHBAs to the homes that can serve again. Call it regularly, because a stand-in may stop asking.
    pub fn tick(&mut self, now: Moment) {
        for (adapter, vhba) in &mut self.vhbas {
            let home = vhba.route.home.as_ref().and_then(|home| self.directors.get(home));
            let is_good = |home: &Director| home.grade(*adapter, now).unwrap_or_default() == Grade::Good;
            if home.is_some_and(|home| home.has_served_for(RETURN_AFTER, now) && is_good(home)) {
                vhba.stand_in = None;
            }
            let is_worse = |director| is_outranked(&self.directors, director, *adapter, vhba.candidates(), now);
            vhba.worse_since = vhba.director().is_some_and(is_worse).then(|| vhba.worse_since.unwrap_or(now));
        }
    }

    /// Those of a vNIC's candidates that have a fault, and a worse grade than another.
    pub fn avoided(&self, adapter: AdapterId, candidates: &[&Name], now: Moment) -> Vec<Name> {
        let is_worse =
            |director: &&Name| is_outranked(&self.directors, director, adapter, candidates.iter().copied(), now);
        candidates.iter().copied().filter(is_worse).cloned().collect()
    }

    /// The successor that gets the vHBA's commands instead of the home of this route.
    pub fn stand_in(&self, adapter: AdapterId, route: &Route) -> Option<&Name> {
        self.vhbas.get(&adapter).filter(|vhba| vhba.route == *route)?.stand_in.as_ref()
    }

    pub fn stand_ins(&self) -> impl Iterator<Item = (AdapterId, &Name)> {
        self.vhbas.iter().filter_map(|(adapter, vhba)| Some((*adapter, vhba.stand_in.as_ref()?)))
    }
}

fn is_outranked<'a>(
    directors: &BTreeMap<Name, Director>,
    director: &Name,
    adapter: AdapterId,
    candidates: impl Iterator<Item = &'a Name>,
    now: Moment,
) -> bool {
    let grade = |name: &Name| directors.get(name)?.grade(adapter, now);
    grade(director).is_some_and(|own| own.is_fault() && candidates.filter_map(grade).any(|other| other < own))
}

impl Vhba {
    fn candidates(&self) -> impl Iterator<Item = &Name> {
        self.route.home.iter().chain(&self.successors)
    }

    fn director(&self) -> Option<&Name> {
        self.stand_in.as_ref().or(self.route.home.as_ref())
    }
}
