//! What a change means for the profiles that start after one another.

use twinrail_proto::domain::{Name, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::{Disruption, Reason};

use crate::cluster::core::Core;
use crate::serving::servers::dependencies::{dependents, is_running};

/// Names each profile that may fail while this one is stopped.
pub(super) fn of_stop(core: &Core, stopped: &Name) -> Vec<Disruption> {
    let state = core.state.read();
    let affected = dependents(&state, stopped).filter(|profile| !profile.is_stopped());
    let describe = |name| format!("profile {name} needs profile {stopped}, and may fail until that runs again");
    affected.map(|profile| disruption(&profile.name, describe(&profile.name), false)).collect()
}

/// A move would stop a service that cannot start again while a dependency is not running.
pub(super) fn of_move(core: &Core, moved: &Name) -> Option<Disruption> {
    let state = core.state.read();
    let profile = &state.profiles().get(moved)?.value;
    if profile.application.service.is_none() || profile.is_stopped() {
        return None;
    }
    let absent = profile.application.settings.after.iter().find(|name| !is_running(&core.reports, &state, name))?;
    let text = format!("profile {moved} would not start on the target, because profile {absent} is not running");
    Some(disruption(moved, text, true))
}

fn disruption(profile: &Name, text: String, blocking: bool) -> Disruption {
    let resource = resource_name(ResourceKind::Profile, profile);
    Disruption { resource, reason: Reason::WaitingForProfile.into(), text, blocking }
}
