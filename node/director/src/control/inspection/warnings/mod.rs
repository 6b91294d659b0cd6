//! Reasons to expect that a change will not work as intended: `Outcome.warnings`.
//!
//! A warning never refuses a change, because the operator may be about to add the missing device or LUN. The checks run
//! after the commit, on the resources that it returns. A check that gets no answer from a director reports nothing.

mod directors;
mod diskless;
mod disks;
mod luns;
mod networks;
mod spares;
mod targets;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use twinrail_proto::domain::{AdminState, Director, Name, Profile, Resource, ResourceKind, TemplateMode};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::{Disruption, Reason, ServerState};
use twinrail_raft_store::state::{Applied, Change, Event, Operation, ServiceAction, State};

pub(crate) use self::directors::staying_adapters;
use self::disks::Disks;
use self::luns::Presented;
pub(crate) use self::spares::RoomCheck;
use super::dependencies;
use super::target::check_deployment;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::Core;
use crate::raft::calls::{Intent, LeaderRequest};
use crate::serving::servers::lun_rules::seen_luns;

/// The longest that the checks delay the response to a committed change.
const COMMIT_TIMEOUT: Duration = Duration::from_millis(250);
/// The same for a preview. Less than a client waits for one director before it asks the next.
const PREVIEW_TIMEOUT: Duration = Duration::from_secs(2);
/// One further warning gives the number of those that are omitted.
const MAX_WARNINGS: usize = 100;

/// What to check for a change. It is chosen before the commit, while the previous state is known.
pub(super) enum Check {
    /// The resources that the change returns, with the previous versions of the profiles that it is meant for.
    Resources(BTreeMap<Name, Profile>),
    Drain(Name),
    Evacuation(Name),
    Removal(Disruption),
    Service(Name, ServiceAction),
}

impl Check {
    pub fn of(core: &Core, request: &LeaderRequest) -> Option<Self> {
        use Operation::*;
        let Intent::Apply(operation) = &request.intent else { return None };
        Some(match operation {
            CreateLan(_) | UpdateLan { .. } | CreatePool(_) | UpdatePool { .. } | CreateSan(_) | UpdateSan { .. } => {
                Self::Resources(BTreeMap::new())
            }
            CreateProfile { .. }
            | UpdateProfile { .. }
            | BindProfile { .. }
            | UpdateTemplate { .. }
            | ApplyBatch(_)
            | CreateVnic { .. }
            | UpdateVnic { .. }
            | CreateVhba { .. }
            | UpdateVhba { .. } => Self::Resources(named_profiles(&core.state.read(), operation)),
            SetAdminState { director: name, admin_state: AdminState::Drained, .. }
            | UpdateDirector { director: Director { name, admin_state: AdminState::Drained, .. }, .. } => {
                Self::Drain(name.clone())
            }
            SetEvacuated { server, evacuated: true } => Self::Evacuation(server.clone()),
            DeleteDirector { name, .. } => Self::Removal(directors::removal(core, name)),
            ControlService { profile, action, .. } => Self::Service(profile.clone(), *action),
            _ => return None,
        })
    }

    pub async fn run(self, cluster: &Cluster, applied: &Applied, preview: bool, deadline: Instant) -> Vec<Disruption> {
        let core = cluster.core();
        let now = Instant::now();
        let timeout = if preview { PREVIEW_TIMEOUT } else { COMMIT_TIMEOUT };
        let deadline = now + timeout.min(deadline.saturating_duration_since(now) / 2);
        if preview || matches!(self, Self::Drain(_)) {
            // A follower may not have applied the client's previous change yet.
            _ = timeout_at(deadline, core.consensus.applied(applied.revision)).await;
        }
        bounded(match self {
            Self::Drain(director) => {
                let mut warnings = directors::lost_quorum(core, &director);
                warnings.extend(directors::drain(core, &director));
                warnings.extend(directors::busy_server(core, &director));
                warnings
            }
            Self::Evacuation(server) => directors::undrained_director(core, &server).into_iter().collect(),
            Self::Removal(warning) => vec![warning],
            Self::Service(profile, action) => {
                let server = || Some(core.state.read().profiles().get(&profile)?.value.binding.clone()?.server);
                let mut warnings = Vec::from_iter(server().and_then(|server| offline(core, &profile, &server)));
                if action != ServiceAction::Start {
                    warnings.extend(dependencies::of_stop(core, &profile));
                }
                warnings
            }
            Self::Resources(before) => check_resources(cluster, &applied.events, &before, preview, deadline).await,
        })
    }
}

