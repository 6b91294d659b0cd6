//! What the leader observes for a step of an upgrade or a reboot.

use std::time::Duration;

use tokio::time::Instant;
use twinrail_common::upgrade::{Survey, fault_digest};
use twinrail_control::reboot::{self, Evacuation, Fate, Position};
use twinrail_control::what_if::{self, Machines, what_if};
use twinrail_proto::domain::{Moves, Name, ResourceKind, Revision, Roll, RollMachine, RollStep};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::internal::v1::RebootStep;
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::State;
use twinrail_status::observed::printable;

use super::step::{Move, Observation, Process, must_be_empty};
use crate::api::Api;
use crate::api::overview::write_cluster;
use crate::api::resource::{ReadableResource, stamp};
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::status::AdapterCounts;
use crate::control::inspection::inspect::reboot_step;
use crate::control::inspection::moves::move_obstacle;

const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// What this director's API would report. It reads the state, so the caller must not hold it.
pub fn survey_cluster(cluster: &Cluster, includes_applications: bool) -> Survey {
    let api = Api { cluster: cluster.clone(), last_change: Default::default(), turns: Default::default() };
    let status = cluster.status();
    let state = cluster.local_state();
    let cluster = write_cluster(&status, AdapterCounts::default(), &state, false);
    let deployed = state.profiles().values().filter(|found| found.value.binding.is_some());
    let profiles: Vec<v1::Profile> =
        deployed.map(|found| api.show_profile(&state, &found.value, stamp(found))).collect();
    let servers: Vec<v1::Server> = state.servers().values().map(|found| found.value.write(stamp(found))).collect();
    drop(state);
    let servers = servers.into_iter().map(|server| api.with_condition(server)).collect();
    Survey { cluster, profiles, servers, includes_applications }
}

pub(super) async fn process(
    cluster: &Cluster,
    task: Revision,
    roll: &Roll,
    machine: &RollMachine,
) -> Result<Process, String> {
    if let (None, Some(director)) = (&roll.reboot, machine.director()) {
        let v1::RestartDirectorResponse { instance, running_version, installed_version, .. } =
            cluster.inspect_director(director).await.map_err(|error| error.to_string())?;
        return Ok(Process { instance, running_version, installed_version, ..Process::default() });
    }
    // Asking for the hook's state starts it.
    let step =
        RebootStep { hook_for_task: if roll.step == RollStep::Hook { task.0 } else { 0 }, ..RebootStep::default() };
    let status = reboot_step(cluster, machine, step).await?;
    Ok(Process {
        instance: printable(&status.boot),
        is_hook_done: status.is_hook_done,
        hook_failure: Some(printable(&status.hook_failure)).filter(|failure| !failure.is_empty()),
        ..Process::default()
    })
}

/// The caller adds the time and the last error.
pub(super) async fn observe(
    cluster: &Cluster,
    roll: &Roll,
    machine: &RollMachine,
    process: Result<Process, String>,
) -> Observation {
    let is_emptied = must_be_empty(roll, process.as_ref().ok());
    let evacuation = if is_emptied { evacuation(cluster, roll).await } else { Evacuation::new() };
    let survey = survey_cluster(cluster, roll.reboot.is_some());
    let resource = machine.director().map(|director| resource_name(ResourceKind::Director, director));
    let is_current = |status: &&v1::DirectorStatus| Some(&status.director) == resource.as_ref();
    let is_drained = |status: &v1::DirectorStatus| status.admin_state() == v1::AdminState::Drained;
    let directors = &survey.cluster.directors;
    let current = directors.iter().find(is_current);
    let is_other_drained =
        resource.is_some() && directors.iter().any(|status| !is_current(&status) && is_drained(status));
    let fault = survey.check_working(|fault| roll.known_faults.contains(&fault_digest(fault))).err();
    let obstacle = fault.or(is_other_drained.then(|| "another director is drained".to_owned()));
    let state = cluster.local_state();
    Observation {
        leader: cluster.own().clone(),
        revision: state.revision(),
        is_drained: current.is_some_and(is_drained),
        is_evacuated: machine.server().and_then(|name| state.servers().get(name)).is_some_and(|it| it.value.evacuated),
        adapters: current.map_or(0, |status| status.adapters),
        obstacle: obstacle.or_else(|| is_emptied.then(|| harm_of_loss(cluster, &state, machine))?),
        process,
        evacuation,
        moves: match &roll.step {
            RollStep::Evacuate { moves, since } | RollStep::Refill { moves, since } => {
                unfinished(&state, moves, *since)
            }
            _ => Vec::new(),
        },
        elapsed: Duration::ZERO,
        last_error: None,
    }
}

async fn evacuation(cluster: &Cluster, roll: &Roll) -> Evacuation {
    let Some(reboot) = &roll.reboot else { return Evacuation::new() };
    let mut evacuation = {
        let state = cluster.local_state();
        let agents = cluster.core().reports.running_agents(&state);
        reboot::evacuation(&state, &agents, Position { remaining: &roll.remaining, rebooted: &reboot.rebooted })
    };
    check_moves(cluster, &mut evacuation, Instant::now() + CHECK_TIMEOUT).await;
    evacuation
}

/// Asks the servers, because the plan does not know of disks that other programs use.
pub async fn check_moves(cluster: &Cluster, evacuation: &mut Evacuation, deadline: Instant) {
    for (profile, fate) in evacuation {
        if let Fate::Moves { to, .. } = fate
            && let Some(obstacle) = move_obstacle(cluster, profile, to, deadline).await
        {
            *fate = Fate::Stuck(printable(&obstacle.text));
        }
    }
}

/// What the what-if planner has against the machine's absence, apart from the machine's own profiles.
pub fn harm_of_loss(cluster: &Cluster, state: &State, machine: &RollMachine) -> Option<String> {
    let core = cluster.core();
    let (quorum, agents) = (core.control.read(|control| control.quorum()), core.reports.running_agents(state));
    let lost = Machines { directors: [machine.director()?.clone()].into(), ..Machines::default() };
    let forecast = what_if(state, core.control.world(), &quorum, agents.clone(), lost);
    if !forecast.quorum.exists() {
        return Some(format!("the quorum would be lost without {machine}"));
    }
    let runs_elsewhere = |server: &Name| Some(server) != machine.server() && agents.contains_key(server);
    forecast.profiles.iter().find_map(|entry| {
        let is_harmed = entry.fate == what_if::Fate::Stops && entry.failovers > 0 && !entry.involves_preemption();
        let cause = entry.problem.as_ref().filter(|_| is_harmed)?;
        let text = format!("profile {} would stop without {machine}: {}", entry.profile.name, cause.text);
        runs_elsewhere(&entry.profile.binding.as_ref()?.server).then_some(text)
    })
}

/// A profile that an operator has meanwhile undeployed, or sent elsewhere, counts as done.
fn unfinished(state: &State, moves: &Moves, since: Revision) -> Vec<(Name, Move)> {
    let judge = |(profile, to): (&Name, &Name)| {
        let binding = state.profiles().get(profile)?.value.binding.as_ref()?;
        let later = state.tasks().range(Revision(since.0 + 1)..).map(|(_, task)| task);
        let later = later.filter(|task| !task.goal.is_for_service());
        let progress = match later.rev().find(|task| task.goal.profile() == Some(profile)) {
            None => (binding.server != *to).then_some(Move::NotBegun)?,
            Some(task) if task.end.is_none() => Move::UnderWay,
            Some(task) => Move::Failed(task.failure()?.text.clone()),
        };
        Some((profile.clone(), progress))
    };
    moves.iter().filter_map(judge).collect()
}
