//! Keeps the [steering](super::steering) of each service current, as routes change, neighbours come and go, and systemd
//! restarts units.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use twinrail_common::status::reason::problem;
use twinrail_datapath::{Notifications, Steering, is_steered};
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::v1::Reason;

use super::Shared;
use super::cgroup::Cgroup;
use super::setup::Setup;
use super::steering::{decide, install, routes, steer};

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// `linux/rtnetlink.h`: the groups for the routes of IPv4 and IPv6.
const GROUPS: [u32; 2] = [7, 11];

/// For a command that systemd runs in the control group of a profile's unit.
pub async fn steer_own_group(records: &Path, profile: &Name) -> Result<(), String> {
    steer(profile, &Setup::tenants(&Setup::all(records)), &Cgroup::of_unit().ok_or("this machine has no cgroup v2")?)
        .await
}

pub async fn keep_steering(shared: Arc<Shared>) {
    let notifications = Notifications::subscribe(&GROUPS).ok();
    let mut known_routes = None;
    let mut installed: BTreeMap<Name, (Cgroup, Steering)> = BTreeMap::new();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        // Reading the routes takes two processes, so they are read only after the kernel has announced a change.
        known_routes.take_if(|_| notifications.as_ref().is_none_or(Notifications::drain));
        let records = Setup::all(&shared.records);
        let (tenants, mut before, mut problems) =
            (Setup::tenants(&records), std::mem::take(&mut installed), Vec::new());
        let services =
            records.iter().filter_map(|(_, record)| record.service.as_ref().filter(|_| record.record.started));
        for service in services.filter(|service| service.is_steered) {
            let profile = &service.profile;
            let former = before.remove(profile).filter(|(cgroup, _)| is_steered(cgroup.path()));
            let cgroup = match &former {
                Some((cgroup, _)) => Some(cgroup.clone()),
                None => service.present_cgroup(&shared.records).await,
            };
            let Some(cgroup) = cgroup else { continue };
            let keep = async {
                let routes = match &mut known_routes {
                    Some(routes) => routes,
                    unknown => unknown.insert(routes().await?),
                };
                let wanted = decide(profile, &tenants, routes);
                if former.is_none_or(|(_, steering)| steering != wanted) {
                    install(&cgroup, wanted.clone()).await?;
                }
                Ok::<_, String>(wanted)
            };
            match keep.await {
                Ok(steering) => _ = installed.insert(profile.clone(), (cgroup, steering)),
                Err(cause) if cgroup.has_processes() => {
                    let text = format!(
                        "connections of profile {profile} may leave with another address than its own: {cause}"
                    );
                    problems.push(problem(Reason::ConnectionsUnsteered, text));
                }
                // The service has just stopped.
                Err(_) => {}
            }
        }
        shared.set_problems(".steering", problems);
    }
}
