//! The cluster as the API sees it: a handle that answers locally where it can, and forwards the rest to the leader.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, FutureExt};
use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::alias::WatchReceiverOf;
use tokio::time::Instant;
use tracing::Instrument;
use twinrail_common::clock;
use twinrail_common::status::reason::problem;
use twinrail_failover::lease::grantor_wait;
use twinrail_proto::domain::{Name, Revision};
use twinrail_proto::grpc::v1::{Problem, Reason};
use twinrail_raft_store::raft::TypeConfig;
use twinrail_raft_store::state::{Operation, Shared, State};
use twinrail_raft_store::store::Compacted;

use super::feed::{Changes, watch};
use crate::cluster::core::{Core, Handles};
use crate::cluster::status::ClusterStatus;
use crate::raft::calls::{Answer, AskError, CallError, Intent, LeaderRequest, NotLeader, new_request_id, unreadable};

/// How long a call waits before it looks again for a leader when nothing says that there is one.
const LOOK_AGAIN: Duration = Duration::from_millis(25);
/// The timeout of one attempt to reach the leader. Attempts repeat until the call's deadline.
const ATTEMPT: Duration = Duration::from_secs(5);

/// One version of the replicated state.
pub type StateRef = Shared<State>;

/// One handle on the cluster, cheap to clone.
#[derive(Clone)]
pub struct Cluster {
    core: Arc<Core>,
}

impl Cluster {
    pub fn new(core: Arc<Core>) -> Self {
        Self { core }
    }

