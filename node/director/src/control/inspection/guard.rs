//! The path of every API change: check it if it can disrupt anything, then commit, defer or refuse it.

use tokio::time::Instant;
use twinrail_control::moves;
use twinrail_proto::domain::{PendingRelease, Revision, TemplateMode};
use twinrail_proto::grpc::v1::{Disruption, Reason};
use twinrail_raft_store::state::{Applied, MoveStep, Operation, Premise, Rejection};

use super::assess::{Mode, assess};
use super::impact::Impact;
use super::indirect::Indirect;
use super::warnings::Check;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::calls::leader::digest_of_intent;
use crate::raft::calls::{CallError, Intent, LeaderRequest};

/// A change that was made, recorded as pending, or previewed.
#[derive(Debug, Default)]
pub struct Checked {
    pub applied: Applied,
    pub disruptions: Vec<Disruption>,
    pub pending: bool,
    /// See `Outcome.warnings`.
    pub warnings: Vec<Disruption>,
    pub task: Option<Revision>,
}

#[derive(Debug, derive_more::From)]
pub enum GuardError {
    Call(CallError),
    /// Nothing was changed. These are the blocking disruptions.
    Blocked(Vec<Disruption>),
}

pub(crate) async fn call_checked(
    cluster: &Cluster,
    request: LeaderRequest,
    force: bool,
    deadline: Instant,
) -> Result<Checked, GuardError> {
    let check = Check::of(cluster.core(), &request);
    let indirect = match &request.intent {
        Intent::Apply(operation) => Indirect::of(&cluster.local_state(), operation, request.validate_only),
        _ => Indirect::default(),
    };
    let preview = request.validate_only;
    let mut checked = call_guarded(cluster, request, force, deadline).await?;
    if let Some(check) = check {
        checked.warnings = Box::pin(check.run(cluster, &checked.applied, preview, deadline)).await;
        // The unusable port of a LAN in use is already listed as a disruption.
        for listed in &checked.disruptions {
            checked.warnings.retain(|warning| warning.reason != listed.reason || warning.resource != listed.resource);
        }
    }
    if !checked.applied.replayed {
        checked.disruptions.extend(indirect.disruptions);
        checked.warnings.extend(indirect.warnings);
    }
    Ok(checked)
}

async fn call_guarded(
    cluster: &Cluster,
    request: LeaderRequest,
    force: bool,
    deadline: Instant,
) -> Result<Checked, GuardError> {
    if let Some(disruption) = cluster.check_drain(&request.intent, deadline).await? {
        if !force {
            return Err(vec![disruption].into());
        }
        let disruptions = vec![Disruption { blocking: false, ..disruption }];
        return Ok(Checked { applied: cluster.call(request, deadline).await?, disruptions, ..Checked::default() });
    }
    if !matches!(&request.intent, Intent::Apply(operation) if can_disrupt(operation) || deploys_own_network(cluster, operation))
    {
        return Ok(Checked { applied: cluster.call(request, deadline).await?, ..Checked::default() });
    }
    if let Some(premise) = premise_if_harmless(cluster, &request) {
        match cluster.call(LeaderRequest { premise: Some(premise), ..request.clone() }, deadline).await {
            Err(CallError::Rejected(Rejection::PlanOutdated { .. })) => {}
            answer => return Ok(Checked { applied: answer?, ..Checked::default() }),
        }
    }
    // A caller with a premise makes its own plan again.
    let may_repeat = request.premise.is_none();
    loop {
        // Boxed, so that other calls have a small future.
        match Box::pin(call_disruptive(cluster, request.clone(), force, deadline)).await {
            Err(GuardError::Call(CallError::Rejected(Rejection::PlanOutdated { .. })))
                if may_repeat && Instant::now() < deadline => {}
            answer => return answer,
        }
    }
}

