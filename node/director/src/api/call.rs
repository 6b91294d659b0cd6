//! The data common to all calls: caller and deadline, and for changes the request id and the preview flag.

use std::net::IpAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::Instant;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status};
use twinrail_proto::domain::{Name, Resource, Role};
use twinrail_proto::grpc::convert::clip;
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{Applied, Change, Effect, Event, Operation, Premise, RequestId, ServiceAction, State};
use twinrail_status::tasks::{task_at, task_name};

use super::gate::Admitted;
use super::{Api, status};
use crate::cluster::calls::access::Refused;
use crate::cluster::calls::cluster::StateRef;
use crate::cluster::calls::leader::digest;
use crate::control::inspection::guard::call_checked;
use crate::control::inspection::{Checked, GuardError, RoomCheck};
use crate::machine::access::caller::Caller;
use crate::machine::access::permission::Permission;
use crate::raft::calls::{CallError, Intent, LeaderRequest, new_request_id};

/// The default deadline of a call, which is longer than an election.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// How much earlier than the caller's deadline we answer: a tenth of the time, at most this. The caller's clock started
/// when it sent the call, ours when we read it; on a busy machine there are 100 ms between them, and a late response is
/// useless.
const MAX_MARGIN: Duration = Duration::from_millis(200);
/// The longest timeout we wait for; a longer one counts as this. It keeps the sum of clock and timeout in range.
const MAX_TIMEOUT: Duration = Duration::from_secs(24 * 3600);
/// The maximum length of an actor in the audit trail, in bytes. Longer values are truncated.
const MAX_ACTOR: usize = 128;
/// How long a response waits for this director to apply the change, which it must do to name the task.
const TASK_LOOKUP: Duration = Duration::from_secs(2);

/// What a method of a service returns.
pub type Reply<M> = Result<Response<M>, Status>;

/// Who calls, and until when.
#[derive(Clone, Debug)]
pub struct Head {
    actor: String,
    permit: Option<Permission>,
    address: Option<IpAddr>,
    deadline: Instant,
}

/// The head of a changing call.
#[derive(Clone, Debug)]
pub struct ChangeHead {
    head: Head,
    request_id: String,
    validate_only: bool,
    force: bool,
    asked: Option<u64>,
    premise: Option<Premise>,
    /// It is one of several changes, so what it does to the room on spares is not the final result.
    is_part: bool,
}

impl Head {
    /// The head and the message of a request.
    pub fn split<T>(request: Request<T>) -> (Self, T) {
        (Self::of(&request), request.into_inner())
    }

    fn of<T>(request: &Request<T>) -> Self {
        let timeout = grpc_timeout(request.metadata()).unwrap_or(DEFAULT_TIMEOUT).min(MAX_TIMEOUT);
        let margin = (timeout / 10).min(MAX_MARGIN);
        let Admitted { name, permit, .. } = request.extensions().get().cloned().unwrap_or_default();
        let address = Caller::of(request.extensions()).from.map(|peer| peer.ip());
        Self {
            actor: actor(address, request.metadata(), name),
            permit,
            address,
            deadline: Instant::now() + (timeout - margin),
        }
    }

    pub fn actor(&self) -> &str {
        &self.actor
    }

    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// None: the caller needs no role.
    pub fn permit(&self) -> Option<&Permission> {
        self.permit.as_ref()
    }

    /// Narrows the roles that the call accepts.
    pub fn requiring(self, roles: &[Role]) -> Self {
        Self { permit: self.permit.map(|it| Permission { roles: roles.to_vec(), ..it }), ..self }
    }

    pub fn change(self, request_id: String, validate_only: bool) -> ChangeHead {
        ChangeHead { head: self, request_id, validate_only, force: false, asked: None, premise: None, is_part: false }
    }
}

impl Api {
    /// The state, as new as the caller wants it. To be used before the next await.
    pub(crate) async fn read(&self, head: &Head, stale_ok: bool) -> Result<StateRef, Status> {
        let state = self.cluster.read(stale_ok, head.deadline).await.map_err(status::of_call)?;
        let denial = head.permit.as_ref().and_then(|it| it.check(&state).err());
        denial.map_or(Ok(state), |it| Err(status::denied(it.to_string())))
    }

    /// For a call that needs more roles than the gate knows of.
    pub(crate) async fn audit_denial(&self, head: &Head, method: &str) {
        if let Some(permit) = head.permit().filter(|permit| self.cluster.permits(permit).is_err()) {
            let refused = Refused { method, resource: None, address: head.address };
            self.cluster.note_refusal(format!("user {}", permit.user), refused).await;
        }
    }

