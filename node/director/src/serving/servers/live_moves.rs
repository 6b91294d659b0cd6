//! Keeps the target of a live move informed. The control core decides the switch.

use std::collections::BTreeSet;

use twinrail_proto::domain::{Name, Profile};

use crate::cluster::core::Core;

/// Follows each device report of a server: the assignments of its live moves' targets describe the LUNs that it has.
pub(super) fn notify_targets(core: &Core, source: &Name) {
    let target = |profile: &Profile| Some(profile.prepared()?.server.clone());
    let targets: BTreeSet<Name> = core.state.read().profiles_on(source).filter_map(target).collect();
    if !targets.is_empty() {
        core.reports.agents.notify(Some(&targets));
    }
}