/// The impact of these changes depends only on their profile. So this director's own state, which may be outdated, can show
/// that there is none: the premise refuses the commit if the profile is no longer the same.
fn premise_if_harmless(cluster: &Cluster, request: &LeaderRequest) -> Option<Premise> {
    use Operation::*;
    let Intent::Apply(operation @ (UpdateProfile { .. } | UpdateVnic { .. } | UpdateVhba { .. })) = &request.intent
    else {
        return None;
    };
    let state = cluster.local_state();
    let premise =
        state.unchanged_since(state.revision()).filter(|_| !request.validate_only && request.premise.is_none())?;
    let preview = state.preview(&cluster.core().consensus.own_command(state.with_former(operation.clone()))).ok()?;
    Impact::of(&state, &preview.events).disrupts_nothing().then_some(premise)
}

/// The commit is refused if a resource that it changes is no longer the one that was checked.
async fn call_disruptive(
    cluster: &Cluster,
    mut request: LeaderRequest,
    force: bool,
    deadline: Instant,
) -> Result<Checked, GuardError> {
    let preview = cluster.call(LeaderRequest { validate_only: true, ..request.clone() }, deadline).await?;
    request.premise = request.premise.or_else(|| cluster.local_state().unchanged_since(preview.revision));
    let disruptions = match preview.replayed {
        true => Vec::new(),
        false => find_disruptions(cluster, &preview, !request.validate_only, force, deadline).await,
    };
    let blocking: Vec<Disruption> = disruptions.iter().filter(|it| it.blocking).cloned().collect();
    let is_blocked = !blocking.is_empty();
    let applied = match first_step(cluster, &request, force, is_blocked).filter(|_| !preview.replayed) {
        _ if request.validate_only && !is_blocked => preview,
        Some(step) => match cluster.call(step, deadline).await {
            // Some director cannot read a pending release.
            Err(CallError::InvalidTarget(_)) if is_blocked => return Err(blocking.into()),
            answer => answer?,
        },
        None if is_blocked => return Err(blocking.into()),
        None => cluster.call(request, deadline).await?,
    };
    Ok(Checked { applied, disruptions, pending: is_blocked, ..Checked::default() })
}

/// For a release: the request with which its move begins. It has the digest of the original request, so that a
/// retry is recognised.
fn first_step(cluster: &Cluster, request: &LeaderRequest, force: bool, is_blocked: bool) -> Option<LeaderRequest> {
    let Intent::Apply(Operation::ReleaseProfile { profile, to, if_match }) = &request.intent else { return None };
    let release = PendingRelease { to: to.clone(), force, stopping_since: None };
    let state = cluster.core().state.read();
    let operation = moves::begin(&state.profiles().get(profile)?.value, release, is_blocked, *if_match);
    let asked = Some(digest_of_intent(&request.intent));
    Some(LeaderRequest { intent: Intent::Apply(operation), asked, ..request.clone() })
}

/// Waits for flushes, and leaves a quarter of the call's time for the commit.
async fn find_disruptions(
    cluster: &Cluster,
    preview: &Applied,
    flush: bool,
    force: bool,
    deadline: Instant,
) -> Vec<Disruption> {
    let mode = Mode { flush, force, deadline: deadline - deadline.saturating_duration_since(Instant::now()) / 4 };
    _ = tokio::time::timeout_at(mode.deadline, cluster.core().consensus.applied(preview.revision)).await;
    let impact = Impact::of(&cluster.core().state.read(), &preview.events);
    let mut disruptions = assess(cluster, &impact, mode).await;
    while disruptions.iter().any(|it| it.reason() == Reason::DiskFlushing) {
        // An answer that the deadline cuts short must not hide the flush from a forced change.
        let next = assess(cluster, &impact, mode).await;
        if Instant::now() >= mode.deadline {
            break;
        }
        disruptions = next;
    }
    disruptions
}

