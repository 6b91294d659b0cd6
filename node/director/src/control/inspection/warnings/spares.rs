//! Changes that use up a server's memory, or the room that covers other profiles.

use std::sync::Arc;

use twinrail_control::Outline;
use twinrail_failover::spares::{Coverage, Uncovered};
use twinrail_proto::domain::{Profile, Resource, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::{Disruption, Reason};
use twinrail_raft_store::state::{Event, Operation};

use super::{bounded, warning};
use crate::cluster::core::Core;
use crate::raft::calls::{Intent, LeaderRequest};
use crate::serving::servers::spares::{conditions, coverage};

/// In a larger cluster only previews compare the coverage, because that would slow down each change.
const MAX_SERVERS_FOR_COMMITS: usize = 64;

pub struct RoomCheck {
    /// The coverage before the change. `None`: it is not compared.
    before: Option<Arc<Coverage>>,
}

impl RoomCheck {
    pub fn of(core: &Core, request: &LeaderRequest) -> Option<Self> {
        use Operation::*;
        let Intent::Apply(operation) = &request.intent else { return None };
        let changes_room = |part: &Operation| {
            matches!(
                part,
                BindProfile { .. }
                    | ReleaseProfile { .. }
                    | UpdateProfile { .. }
                    | UpdateTemplate { .. }
                    | CreateVnic { .. }
                    | UpdateVnic { .. }
                    | SetVnicAddresses { .. }
                    | CreateVhba { .. }
                    | UpdateLan { .. }
                    | UpdateServer { .. }
                    | DeleteServer { .. }
                    | UpdateDirector { .. }
            )
        };
        operation.parts().iter().any(changes_room).then(|| Self::new(core, request.validate_only))
    }

    pub fn new(core: &Core, is_preview: bool) -> Self {
        let state = core.state.read();
        let is_shared = state.servers().values().any(|stored| stored.value.shared_spare);
        let is_affordable = is_preview || state.servers().len() <= MAX_SERVERS_FOR_COMMITS;
        Self { before: (is_shared && is_affordable).then(|| coverage(core, &state)).flatten() }
    }

    pub fn run(self, core: &Core, events: &[Event]) -> Vec<Disruption> {
        let has_size = |profile: &Profile| !profile.application.settings.memory.is_none();
        let is_sized = |resource: &Resource| matches!(resource, Resource::Profile(profile) if has_size(profile));
        if self.before.is_none() && !events.iter().flat_map(|event| &event.resource).any(is_sized) {
            return Vec::new();
        }
        let state = core.state.read();
        let (conditions, events) = (conditions(core, &state), Outline::settled(events));
        let outline = Outline::of(&state).after(&events);
        let fleet = outline.fleet(&conditions.agents);
        let overcommitted = events.iter().filter_map(|event| {
            let Some(Resource::Profile(profile)) = &event.resource else { return None };
            let server = resource_name(ResourceKind::Server, &profile.binding.as_ref()?.server);
            Some(warning(server, Reason::MemoryOvercommitted, fleet.overcommitment(profile)?.text))
        });
        let mut warnings: Vec<Disruption> = overcommitted.collect();
        warnings.sort_by(|one, other| one.resource.cmp(&other.resource));
        warnings.dedup();
        if let Some(before) = &self.before {
            let after = conditions.coverage_of(&outline).into_iter().flat_map(|coverage| coverage.uncovered);
            warnings.extend(after.filter_map(|entry| ended_cover(before, entry)));
        }
        bounded(warnings)
    }
}

/// Maintenance ends the cover on purpose.
fn ended_cover(before: &Coverage, Uncovered { profile, server, problem }: Uncovered) -> Option<Disruption> {
    let was_uncovered = before.uncovered.iter().any(|entry| entry.profile == profile);
    if was_uncovered || problem.reason == Reason::Maintenance.as_str_name() {
        return None;
    }
    let text = format!("profile {profile} would stay down if server {server} were lost: {}", problem.text);
    Some(warning(resource_name(ResourceKind::Profile, &profile), Reason::CoverEnded, text))
}
