//! The moves of a server's profiles as one task: away for an evacuation, and back for a refill.

use futures::future::join_all;
use tonic::{Code, Status};
use twinrail_control::fleet;
use twinrail_failover::spares::Decision;
use twinrail_proto::domain::{Binding, BindingPhase, Goal, MoveProblem, Name, Profile, ResourceKind, Revision};
use twinrail_proto::grpc::convert::{Path, parse_optional_reference, parse_reference, reference, resource_name};
use twinrail_proto::grpc::v1::{self, evacuate_server_response::Move};
use twinrail_raft_store::state::{Event, Operation, Premise, Rejection, State, TaskChange};

use super::call::ChangeHead;
use super::resource::checked;
use super::{Api, status};
use crate::control::inspection::{Checked, RoomCheck};
use crate::raft::calls::CallError;
use crate::raft::calls::Intent;
use twinrail_status::tasks::{parse_task_name, task_at};

/// The suffixes of the request IDs of a call's other changes. They are no profile's names.
const TASK_PART: &str = "*";
const MARK_PART: &str = "!";
const UNDO_PART: &str = "!!";

struct Plan {
    /// The moves that an earlier attempt with the same request ID has started.
    replayed: Vec<Move>,
    /// The other profiles, each with its target.
    moves: Vec<(Name, Name)>,
}

/// The moves that a call has started so far, with the events of all its changes.
struct Begun {
    moves: Vec<Move>,
    events: Vec<Event>,
}

impl Begun {
    fn has(&self, profile: &str) -> bool {
        self.moves.iter().any(|started| started.profile == profile)
    }
}

/// The profiles that a call concerns.
#[derive(Default)]
struct Selection<'a> {
    replayed: Vec<Move>,
    /// The target of a replayed move.
    earlier_target: Option<&'a Name>,
    remaining: Vec<&'a Profile>,
}

impl Api {
    pub async fn evacuate(
        &self,
        head: &ChangeHead,
        server: &str,
        target: &str,
    ) -> Result<v1::EvacuateServerResponse, Status> {
        let (server, to) = checked(|problems| {
            let server = parse_reference(ResourceKind::Server, server, &Path::Root("name"), problems);
            let target = parse_optional_reference(ResourceKind::Server, target, &Path::Root("target"), problems);
            Some((server?, target?))
        })?;
        let plan = |state: &State| self.plan_evacuation(state, head, &server, to.as_ref());
        let (moves, outcome) = self.relocate(head, &server, true, plan).await?;
        let begin = |parts| TaskChange::BeginEvacuation { server: server.clone(), to, parts };
        Ok(v1::EvacuateServerResponse { task: self.group_moves(head, &server, &moves, begin).await?, moves, outcome })
    }

    pub async fn refill(&self, head: &ChangeHead, server: &str) -> Result<v1::RefillServerResponse, Status> {
        let server = checked(|problems| parse_reference(ResourceKind::Server, server, &Path::Root("name"), problems))?;
        let plan = |state: &State| self.plan_refill(state, head, &server);
        let (moves, outcome) = self.relocate(head, &server, false, plan).await?;
        let begin = |parts| TaskChange::BeginRefill { server: server.clone(), parts };
        Ok(v1::RefillServerResponse { task: self.group_moves(head, &server, &moves, begin).await?, moves, outcome })
    }

