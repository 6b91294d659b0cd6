//! The consequences of draining or removing a director, and of a machine that is a director and a server.

use twinrail_control::what_if::{Fate, Machines, what_if};
use twinrail_failover::placement;
use twinrail_proto::domain::{AdminState, Name, ResourceKind};
use twinrail_proto::grpc::convert::{adapter_name, resource_name};
use twinrail_proto::grpc::v1::{Disruption, Reason};

use super::warning;
use crate::cluster::core::Core;

/// The resource names of the adapters that a drain leaves, or has left, on a director. Takes the state lock.
pub(crate) fn staying_adapters(core: &Core, director: &Name) -> Vec<String> {
    drain(core, director).into_iter().map(|warning| warning.resource).collect()
}

pub(super) fn drain(core: &Core, director: &Name) -> Vec<Disruption> {
    core.with_view(|state, view| {
        let staying = placement::drain(view, director).stranded;
        let warnings = staying.into_iter().filter_map(|id| state.adapter(id)).map(|(profile, adapter)| {
            let text = format!(
                "{}/{} stays on director {director}: no other director can serve it, so stopping {director} stops its \
                 traffic",
                profile.name, adapter.name
            );
            warning(adapter_name(&profile.name, adapter.kind, adapter.name), Reason::AdapterStays, text)
        });
        warnings.collect()
    })
}

/// A drain usually precedes a stop of the director. If that would lose the quorum, this names the profiles that stop.
pub(super) fn lost_quorum(core: &Core, director: &Name) -> Vec<Disruption> {
    let state = core.state.read();
    let quorum = core.control.read(|control| control.quorum());
    let lost = Machines { directors: [director.clone()].into(), ..Machines::default() };
    let forecast = what_if(&state, core.control.world(), &quorum, core.reports.running_agents(&state), lost);
    if forecast.quorum.exists() {
        return Vec::new();
    }
    let text = format!(
        "do not stop director {director} now: that would lose the quorum, with {} of {} voters left",
        forecast.quorum.running.len(),
        forecast.quorum.voters
    );
    let mut warnings = vec![warning(resource_name(ResourceKind::Director, director), Reason::QuorumAtRisk, text)];
    for entry in &forecast.profiles {
        let name = &entry.profile.name;
        let verb = if entry.fate == Fate::Continues { "endanger" } else { "stop" };
        let cause = entry.problem.as_ref().map_or("", |problem| &problem.text);
        let text = format!("stopping director {director} would {verb} profile {name}: {cause}");
        warnings.push(warning(resource_name(ResourceKind::Profile, name), Reason::NoQuorum, text));
    }
    warnings
}

/// A drain does not prepare the server on the director's machine for a shutdown.
pub(super) fn busy_server(core: &Core, director: &Name) -> Option<Disruption> {
    let state = core.state.read();
    let server = state.directors().get(director)?.value.server.as_ref()?;
    state.profiles_on(server).next()?;
    let text = format!(
        "server {server} is on the same machine and has profiles: before a shutdown, also run `twinrail server evacuate \
         {server}`"
    );
    Some(warning(resource_name(ResourceKind::Server, server), Reason::SameMachine, text))
}

pub(super) fn undrained_director(core: &Core, server: &Name) -> Option<Disruption> {
    let state = core.state.read();
    let name = &state.director_beside(server).filter(|director| director.admin_state != AdminState::Drained)?.name;
    let text =
        format!("director {name} is on the same machine: before a shutdown, also run `twinrail director drain {name}`");
    Some(warning(resource_name(ResourceKind::Director, name), Reason::SameMachine, text))
}

pub(super) fn removal(core: &Core, director: &Name) -> Disruption {
    let voters = core.consensus.voter_ids().into_iter().filter_map(|id| core.members.name_of(id));
    let remaining: Vec<Name> = voters.filter(|voter| voter != director).collect();
    let reachable = remaining.iter().filter(|voter| **voter == core.own || core.control.is_alive(voter)).count();
    let text = format!(
        "director {director} leaves the cluster permanently, and needs a new ID and an empty store to rejoin. {}",
        describe_quorum(remaining.len(), reachable)
    );
    warning(resource_name(ResourceKind::Director, director), Reason::DirectorRemoved, text)
}

fn describe_quorum(voters: usize, reachable: usize) -> String {
    let quorum = voters / 2 + 1;
    let tolerance = match reachable.saturating_sub(quorum) {
        0 => "the next failure of a director stops all traffic that has no quorum grace".to_owned(),
        1 => "the cluster survives the failure of one more director".to_owned(),
        losses => format!("the cluster survives the failure of {losses} more directors"),
    };
    format!("The quorum is then {quorum} of {voters}, with {reachable} reachable: {tolerance}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reachable_voters_add_fault_tolerance() {
        assert!(describe_quorum(2, 2).contains("2 of 2, with 2 reachable: the next failure"));
        assert!(describe_quorum(4, 3).contains("3 of 4, with 3 reachable: the next failure"));
        assert!(describe_quorum(4, 4).ends_with("one more director"));
        assert!(describe_quorum(5, 5).ends_with("2 more directors"));
    }
}
