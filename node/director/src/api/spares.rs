//! Spare servers in the API: their coverage, the choice of a shared spare, and the predicted result of a loss.

use tonic::Status;
use twinrail_control::fleet;
use twinrail_control::what_if::{Fate, Forecast, Machines, ProfileForecast, what_if};
use twinrail_failover::spares::Uncovered;
use twinrail_proto::domain::{Labels, Name, ResourceKind};
use twinrail_proto::grpc::convert::{Path, parse_reference, reference, resource_name, write_move_problem};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::State;

use super::evacuation::require_server;
use super::resource::checked;
use super::{Api, status};
use crate::serving::servers::spares::coverage;

impl Api {
    pub fn spare_coverage(&self, state: &State) -> Option<v1::SpareCoverage> {
        let coverage = coverage(self.cluster.core(), state)?;
        let write = |Uncovered { profile, server, problem }: &Uncovered| v1::UncoveredProfile {
            profile: resource_name(ResourceKind::Profile, profile),
            server: resource_name(ResourceKind::Server, server),
            problem: Some(write_move_problem(problem)),
        };
        Some(v1::SpareCoverage {
            available_spares: coverage.available_spares as u32,
            shared_spares: coverage.shared_spares as u32,
            protected_profiles: coverage.protected_profiles as u32,
            server_losses_covered: coverage.losses_covered as u32,
            uncovered_profiles: coverage.uncovered.iter().map(write).collect(),
        })
    }

    /// The server for a deployment that names none. A deployed profile gets its own, so that the state recognises a
    /// retry and refuses anything else.
    pub fn choose_server(&self, state: &State, name: &Name) -> Result<Name, Status> {
        if state.servers().values().all(|stored| !stored.value.shared_spare) {
            let missing = Err("is required, because the cluster has no shared spare to choose from");
            return checked(|problems| problems.check(&Path::Root("server"), missing));
        }
        let resource = resource_name(ResourceKind::Profile, name);
        let stored =
            state.profiles().get(name).ok_or_else(|| status::not_found("profile", name.as_str(), &resource))?;
        if let Some(binding) = &stored.value.binding {
            return Ok(binding.server.clone());
        }
        let agents = self.cluster.core().reports.running_agents(state);
        let chosen = fleet(state, &agents).first_server(&stored.value).cloned();
        chosen
            .map_err(|problem| status::no_spare(&resource, format!("cannot deploy profile '{name}': {}", problem.text)))
    }

    pub fn forecast(&self, state: &State, request: &v1::WhatIfRequest) -> Result<v1::WhatIfResponse, Status> {
        let lost = select(state, request)?;
        let control = &self.cluster.core().control;
        let quorum = control.read(|control| control.quorum());
        let Forecast { lost, quorum, profiles } =
            what_if(state, control.world(), &quorum, self.cluster.core().reports.running_agents(state), lost);
        Ok(v1::WhatIfResponse {
            servers: lost.servers.iter().map(|name| resource_name(ResourceKind::Server, name)).collect(),
            directors: lost.directors.iter().map(|name| resource_name(ResourceKind::Director, name)).collect(),
            quorum_remains: quorum.exists(),
            voters: quorum.voters as u32,
            remaining_voters: quorum.running.len() as u32,
            profiles: profiles.iter().map(write_forecast).collect(),
            answered_by: resource_name(ResourceKind::Director, self.cluster.own()),
        })
    }
}

pub(super) fn select(state: &State, request: &v1::WhatIfRequest) -> Result<Machines, Status> {
    let mut lost = checked(|problems| {
        let mut read = |kind, field, names: &[String]| {
            names.iter().map(|name| parse_reference(kind, name, &Path::Root(field), problems)).collect::<Option<_>>()
        };
        let servers = read(ResourceKind::Server, "servers", &request.servers);
        let directors = read(ResourceKind::Director, "directors", &request.directors);
        Some(Machines { servers: servers?, directors: directors? })
    })?;
    lost.servers.iter().try_for_each(|name| require_server(state, name))?;
    if let Some(name) = lost.directors.iter().find(|name| !state.directors().contains_key(*name)) {
        return Err(status::not_found("director", name.as_str(), &resource_name(ResourceKind::Director, name)));
    }
    let is_selected = |labels: &Labels| {
        !request.labels.is_empty() && request.labels.iter().all(|(key, value)| labels.get(key) == Some(value))
    };
    let servers: Vec<_> = state.servers().iter().filter(|(_, stored)| is_selected(&stored.value.labels)).collect();
    let directors: Vec<_> = state.directors().iter().filter(|(_, stored)| is_selected(&stored.value.labels)).collect();
    let (field, problem) = match (request.labels.is_empty(), servers.is_empty() && directors.is_empty()) {
        (false, true) => ("labels", "no server or director has these labels"),
        (true, _) if lost == Machines::default() => ("servers", "select at least one server, director or label"),
        _ => {
            lost.servers.extend(servers.into_iter().map(|(name, _)| name.clone()));
            lost.directors.extend(directors.into_iter().map(|(name, _)| name.clone()));
            return Ok(lost);
        }
    };
    checked(|problems| problems.check(&Path::Root(field), Err(problem)))
}

fn write_forecast(ProfileForecast { profile, fate, problem, failovers }: &ProfileForecast<'_>) -> v1::ProfileForecast {
    let (result, target) = match fate {
        Fate::Continues => (v1::ForecastResult::Continues, None),
        Fate::Moves(target) => (v1::ForecastResult::Moves, Some(target)),
        Fate::Waits(target) => (v1::ForecastResult::Waits, Some(target)),
        Fate::Stops => (v1::ForecastResult::Stops, None),
    };
    v1::ProfileForecast {
        profile: resource_name(ResourceKind::Profile, &profile.name),
        server: reference(ResourceKind::Server, profile.binding.as_ref().map(|binding| &binding.server)),
        result: result.into(),
        target: reference(ResourceKind::Server, target),
        problem: problem.as_ref().map(write_move_problem),
        failovers: *failovers as u32,
    }
}