    pub(crate) async fn change(&self, head: &ChangeHead, intent: Intent) -> Result<Checked, Status> {
        let ChangeHead { head, request_id, validate_only, force, asked, premise, is_part } = head.clone();
        let Head { actor, permit, address: _, deadline } = head;
        if matches!(&intent, Intent::Apply(operation) if operation.parts().iter().any(starts_application))
            && self.cluster.local_state().cluster_stop().is_some()
        {
            let problem =
                "the cluster is stopped, so nothing would start; run `twinrail cluster start` first".to_owned();
            return Err(status::of_call(CallError::InvalidTarget(problem)));
        }
        let request_id = if request_id.is_empty() { new_request_id() } else { RequestId(request_id) };
        let goal = match &intent {
            Intent::Apply(operation) if !validate_only => operation.goal(),
            _ => None,
        };
        let names_volumes = matches!(&intent, Intent::Apply(operation) if operation.names_volumes());
        let request = LeaderRequest { intent, request_id, actor, validate_only, asked, permit, premise };
        let room = (!is_part).then(|| RoomCheck::of(self.cluster.core(), &request)).flatten();
        let mut checked = call_checked(&self.cluster, request, force, deadline).await.map_err(|error| match error {
            GuardError::Call(error) => status::of_call(error),
            GuardError::Blocked(blockers) => status::blocked(&blockers),
        })?;
        checked
            .warnings
            .extend(room.into_iter().flat_map(|room| room.run(self.cluster.core(), &checked.applied.events)));
        self.last_change.fetch_max(checked.applied.revision.0, Relaxed);
        let may_provision = !validate_only && (names_volumes || checked.applied.events.iter().any(has_new_volumes));
        let revision = checked.applied.revision;
        let within = deadline.saturating_duration_since(Instant::now()).min(TASK_LOOKUP);
        if (goal.is_some() || may_provision)
            && tokio::time::timeout(within, self.cluster.core().consensus.applied(revision)).await.is_ok()
        {
            let state = self.cluster.local_state();
            let continued = goal.filter(|goal| !goal.is_for_service());
            let continued = continued.and_then(|goal| task_at(&state, revision, goal.subject()));
            checked.task = state.tasks().contains_key(&revision).then_some(revision).or(continued);
        }
        Ok(checked)
    }
}

impl ChangeHead {
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// See [`Head::requiring`].
    pub fn requiring(self, roles: &[Role]) -> Self {
        Self { head: self.head.requiring(roles), ..self }
    }

    /// The caller also needs one role of each entry.
    pub fn also_requiring<'a>(mut self, needs: impl IntoIterator<Item = &'a [Role]>) -> Self {
        if let Some(permit) = &mut self.head.permit {
            permit.further_roles.extend(needs.into_iter().map(<[Role]>::to_vec));
        }
        self
    }

    pub fn assuming(self, premise: Option<Premise>) -> Self {
        Self { premise, ..self }
    }

    /// Whether the refusal calls for a new plan, and there is time for that.
    pub fn may_plan_again(&self, refusal: &Status) -> bool {
        status::is_outdated(refusal) && self.in_time()
    }

    pub fn is_preview(&self) -> bool {
        self.validate_only
    }

    pub fn forced(self, force: bool) -> Self {
        Self { force, ..self }
    }

    /// With a digest of what the client sent, where the intent is made from more than that.
    pub fn asking(self, digest: u64) -> Self {
        Self { asked: Some(digest), ..self }
    }

    /// The digest under which the change was made already, if its answer is remembered.
    pub fn answered(&self, state: &State) -> Option<u64> {
        state.answered_intent(&RequestId(self.request_id.clone())).filter(|_| !self.validate_only)
    }

    /// The head for one of several changes that a call makes. Its request ID is derived from the call's.
    pub fn part(&self, server: &Name, profile: &impl std::fmt::Display) -> Self {
        let derive = |id: &str| format!("{:016x}/{profile}", digest(format!("{server}/{id}").as_bytes()));
        let request_id = if self.request_id.is_empty() { String::new() } else { derive(&self.request_id) };
        Self { request_id, is_part: true, ..self.clone() }
    }

    /// The same for the change that gives the call's result.
    pub fn last_part(&self, server: &Name, profile: &Name) -> Self {
        Self { is_part: false, ..self.part(server, profile) }
    }

    /// The stored response, if the change was made already.
    pub fn replay(&self, state: &State) -> Option<Applied> {
        state.answered(&RequestId(self.request_id.clone())).filter(|_| !self.validate_only)
    }

    pub fn in_time(&self) -> bool {
        Instant::now() < self.head.deadline
    }

    /// What the change did, for the answer.
    pub fn outcome(&self, Checked { applied, disruptions, pending, warnings, task }: Checked) -> v1::Outcome {
        let Applied { revision, replayed, events: _, effects } = applied;
        v1::Outcome {
            revision: revision.0,
            validate_only: self.validate_only,
            replayed,
            effects: effects.into_iter().map(effect).collect(),
            disruptions,
            pending,
            warnings,
            task: task.map(task_name).unwrap_or_default(),
        }
    }
}

