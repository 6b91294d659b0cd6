//! The nftables table that lets only this process and its tunnel send a vNIC's frames, and lets tunnel packets in only
//! by a rail. A peer knows a frame's sender by the source address alone, unless frames are protected.
//!
//! ```text
//!   table inet twr_server {
//!       chain prerouting  { udp dport 7405 ip daddr OWN notrack }
//!       chain output      { udp dport 7405 ip saddr OWN notrack }
//!       chain input       { udp dport 7405 iifname RAIL accept; udp dport 7405 drop }
//!       chain postrouting { udp dport 7405 iifname TUNNEL accept; udp dport 7405 meta priority CONTROL accept
//!                           udp dport 7403 meta skuid USER accept
//!                           udp dport { 7403, 7405 } ip saddr OWN drop }
//!   }
//! ```
//!
//! The table stays when the process ends, because the peers still trust the addresses.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use twinrail_datapath_sys::nftables::{self, Action, Chain, Match, Rule};
use twinrail_datapath_sys::{device_of_address, effective_user, htb, interface_flags};
use twinrail_proto::domain::RailAddresses;
use twinrail_proto::rail::{TUNNEL_PORT, UDP_RAIL_PORT};

use super::remnants::tunnel_name;
use crate::config::Role;
use crate::periodic::Periodic;

/// A firewall's reload removes all tables.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// `has_tunnel`: otherwise the tunnel's port may belong to this machine's other role.
pub(crate) fn keep_firewall(role: Role, own: RailAddresses, has_tunnel: bool) -> io::Result<Periodic> {
    let table = tunnel_name(role);
    let mut installed = Vec::new();
    let mut has_failed = false;
    Periodic::start("firewall", CHECK_EVERY, move |_| {
        let addresses = [own.a, own.b];
        // A failed lookup says nothing about the devices.
        let Ok(inbound) = inbound_rules(addresses) else { return };
        let mut wanted = outbound_rules(addresses);
        wanted.extend(inbound.into_iter().filter(|_| has_tunnel));
        if wanted == installed && nftables::count_rules(table).is_ok_and(|count| count >= wanted.len()) {
            return;
        }
        let result = nftables::install(table, &wanted);
        match &result {
            Ok(()) if wanted == installed => {
                tracing::warn!(table, "an nftables table was changed, and has been restored")
            }
            Err(error) if !has_failed => tracing::error!(
                %error,
                "cannot create an nftables table, so any local program can send frames through UDP port {TUNNEL_PORT}"
            ),
            _ => {}
        }
        has_failed = result.is_err();
        installed = if has_failed { Vec::new() } else { wanted };
    })
}

/// They see a container's packets after their translation to a rail's address.
fn outbound_rules(own: [IpAddr; 2]) -> Vec<Rule> {
    let rule = |port, condition, action| Rule { chain: Chain::Postrouting, port, conditions: vec![condition], action };
    // The input device of an encapsulated packet is its tunnel. Its socket is that of the inner packet.
    let tunnels = [Role::Server, Role::Director].map(|role| Match::InputDevice(tunnel_name(role).to_owned()));
    // Beacons have this priority, which needs CAP_NET_ADMIN.
    let senders = tunnels.into_iter().chain([Match::Priority(htb::CONTROL)]);
    let mut rules: Vec<_> = senders.map(|sender| rule(TUNNEL_PORT, sender, Action::Accept)).collect();
    rules.push(rule(UDP_RAIL_PORT, Match::User(effective_user()), Action::Accept));
    for port in [TUNNEL_PORT, UDP_RAIL_PORT] {
        rules.extend(own.map(|address| rule(port, Match::Source(address), Action::Drop)));
    }
    rules
}

fn inbound_rules(own: [IpAddr; 2]) -> io::Result<Vec<Rule>> {
    let rule = |chain, conditions, action| Rule { chain, port: TUNNEL_PORT, conditions, action };
    let mut rules = vec![rule(Chain::Input, vec![Match::InputDevice("lo".to_owned())], Action::Drop)];
    for address in own {
        let arrival = match device_of_address(address)? {
            Some(device) if interface_flags(&device)?.has_neighbours => Match::InputDevice(device),
            // The address of a routed rail is on a loopback or dummy device. A missing one may appear at any time.
            _ => Match::Destination(address),
        };
        rules.push(rule(Chain::Input, vec![arrival], Action::Accept));
        // The source port differs for each inner flow, so tracking would fill the connection table.
        rules.push(rule(Chain::Prerouting, vec![Match::Destination(address)], Action::NoTrack));
        rules.push(rule(Chain::Output, vec![Match::Source(address)], Action::NoTrack));
    }
    rules.push(rule(Chain::Input, Vec::new(), Action::Drop));
    Ok(rules)
}
