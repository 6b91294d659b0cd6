//! The task that requests the other directors' reports and acts on them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use openraft::async_runtime::WatchReceiver;
use tonic::Code;
use twinrail_common::clock;
use twinrail_common::link::{LinkError, STORE_KEY, TARGET_KEY};
use twinrail_common::process::version;
use twinrail_failover::Health;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::raft_service_client::RaftServiceClient;
use twinrail_proto::grpc::internal::v1::{DescribeStoreRequest, DescribeStoreResponse, NetworkReport};
use twinrail_proto::grpc::v1::{Carrier, Security};
use twinrail_raft_store::state::{Branch, Operation, Vocabulary};
use twinrail_raft_store::store::disk_used;

use super::core::{Core, SharedCore, unix_millis};
use super::recovery::look_around::{is_left_alone, was_removed};
use super::upgrade::raise_old_level;
use crate::machine::restart;
use crate::raft::branch::{read_branches, write_branches};
use crate::raft::calls::Intent;
use crate::raft::high_water::Position;
use crate::raft::peers::{Answer, Elsewhere, LEFT_BEHIND, Told, Vote, has_lost_its_store};
use crate::raft::service::{position, read_position};
use crate::raft::{foreign_store, has_parted, newest_change};

const ASK_EVERY: Duration = Duration::from_secs(1);
const ANSWER_WITHIN: Duration = Duration::from_millis(500);
/// A disk that is fuller, in per cent, is told.
const NEARLY_FULL: u32 = 90;
/// The base-2 logarithm of the most rounds that a director in another cluster waits before restarting.
const MOST_PATIENCE: u32 = 9;

/// Rounds without a leader before one is looked for at the others' addresses: they say no hello to a director that was removed.
const LOOKED_FOR_EVERY: u32 = 5;

/// Also queries at once when a director's health changes, so that a rolled-back store finds out before it votes.
pub(crate) async fn ask_for_stores(core: SharedCore) {
    let mut every = clock::every(ASK_EVERY);
    let (mut healths, mut correction, mut ahead_since, mut full) = (Vec::new(), 0, None, false);
    let (mut elsewhere_for, mut unled_for, mut looked_at) = (0, 0, 0);
    let mut verdicts = core.control.verdicts();
    loop {
        tokio::select! {
            _ = every.tick() => {}
            _ = verdicts.changed() => {
                let now = core.healths();
                if std::mem::replace(&mut healths, now.clone()) == now {
                    continue;
                }
            }
        }
        let members = core.members.all();
        core.peers.told.lock().retain(|id, _| members.values().any(|it| it.id == *id));
        let others =
            members.iter().filter(|(name, _)| **name != core.own && core.control.health(name) != Health::Failed);
        join_all(others.map(|(name, member)| core.ask_for_store(name, member.id))).await;
        core.find_held().await;
        let heard = 1 + core.peers.heard(&core.voter_ids(), clock::now());
        core.peers.history.hears.store(heard as u32, Ordering::Relaxed);
        if core.leads() && core.read_index().await.is_ok() {
            core.peers.settled.note(clock::now());
            // A failure is reported to the next client that asks for a change.
            _ = raise_old_level(&core).await;
        }
        elsewhere_for = if core.belongs_elsewhere() { elsewhere_for + 1 } else { 0 };
        if core.gives_way() || elsewhere_for > 1 << restart::times().min(MOST_PATIENCE) {
            core.peers.other_branch.notify_one();
        }
        unled_for = if core.peers.settled.is_led(clock::now()) { 0 } else { unled_for + 1 };
        let alone = members.keys().all(|name| *name == core.own || core.control.health(name) == Health::Failed);
        let due = unled_for % LOOKED_FOR_EVERY == LOOKED_FOR_EVERY - 1;
        looked_at = (looked_at + 1) % LOOKED_FOR_EVERY;
        if looked_at == 0 && is_left_alone(&core).await {
            core.peers.other_branch.notify_one();
        }
        if (due || alone && members.len() > 1) && was_removed(&core).await {
            core.peers.other_branch.notify_one();
        }
        core.outrun_other_branch().await;
        core.step_aside_if_nobody_calls().await;
        core.look_at_clocks(&mut correction, &mut ahead_since).await;
        if std::mem::replace(&mut full, core.own_disk() >= NEARLY_FULL) != full {
            let what = if full { "is nearly full" } else { "has free space again" };
            tracing::warn!(used_percent = core.own_disk(), "the store's disk {what}");
        }
    }
}

