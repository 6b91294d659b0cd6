//! Probes of the other directors from outside their cluster. Before a store becomes a cluster of its own, they show
//! whether a cluster is alive; before a director starts, which one.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use tonic::transport::Endpoint;
use twinrail_proto::domain::{Director, Name, Rail, Revision, UnixMillis};
use twinrail_proto::grpc::internal::v1::leader_service_client::LeaderServiceClient;
use twinrail_proto::grpc::internal::v1::raft_service_client::RaftServiceClient;
use twinrail_proto::grpc::internal::v1::{DescribeStoreRequest, DescribeStoreResponse, ReadIndexRequest};
use twinrail_raft_store::state::Branch;

use crate::config::INTERNAL_PORT;
use crate::director::raft::branch::read_branches;
use crate::director::raft::high_water::Position;
use crate::director::raft::service::read_position;
use crate::link::{Dial, Identity, STORE_KEY, broken_connection};

const ANSWERS_WITHIN: Duration = Duration::from_secs(1);
/// Every start of a director waits for it, where another machine is off.
const ANSWERS_AT_ONCE: Duration = Duration::from_millis(400);
/// Where directors answer and none leads they may be electing one.
const TRIES: u32 = 3;
const REST: Duration = Duration::from_millis(700);

/// What the others say.
#[derive(Debug, Default)]
pub struct Living {
    /// One that leads with a majority behind it.
    pub leads: Option<Name>,
    /// One that belongs to a cluster which has lived for some seconds.
    pub settled: Option<Name>,
    /// Those that have a state.
    pub with_state: BTreeSet<Name>,
    /// Those whose store is not the one that claimed their id: nobody counts their votes.
    pub with_another_store: BTreeSet<Name>,
}

/// What one director says.
#[derive(Clone, Debug)]
pub struct Answer {
    /// Where it was reached.
    pub address: IpAddr,
    /// It has a majority behind it.
    pub leads: bool,
    /// The leader of the cluster to which it has belonged for some seconds; 0: no leader.
    pub leader: u64,
    pub applied: u64,
    pub branches: Vec<Branch>,
    pub voters: u32,
    /// The ids of those that were removed from it.
    pub removed: Vec<u64>,
    pub last: Position,
    /// It has seen which clusters there are, and votes.
    pub votes: bool,
    /// How many that vote in its cluster it hears, itself among them.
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
    /// Whether there was any.
    pub fn came(&self) -> bool {
        !self.address.is_unspecified()
    }
}

/// `own`: the id of this machine's director. Who follows that one says nothing of another cluster.
pub async fn ask(cluster: &str, own: u64, directors: &[Director], dial: &Dial) -> Living {
    let mut living = Living::default();
    for turn in 0..TRIES {
        let answers = ask_all(cluster, directors, ANSWERS_WITHIN, dial).await;
        for (director, answer) in directors.iter().zip(&answers) {
            let name = || Some(director.name.clone());
            living.leads = living.leads.or_else(|| name().filter(|_| answer.leads));
            living.settled = living.settled.or_else(|| name().filter(|_| answer.leader != 0 && answer.leader != own));
            let claimed = answer.store.is_empty() || director.store_id.as_ref().is_none_or(|it| *it == answer.store);
            living.with_another_store.extend(name().filter(|_| answer.applied > 0 && !claimed));
            living.with_state.extend(name().filter(|_| answer.applied > 0));
        }
        if living.leads.is_some() || living.settled.is_some() || living.with_state.is_empty() {
            break;
        }
        if turn + 1 < TRIES {
            tokio::time::sleep(REST).await;
        }
    }
    living
}

/// What each of them says at once, in the same order. Who does not answer says nothing.
pub async fn ask_once(cluster: &str, directors: &[Director], dial: &Dial) -> Vec<Answer> {
    ask_all(cluster, directors, ANSWERS_AT_ONCE, dial).await
}

/// The same as [`ask_once`], with a timeout of the caller's choice.
pub async fn ask_all(cluster: &str, directors: &[Director], within: Duration, dial: &Dial) -> Vec<Answer> {
    join_all(directors.iter().map(|it| ask_one(cluster, it, within, dial))).await
}

/// By the rail that answers first.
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
    // Who has just been elected may be slow to know that it leads.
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