    /// Marks the server, and begins the moves. Returns them, and the outcome of the mark. The warnings are about the
    /// final result, and one about a moved profile is listed with its move.
    async fn relocate(
        &self,
        head: &ChangeHead,
        server: &Name,
        evacuated: bool,
        plan: impl Fn(&State) -> Result<Plan, Status>,
    ) -> Result<(Vec<Move>, Option<v1::Outcome>), Status> {
        let room = RoomCheck::new(self.cluster.core(), head.is_preview());
        // The mark comes first, so that each move is recorded as a displacement, and no other plan chooses the server.
        let mut mark = loop {
            let (is_needed, premise) = {
                let state = self.read(head.head(), false).await?;
                let Plan { replayed, moves } = plan(&state)?;
                let is_shared = state.servers()[server].value.shared_spare || state.director_beside(server).is_some();
                (!evacuated || is_shared || !moves.is_empty() || !replayed.is_empty(), state.premise_on(server, []))
            };
            if !is_needed {
                return Ok((Vec::new(), None));
            }
            match self.set_evacuated(head.part(server, &MARK_PART).assuming(premise), server, evacuated).await {
                Err(refusal) if head.may_plan_again(&refusal) => {}
                answer => break answer?,
            }
        };
        let mut begun = Begun { moves: Vec::new(), events: mark.applied.events.clone() };
        if let Err(refusal) = self.start_moves(head, server, plan, &mut begun).await {
            let has_marked = !head.is_preview() && !mark.applied.events.is_empty();
            if has_marked && begun.moves.is_empty() && refusal.code() != Code::DeadlineExceeded {
                _ = self.set_evacuated(head.part(server, &UNDO_PART), server, !evacuated).await;
            }
            return Err(refusal);
        }
        for warning in room.run(self.cluster.core(), &begun.events) {
            let own_move = begun.moves.iter_mut().find(|started| started.profile == warning.resource);
            let outcome = own_move.and_then(|started| started.outcome.as_mut());
            outcome.map_or(&mut mark.warnings, |outcome| &mut outcome.warnings).push(warning);
        }
        Ok((begun.moves, Some(head.outcome(mark))))
    }

    async fn set_evacuated(&self, head: ChangeHead, server: &Name, evacuated: bool) -> Result<Checked, Status> {
        self.change(&head, Intent::Apply(Operation::SetEvacuated { server: server.clone(), evacuated })).await
    }

    /// The moves run concurrently, because each one may wait for a server to flush its file systems. Those whose target
    /// has changed meanwhile are planned again.
    async fn start_moves(
        &self,
        head: &ChangeHead,
        server: &Name,
        plan: impl Fn(&State) -> Result<Plan, Status>,
        begun: &mut Begun,
    ) -> Result<(), Status> {
        let start = |(operation, premise): (Operation, Option<Premise>)| async move {
            let Some(Goal::Move { profile, to }) = operation.goal() else { unreachable!("the plan has only moves") };
            let head = head.part(server, &profile).assuming(premise);
            let checked = self.change(&head, Intent::Apply(operation)).await?;
            Ok((checked.applied.events.clone(), write_move(&head, &profile, Some(&to), checked)))
        };
        loop {
            let operations = {
                let state = self.read(head.head(), false).await?;
                let Plan { mut replayed, mut moves } = plan(&state)?;
                replayed.retain(|earlier| !begun.has(&earlier.profile));
                begun.moves.extend(replayed);
                moves.retain(|(profile, _)| !begun.has(&resource_name(ResourceKind::Profile, profile)));
                let release = |(profile, to)| Operation::ReleaseProfile { profile, to: Some(to), if_match: None };
                state.with_premises(moves.into_iter().map(release).collect())
            };
            let mut refusals: Vec<Status> = Vec::new();
            for answer in join_all(operations.into_iter().map(start)).await {
                match answer {
                    Ok((events, started)) => {
                        begun.events.extend(events);
                        begun.moves.push(started);
                    }
                    Err(refusal) => refusals.push(refusal),
                }
            }
            if refusals.is_empty() {
                return Ok(());
            }
            refusals.into_iter().find(|refusal| !head.may_plan_again(refusal)).map_or(Ok(()), Err)?;
        }
    }

    /// Groups the tasks of the moves. There are none in a preview, or before the upgrade is finalised.
    async fn group_moves(
        &self,
        head: &ChangeHead,
        server: &Name,
        moves: &[Move],
        begin: impl FnOnce(Vec<Revision>) -> TaskChange,
    ) -> Result<String, Status> {
        let parts: Vec<_> = moves.iter().filter_map(|part| parse_task_name(&part.outcome.as_ref()?.task)).collect();
        if parts.is_empty() {
            return Ok(String::new());
        }
        // The digest is constant, because a retry may find other parts.
        let head = head.part(server, &TASK_PART).asking(0);
        Ok(head.outcome(self.change(&head, Intent::Apply(Operation::ChangeTask(begin(parts)))).await?).task)
    }

