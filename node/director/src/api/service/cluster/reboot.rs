//! The start of a reboot. The leader performs its steps: see `api::roll`.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use tonic::Status;
use twinrail_control::reboot::{self, Evacuation, Fate};
use twinrail_control::what_if::Machines;
use twinrail_failover::spares::{Agents, Offer};
use twinrail_proto::domain::{AdminState, Goal, Name, Reboot, ResourceKind, Roll, RollMachine, RollStep, TaskResult};
use twinrail_proto::grpc::convert::{reference, resource_name};
use twinrail_proto::grpc::internal::v1::RebootStep;
use twinrail_proto::grpc::v1::{self, Reason};
use twinrail_raft_store::state::State;

use super::upgrade::{known_faults, refuse, updated};
use crate::api::Api;
use crate::api::call::ChangeHead;
use crate::api::roll::observe::{check_moves, harm_of_loss, survey_cluster};
use crate::api::spares::select;
use crate::cluster::calls::leader::digest;
use crate::control::inspection::inspect::reboot_step;

/// The machines that a call names.
#[derive(Debug)]
pub(super) enum Selection {
    All,
    Some(v1::WhatIfRequest),
    /// Those that the last reboot has left.
    Rest,
}

impl Api {
    /// Makes all checks that are possible before the first change, and begins the task. `options` has no machines yet.
    pub(super) async fn begin_reboot(
        &self,
        head: ChangeHead,
        selection: Selection,
        options: Roll,
    ) -> Result<v1::RebootClusterResponse, Status> {
        let asked = digest(format!("reboot {selection:?} {}", options.force).as_bytes());
        let head = head.asking(asked);
        if let Some(replayed) = self.earlier_roll(&head, asked).await? {
            return Ok(v1::RebootClusterResponse { outcome: Some(head.outcome(replayed)), machines: Vec::new() });
        }
        // The plan of a large cluster takes too long for the state's lock.
        let state = State::clone(&*self.read(head.head(), false).await?);
        let agents = self.cluster.core().reports.running_agents(&state);
        let mut warnings = Vec::new();
        let roll = match selection {
            Selection::Rest => rest_of_last(&state, options).map_err(refuse)?,
            Selection::All => self.new_reboot(&state, &agents, all_machines(&state), options, &mut warnings)?,
            Selection::Some(request) => {
                self.new_reboot(&state, &agents, select(&state, &request)?, options, &mut warnings)?
            }
        };
        let machines = self.check_reboot(&head, &state, &agents, &roll).await?;
        let outcome = self.begin_roll(&head, roll).await?;
        let (effects, disruptions) = (effects(&machines), disruptions(&machines));
        let machines = machines.iter().map(Visit::write).collect();
        Ok(v1::RebootClusterResponse {
            outcome: Some(v1::Outcome { effects, disruptions, warnings, ..outcome }),
            machines,
        })
    }

    fn new_reboot(
        &self,
        state: &State,
        agents: &Agents,
        selected: Machines,
        options: Roll,
        warnings: &mut Vec<v1::Disruption>,
    ) -> Result<Roll, Status> {
        let mut remaining = Vec::new();
        for machine in join_roles(state, selected) {
            let (reason, cause) = match machine.server().map(|server| agents.get(server).map(Offer::is_diskless)) {
                Some(Some(true)) => (Reason::Maintenance, "is diskless; use `twinrail profile restart`"),
                Some(None) if options.force && machine.director().is_none() => (Reason::ServerOffline, "is offline"),
                Some(None) => {
                    return Err(refuse(format!("{machine} is offline, or has no agent; --force leaves it out")));
                }
                Some(Some(false)) | None => {
                    remaining.push(machine);
                    continue;
                }
            };
            warnings.push(disruption(
                resource_of(&machine),
                reason,
                format!("{machine} is left out, because it {cause}"),
            ));
        }
        if remaining.is_empty() {
            return Err(refuse("none of the selected machines can be rebooted".to_owned()));
        }
        reboot::sort(state, &mut remaining, self.cluster.core().consensus.leader().as_ref());
        let survey = survey_cluster(&self.cluster, true);
        if remaining.iter().any(|machine| machine.director().is_some()) {
            survey.check_directors().map_err(refuse)?;
        }
        let (known_faults, reboot) = (known_faults(&survey)?, Some(Reboot::default()));
        Ok(Roll { remaining, known_faults, reboot, step: RollStep::Plan, ..options })
    }

    async fn check_reboot(
        &self,
        head: &ChangeHead,
        state: &State,
        agents: &Agents,
        roll: &Roll,
    ) -> Result<Vec<Visit>, Status> {
        let mut evacuations = reboot::forecast(state, agents, &roll.remaining, roll.reboot.clone().unwrap_or_default());
        let is_past_its_reboot = roll.step != RollStep::Plan;
        if let Some(current) = evacuations.first_mut().filter(|_| is_past_its_reboot) {
            current.clear();
        }
        // The director of a reboot that has failed is resumed before the next one leaves.
        let is_any_drained = state.directors().values().any(|stored| stored.value.admin_state == AdminState::Drained);
        let check = |(machine, mut evacuation): (RollMachine, Evacuation)| async move {
            if let Some(harm) = harm_of_loss(&self.cluster, state, &machine).filter(|_| !is_any_drained) {
                return Err(harm);
            }
            let status = reboot_step(&self.cluster, &machine, RebootStep::default()).await;
            let has_hook = status.map_err(|error| format!("cannot reboot {machine}: {error}"))?.has_hook;
            // Only the first move of a profile can be checked now.
            let is_there = |profile: &Name, _: &mut Fate| {
                machine.server().is_some_and(|server| state.profiles_on(server).any(|found| found.name == *profile))
            };
            let mut first_moves: Evacuation = evacuation.extract_if(.., is_there).collect();
            check_moves(&self.cluster, &mut first_moves, head.head().deadline()).await;
            evacuation.extend(first_moves);
            let visit = Visit { machine, has_hook, evacuation };
            visit.obstacle().filter(|_| !roll.force).map_or(Ok(visit), Err)
        };
        let visits = join_all(roll.remaining.iter().cloned().zip(evacuations).map(check)).await;
        visits.into_iter().collect::<Result<_, _>>().map_err(refuse)
    }
}