impl Core {
    fn healths(&self) -> Vec<Health> {
        self.members.all().keys().map(|name| self.control.health(name)).collect()
    }

    async fn find_held(&self) {
        let own = self.state.applied().borrow().0;
        let ahead: Vec<Position> =
            self.peers.told.lock().values().map(|it| it.applied).filter(|it| it.2 > own).collect();
        if !ahead.is_empty() {
            let high_water = self.peers.high_water.clone();
            let found = self
                .raft
                .with_raft_state(move |raft| high_water.find_held(&ahead, |it| position(raft.log_ids.get(it))));
            // The next round looks again.
            let _ = tokio::time::timeout(ANSWER_WITHIN, found).await;
        }
    }

    pub(crate) async fn ask_for_store(&self, director: &Name, id: u64) {
        let (seen, asked_at, branch) = (self.seen_of(id), unix_millis(), self.state.read().branch());
        let lacks = self.peers.told.lock().get(&id).and_then(Told::lacked);
        let answer = self.links.call(director, ANSWER_WITHIN, |channel| {
            let newest = newest_change(&self.state);
            let branches = write_branches(self.state.read().branches());
            let mut request = self.identity.request(DescribeStoreRequest { seen, branch, lacks, newest, branches });
            request.metadata_mut().insert(TARGET_KEY, id.into());
            async move { RaftServiceClient::new(channel).describe_store(request).await }
        });
        let (mut ahead, mut disk_used, mut vocabulary) = (None, 0, None);
        let (mut elsewhere, mut stays, mut reaches, mut hears) = (None, None, (0, 0, 0), (0, 0));
        let (mut follows, mut applied, mut carrier) = (None, Position::default(), None);
        let (mut security, mut network, mut version) = (None, None, String::new());
        let answer = match answer.await {
            Ok(answer) => {
                let (clock, here) = (answer.get_ref().clock, asked_at.midpoint(unix_millis()));
                ahead = (clock > 0).then(|| clock.cast_signed() - here.cast_signed());
                (disk_used, carrier) = (answer.get_ref().disk_used, answer.get_ref().carrier.clone());
                (network, version) = (answer.get_ref().network.clone(), answer.get_ref().version.clone());
                security = Some(answer.get_ref().security());
                applied = read_position(answer.get_ref().applied_in, answer.get_ref().applied);
                // One that votes alone may be an old copy, which gives way.
                if answer.get_ref().voters > 1 {
                    reaches = self.certain_in(answer.get_ref());
                }
                vocabulary = Some(Vocabulary(answer.get_ref().vocabulary));
                elsewhere = self.elsewhere(answer.get_ref());
                let other = self.branches_in(answer.get_ref()).filter(|_| answer.get_ref().stays);
                let &DescribeStoreResponse { voters, hears: heard, .. } = answer.get_ref();
                (hears, follows) = ((heard, voters), answer.get_ref().follows);
                stays = other.map(|branches| Elsewhere { branches, voters, heard });
                if self.is_left_behind_by(answer.get_ref()) {
                    self.peers.other_branch.notify_one();
                }
                self.read_answer(director, &answer)
            }
            Err(LinkError::Refused { status, .. }) if status.code() == Code::PermissionDenied => {
                Answer::Refused(format!("it refuses this director: {}", status.message()))
            }
            Err(_) => return,
        };
        if let Answer::At { .. } = answer
            && self.voter_ids().contains(&id)
        {
            self.peers.high_water.hear(reaches, clock::now());
        }
        let mut told = self.peers.told.lock();
        let told = told.entry(id).or_default();
        told.seen = told.seen.max(seen);
        if let Answer::At { .. } = answer {
            told.applied = told.applied.max(applied);
        }
        told.ahead = ahead.or(told.ahead);
        (told.disk_used, told.carrier, told.version) = (disk_used, carrier, version);
        told.network = Arc::new(network.unwrap_or_default());
        told.security = security.unwrap_or(told.security);
        told.vocabulary = vocabulary;
        told.elsewhere = elsewhere;
        (told.hears, told.follows) = (hears, follows);
        told.stays = stays;
        told.hear(answer, clock::now());
    }