    fn plan_evacuation(
        &self,
        state: &State,
        head: &ChangeHead,
        server: &Name,
        target: Option<&Name>,
    ) -> Result<Plan, Status> {
        [server].into_iter().chain(target).try_for_each(|name| require_server(state, name))?;
        let is_arriving = |binding: &Binding| binding.server != *server && binding.target() == Some(server);
        if let Some((name, _)) =
            state.profiles().iter().find(|(_, stored)| stored.value.binding.iter().any(is_arriving))
        {
            return Err(status::of_call(CallError::InvalidTarget(format!(
                "profile '{name}' is moving to server '{server}', which would then not be empty; try again when that \
                 move has ended, or cancel it"
            ))));
        }
        let selection = select(state, head, server, |binding| binding.server == *server)?;
        let agents = self.cluster.core().reports.running_agents(state);
        let fleet = fleet(state, &agents);
        let moves_to = |to: Option<&Name>| fitting(fleet.evacuate(&selection.remaining, to), to);
        // A retry continues with the dedicated spare of the first attempt, which is no longer empty.
        let is_dedicated = |spare: &&Name| state.servers().get(*spare).is_some_and(|stored| !stored.value.shared_spare);
        let earlier = selection.earlier_target.filter(|_| target.is_none()).filter(is_dedicated);
        let moves = earlier.and_then(|spare| moves_to(Some(spare)).ok()).map_or_else(|| moves_to(target), Ok)?;
        Ok(Plan { replayed: selection.replayed, moves })
    }

    fn plan_refill(&self, state: &State, head: &ChangeHead, server: &Name) -> Result<Plan, Status> {
        require_server(state, server)?;
        // A move to another server, or an undeployment, is the operator's later decision.
        let is_away = |binding: &Binding| {
            binding.origins().any(|origin| origin == server)
                && (!binding.is_leaving() || binding.target() == Some(server))
        };
        let Selection { replayed, remaining, .. } = select(state, head, server, is_away)?;
        let agents = self.cluster.core().reports.running_agents(state);
        Ok(Plan { replayed, moves: fitting(fleet(state, &agents).evacuate(&remaining, Some(server)), Some(server))? })
    }
}

pub(super) fn require_server(state: &State, name: &Name) -> Result<(), Status> {
    let missing = || status::not_found("server", name.as_str(), &resource_name(ResourceKind::Server, name));
    state.servers().contains_key(name).then_some(()).ok_or_else(missing)
}

fn select<'a>(
    state: &'a State,
    head: &ChangeHead,
    server: &Name,
    is_wanted: impl Fn(&Binding) -> bool,
) -> Result<Selection<'a>, Status> {
    let mut selection = Selection::default();
    for profile in state.profiles().values().map(|stored| &stored.value) {
        let Some(binding) = &profile.binding else { continue };
        if let Some(applied) = head.part(server, &profile.name).replay(state) {
            selection.earlier_target = binding.target().or((!is_wanted(binding)).then_some(&binding.server));
            let task = task_at(state, applied.revision, Some((ResourceKind::Profile, &profile.name)));
            let checked = Checked { applied, task, pending: binding.pending.is_some(), ..Checked::default() };
            selection.replayed.push(write_move(head, &profile.name, selection.earlier_target, checked));
        } else if let Some(prepared) = binding.prepared.as_ref().filter(|_| is_wanted(binding)) {
            let (profile, target) = (profile.name.clone(), prepared.server.clone());
            return Err(status::of_call(CallError::Rejected(Rejection::LiveMovePrepared { profile, target })));
        } else if is_wanted(binding) && binding.phase != (BindingPhase::Releasing { to: None }) {
            selection.remaining.push(profile);
        }
    }
    Ok(selection)
}

fn fitting(decisions: Vec<Decision<'_>>, chosen: Option<&Name>) -> Result<Vec<(Name, Name)>, Status> {
    let fit = |Decision { profile, target, .. }| {
        let name = &profile.name;
        target.map(|target| (name.clone(), target.clone())).map_err(|MoveProblem { text, .. }| {
            let text = format!("cannot move profile '{name}': {text}");
            match chosen {
                Some(_) => status::of_call(CallError::InvalidTarget(text)),
                None => status::no_spare(&resource_name(ResourceKind::Profile, name), text),
            }
        })
    };
    decisions.into_iter().map(fit).collect()
}

fn write_move(head: &ChangeHead, profile: &Name, target: Option<&Name>, checked: Checked) -> Move {
    let (profile, target) = (resource_name(ResourceKind::Profile, profile), reference(ResourceKind::Server, target));
    Move { profile, target, outcome: Some(head.outcome(checked)) }
}