/// The server's agent may be too old for it.
fn deploys_own_network(cluster: &Cluster, operation: &Operation) -> bool {
    let Operation::BindProfile { profile, .. } = operation else { return false };
    cluster
        .core()
        .state
        .read()
        .profiles()
        .get(profile)
        .is_some_and(|stored| stored.value.application.settings.own_network)
}

/// Other operations skip the check, which costs a round trip to the leader.
fn can_disrupt(operation: &Operation) -> bool {
    use Operation::*;
    match operation {
        UpdateTemplate { template, .. } => template.mode == TemplateMode::Updating,
        ReleaseProfile { .. } | ForgetMachine { .. } | UpdateServer { .. } | UpdateDirector { .. } => true,
        UpdateLan { .. } | UpdateSan { .. } | UpdateProfile { .. } => true,
        UpdateVnic { .. } | DeleteVnic { .. } | UpdateVhba { .. } | DeleteVhba { .. } => true,
        CancelRelease { .. } | ApplyBatch(_) | SetVnicAddresses { .. } => true,
        // The interruption is what the operator asks for, and the disks stay.
        ControlService { .. } | AcceptVolume { .. } | AcceptLunVolume { .. } => false,
        AdvanceMove { step, .. } => match step {
            MoveStep::Prepare { .. } => true,
            // Directors take these steps themselves.
            MoveStep::Stop { .. } | MoveStep::Release { .. } | MoveStep::Switch(_) => false,
            MoveStep::Return { .. } | MoveStep::Revert { .. } | MoveStep::Finish { .. } => false,
            MoveStep::Replace { .. } | MoveStep::Stay { .. } | MoveStep::Relocate { .. } => false,
            MoveStep::HandOver { .. } | MoveStep::MakeRoom { .. } => false,
        },
        // These only add something.
        CreateDirector(_) | CreateServer(_) | CreateUser(_) | CreateLan(_) | CreateSan(_) | CreatePool(_) => false,
        CreateQosPolicy(_) | CreateTemplate(_) | CreateProfile { .. } | CreateVnic { .. } | CreateVhba { .. } => false,
        BindProfile { .. } => false,
        CreateAccessList(_) => false,
        // `indirect` lists the affected vNICs without asking their servers.
        UpdateAccessList { .. } => false,
        // The state rejects these while the resource is in use.
        DeleteDirector { .. } | DeleteServer { .. } | DeleteProfile { .. } | Delete { .. } => false,
        // A drain has its own check, `check_drain`.
        SetAdminState { .. } => false,
        // The machine is off, so nothing that it ran is left to disrupt.
        ConfirmOff { .. } => false,
        // These leave devices, disks and services in place.
        Finalize { .. } | SetTiming { .. } | TransferLeadership { .. } | Rename { .. } | RenameAdapter { .. } => false,
        SetEvacuated { .. } => false,
        UpdatePool { .. }
        | ReleasePool { .. }
        | UpdateQosPolicy { .. }
        | UpdateQosRates { .. }
        | EnforceQosPolicies => false,
        CreateApiToken { .. } | DeleteApiToken { .. } => false,
        UpdateUser { .. } | SetUserKey { .. } | JoinServer { .. } | NoteToken { .. } | NoteRefusal { .. } => false,
        // A restore asks for its interruption, and `indirect` lists it.
        ChangeStorage(_) => false,
        RecordProblems(_) | AcknowledgeProblem { .. } | ChangeTask(_) | ChangeCa(_) => false,
        // Directors propose these themselves, or derive them from an operation that was checked.
        RepeatAnswer | TakeBack { .. } | Found { .. } | CorrectTime | Outrun { .. } | Rest { .. } => false,
        ClaimDirector { .. } | AttachServer { .. } | RecordLinkSpeeds(_) | Claim { .. } => false,
        DeferRelease { .. } | CompleteRelease { .. } | KeepBinding { .. } | StopAwaiting { .. } => false,
        ChangeHomes { .. } | CompleteReceipt { .. } | SettleGrace { .. } => false,
    }
}
