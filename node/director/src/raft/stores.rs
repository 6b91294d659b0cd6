//! The request for another director's report, and what follows from it for that director's vote.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tonic::Code;
use twinrail_common::clock::{self, unix_millis};
use twinrail_common::link::{LinkError, STORE_KEY, TARGET_KEY};
use twinrail_proto::domain::{Name, UnixMillis};
use twinrail_proto::grpc::internal::v1::raft_service_client::RaftServiceClient;
use twinrail_proto::grpc::internal::v1::{DescribeStoreRequest, DescribeStoreResponse};
use twinrail_raft_store::state::{Branch, Vocabulary};

use super::branch::{read_branches, write_branches};
use super::consensus::Consensus;
use super::high_water::Position;
use super::peers::{Answer, Elsewhere, Told, has_lost_its_store};
use super::service::{position, read_position};
use super::{foreign_store, has_parted, newest_change};
use crate::reports::directors::DirectorReport;

const ANSWER_WITHIN: Duration = Duration::from_millis(500);

pub async fn find_held(consensus: &Consensus) {
    let own = consensus.state.applied().borrow().0;
    let ahead: Vec<Position> =
        consensus.peers.told.lock().values().map(|it| it.applied).filter(|it| it.2 > own).collect();
    if !ahead.is_empty() {
        let high_water = consensus.peers.high_water.clone();
        let found = consensus
            .raft
            .with_raft_state(move |raft| high_water.find_held(&ahead, |it| position(raft.log_ids.get(it))));
        // The next round looks again.
        let _ = tokio::time::timeout(ANSWER_WITHIN, found).await;
    }
}

pub(crate) async fn ask_for_store(consensus: &Consensus, director: &Name, id: u64) {
    let (seen, asked_at, branch) = (seen_of(consensus, id), unix_millis(), consensus.state.read().branch());
    let lacks = consensus.peers.told.lock().get(&id).and_then(Told::lacked);
    let answer = consensus.links.call(director, ANSWER_WITHIN, |channel| {
        let newest = newest_change(&consensus.state);
        let branches = write_branches(consensus.state.read().branches());
        let mut request = consensus.identity.request(DescribeStoreRequest { seen, branch, lacks, newest, branches });
        request.metadata_mut().insert(TARGET_KEY, id.into());
        async move { RaftServiceClient::new(channel).describe_store(request).await }
    });
    match answer.await {
        Ok(response) => note_description(consensus, (director, id), &response, seen, asked_at),
        Err(LinkError::Refused { status, .. }) if status.code() == Code::PermissionDenied => {
            note_refusal(consensus, id, seen, format!("it refuses this director: {}", status.message()));
        }
        Err(_) => {}
    }
}

fn note_description(
    consensus: &Consensus,
    (director, id): (&Name, u64),
    response: &tonic::Response<DescribeStoreResponse>,
    seen: u64,
    asked_at: UnixMillis,
) {
    let store = response.get_ref();
    let halfway = asked_at.midpoint(unix_millis());
    if is_left_behind_by(consensus, store) {
        consensus.peers.other_branch.notify_one();
    }
    let answer = read_answer(consensus, director, response);
    let is_member = matches!(answer, Answer::At { .. });
    if is_member && consensus.voter_ids().contains(&id) {
        // A sole voter may be an old copy, which yields.
        let reaches = if store.voters > 1 { certain_in(consensus, store) } else { Position::default() };
        consensus.peers.high_water.hear(reaches, clock::now());
    }
    let report = DirectorReport {
        version: store.version.clone(),
        disk_used: store.disk_used,
        security: store.security(),
        datapath: store.carrier.clone(),
        network: Arc::new(store.network.clone().unwrap_or_default()),
        received_at: Some(clock::now()),
        is_member,
    };
    consensus.directors.record(id, report);

    // These read the state, whose lock must be taken before that of the peers.
    let elsewhere = other_cluster(consensus, store);
    let staying = branches_in(consensus, store).filter(|_| store.stays);
    let mut all = consensus.peers.told.lock();
    let told = all.entry(id).or_default();
    told.seen = told.seen.max(seen);
    if is_member {
        told.applied = told.applied.max(read_position(store.applied_in, store.applied));
    }
    if store.clock > 0 {
        told.ahead = Some(store.clock.cast_signed() - halfway.cast_signed());
    }
    told.vocabulary = Some(Vocabulary(store.vocabulary));
    told.elsewhere = elsewhere;
    told.stays = staying.map(|branches| Elsewhere { branches, voters: store.voters, heard: store.hears });
    told.hears = (store.hears, store.voters);
    told.follows = store.follows;
    told.hear(answer, clock::now());
}