    /// Does what the client wants, wherever the leader is. Keeps trying over an election until the deadline: every attempt
    /// carries the same request id, so that a change whose answer was lost is not made twice.
    ///
    /// The future is boxed so that the compiler checks it once, and not again for each gRPC method.
    pub(crate) fn call(&self, mut request: LeaderRequest, deadline: Instant) -> BoxFuture<'_, Answer> {
        Box::pin(async move {
            let started = Instant::now();
            let mut leaders = Leaders::of(&self.core);
            let mut asked = false;
            loop {
                match self.attempt(&request, deadline).await {
                    Ok(Err(CallError::Deposed)) | Err(AskError::Lost) => asked = true,
                    Ok(Err(CallError::HandedOver { to })) => {
                        asked = true;
                        request.intent = request.intent.handed_over(to);
                    }
                    Ok(answer) => return answer,
                    Err(AskError::NotLeader) => {}
                }
                leaders.wait(deadline).await;
                if Instant::now() >= deadline {
                    return Err(match asked {
                        true => CallError::DeadlineExceeded,
                        false => CallError::NoLeader { waited: started.elapsed() },
                    });
                }
            }
        })
    }

    /// A call that a director makes by itself, or for an agent.
    pub(crate) async fn apply(&self, operation: Operation, actor: String, deadline: Instant) -> Answer {
        let (intent, request_id) = (Intent::Apply(operation), new_request_id());
        self.call(
            LeaderRequest { intent, request_id, actor, validate_only: false, asked: None, permit: None, premise: None },
            deadline,
        )
        .await
    }

    async fn attempt(&self, request: &LeaderRequest, deadline: Instant) -> Result<Answer, AskError> {
        let removes_director = matches!(request.intent, Intent::Apply(Operation::DeleteDirector { .. }));
        let limit = if removes_director { ATTEMPT + self.lease_wait() } else { ATTEMPT };
        let timeout = deadline.saturating_duration_since(Instant::now()).min(limit);
        match self.core.consensus.leader().ok_or(AskError::NotLeader)? {
            leader if leader == self.core.own && removes_director => self.lead_detached(request, timeout).await,
            leader if leader == self.core.own => {
                let answer =
                    tokio::time::timeout(timeout, self.core.lead(request)).await.map_err(|_| AskError::Lost)?;
                answer.map_err(|NotLeader| AskError::NotLeader)
            }
            leader if self.core.consensus.cannot_read(&leader, &request.intent) => Ok(Err(unreadable(&leader))),
            leader => self.core.ask_leader(&leader, request, timeout).await,
        }
    }

    /// The longest time until another director's lease has certainly ended.
    fn lease_wait(&self) -> Duration {
        grantor_wait(self.core.control.read(|control| control.timing().of_others(clock::now()).lease()))
    }

    /// The request continues when the caller stops waiting, as a forwarded one does. Cancelling a removal would give
    /// the director its vote and lease back, so that a client with a timeout below the lease could never succeed.
    async fn lead_detached(&self, request: &LeaderRequest, timeout: Duration) -> Result<Answer, AskError> {
        let core = Arc::clone(&self.core);
        let request = request.clone();
        let task = tokio::spawn(async move { core.lead(&request).await }.in_current_span());
        match tokio::time::timeout(timeout, task).await {
            Ok(Ok(answer)) => answer.map_err(|NotLeader| AskError::NotLeader),
            Ok(Err(_)) | Err(_) => Err(AskError::Lost),
        }
    }

    /// The state as it is now: linearizable (Raft's ReadIndex), unless the caller is content with what this director has.
    pub async fn read(&self, stale_ok: bool, deadline: Instant) -> Result<StateRef, CallError> {
        if !stale_ok {
            self.catch_up(deadline).boxed().await?;
        }
        Ok(self.core.state.read())
    }

    /// The state that this director has applied.
    pub fn local_state(&self) -> StateRef {
        self.core.state.read()
    }

    /// Waits until this director has applied a revision. False if it takes longer, or there is no quorum.
    pub async fn follows_up_to(&self, revision: Revision, within: Duration) -> bool {
        !self.is_cut_off()
            && self.core.consensus.reaches_majority()
            && tokio::time::timeout(within, self.core.consensus.applied(revision)).await.is_ok()
    }

    async fn catch_up(&self, deadline: Instant) -> Result<(), CallError> {
        let started = Instant::now();
        let mut leaders = Leaders::of(&self.core);
        loop {
            let index = tokio::time::timeout_at(deadline, self.core.reads.join(())).await.ok().flatten().transpose()?;
            if let Some(index) = index
                && tokio::time::timeout_at(deadline, self.core.consensus.applied(index)).await.is_ok()
                && self.core.consensus.founded()
            {
                return Ok(());
            }
            leaders.wait(deadline).await;
            if Instant::now() >= deadline {
                return Err(CallError::NoLeader { waited: started.elapsed() });
            }
        }
    }

    /// The events after a revision, in order, without a gap.
    pub fn watch(&self, after: Revision) -> Result<Changes, Compacted> {
        watch(&self.core.state, after)
    }

    /// Whether this director hears of no leader, and so of no changes.
    pub fn is_cut_off(&self) -> bool {
        !self.core.consensus.peers.settled.is_led(clock::now())
    }

    /// This director.
    pub fn own(&self) -> &Name {
        &self.core.own
    }

    pub(crate) fn core(&self) -> &Arc<Core> {
        &self.core
    }

    /// What is wrong with this director's machine.
    pub fn own_problems(&self) -> Vec<Problem> {
        let Handles { config, own, .. } = &**self.core;
        let name = config.name_in_file.as_ref().map(|it| {
            format!(
                "its configuration still uses the old name '{it}', which remains valid: set `name = \"{own}\"` there, \
                 and update [[directors]] on all machines"
            )
        });
        let rails = self.core.reports.network_problems(own, &Default::default());
        let timing = self.core.overruled_timing().map(|it| problem(Reason::TimingOverridden, it));
        rails.into_iter().chain(timing).chain(name.map(|it| problem(Reason::OldNameInConfiguration, it))).collect()
    }

    pub fn status(&self) -> ClusterStatus {
        self.core.status()
    }
}

pub(crate) async fn read_in_rounds(core: Arc<Core>) {
    let round = |reads: Vec<()>| {
        read_index(core.clone()).map(move |index| index.map(|it| vec![it; reads.len()]).unwrap_or_default())
    };
    core.reads.run(round).await
}

async fn read_index(core: Arc<Core>) -> Option<Result<Revision, CallError>> {
    let leader = core.consensus.leader()?;
    if leader != core.own {
        return core.ask_read_index(&leader, ATTEMPT).await;
    }
    tokio::time::timeout(ATTEMPT, core.consensus.read_index()).await.ok()?.ok().map(Ok)
}

/// What Raft says of who leads, from one attempt to the next. It is one receiver for the whole call: a fresh one has not seen
/// what there is, and would not wait at all.
struct Leaders(WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>);

impl Leaders {
    fn of(core: &Core) -> Self {
        Self(core.consensus.raft.server_metrics())
    }

    /// Waits for news, and not for long: what is not of Raft may have changed, too. Of a Raft that has stopped there is no news.
    async fn wait(&mut self, deadline: Instant) {
        let next = (Instant::now() + LOOK_AGAIN).min(deadline);
        tokio::select! {
            () = tokio::time::sleep_until(next) => {}
            Ok(()) = self.0.changed() => {}
        }
    }
}