/// Whether the event is about a profile that waits for a driver.
fn has_new_volumes(event: &Event) -> bool {
    matches!(&event.resource, Some(Resource::Profile(profile)) if profile.storage.volumes.values().any(|it| it.place.is_none()))
}

fn starts_application(operation: &Operation) -> bool {
    matches!(operation, Operation::ControlService { action: ServiceAction::Start | ServiceAction::Restart, .. })
        || operation.goal().is_some_and(|goal| goal.target().is_some())
}

fn effect(effect: Effect) -> v1::Effect {
    let Effect { resource, change, field, before, after } = effect;
    let change = change_type(change).into();
    v1::Effect { resource, change, field: field.unwrap_or_default(), before, after }
}

pub fn change_type(change: Change) -> v1::ChangeType {
    match change {
        Change::Created => v1::ChangeType::Created,
        Change::Updated => v1::ChangeType::Updated,
        Change::Deleted => v1::ChangeType::Deleted,
    }
}

/// What is proved comes first, then what the caller says of itself.
fn actor(address: Option<IpAddr>, metadata: &MetadataMap, proved: Option<String>) -> String {
    let given = metadata.get("x-twinrail-actor").map(|it| String::from_utf8_lossy(it.as_encoded_bytes()));
    let address = || address.map_or_else(|| "unknown".to_owned(), |address| address.to_string());
    let actor = match (proved, given.filter(|it| !it.is_empty())) {
        (Some(proved), Some(given)) => format!("{proved} ({given})"),
        (proved, given) => proved.or(given.map(String::from)).unwrap_or_else(address),
    };
    clip(actor, MAX_ACTOR)
}

/// The `grpc-timeout` header: one to eight digits and a unit (gRPC over HTTP/2, "Requests"). None: missing or
/// malformed.
fn grpc_timeout(metadata: &MetadataMap) -> Option<Duration> {
    let text = metadata.get("grpc-timeout")?.to_str().ok()?;
    let (digits, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    if digits.is_empty() || digits.len() > 8 || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let number = digits.parse().ok()?;
    match unit {
        "H" => Some(Duration::from_secs(number * 3600)),
        "M" => Some(Duration::from_secs(number * 60)),
        "S" => Some(Duration::from_secs(number)),
        "m" => Some(Duration::from_millis(number)),
        "u" => Some(Duration::from_micros(number)),
        "n" => Some(Duration::from_nanos(number)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timeout(text: &str) -> Option<Duration> {
        let mut metadata = MetadataMap::new();
        metadata.insert("grpc-timeout", text.parse().unwrap());
        grpc_timeout(&metadata)
    }

    #[test]
    fn timeouts_are_read_as_grpc_writes_them() {
        assert_eq!(timeout("2S"), Some(Duration::from_secs(2)));
        assert_eq!(timeout("1500m"), Some(Duration::from_millis(1500)));
        assert_eq!(timeout("99999999H"), Some(Duration::from_secs(99_999_999 * 3600)));
        for bad in ["", "S", "2", "-1S", "+1S", "123456789S", "1x", "1.5S"] {
            assert_eq!(timeout(bad), None, "{bad}");
        }
        assert_eq!(grpc_timeout(&MetadataMap::new()), None);
    }

    #[test]
    fn the_answer_comes_before_the_caller_gives_up() {
        for (given, least, most) in [("100m", 80, 90), ("10S", 9_700, 9_800), ("0S", 0, 0)] {
            let mut request = Request::new(());
            request.metadata_mut().insert("grpc-timeout", given.parse().unwrap());
            let before = Instant::now();
            let left = Head::of(&request).deadline.duration_since(before).as_millis();
            let late = before.elapsed().as_millis();
            assert!((least..=most + 10 + late).contains(&left), "{given}: {left}");
        }
        let mut request = Request::new(());
        request.metadata_mut().insert("grpc-timeout", "99999999H".parse().unwrap());
        assert!(Head::of(&request).deadline <= Instant::now() + MAX_TIMEOUT);
    }

    #[test]
    fn an_actor_is_who_says_so_and_bounded() {
        let mut request = Request::new(());
        assert_eq!(Head::of(&request).actor, "unknown");
        request.metadata_mut().insert("x-twinrail-actor", "x".repeat(1000).parse().unwrap());
        assert_eq!(Head::of(&request).actor.len(), MAX_ACTOR);
        request.metadata_mut().insert("x-twinrail-actor", "cli:anna".parse().unwrap());
        assert_eq!(Head::of(&request).actor, "cli:anna");
        request.metadata_mut().insert("x-twinrail-actor", "Änne".as_bytes().try_into().unwrap());
        assert_eq!(Head::of(&request).actor, "Änne");
    }
}
