//! Enforcement: makes the datapath's tables follow each applied revision.
//!
//! ```text
//!            a change concerns the tables                     Published
//!   Idle ─┬────────────────────────────────────▶ Publishing ─────────────▶ Idle
//!         └─▶ HandingOver ── HAND_OVER later ──────▲
//!             (a vNIC goes to another home)
//! ```
//!
//! A revision is enforced once no vNIC or vHBA that it removes is still served. The vHBAs adopt their table later, on
//! their own thread; nothing else waits for that.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_failover::Moment;
use twinrail_proto::domain::{AdapterId, AdminState, Epoch, Name, Resource, ResourceKind, Revision, UnixMillis, Vnic};
use twinrail_raft_store::state::{Change, Event, State};

use crate::reports::Reports;
use crate::served::Served;
use crate::{Admitted, Effect};

/// The time between notifying a server that its vNIC has another home, and removing the vNIC here. By then the server
/// queues its frames, instead of sending them here to be refused. Until then this director forwards frames from the
/// LAN, which learns of the new home only when that home is ready. A server waits longer than this before it refuses
/// the old epoch.
const HAND_OVER: Duration = Duration::from_millis(30);

/// Whether a director that is not a vNIC's home forwards its frames if the server chooses that director. A drained
/// director is never a successor, but it forwards departing vNICs until their servers have switched.
pub fn stands_by(state: &State, director: &Name, vnic: &Vnic) -> bool {
    let is_drained = || state.directors().get(director).is_some_and(|it| it.value.admin_state == AdminState::Drained);
    let is_on_lan = || state.lans().get(&vnic.settings.lan).is_some_and(|lan| lan.value.uplinks.contains_key(director));
    vnic.home.successors.contains(director) || is_drained() && is_on_lan()
}

#[derive(Debug)]
pub struct Enforcement {
    own: Name,
    pub reports: Reports,
    applied: Revision,
    enforced: Revision,
    touched: Touched,
    /// The last value of [`State::qos_revision`].
    qos_revision: Revision,
    /// The last value of [`State::grace_revision`].
    grace_revision: Revision,
    /// The last value of [`State::open_luns_revision`].
    open_luns_revision: Revision,
    /// By bound profile, as of its last event. The state may be newer, and a table may have been built from any version in
    /// between.
    bound: BTreeMap<Name, Served>,
    /// The servers whose assignments have changed although no table has.
    to_notify: BTreeSet<Name>,
    under_way: Option<UnderWay>,
    /// Table numbers: the newest published, the one that the vHBAs use, and the one at the last [`Effect::Settled`].
    published: u64,
    adopted: u64,
    settled: u64,
    /// For each table, the revision that is enforced once the vHBAs adopt it.
    waiting: BTreeMap<u64, Revision>,
    vnics: BTreeMap<AdapterId, Epoch>,
    vhbas: BTreeMap<AdapterId, Epoch>,
}

/// What has changed since the publication of the last table began.
#[derive(Debug)]
enum Touched {
    /// No table is needed.
    Nothing,
    /// A table is needed. It changes the assignments of these servers; the set may be empty.
    Servers(BTreeSet<Name>),
    AllServers,
}

#[derive(Debug)]
struct UnderWay {
    revision: Revision,
    /// For [`Effect::NotifyAgents`].
    servers: Option<BTreeSet<Name>>,
    /// The end of the hand-over. `None` while the driver is publishing.
    publish_at: Option<Moment>,
}

impl Enforcement {
    pub fn new(own: Name) -> Self {
        Self {
            own,
            reports: Reports::default(),
            applied: Revision(0),
            enforced: Revision(0),
            touched: Touched::Nothing,
            qos_revision: Revision(0),
            grace_revision: Revision(0),
            open_luns_revision: Revision(0),
            bound: BTreeMap::new(),
            to_notify: BTreeSet::new(),
            under_way: None,
            published: 0,
            adopted: 0,
            settled: 0,
            waiting: BTreeMap::new(),
            vnics: BTreeMap::new(),
            vhbas: BTreeMap::new(),
        }
    }

    pub fn applied(&self) -> Revision {
        self.applied
    }

    pub fn enforced(&self) -> Revision {
        self.enforced
    }

    pub fn carries(&self, adapter: AdapterId, epoch: Epoch) -> bool {
        self.vnics.get(&adapter).or(self.vhbas.get(&adapter)) == Some(&epoch)
    }

    pub fn carried(&self) -> usize {
        self.vnics.len() + self.vhbas.len()
    }

    pub fn next_deadline(&self) -> Option<Moment> {
        self.under_way.as_ref()?.publish_at
    }

    pub fn republish(&mut self) {
        self.touched = Touched::AllServers;
    }

    pub fn on_applied(&mut self, revision: Revision, changes: Option<Vec<&Event>>, state: &State) {
        self.applied = revision;
        if std::mem::replace(&mut self.qos_revision, state.qos_revision()) != state.qos_revision() {
            self.republish();
        }
        if std::mem::replace(&mut self.grace_revision, state.grace_revision()) != state.grace_revision() {
            self.republish();
        }
        if std::mem::replace(&mut self.open_luns_revision, state.open_luns_revision()) != state.open_luns_revision() {
            self.republish();
        }
        let Some(changes) = changes else {
            let profiles = state.profiles().values().map(|it| &it.value);
            self.bound = profiles.filter_map(|it| Some((it.name.clone(), Served::of(it)?))).collect();
            return self.republish();
        };
        changes.into_iter().for_each(|it| self.on_change(it, state));
    }