/// For the preview of a profile that is created and deployed in one call. `applied` is that of the deployment.
pub(crate) async fn warnings_of_new_deployment(
    cluster: &Cluster,
    applied: &Applied,
    deadline: Instant,
) -> Vec<Disruption> {
    let as_new = |event: &Event| Event { change: Change::Created, ..event.clone() };
    let applied = Applied { events: applied.events.iter().map(as_new).collect(), ..applied.clone() };
    let room = RoomCheck::new(cluster.core(), true);
    let mut warnings = Check::Resources(BTreeMap::new()).run(cluster, &applied, true, deadline).await;
    warnings.extend(room.run(cluster.core(), &applied.events));
    warnings
}

fn named_profiles(state: &State, operation: &Operation) -> BTreeMap<Name, Profile> {
    use Operation::*;
    let mut names = BTreeSet::new();
    for part in operation.parts() {
        match part {
            UpdateProfile { name: profile, .. }
            | BindProfile { profile, .. }
            | SetVnicAddresses { profile, .. }
            | CreateVnic { profile, .. }
            | UpdateVnic { profile, .. }
            | CreateVhba { profile, .. }
            | UpdateVhba { profile, .. } => _ = names.insert(profile),
            UpdateTemplate { template, .. } if template.mode == TemplateMode::Updating => {
                names.extend(state.members_of(&template.name));
            }
            _ => {}
        }
    }
    names.into_iter().filter_map(|name| Some((name.clone(), state.profiles().get(name)?.value.clone()))).collect()
}

async fn check_resources(
    cluster: &Cluster,
    events: &[Event],
    before: &BTreeMap<Name, Profile>,
    preview: bool,
    deadline: Instant,
) -> Vec<Disruption> {
    let core = cluster.core();
    let is_meant = |event: &&Event| {
        event.key.kind != ResourceKind::Profile
            || event.change == Change::Created
            || before.contains_key(&event.key.name)
    };
    let resources: Vec<&Resource> =
        events.iter().filter(is_meant).filter_map(|event| event.resource.as_ref()).collect();
    let mut warnings = networks::check_addresses(core, &resources, deadline).await;
    warnings.extend(check_profiles(core, &resources, before));
    let mut presented = Presented::new(cluster, deadline);
    for resource in resources {
        match resource {
            Resource::Lan(lan) => warnings.extend(networks::check_ports(cluster, lan, deadline).await),
            Resource::San(san) if preview => warnings.extend(targets::check(core, san, deadline).await),
            Resource::Profile(profile) => {
                let before = before.get(&profile.name);
                if let Some(binding) =
                    profile.binding.as_ref().filter(|_| before.is_none_or(|old| old.binding.is_none()))
                {
                    warnings.extend(preview.then(|| offline(core, &profile.name, &binding.server)).flatten());
                    warnings.extend(check_deployment(cluster, profile, deadline).await);
                }
                warnings.extend(presented.check(before, profile).await);
            }
            _ => {}
        }
    }
    warnings
}

/// The checks that ask no other machine.
fn check_profiles(core: &Core, resources: &[&Resource], before: &BTreeMap<Name, Profile>) -> Vec<Disruption> {
    let state = core.state.read();
    let (mut warnings, disks) = (Vec::new(), Disks::new(&state));
    for resource in resources {
        let Resource::Profile(profile) = resource else { continue };
        let before = before.get(&profile.name);
        let seen = before.map(|before| seen_luns(core, before)).unwrap_or_default();
        warnings.extend(diskless::check(core, profile));
        warnings.extend(networks::check_gateways(&state, before, profile));
        warnings.extend(disks.check(before, profile, &seen));
    }
    warnings
}

fn offline(core: &Core, profile: &Name, server: &Name) -> Option<Disruption> {
    let found = core.state.read().servers().get(server)?.value.clone();
    let text = format!("server {server} is offline, so nothing happens to profile {profile} until it is back");
    let resource = resource_name(ResourceKind::Server, server);
    (core.reports.server_state(&found) == ServerState::Offline).then(|| warning(resource, Reason::ServerOffline, text))
}

pub(crate) fn warning(resource: String, reason: Reason, text: String) -> Disruption {
    Disruption { resource, reason: reason.into(), text, blocking: false }
}

pub(crate) fn bounded(mut warnings: Vec<Disruption>) -> Vec<Disruption> {
    if let Some(reason) = warnings.get(MAX_WARNINGS).map(Disruption::reason) {
        let text = format!("and {} more", warnings.len() - MAX_WARNINGS);
        warnings.truncate(MAX_WARNINGS);
        warnings.push(warning("cluster".to_owned(), reason, text));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn omitted_warnings_are_counted() {
        let warnings = |count| vec![Disruption::default(); count];
        assert_eq!(bounded(warnings(MAX_WARNINGS)), warnings(MAX_WARNINGS));
        let shortened = bounded(warnings(MAX_WARNINGS + 7));
        assert_eq!(shortened.len(), MAX_WARNINGS + 1);
        assert_eq!(shortened[MAX_WARNINGS].text, "and 7 more");
    }
}