    fn elsewhere(&self, answer: &DescribeStoreResponse) -> Option<Elsewhere> {
        let other = self.branches_in(answer).or_else(|| {
            // This store may date from when it was the only voter, while the others now follow another leader.
            let alone = self.founded() && self.votes_alone();
            let gone_on = alone && answer.voters > 1 && answer.leader != self.own_id;
            gone_on.then(|| self.state.read().branches().to_vec())
        });
        let branches = other.filter(|_| answer.leader != 0)?;
        Some(Elsewhere { branches, voters: answer.voters, heard: answer.hears })
    }

    /// Whether this director leads alone from an old copy of its store, while the others have moved on. The sooner it
    /// stops, the fewer changes it acknowledges that they lack.
    fn is_left_behind_by(&self, answer: &DescribeStoreResponse) -> bool {
        self.leads()
            && self.votes_alone()
            && self.branches_in(answer).is_none()
            && answer.voters > 1
            && answer.leader != self.own_id
            && answer.applied > self.state.applied().borrow().0
    }

    /// The peer's newest entry that may have been acknowledged. A leader's latest entries are still in flight; without
    /// a leader, the whole log counts.
    pub(crate) fn certain_in(&self, answer: &DescribeStoreResponse) -> Position {
        let led = answer.leader != 0 || self.peers.settled.is_led(clock::now());
        match led {
            true => read_position(answer.applied_in, answer.applied),
            false => read_position(answer.last_in, answer.last),
        }
    }

    /// Of another cluster than this one.
    fn branches_in(&self, answer: &DescribeStoreResponse) -> Option<Vec<Branch>> {
        let theirs = read_branches(&answer.branches);
        (self.founded() && self.state.read().branches() != theirs).then_some(theirs)
    }

    fn read_answer(&self, director: &Name, answer: &tonic::Response<DescribeStoreResponse>) -> Answer {
        let store = answer.metadata().get(STORE_KEY).and_then(|value| value.to_str().ok());
        let &DescribeStoreResponse { applied, last, .. } = answer.get_ref();
        match store {
            None => Answer::Silent,
            Some(_) if applied > 0 && self.branches_in(answer.get_ref()).is_some() => Answer::Elsewhere,
            Some(store) if foreign_store(&self.state, director, store).is_some() => {
                Answer::Refused(has_lost_its_store(director))
            }
            Some(_) if has_parted(&self.state, answer.get_ref()) == Some(true) => {
                Answer::Parted(answer.get_ref().newest.unwrap_or_default())
            }
            Some(_) => Answer::At { applied, last: last.max(applied) },
        }
    }

    /// A director that may not understand this vocabulary: its version is too old, or it has not reported since this
    /// director started. A director that was added but never ran has yet to show that it can read the log.
    pub fn director_without(&self, needed: Vocabulary) -> Option<Name> {
        let fresh: BTreeSet<Name> = {
            let state = self.state.read();
            if state.level() >= needed {
                return None;
            }
            state
                .directors()
                .values()
                .map(|it| &it.value)
                .filter(|it| it.store_id.is_none())
                .map(|it| it.name.clone())
                .collect()
        };
        let told = self.peers.told.lock();
        let knows = |name: &Name, id: u64| match told.get(&id).and_then(|it| it.vocabulary) {
            Some(known) => known >= needed,
            None => fresh.contains(name) && !self.control.is_alive(name),
        };
        let members = self.members.all();
        members.iter().find(|(name, it)| it.id != self.own_id && !knows(name, it.id)).map(|(name, _)| name.clone())
    }