/// The plan for one machine.
struct Visit {
    machine: RollMachine,
    has_hook: bool,
    evacuation: Evacuation,
}

impl Visit {
    fn obstacle(&self) -> Option<String> {
        self.evacuation.iter().find_map(|(profile, fate)| match fate {
            Fate::Stuck(cause) => Some(format!(
                "profile {profile} cannot leave {}: {cause}. With --force, it is down during that reboot",
                self.machine
            )),
            Fate::Moves { .. } | Fate::Stays => None,
        })
    }

    fn write(&self) -> v1::PlannedReboot {
        let write = |(profile, fate): (&Name, &Fate)| {
            let (target, returns) =
                if let Fate::Moves { to, returns } = fate { (Some(to), *returns) } else { (None, false) };
            let profile = resource_name(ResourceKind::Profile, profile);
            v1::PlannedMove { profile, target: reference(ResourceKind::Server, target), returns }
        };
        v1::PlannedReboot {
            server: reference(ResourceKind::Server, self.machine.server()),
            director: reference(ResourceKind::Director, self.machine.director()),
            has_hook: self.has_hook,
            moves: self.evacuation.iter().map(write).collect(),
        }
    }
}

/// A server without a machine has nothing to reboot.
fn all_machines(state: &State) -> Machines {
    let claimed = state.servers().iter().filter(|(_, stored)| stored.value.machine_id.is_some());
    Machines {
        servers: claimed.map(|(name, _)| name.clone()).collect(),
        directors: state.directors().keys().cloned().collect(),
    }
}

/// One role selects the whole machine.
fn join_roles(state: &State, Machines { mut servers, directors }: Machines) -> Vec<RollMachine> {
    let server_of = |director: &Name| {
        state.directors()[director].value.server.clone().filter(|it| state.servers().contains_key(it))
    };
    let (beside, alone): (BTreeSet<Name>, _) =
        directors.into_iter().partition(|director| server_of(director).is_some());
    servers.extend(beside.iter().filter_map(server_of));
    let with_director = |server: Name| RollMachine::Server {
        director: state.director_beside(&server).map(|it| it.name.clone()),
        server,
    };
    alone.into_iter().map(RollMachine::Director).chain(servers.into_iter().map(with_director)).collect()
}

/// Moves are planned or begun again, because the cluster has changed since.
fn rest_of_last(state: &State, options: Roll) -> Result<Roll, String> {
    let last = state.tasks().values().rev().find_map(|task| match &task.goal {
        Goal::Roll(roll) if roll.reboot.is_some() => Some((task, Roll::clone(roll))),
        _ => None,
    });
    let Some((_, mut roll)) = last.filter(|(task, _)| task.result() != Some(&TaskResult::Succeeded)) else {
        return Err("no reboot has failed or was cancelled, so there is none to continue".to_owned());
    };
    roll.remaining.retain(|machine| {
        machine.server().is_none_or(|server| state.servers().contains_key(server))
            && machine.director().is_none_or(|director| state.directors().contains_key(director))
    });
    match &mut roll.step {
        RollStep::Evacuate { .. } | RollStep::Drain | RollStep::Hook => roll.step = RollStep::Plan,
        RollStep::Refill { since, .. } => *since = state.revision(),
        _ => {}
    }
    roll.reboot.iter_mut().for_each(|reboot| reboot.waits_for.clear());
    Ok(Roll { force: roll.force || options.force, step_timeout_ms: options.step_timeout_ms, ..roll })
}

fn effects(visits: &[Visit]) -> Vec<v1::Effect> {
    let effect = |(number, visit): (usize, &Visit)| {
        let hook = if visit.has_hook { ", after its hook" } else { "" };
        let text = format!("{number} of {}{hook}", visits.len());
        v1::Effect { before: None, ..updated(resource_of(&visit.machine), "reboot", "", &text) }
    };
    (1..).zip(visits).map(effect).collect()
}

fn disruptions(visits: &[Visit]) -> Vec<v1::Disruption> {
    let mut stories: BTreeMap<&Name, Vec<String>> = BTreeMap::new();
    for Visit { machine, evacuation, .. } in visits {
        let server = machine.key().1;
        for (profile, fate) in evacuation {
            stories.entry(profile).or_default().push(match fate {
                Fate::Moves { to, returns: false } => format!("restarts on {to}"),
                Fate::Moves { to, returns: true } => format!("restarts on {to}, then on {server}"),
                Fate::Stays => format!("is down while {server} reboots"),
                Fate::Stuck(cause) => format!("is down while {server} reboots: {cause}"),
            });
        }
    }
    let write = |(profile, story): (&Name, Vec<String>)| {
        let text = format!("profile {profile} {}", story.join(", and later "));
        disruption(resource_name(ResourceKind::Profile, profile), Reason::ApplicationStopped, text)
    };
    stories.into_iter().map(write).collect()
}

fn resource_of(machine: &RollMachine) -> String {
    let (kind, name) = machine.key();
    resource_name(kind, name)
}

pub(super) fn disruption(resource: String, reason: Reason, text: String) -> v1::Disruption {
    v1::Disruption { resource, reason: reason.into(), text, blocking: false }
}
