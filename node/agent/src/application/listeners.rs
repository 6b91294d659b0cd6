//! Finds out whether the service of another profile has answered a check. A service that listens on all addresses also
//! answers at those of its neighbours, which then cannot bind their port.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use twinrail_proto::domain::Name;

use super::command::query;
use super::service::Service;

/// The profile whose service listens at `socket`, among `neighbours`. A listener in any other control group may be the
/// service's own, such as systemd's socket or a container's proxy.
pub async fn neighbour_at(socket: SocketAddr, neighbours: &[Service], logs: &Path) -> Option<Name> {
    if neighbours.is_empty() {
        return None;
    }
    let port = format!(":{}", socket.port());
    let arguments = ["--no-header", "--listening", "--tcp", "--numeric", "--cgroup", "sport", "=", &port];
    let listing = query("ss", &arguments).await.ok()?;
    let groups = accepting_groups(&listing, socket.ip());
    let listens = |service: &&Service| {
        let Some(name) = service.cgroup_name(logs) else { return false };
        groups.iter().any(|path| path.split('/').any(|part| part == name))
    };
    neighbours.iter().find(listens).map(|service| service.profile.clone())
}

/// The control groups of the sockets that get connections to this address. The kernel prefers the most specific ones.
fn accepting_groups(listing: &str, address: IpAddr) -> Vec<&str> {
    let read = |line| {
        let mut words = str::split_whitespace(line);
        let (host, _port) = words.nth(3)?.rsplit_once(':')?;
        Some((closeness(host, address)?, words.find_map(|word| word.strip_prefix("cgroup:"))?))
    };
    let listeners: Vec<(u8, &str)> = listing.lines().filter_map(read).collect();
    let closest = listeners.iter().map(|(closeness, _)| *closeness).max();
    listeners.into_iter().filter(|(closeness, _)| Some(*closeness) == closest).map(|(_, group)| group).collect()
}

/// `None`: a socket at this host does not accept the address. A socket that is bound to a device does not parse.
fn closeness(host: &str, address: IpAddr) -> Option<u8> {
    if host == "*" {
        return Some(0);
    }
    let bound = host.trim_matches(['[', ']']).parse::<IpAddr>().ok()?.to_canonical();
    let is_wildcard = bound.is_unspecified() && bound.is_ipv4() == address.is_ipv4();
    if bound == address { Some(2) } else { is_wildcard.then_some(1) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_listeners_get_a_connection() {
        for (hosts, address, expected) in [
            ("0.0.0.0", "10.0.0.5", "0.0.0.0"),
            ("0.0.0.0 10.0.0.5 10.0.0.6", "10.0.0.5", "10.0.0.5"),
            ("* [::ffff:10.0.0.5]", "10.0.0.5", "[::ffff:10.0.0.5]"),
            ("* 10.0.0.6", "10.0.0.5", "*"),
            ("0.0.0.0 [::]", "10.0.0.5", "0.0.0.0"),
            ("0.0.0.0 [::]", "fd00::5", "[::]"),
            ("0.0.0.0 0.0.0.0", "10.0.0.5", "0.0.0.0 0.0.0.0"),
            ("0.0.0.0%eth1 [::]", "10.0.0.5", ""),
        ] {
            let line = |host| format!("LISTEN 0      128    {host}:80 0.0.0.0:* cgroup:{host}\n");
            let listing: String = hosts.split(' ').map(line).collect();
            assert_eq!(accepting_groups(&listing, address.parse().unwrap()).join(" "), expected, "{hosts}");
        }
    }
}