    /// The rules level of new commands. A level is finalised only when all directors have it, and none can be rolled
    /// back afterwards, so it does not matter which of them are running.
    pub fn rules(&self) -> u8 {
        self.state.read().level().rules()
    }

    /// Whether this leader has said that it cannot read what a client wants.
    pub fn cannot_read(&self, leader: &Name, intent: &Intent) -> bool {
        let Intent::Apply(operation) = intent else { return false };
        let id = self.members.all().get(leader).map(|it| it.id);
        let known = id.and_then(|id| self.peers.vocabulary_of(id));
        known.is_some_and(|known| known < operation.vocabulary())
    }

    /// Makes a change that this director wants by itself, as soon as all can read it.
    pub async fn propose_when_all_can_read(&self, operation: Operation) {
        if self.check_level(&operation).is_ok() {
            let _ = self.propose(self.own_command(operation)).await;
        }
    }

    fn own_disk(&self) -> u32 {
        disk_used(&self.config.data_dir).unwrap_or(0)
    }

    /// How full the disk with a director's store is, in per cent; 0: not known.
    pub fn disk_of(&self, id: u64) -> u32 {
        if id == self.own_id { self.own_disk() } else { self.peers.told.lock().get(&id).map_or(0, |it| it.disk_used) }
    }

    /// The version that a director last reported. Empty if unknown.
    pub fn version_of(&self, id: u64) -> String {
        if id == self.own_id {
            version().to_owned()
        } else {
            self.peers.told.lock().get(&id).map(|it| it.version.clone()).unwrap_or_default()
        }
    }

    pub fn security_of(&self, id: u64) -> Security {
        if id == self.own_id {
            self.security.shown()
        } else {
            self.peers.told.lock().get(&id).map(|it| it.security).unwrap_or_default()
        }
    }

    /// What carries a director's frames; None: it has not said it.
    pub fn datapath_of(&self, id: u64) -> Option<Carrier> {
        if id == self.own_id {
            self.peers.own_datapath.lock().clone()
        } else {
            self.peers.told.lock().get(&id)?.carrier.clone()
        }
    }

    /// Empty for a director that does not answer.
    pub fn network_of(&self, director: &Name) -> Arc<NetworkReport> {
        if *director == self.own {
            return self.peers.own_network.lock().clone();
        }
        self.members
            .id_of(director)
            .and_then(|id| Some(self.peers.told.lock().get(&id)?.network.clone()))
            .unwrap_or_default()
    }

    /// How far the log of that director was when this one last saw it. A leader sees it with each entry.
    fn seen_of(&self, id: u64) -> u64 {
        let told = self.peers.told.lock().get(&id).map_or(0, |it| it.seen);
        let metrics = self.raft.metrics();
        let matched = metrics.borrow_watched().replication.as_ref().and_then(|it| it.get(&id)?.map(|log| log.index));
        // An entry that no director has applied may still be truncated.
        told.max(matched.unwrap_or(0).min(self.state.applied().borrow().0))
    }

    /// The status of a director's vote. Does not lock the state, so the caller may hold that lock.
    pub fn vote_of(&self, director: &Name, id: u64) -> Vote {
        if id == self.own_id {
            if self.peers.have_left(&self.voter_ids(), clock::now()) {
                return Vote::Refused(LEFT_BEHIND.to_owned());
            }
            let held = self.peers.high_water.check(self.newest_entry(), 0);
            return if held.is_ok() { Vote::Counts } else { Vote::CatchingUp };
        }
        if self.control.health(director) == Health::Failed {
            return Vote::Unreached;
        }
        let own = self.state.applied().borrow().0;
        self.peers.told.lock().get(&id).map_or(Vote::Unreached, |told| told.vote(own, clock::now()))
    }
}
