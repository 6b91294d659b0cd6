//! The warning for a profile that its diskless server will not boot.

use twinrail_proto::domain::{OS_SERVICE, Profile, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1::{Disruption, Reason};

use super::warning;
use crate::cluster::core::Core;

pub(super) fn check(core: &Core, profile: &Profile) -> Option<Disruption> {
    let server = &profile.binding.as_ref()?.server;
    if profile.boots() || !core.reports.agents.offer(server)?.is_diskless() {
        return None;
    }
    let name = &profile.name;
    let advice = match profile.boot_lun().is_some() {
        true => format!("run `twinrail profile update {name} --service {OS_SERVICE}`"),
        false => format!("the profile needs a boot LUN and the service `{OS_SERVICE}`"),
    };
    let text = format!("diskless server {server} does not boot {name}; {advice}");
    Some(warning(resource_name(ResourceKind::Profile, name), Reason::ApplicationUnusable, text))
}
