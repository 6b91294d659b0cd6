//! Partial updates: fields that the mask does not name come from the newest state.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use prost::{Message, Name};
use prost_types::FieldMask;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard};
use tokio::time::timeout_at;
use tonic::{Code, Status};
use twinrail_proto::domain::Revision;
use twinrail_proto::grpc::convert::{FieldError, Problems};
use twinrail_proto::grpc::update::Scope;
use twinrail_raft_store::state::{Operation, State};

use super::call::ChangeHead;
use super::{Api, status};
use crate::cluster::calls::leader::digest;

/// A director that is further behind asks the leader instead.
const APPLIED_WITHIN: Duration = Duration::from_millis(100);

/// What a client sent of a resource.
pub struct Update<M> {
    sent: M,
    scope: Scope,
    /// Whether the result does not depend on the resource as it is.
    is_complete: bool,
    if_match: Option<Revision>,
    /// The same however often it comes, whatever the resource is by then.
    asked: u64,
    /// Cleared by the first attempt.
    optimistic: AtomicBool,
}

impl<M: Message + Name + Default + Clone> Update<M> {
    pub fn read(
        sent: M,
        mask: Option<&FieldMask>,
        if_match: Option<Revision>,
        problems: &mut Problems,
    ) -> Option<Self> {
        let scope = Scope::read::<M>(mask, problems)?;
        let asked = digest(
            &[scope.asked(&sent).encode_to_vec(), mask.map(Message::encode_to_vec).unwrap_or_default()].concat(),
        );
        let is_complete = scope.is_complete(&sent);
        Some(Self { sent, scope, is_complete, if_match, asked, optimistic: AtomicBool::new(true) })
    }

    pub fn sent(&self) -> &M {
        &self.sent
    }

    pub fn if_match(&self) -> Option<Revision> {
        self.if_match
    }

    /// For a resource whose operation checks no etag, so that a stale base would go unnoticed.
    pub fn without_etag(self) -> Self {
        Self { optimistic: AtomicBool::new(false), ..self }
    }

    /// The head under which it is made: what the client asked for does not depend on what the resource is just now.
    pub fn head(&self, head: &ChangeHead) -> ChangeHead {
        if self.is_complete { head.clone() } else { head.clone().asking(self.asked) }
    }

    pub fn applied_to(&self, present: &M) -> Result<M, Status> {
        if let Some(field) = self.scope.changed_immutable(present, &self.sent) {
            let problem = "cannot be changed: it is immutable".to_owned();
            return Err(status::of_fields(vec![FieldError { field, problem }]));
        }
        Ok(self.scope.merge(present, &self.sent))
    }

    /// A client that repeats an applied change has no fields left to name.
    fn names_nothing(&self) -> bool {
        matches!(&self.scope, Scope::Named(paths) if paths.is_empty())
    }

    /// Whether a concurrent change came between the read and the update, and there is time to retry.
    pub fn try_again(&self, head: &ChangeHead, status: &Status) -> bool {
        !self.is_complete && self.if_match.is_none() && status.code() == Code::Aborted && head.in_time()
    }
}

/// Partial updates of one resource take turns. If they ran together, all but one would be rejected and repeated, and each
/// rejection takes a revision.
#[derive(Default)]
pub struct Turns(Mutex<BTreeMap<String, Weak<AsyncMutex<()>>>>);

impl Turns {
    pub async fn take<M>(&self, resource: String, update: &Update<M>, head: &ChangeHead) -> Option<OwnedMutexGuard<()>>
    where
        M: Message + Name + Default + Clone,
    {
        if update.is_complete {
            return None;
        }
        self.wait_for(resource, head).await
    }

    /// A call whose deadline passes continues without a turn, and reports the timeout itself.
    pub async fn wait_for(&self, resource: String, head: &ChangeHead) -> Option<OwnedMutexGuard<()>> {
        timeout_at(head.head().deadline(), self.queue(resource).lock_owned()).await.ok()
    }

    fn queue(&self, resource: String) -> Arc<AsyncMutex<()>> {
        let mut queues = self.0.lock();
        queues.retain(|_, queue| queue.strong_count() > 0);
        let queue = queues.get(&resource).and_then(Weak::upgrade).unwrap_or_default();
        queues.insert(resource, Arc::downgrade(&queue));
        queue
    }
}

impl Api {
    /// The operation that an update comes to, and the head under which it is made. `present`: the resource, and the revision that changed it last. `read`: the
    /// operation that makes a resource what the message says.
    pub(crate) async fn merge<M: Message + Name + Default + Clone>(
        &self,
        head: &ChangeHead,
        update: &Update<M>,
        present: impl Fn(&State) -> Result<(M, Revision), Status>,
        read: impl Fn(M, Option<Revision>) -> Result<Operation, Status>,
    ) -> Result<(ChangeHead, Operation), Status> {
        if update.is_complete {
            return Ok((head.clone(), read(update.sent.clone(), update.if_match)?));
        }
        // The first attempt saves the quorum round of a read. If its base is stale, the leader rejects the etag.
        if update.optimistic.swap(false, Relaxed)
            && update.if_match.is_none()
            && !update.names_nothing()
            && self.cluster.follows_up_to(Revision(self.last_change.load(Relaxed)), APPLIED_WITHIN).await
        {
            let base = present(&self.cluster.local_state());
            if let Ok(operation) = base.and_then(|(it, modified)| read(update.applied_to(&it)?, Some(modified))) {
                return Ok((head.clone(), operation));
            }
        }
        let (present, modified) = {
            let state = self.read(head.head(), false).await?;
            if let Some(asked) = head.answered(&state) {
                let head = if update.names_nothing() { head.clone().asking(asked) } else { head.clone() };
                return Ok((head, Operation::RepeatAnswer));
            }
            present(&state)?
        };
        let operation = read(update.applied_to(&present)?, update.if_match.or(Some(modified)))?;
        Ok((head.clone(), operation))
    }
}