    fn on_change(&mut self, Event { key, change, resource, .. }: &Event, state: &State) {
        match (key.kind, resource) {
            (ResourceKind::Director, _) => self.republish(),
            (ResourceKind::QosPolicy, _) if state.is_qos_active() => self.republish(),
            // Another machine may have claimed the server, so its agent's session must be checked.
            (ResourceKind::Server, _) => self.touch([key.name.clone()]),
            (ResourceKind::Lan | ResourceKind::San | ResourceKind::AccessList, _) => self.touch([]),
            (ResourceKind::Profile, Some(Resource::Profile(profile))) => {
                self.rebind(&key.name, Served::of(profile));
            }
            (ResourceKind::Profile, _) => self.rebind(&key.name, None),
            (ResourceKind::Failover, Some(Resource::Failover(receipt))) if *change == Change::Created => {
                self.reports.expect(receipt, &self.own);
                self.touch([]);
            }
            (
                ResourceKind::Failover
                | ResourceKind::Pool
                | ResourceKind::QosPolicy
                | ResourceKind::Template
                | ResourceKind::User,
                _,
            ) => {}
        }
    }

    fn rebind(&mut self, profile: &Name, after: Option<Served>) {
        let before = self.bound.remove(profile);
        let servers = before.iter().chain(&after).flat_map(Served::servers).cloned();
        if before == after {
            self.to_notify.extend(servers);
        } else {
            self.touch(servers);
        }
        self.bound.extend(after.map(|served| (profile.clone(), served)));
    }

    fn touch(&mut self, servers: impl IntoIterator<Item = Name>) {
        match &mut self.touched {
            Touched::Nothing => self.touched = Touched::Servers(servers.into_iter().collect()),
            Touched::Servers(touched) => touched.extend(servers),
            Touched::AllServers => {}
        }
    }

    /// Takes the next step that is due. Returns whether a newer revision is enforced.
    pub fn advance(&mut self, state: &State, now: Moment, effects: &mut Vec<Effect>) -> bool {
        if self.under_way.is_none() {
            self.begin(state, now, effects);
        }
        if self.under_way.as_mut().is_some_and(|it| it.publish_at.take_if(|at| *at <= now).is_some()) {
            effects.push(Effect::Publish(self.published + 1));
        }
        if self.under_way.is_none() && self.adopted == self.published && self.settled < self.published {
            self.settled = self.published;
            effects.push(Effect::Settled);
        }
        let before = self.enforced;
        while let Some(first) = self.waiting.first_entry().filter(|it| *it.key() <= self.adopted) {
            self.enforced = self.enforced.max(first.remove());
        }
        self.enforced > before
    }

    fn begin(&mut self, state: &State, now: Moment, effects: &mut Vec<Effect>) {
        let servers = match std::mem::replace(&mut self.touched, Touched::Nothing) {
            Touched::Servers(servers) => Some(servers),
            Touched::AllServers => None,
            Touched::Nothing => {
                if self.applied > self.enforced {
                    self.waiting.insert(self.published, self.applied);
                }
                if !self.to_notify.is_empty() {
                    effects.push(Effect::NotifyAgents(Some(std::mem::take(&mut self.to_notify))));
                }
                return;
            }
        };
        let mut publish_at = now;
        if self.loses_a_vnic(state) {
            effects.push(Effect::NotifyAgents(servers.clone()));
            publish_at = now + HAND_OVER;
        }
        self.under_way = Some(UnderWay { revision: self.applied, servers, publish_at: Some(publish_at) });
    }

    fn loses_a_vnic(&self, state: &State) -> bool {
        let home = |id: &AdapterId| state.adapter(*id)?.1.home.director.as_ref();
        self.vnics.keys().filter_map(home).any(|it| *it != self.own)
    }

    pub fn on_published(&mut self, vnics: BTreeMap<AdapterId, Epoch>, now: UnixMillis, effects: &mut Vec<Effect>) {
        let UnderWay { revision, servers, .. } = self.under_way.take().expect("only `Effect::Publish` is answered");
        self.published += 1;
        self.waiting.insert(self.published, revision);
        effects.push(Effect::NotifyAgents(servers));
        effects.extend(self.reports.serving(&vnics, now).into_iter().map(Effect::Serving));
        self.vnics = vnics;
    }

    pub fn on_adopted(&mut self, table: u64) {
        self.adopted = self.adopted.max(table);
    }

    pub fn on_admitted(&mut self, vhbas: &BTreeMap<AdapterId, Admitted>, state: &State, effects: &mut Vec<Effect>) {
        let former = std::mem::replace(&mut self.vhbas, vhbas.iter().map(|(&id, it)| (id, it.epoch)).collect());
        let gone = former.keys().filter(|it| !vhbas.contains_key(it));
        let new = vhbas.iter().filter(|(id, it)| former.get(id) != Some(&it.epoch));
        let server = |it: &AdapterId| Some(state.adapter(*it)?.0.binding.as_ref()?.server.clone());
        let servers = gone.chain(new.clone().map(|(id, _)| id)).filter_map(server);
        effects.push(Effect::NotifyAgents(Some(servers.collect())));
        effects.extend(new.flat_map(|(&id, it)| self.reports.admitted(id, it)).map(Effect::Serving));
    }
}
