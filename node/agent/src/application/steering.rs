//! Applies the [exits](super::exits) of a service on the server's network to its control group.
//!
//! That happens before the service's first command: the agent does it for a script, and the [drop-in](super::drop_in) for
//! a unit.

use std::collections::BTreeMap;

use serde_json::Value;
use twinrail_datapath::{Steering, interface_index};
use twinrail_proto::domain::Name;

use super::addresses;
use super::cgroup::Cgroup;
use super::exits::{self, Route, Table};
use super::network::Network;
use super::plan::Nic;

/// The vNICs of each profile that has a service on the server's network.
pub type Tenants = BTreeMap<Name, Vec<Nic>>;

pub async fn steer(profile: &Name, tenants: &Tenants, cgroup: &Cgroup) -> Result<(), String> {
    install(cgroup, decide(profile, tenants, &routes().await?)).await
}

pub fn decide(profile: &Name, tenants: &Tenants, routes: &[Route]) -> Steering {
    let neighbours: Vec<&Nic> =
        tenants.iter().filter(|(other, _)| *other != profile).flat_map(|(_, nics)| nics).collect();
    let own = tenants.get(profile).map(Vec::as_slice).unwrap_or_default();
    exits::decide(own, &neighbours, routes, |device| interface_index(device).ok())
}

/// The kernel takes milliseconds to verify the programs.
pub async fn install(cgroup: &Cgroup, steering: Steering) -> Result<(), String> {
    let path = cgroup.path().to_owned();
    let steered = tokio::task::spawn_blocking(move || twinrail_datapath::steer(&path, &steering)).await;
    steered.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

pub async fn routes() -> Result<Vec<Route>, String> {
    let mut routes = Vec::new();
    for is_ipv4 in [true, false] {
        let listed = addresses::show(&Network::default(), is_ipv4, &["route", "show", "table", "all"]).await?;
        routes.extend(listed.iter().filter_map(|route| read_route(route, is_ipv4)));
    }
    Ok(routes)
}

fn read_route(route: &Value, is_ipv4: bool) -> Option<Route> {
    let table = match (route["type"].as_str(), route["table"].as_str()) {
        (Some("local"), Some("local")) => Table::Local,
        (_, Some("local")) => return None,
        (_, None) => Table::Main { metric: route["metric"].as_u64().unwrap_or(0) },
        (_, Some(_)) => Table::Other,
    };
    let device = route["dev"].as_str().or(route["nexthops"][0]["dev"].as_str()).unwrap_or_default();
    Some(Route { to: addresses::destination(route, is_ipv4)?, device: device.to_owned(), table })
}