/// Keeps only what stays true of a director that refuses to answer.
fn note_refusal(consensus: &Consensus, id: u64, seen: u64, problem: String) {
    let security = consensus.directors.of(id).security;
    consensus.directors.record(id, DirectorReport { security, received_at: Some(clock::now()), ..Default::default() });
    let mut all = consensus.peers.told.lock();
    let told = all.entry(id).or_default();
    *told = Told { seen: told.seen.max(seen), applied: told.applied, ahead: told.ahead, ..Told::default() };
    told.hear(Answer::Refused(problem), clock::now());
}

fn other_cluster(consensus: &Consensus, answer: &DescribeStoreResponse) -> Option<Elsewhere> {
    let other = branches_in(consensus, answer).or_else(|| {
        // This store may date from when it was the only voter, while the others now follow another leader.
        let alone = consensus.founded() && consensus.votes_alone();
        let gone_on = alone && answer.voters > 1 && answer.leader != consensus.own_id;
        gone_on.then(|| consensus.state.read().branches().to_vec())
    });
    let branches = other.filter(|_| answer.leader != 0)?;
    Some(Elsewhere { branches, voters: answer.voters, heard: answer.hears })
}

/// Whether this director leads alone from an old copy of its store, while the others have moved on. The sooner it
/// stops, the fewer changes it acknowledges that they lack.
fn is_left_behind_by(consensus: &Consensus, answer: &DescribeStoreResponse) -> bool {
    consensus.leads()
        && consensus.votes_alone()
        && branches_in(consensus, answer).is_none()
        && answer.voters > 1
        && answer.leader != consensus.own_id
        && answer.applied > consensus.state.applied().borrow().0
}

/// The peer's newest entry that may have been acknowledged. A leader's latest entries are still in flight; without
/// a leader, the whole log counts.
pub(crate) fn certain_in(consensus: &Consensus, answer: &DescribeStoreResponse) -> Position {
    let led = answer.leader != 0 || consensus.peers.settled.is_led(clock::now());
    match led {
        true => read_position(answer.applied_in, answer.applied),
        false => read_position(answer.last_in, answer.last),
    }
}

/// Of another cluster than this one.
fn branches_in(consensus: &Consensus, answer: &DescribeStoreResponse) -> Option<Vec<Branch>> {
    let theirs = read_branches(&answer.branches);
    (consensus.founded() && consensus.state.read().branches() != theirs).then_some(theirs)
}

fn read_answer(consensus: &Consensus, director: &Name, answer: &tonic::Response<DescribeStoreResponse>) -> Answer {
    let store = answer.metadata().get(STORE_KEY).and_then(|value| value.to_str().ok());
    let &DescribeStoreResponse { applied, last, .. } = answer.get_ref();
    match store {
        None => Answer::Silent,
        Some(_) if applied > 0 && branches_in(consensus, answer.get_ref()).is_some() => Answer::Elsewhere,
        Some(store) if foreign_store(&consensus.state, director, store).is_some() => {
            Answer::Refused(has_lost_its_store(director))
        }
        Some(_) if has_parted(&consensus.state, answer.get_ref()) == Some(true) => {
            Answer::Parted(answer.get_ref().newest.unwrap_or_default())
        }
        Some(_) => Answer::At { applied, last: last.max(applied) },
    }
}

/// How far the log of that director was when this one last saw it. A leader sees it with each entry.
fn seen_of(consensus: &Consensus, id: u64) -> u64 {
    let told = consensus.peers.told.lock().get(&id).map_or(0, |it| it.seen);
    let metrics = consensus.raft.metrics();
    let matched = metrics.borrow_watched().replication.as_ref().and_then(|it| it.get(&id)?.map(|log| log.index));
    // An entry that no director has applied may still be truncated.
    told.max(matched.unwrap_or(0).min(consensus.state.applied().borrow().0))
}
