//! The path of every API change: check it if it can disrupt anything, then commit, defer or refuse it.

use tokio::time::Instant;
use twinrail_proto::domain::{PendingRelease, TemplateMode};
use twinrail_proto::grpc::v1::{Disruption, Reason};
use twinrail_raft_store::state::{Applied, MoveStep, Operation};

use super::assess::Mode;
use super::impact::Impact;
use crate::director::calls::cluster::Cluster;
use crate::director::calls::leader::digest_of_intent;
use crate::director::calls::message::{CallError, Intent, LeaderRequest};

/// A change that was made, recorded as pending, or previewed.
#[derive(Debug, Default)]
pub struct Checked {
    pub applied: Applied,
    pub disruptions: Vec<Disruption>,
    pub pending: bool,
}

#[derive(Debug, derive_more::From)]
pub enum GuardError {
    Call(CallError),
    /// Nothing was changed. These are the blocking disruptions.
    Blocked(Vec<Disruption>),
}

impl Cluster {
    pub(crate) async fn call_checked(
        &self,
        request: LeaderRequest,
        force: bool,
        deadline: Instant,
    ) -> Result<Checked, GuardError> {
        if let Some(disruption) = self.check_drain(&request.intent, deadline).await? {
            if !force {
                return Err(vec![disruption].into());
            }
            let disruptions = vec![Disruption { blocking: false, ..disruption }];
            return Ok(Checked { applied: self.call(request, deadline).await?, disruptions, pending: false });
        }
        if !matches!(&request.intent, Intent::Apply(operation) if can_disrupt(operation)) {
            return Ok(Checked { applied: self.call(request, deadline).await?, ..Checked::default() });
        }
        // Boxed, so that other calls have a small future.
        Box::pin(self.call_disruptive(request, force, deadline)).await
    }

    async fn call_disruptive(
        &self,
        request: LeaderRequest,
        force: bool,
        deadline: Instant,
    ) -> Result<Checked, GuardError> {
        let preview = self.call(LeaderRequest { validate_only: true, ..request.clone() }, deadline).await?;
        let (disruptions, stops_first) = match preview.replayed {
            true => (Vec::new(), false),
            false => self.disruptions(&preview, !request.validate_only, force, deadline).await,
        };
        let blocking: Vec<Disruption> = disruptions.iter().filter(|it| it.blocking).cloned().collect();
        let deferred = deferred(&request, force).filter(|_| !blocking.is_empty());
        let pending = deferred.is_some();
        let applied = match deferred {
            Some(deferred) => match self.call(deferred, deadline).await {
                // Some director cannot read a pending release.
                Err(CallError::InvalidTarget(_)) => return Err(blocking.into()),
                answer => answer?,
            },
            None if request.validate_only => preview,
            None if blocking.is_empty() && stops_first => self.call(stopping(request, force), deadline).await?,
            None if blocking.is_empty() => self.call(request, deadline).await?,
            None => return Err(blocking.into()),
        };
        Ok(Checked { applied, disruptions, pending })
    }

    /// Waits for flushes, and leaves a quarter of the call's time for the commit. Also returns [`Impact::stops_first`].
    async fn disruptions(
        &self,
        preview: &Applied,
        flush: bool,
        force: bool,
        deadline: Instant,
    ) -> (Vec<Disruption>, bool) {
        let mode = Mode { flush, force, deadline: deadline - deadline.saturating_duration_since(Instant::now()) / 4 };
        _ = tokio::time::timeout_at(mode.deadline, self.core().applied(preview.revision)).await;
        let impact = Impact::of(&self.core().state.read(), &preview.events);
        let mut disruptions = self.assess(&impact, mode).await;
        while disruptions.iter().any(|it| it.reason() == Reason::DiskFlushing) {
            // An answer that the deadline cuts short must not hide the flush from a forced change.
            let next = self.assess(&impact, mode).await;
            if Instant::now() >= mode.deadline {
                break;
            }
            disruptions = next;
        }
        (disruptions, impact.stops_first())
    }
}

/// Other operations skip the check, which costs a round trip to the leader.
fn can_disrupt(operation: &Operation) -> bool {
    use Operation::*;
    match operation {
        UpdateTemplate { template, .. } => template.mode == TemplateMode::Updating,
        ReleaseProfile { .. } | ForgetMachine { .. } | UpdateServer { .. } | UpdateDirector { .. } => true,
        UpdateLan { .. } | UpdateSan { .. } | UpdateProfile { .. } => true,
        UpdateVnic { .. } | DeleteVnic { .. } | UpdateVhba { .. } | DeleteVhba { .. } => true,
        AdvanceMove { step: MoveStep::Prepare { .. }, .. } | CancelRelease { .. } => true,
        _ => false,
    }
}

/// The request that stops the application before the release.
fn stopping(request: LeaderRequest, force: bool) -> LeaderRequest {
    let Intent::Apply(Operation::ReleaseProfile { profile, to, if_match }) = request.intent.clone() else {
        return request;
    };
    let operation = Operation::AdvanceMove { profile, step: MoveStep::Stop { to, force }, if_match };
    LeaderRequest { intent: Intent::Apply(operation), asked: Some(digest_of_intent(&request.intent)), ..request }
}

/// The request that records a release as pending. It has the digest of the original, so that a retry is recognised.
fn deferred(request: &LeaderRequest, force: bool) -> Option<LeaderRequest> {
    let Intent::Apply(Operation::ReleaseProfile { profile, to, if_match }) = request.intent.clone() else {
        return None;
    };
    let operation =
        Operation::DeferRelease { profile, release: PendingRelease { to, force, stopping_since: None }, if_match };
    let asked = Some(digest_of_intent(&request.intent));
    Some(LeaderRequest { intent: Intent::Apply(operation), asked, ..request.clone() })
}
