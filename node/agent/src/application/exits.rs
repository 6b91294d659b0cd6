//! Decides how the connections of a service leave a server that it shares with other services. No I/O.
//!
//! The longest prefix among the profile's routes and the server's wins, and the profile wins a tie. The routes of other
//! services do not count. A profile without a service is part of the server, which may have no other network.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;

use twinrail_datapath::{Exit, Steered, Steering};
use twinrail_proto::domain::{IpNet, IpRoute};

use super::plan::Nic;

/// Multicast, broadcast, link-local and unspecified addresses, for which a program chooses the device itself.
const UNROUTED: [&str; 6] = ["0.0.0.0/32", "224.0.0.0/4", "255.255.255.255/32", "::/128", "fe80::/10", "ff00::/8"];

/// A route that the kernel has.
#[derive(Clone, Debug, PartialEq)]
pub struct Route {
    pub to: IpNet,
    /// Empty for a route such as a blackhole.
    pub device: String,
    pub table: Table,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Table {
    /// The destination is on this server.
    Local,
    Main {
        metric: u64,
    },
    Other,
}

type Exits = BTreeMap<IpNet, Exit>;

/// `neighbours`: the vNICs of the other services. `index`: the number of a device that is on the server.
pub fn decide(own: &[Nic], neighbours: &[&Nic], routes: &[Route], index: impl Fn(&str) -> Option<i32>) -> Steering {
    let unrouted = UNROUTED.map(|prefix| prefix.parse::<IpNet>().expect("it is a prefix"));
    let is_routed = |prefix: &IpNet| unrouted.iter().all(|other| !other.contains(prefix));
    let is_neighbours = |route: &Route| neighbours.iter().any(|nic| nic.device.as_str() == route.device);
    // The default route of another table applies only by some rule, such as that for an address of a vNIC.
    let counts = |route: &&Route| is_routed(&route.to) && (route.table != Table::Other || route.to.prefix_len() > 0);
    let (local, remote): (Vec<&Route>, Vec<&Route>) =
        routes.iter().filter(counts).partition(|route| route.table == Table::Local);
    let (foreign, servers): (Vec<&Route>, Vec<&Route>) = remote.into_iter().partition(|route| is_neighbours(route));

    let mut alone: Exits =
        servers.iter().map(|route| route.to).chain(unrouted).map(|to| (to, Exit::AsTheServer)).collect();
    for nic in own.iter().rev() {
        let Some(device) = index(nic.device.as_str()) else { continue };
        let routed = sources(nic).into_iter().rev().filter(|(to, _)| is_routed(to));
        alone.extend(routed.map(|(to, source)| (to, Exit::From(source, Some(device)))));
    }

    let steered = |exit| Steered { exit, is_neighbour: false };
    let mut steering: Steering = alone.iter().map(|(to, exit)| (*to, steered(*exit))).collect();
    for route in foreign.into_iter().filter(|route| !matches!(longest(&alone, route.to), Some((_, Exit::From(..))))) {
        steering.extend(bypass(route, &servers, &index).map(|exit| (route.to, steered(exit))));
    }
    for route in local {
        let is_neighbour = is_neighbours(route);
        // A socket that is bound to a device would not reach an address of another one.
        let exit = match longest(&alone, route.to) {
            Some((to, Exit::From(source, _))) if is_neighbour || to.prefix_len() > 0 => Exit::From(source, None),
            None if is_neighbour => Exit::Unreachable,
            _ => Exit::AsTheServer,
        };
        steering.insert(route.to, Steered { exit, is_neighbour });
    }
    steering
}

/// Each destination of the vNIC with the address for it. The first of equal destinations counts.
fn sources(nic: &Nic) -> Vec<(IpNet, IpAddr)> {
    let source = |route: &IpRoute| {
        let is_ipv4 = route.destination().addr().is_ipv4();
        let is_global = |ip: IpAddr| !matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local());
        let mut usable =
            nic.addresses.iter().filter(|address| address.ip().is_ipv4() == is_ipv4 && is_global(address.ip()));
        let beside_gateway =
            usable.clone().find(|address| route.gateway().is_some_and(|ip| address.subnet().contains(&ip)));
        Some((route.destination(), beside_gateway.or(usable.next())?.ip()))
    };
    let subnets = nic.addresses.iter().map(|address| (address.subnet(), address.ip()));
    subnets.chain(nic.routes.iter().filter_map(source)).collect()
}

fn longest(exits: &Exits, to: IpNet) -> Option<(IpNet, Exit)> {
    std::iter::successors(Some(to), IpNet::supernet).find_map(|prefix| Some((prefix, *exits.get(&prefix)?)))
}

