//! Probes of the other directors from outside their cluster. Before a store becomes a cluster of its own, they show
//! whether a cluster is alive; before a director starts, which one.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use tonic::transport::Endpoint;
use twinrail_common::config::INTERNAL_PORT;
use twinrail_common::link::{Dial, Identity, STORE_KEY, broken_connection};
use twinrail_proto::domain::{Director, Name, Rail, Revision, UnixMillis};
use twinrail_proto::grpc::internal::v1::leader_service_client::LeaderServiceClient;
use twinrail_proto::grpc::internal::v1::raft_service_client::RaftServiceClient;
use twinrail_proto::grpc::internal::v1::{DescribeStoreRequest, DescribeStoreResponse, ReadIndexRequest};
use twinrail_raft_store::state::Branch;

use crate::raft::branch::read_branches;
use crate::raft::high_water::Position;
use crate::raft::service::read_position;

const ANSWERS_WITHIN: Duration = Duration::from_secs(1);
/// Short, because it delays every start while another director is down.
const ANSWERS_AT_ONCE: Duration = Duration::from_millis(400);
/// Probe rounds while directors answer but have no leader: an election may be in progress.
const TRIES: u32 = 3;
const REST: Duration = Duration::from_millis(700);

/// A summary of the other directors' answers.
#[derive(Debug, Default)]
pub struct ProbeSummary {
    /// A leader confirmed by a quorum.
    pub leads: Option<Name>,
    /// A director whose cluster has had a leader for several seconds.
    pub settled: Option<Name>,
    /// Directors whose stores are not empty.
    pub with_state: BTreeSet<Name>,
    /// Directors whose store is not the one that claimed their id. Their votes do not count.
    pub with_another_store: BTreeSet<Name>,
}

/// One director's answer to a probe. The default stands for no answer.
#[derive(Clone, Debug)]
pub struct Answer {
    /// The address at which the director answered.
    pub address: IpAddr,
    /// The director is the leader, confirmed by a quorum.
    pub leads: bool,
    /// The leader's id once the cluster has been stable for several seconds, otherwise 0.
    pub leader: u64,
    pub applied: u64,
    pub branches: Vec<Branch>,
    pub voters: u32,
    /// The ids of the directors removed from its cluster.
    pub removed: Vec<u64>,
    pub last: Position,
    /// The director has finished its startup probes and takes part in elections.
    pub votes: bool,
    /// The number of voters that it can reach, including itself.
    pub hears: u32,
    /// The id of its store.
    pub store: String,
    /// The newest change that it has applied, and when it was made.
    pub newest: Option<(Revision, UnixMillis)>,
}

impl Default for Answer {
    fn default() -> Self {
        let address = IpAddr::V4(Ipv4Addr::UNSPECIFIED);
        Self {
            address,
            leads: false,
            leader: 0,
            applied: 0,
            branches: Vec::new(),
            voters: 0,
            removed: Vec::new(),
            last: (0, 0, 0),
            votes: false,
            hears: 0,
            store: String::new(),
            newest: None,
        }
    }
}

impl Answer {
    /// Whether the director answered.
    pub fn came(&self) -> bool {
        !self.address.is_unspecified()
    }
}

/// Probes for a running cluster. `own` is the local director's id: its followers are no evidence of one.
pub async fn ask(cluster: &str, own: u64, directors: &[Director], dial: &Dial) -> ProbeSummary {
    let mut summary = ProbeSummary::default();
    for turn in 0..TRIES {
        let answers = ask_all(cluster, directors, ANSWERS_WITHIN, dial).await;
        for (director, answer) in directors.iter().zip(&answers) {
            let name = || Some(director.name.clone());
            summary.leads = summary.leads.or_else(|| name().filter(|_| answer.leads));
            summary.settled = summary.settled.or_else(|| name().filter(|_| answer.leader != 0 && answer.leader != own));
            let claimed = answer.store.is_empty() || director.store_id.as_ref().is_none_or(|it| *it == answer.store);
            summary.with_another_store.extend(name().filter(|_| answer.applied > 0 && !claimed));
            summary.with_state.extend(name().filter(|_| answer.applied > 0));
        }
        if summary.leads.is_some() || summary.settled.is_some() || summary.with_state.is_empty() {
            break;
        }
        if turn + 1 < TRIES {
            tokio::time::sleep(REST).await;
        }
    }
    summary
}

/// Probes each director once, with a short timeout. The answers are in the order of `directors`.
pub async fn ask_once(cluster: &str, directors: &[Director], dial: &Dial) -> Vec<Answer> {
    ask_all(cluster, directors, ANSWERS_AT_ONCE, dial).await
}

/// The same as [`ask_once`], with a timeout of the caller's choice.
pub async fn ask_all(cluster: &str, directors: &[Director], within: Duration, dial: &Dial) -> Vec<Answer> {
    join_all(directors.iter().map(|it| ask_one(cluster, it, within, dial))).await
}

/// Probes on both rails and returns the first answer.
async fn ask_one(cluster: &str, director: &Director, within: Duration, dial: &Dial) -> Answer {
    let addresses = Rail::ALL.map(|rail| SocketAddr::new(director.rails.on(rail), INTERNAL_PORT));
    let answers: FuturesUnordered<_> = addresses.into_iter().map(|it| ask_at(cluster, it, within, dial)).collect();
    let mut answers = answers.filter_map(std::future::ready);
    answers.next().await.unwrap_or_default()
}

async fn ask_at(cluster: &str, address: SocketAddr, within: Duration, dial: &Dial) -> Option<Answer> {
    let endpoint = Endpoint::from_shared(format!("http://{address}")).expect("a socket address makes a URI");
    let (identity, channel) = (Identity::agent(cluster)?, dial.channel(endpoint));
    let (mut store, mut leader) = (RaftServiceClient::new(channel.clone()), LeaderServiceClient::new(channel));
    let described = store.describe_store(identity.request(DescribeStoreRequest::default()));
    // A newly elected leader may be slow to confirm its leadership.
    let read = leader.read_index(identity.request(ReadIndexRequest::default()));
    let (described, read) = tokio::join!(tokio::time::timeout(within, described), tokio::time::timeout(within, read));
    let described = described.ok()?;
    if described.as_ref().is_err_and(broken_connection) {
        return None;
    }
    let store_id =
        |it: &tonic::Response<DescribeStoreResponse>| Some(it.metadata().get(STORE_KEY)?.to_str().ok()?.to_owned());
    let store = described.as_ref().ok().and_then(store_id).unwrap_or_default();
    let DescribeStoreResponse {
        leader, applied, voters, removed, branches, last, last_in, votes, hears, newest, ..
    } = described.map(tonic::Response::into_inner).unwrap_or_default();
    let leads = read.is_ok_and(|it| it.is_ok());
    let newest = newest.map(|it| (Revision(it.revision), it.at));
    let (branches, last) = (read_branches(&branches), read_position(last_in, last));
    Some(Answer {
        address: address.ip(),
        leads,
        leader,
        applied,
        branches,
        voters,
        removed,
        last,
        votes,
        hears,
        store,
        newest,
    })
}
