//! Reasons to expect that a change will not work as intended: `Outcome.warnings`.
//!
//! A warning never refuses a change, because the operator may be about to add the missing device or LUN. The checks run
//! after the commit, on the resources that it returns. A check that gets no answer from a director reports nothing.

mod directors;
mod diskless;
mod luns;
mod networks;
mod spares;
mod targets;

use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use twinrail_proto::domain::{AdminState, Director, Name, Profile, Resource};
use twinrail_proto::grpc::v1::{Disruption, Reason};
use twinrail_raft_store::state::{Applied, Operation, ServiceAction};

pub(crate) use self::directors::staying_adapters;
pub(super) use self::spares::RoomCheck;
use super::dependencies;
use super::target::check_deployment;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::Core;
use crate::raft::calls::{Intent, LeaderRequest};

/// The longest that the checks delay the response to a committed change.
const COMMIT_TIMEOUT: Duration = Duration::from_millis(250);
/// The same for a preview. Less than a client waits for one director before it asks the next.
const PREVIEW_TIMEOUT: Duration = Duration::from_secs(2);
/// One further warning gives the number of those that are omitted.
const MAX_WARNINGS: usize = 100;

/// What to check for a change. It is chosen before the commit, while the previous state is known.
pub(super) enum Check {
    Ports,
    Targets,
    /// Addresses and LUNs, with the profile's previous version if the sessions of its vHBAs are of interest.
    Settings(Option<Box<Profile>>),
    Drain(Name),
    Evacuation(Name),
    Deployment,
    Removal(Disruption),
    Stop(Name),
}

impl Check {
    pub fn of(core: &Core, request: &LeaderRequest) -> Option<Self> {
        use Operation::*;
        let Intent::Apply(operation) = &request.intent else { return None };
        Some(match operation {
            CreateLan(_) | UpdateLan { .. } => Self::Ports,
            CreateSan(_) | UpdateSan { .. } if request.validate_only => Self::Targets,
            CreatePool(_) | UpdatePool { .. } | UpdateTemplate { .. } => Self::Settings(None),
            CreateProfile { .. } | CreateVnic { .. } | UpdateVnic { .. } | CreateVhba { .. } => Self::Settings(None),
            BindProfile { .. } => Self::Deployment,
            UpdateProfile { name: profile, .. } | UpdateVhba { profile, .. } => {
                Self::Settings(core.state.read().profiles().get(profile).map(|stored| Box::new(stored.value.clone())))
            }
            SetAdminState { director: name, admin_state: AdminState::Drained, .. }
            | UpdateDirector { director: Director { name, admin_state: AdminState::Drained, .. }, .. } => {
                Self::Drain(name.clone())
            }
            SetEvacuated { server, evacuated: true } => Self::Evacuation(server.clone()),
            DeleteDirector { name, .. } => Self::Removal(directors::removal(core, name)),
            ControlService { profile, action: ServiceAction::Stop | ServiceAction::Restart, .. } => {
                Self::Stop(profile.clone())
            }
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
        let resources: Vec<&Resource> = applied.events.iter().filter_map(|event| event.resource.as_ref()).collect();
        let is_deployment = matches!(self, Self::Deployment);
        let check = if is_deployment && preview { Self::Settings(None) } else { self };
        let mut warnings = match &check {
            Self::Drain(director) => {
                let mut warnings = directors::lost_quorum(core, director);
                warnings.extend(directors::drain(core, director));
                warnings.extend(directors::busy_server(core, director));
                warnings
            }
            Self::Evacuation(server) => directors::undrained_director(core, server).into_iter().collect(),
            Self::Removal(warning) => vec![warning.clone()],
            Self::Stop(profile) => dependencies::of_stop(core, profile),
            Self::Settings(_) => networks::check_addresses(core, &resources, deadline).await,
            Self::Ports | Self::Targets | Self::Deployment => Vec::new(),
        };
        for resource in resources {
            if let Resource::Profile(profile) = resource {
                warnings.extend(diskless::check(core, profile));
                if is_deployment {
                    warnings.extend(check_deployment(cluster, profile, deadline).await);
                }
                if let Self::Settings(before) = &check {
                    warnings.extend(networks::check_gateways(&core.state.read(), before.as_deref(), profile));
                }
            }
            warnings.extend(match (&check, resource) {
                (Self::Ports, Resource::Lan(lan)) => networks::check_ports(cluster, lan, deadline).await,
                (Self::Targets, Resource::San(san)) => targets::check(core, san, deadline).await,
                (Self::Settings(before), Resource::Profile(profile)) => {
                    luns::check(cluster, before.as_deref(), profile, deadline).await
                }
                _ => continue,
            });
        }
        bounded(warnings)
    }
}

pub(super) fn warning(resource: String, reason: Reason, text: String) -> Disruption {
    Disruption { resource, reason: reason.into(), text, blocking: false }
}

pub(super) fn bounded(mut warnings: Vec<Disruption>) -> Vec<Disruption> {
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