/// How to reach a destination of a neighbour's route as the server would without it. `None`: the kernel does that.
fn bypass(foreign: &Route, servers: &[&Route], index: impl Fn(&str) -> Option<i32>) -> Option<Exit> {
    let rank = |route: &Route| match route.table {
        Table::Main { metric } => Some((route.to.prefix_len(), Reverse(metric))),
        Table::Local | Table::Other => None,
    };
    rank(foreign)?;
    let covering = servers.iter().filter(|route| rank(route).is_some() && route.to.contains(&foreign.to));
    match covering.max_by_key(|route| rank(route)) {
        Some(best) if rank(best) > rank(foreign) => None,
        Some(best) => Some(index(&best.device).map_or(Exit::Unreachable, Exit::Through)),
        None => Some(Exit::Unreachable),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Addresses and routes. `H` is the host's number.
    const PROFILES: [(&str, &str); 8] = [
        ("", ""),
        ("10.1.0.H/24", ""),
        ("10.1.0.H/24", "default via 10.1.0.1"),
        ("10.1.0.H/16 10.2.0.H/24", "192.0.2.0/24 via 10.2.0.1"),
        ("10.2.0.H/24", "default via 10.2.0.1,10.9.0.0/25 via 10.2.0.1"),
        ("10.9.0.H/24", ""),
        ("fd01::H/64", "default via fd01::1"),
        ("10.1.0.H/24 fd02::H/64", ""),
    ];
    /// The routes of the server's own port, and their metric.
    const SERVERS: [(&str, u64); 4] = [
        ("", 0),
        ("10.9.0.0/24", 0),
        ("10.9.0.0/24 0.0.0.0/0 ::/0", 100),
        ("10.1.0.0/24 10.0.0.0/8 0.0.0.0/0", 20_100),
    ];
    const PEERS: &str = "10.1.0.9 10.1.7.9 10.2.0.9 10.9.0.9 10.9.0.200 192.0.2.9 8.8.8.8 fd01::9 fd02::9 2001:db8::9";
    const DEVICES: [&str; 3] = ["a", "b", "port"];

    fn nic(adapter: u32, (addresses, routes): (&str, &str)) -> Nic {
        let addresses = addresses.replace('H', &(40 + adapter).to_string());
        Nic {
            adapter,
            device: DEVICES[adapter as usize].parse().unwrap(),
            addresses: addresses.split_whitespace().map(|text| text.parse().unwrap()).collect(),
            routes: routes.split_terminator(',').map(|text| text.parse().unwrap()).collect(),
            network: Default::default(),
        }
    }

    fn routes_of(nics: &[&Nic], (prefixes, metric): (&str, u64)) -> Vec<Route> {
        let route = |to, device: &str, table| Route { to, device: device.to_owned(), table };
        let mut routes = vec![route("127.0.0.0/8".parse().unwrap(), "lo", Table::Local)];
        routes.extend(prefixes.split_whitespace().map(|to| route(to.parse().unwrap(), "port", Table::Main { metric })));
        for nic in nics {
            let (device, main) = (nic.device.as_str(), Table::Main { metric: 7405 + u64::from(nic.adapter) });
            routes.extend(nic.addresses.iter().map(|address| route(address.ip().into(), device, Table::Local)));
            routes.extend(
                sources(nic).into_iter().flat_map(|(to, _)| [main, Table::Other].map(|table| route(to, device, table))),
            );
        }
        routes
    }

    /// What the kernel does with a connection of `own`'s service: its source if that is chosen, or else its device.
    fn outcome(own: &Nic, neighbours: &[&Nic], server: (&str, u64), peer: IpAddr) -> String {
        let routes = routes_of(&[&[own], neighbours].concat(), server);
        let index = |name: &str| DEVICES.iter().position(|device| *device == name).map(|index| index as i32);
        let steering = decide(std::slice::from_ref(own), neighbours, &routes, index);
        let exits = steering.into_iter().map(|(to, steered)| (to, steered.exit)).collect();
        let rank = |route: &&Route| match route.table {
            Table::Local => (u8::MAX, Reverse(0)),
            Table::Main { metric } => (route.to.prefix_len(), Reverse(metric)),
            Table::Other => unreachable!(),
        };
        let usable = routes.iter().filter(|route| route.table != Table::Other && route.to.contains(&peer));
        match longest(&exits, peer.into()).map_or(Exit::AsTheServer, |(_, exit)| exit) {
            Exit::From(source, _) => source.to_string(),
            Exit::Through(device) => DEVICES[device as usize].to_owned(),
            Exit::Unreachable => String::new(),
            Exit::AsTheServer => usable.max_by_key(rank).map(|route| route.device.clone()).unwrap_or_default(),
        }
    }

    #[test]
    fn no_neighbour_changes_how_a_connection_leaves() {
        for (own, neighbour) in PROFILES.into_iter().flat_map(|own| PROFILES.map(|neighbour| (own, neighbour))) {
            for (server, peer) in
                SERVERS.into_iter().flat_map(|server| PEERS.split(' ').map(move |peer| (server, peer)))
            {
                let beside = |neighbours: &[&Nic]| outcome(&nic(1, own), neighbours, server, peer.parse().unwrap());
                assert_eq!(beside(&[&nic(0, neighbour)]), beside(&[]), "{own:?}, {neighbour:?}, {server:?}, {peer}");
            }
        }
    }

    #[test]
    fn the_longest_prefix_wins_and_then_the_profile() {
        for (own, server, peer, expected) in [
            (1, 3, "10.1.0.9", "10.1.0.41"),
            (1, 2, "8.8.8.8", "port"),
            (2, 2, "8.8.8.8", "10.1.0.41"),
            (2, 2, "10.9.0.9", "port"),
            (2, 2, "127.0.0.1", "lo"),
            (2, 2, "224.0.0.251", "port"),
            (3, 2, "192.0.2.9", "10.2.0.41"),
            (6, 2, "2001:db8::9", "fd01::41"),
            (6, 2, "8.8.8.8", "port"),
            // The neighbour's own address.
            (1, 0, "10.1.0.40", "10.1.0.41"),
            (4, 0, "10.1.0.40", "10.2.0.41"),
            (5, 0, "10.1.0.40", ""),
        ] {
            let found =
                outcome(&nic(1, PROFILES[own]), &[&nic(0, PROFILES[1])], SERVERS[server], peer.parse().unwrap());
            assert_eq!(found, expected, "{:?}, {:?}, {peer}", PROFILES[own], SERVERS[server]);
        }
    }
}
