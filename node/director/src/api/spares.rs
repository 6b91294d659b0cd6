//! Spare servers in the API: their coverage, and the evacuation of a server.

use futures::future::join_all;
use tonic::Status;
use twinrail_control::fleet;
use twinrail_failover::spares::{Coverage, Decision};
use twinrail_proto::domain::{BindingPhase, MoveProblem, Name, Profile, ResourceKind};
use twinrail_proto::grpc::convert::{
    Path, parse_optional_reference, parse_reference, reference, resource_name, write_move_problem,
};
use twinrail_proto::grpc::v1::{self, evacuate_server_response::Move};
use twinrail_raft_store::state::{Operation, Rejection, State, TaskChange};

use super::call::ChangeHead;
use super::resource::checked;
use super::{Api, status};
use crate::problems::tasks::{parse_task_name, task_at};
use crate::{CallError, Checked, Intent};

impl Api {
    pub fn spare_coverage(&self, state: &State) -> Option<v1::SpareCoverage> {
        let agents = self.cluster.running_agents(state);
        let Coverage { available_spares, protected_profiles, losses_covered, uncovered } =
            fleet(state, &agents).coverage(&self.cluster.withheld_replacements(state))?;
        let write = |(profile, problem): (&Profile, MoveProblem)| v1::UncoveredProfile {
            profile: resource_name(ResourceKind::Profile, &profile.name),
            server: reference(ResourceKind::Server, profile.binding.as_ref().map(|it| &it.server)),
            problem: Some(write_move_problem(&problem)),
        };
        Some(v1::SpareCoverage {
            available_spares: available_spares as u32,
            protected_profiles: protected_profiles as u32,
            server_losses_covered: losses_covered as u32,
            uncovered_profiles: uncovered.into_iter().map(write).collect(),
        })
    }

    /// The moves run concurrently, because each one may wait for the server to flush its file systems.
    pub async fn evacuate(
        &self,
        head: &ChangeHead,
        server: &str,
        target: &str,
    ) -> Result<v1::EvacuateServerResponse, Status> {
        let (server, target) = checked(|problems| {
            let server = parse_reference(ResourceKind::Server, server, &Path::Root("name"), problems);
            let target = parse_optional_reference(ResourceKind::Server, target, &Path::Root("target"), problems);
            Some((server?, target?))
        })?;
        let Plan { replayed, moves } =
            self.plan(&*self.read(head.head(), false).await?, head, &server, target.clone())?;
        let server = &server;
        let start = |(profile, to): (Name, Name)| async move {
            let head = head.part(server, &profile);
            let operation =
                Operation::ReleaseProfile { profile: profile.clone(), to: Some(to.clone()), if_match: None };
            let checked = self.change(&head, Intent::Apply(operation)).await?;
            Ok(write_move(&head, &profile, Some(&to), checked))
        };
        let moves = replayed.into_iter().map(Ok).chain(join_all(moves.into_iter().map(start)).await);
        let moves: Vec<Move> = moves.collect::<Result<_, Status>>()?;
        Ok(v1::EvacuateServerResponse { task: self.begin_evacuation(head, server, target, &moves).await?, moves })
    }

    /// Groups the tasks of the moves. There are none in a preview, or before the upgrade is finalised.
    async fn begin_evacuation(
        &self,
        head: &ChangeHead,
        server: &Name,
        to: Option<Name>,
        moves: &[Move],
    ) -> Result<String, Status> {
        let parts: Vec<_> = moves.iter().filter_map(|part| parse_task_name(&part.outcome.as_ref()?.task)).collect();
        if parts.is_empty() {
            return Ok(String::new());
        }
        // The suffix is no profile's name. The digest is constant, because a retry may find other parts.
        let head = head.part(server, &"*").asking(0);
        let change = TaskChange::BeginEvacuation { server: server.clone(), to, parts };
        Ok(head.outcome(self.change(&head, Intent::Apply(Operation::ChangeTask(change))).await?).task)
    }

    fn plan(&self, state: &State, head: &ChangeHead, server: &Name, target: Option<Name>) -> Result<Plan, Status> {
        if let Some(unknown) = [server].into_iter().chain(&target).find(|it| !state.servers().contains_key(*it)) {
            return Err(status::not_found("server", unknown.as_str(), &resource_name(ResourceKind::Server, unknown)));
        }
        let (mut replayed, mut profiles, mut earlier_target) = (Vec::new(), Vec::new(), None);
        for profile in state.profiles().values().map(|it| &it.value) {
            let Some(binding) = &profile.binding else { continue };
            if let Some(applied) = head.part(server, &profile.name).replay(state) {
                earlier_target = binding.target().or(Some(&binding.server).filter(|it| *it != server));
                let task = task_at(state, applied.revision, Some((ResourceKind::Profile, &profile.name)));
                let checked = Checked { applied, task, pending: binding.pending.is_some(), ..Checked::default() };
                replayed.push(write_move(head, &profile.name, earlier_target, checked));
            } else if let Some(prepared) = binding.prepared.as_ref().filter(|_| binding.server == *server) {
                let (profile, target) = (profile.name.clone(), prepared.server.clone());
                return Err(status::of_call(CallError::Rejected(Rejection::LiveMovePrepared { profile, target })));
            } else if binding.server == *server && binding.phase != (BindingPhase::Releasing { to: None }) {
                profiles.push(profile);
            }
        }
        let agents = self.cluster.running_agents(state);
        let fleet = fleet(state, &agents);
        let moves_to =
            |to: Option<&Name>| fleet.evacuate(&profiles, to).into_iter().map(|it| fitting(it, to)).collect();
        // A retry continues with the spare of the first attempt, which is no longer empty.
        let continued = earlier_target.filter(|_| target.is_none()).map(Some).map(moves_to).and_then(Result::ok);
        Ok(Plan { replayed, moves: continued.map_or_else(|| moves_to(target.as_ref()), Ok)? })
    }
}

struct Plan {
    /// The moves that an earlier attempt with the same request ID has started.
    replayed: Vec<Move>,
    /// The other profiles, each with its target.
    moves: Vec<(Name, Name)>,
}

fn fitting(Decision { profile, target }: Decision<'_>, chosen: Option<&Name>) -> Result<(Name, Name), Status> {
    let name = &profile.name;
    target.map(|it| (name.clone(), it.clone())).map_err(|MoveProblem { text, .. }| {
        let text = format!("cannot move profile '{name}': {text}");
        match chosen {
            Some(_) => status::of_call(CallError::InvalidTarget(text)),
            None => status::no_spare(&resource_name(ResourceKind::Profile, name), text),
        }
    })
}

fn write_move(head: &ChangeHead, profile: &Name, target: Option<&Name>, checked: Checked) -> Move {
    let (profile, target) = (resource_name(ResourceKind::Profile, profile), reference(ResourceKind::Server, target));
    Move { profile, target, outcome: Some(head.outcome(checked)) }
}
