//! Paths in detail, for the phase in which one of them works badly. Other phases leave out single hellos, which would be
//! most of the work.
//!
//! ```text
//!   fault ─▶ hellos, beacons, probes ─▶ the product's counters and grades ─┬─▶ the rail of each message
//!     │                                                                    └─▶ the control core
//!     └────▶ frames, commands and calls: each one that it loses or delays is a victim
//! ```
//!
//! Multicast, VLAN probes and iSCSI discovery are not simulated. A rejected packet is merely lost.

pub mod fault;
mod rails;
mod uplinks;

use std::collections::BTreeMap;

use fault::{Cables, Hop, Packet, Protocol, Wire};
pub use rails::HELLO_EVERY;
use rails::Rails;
use twinrail_control::Measurements;
use twinrail_failover::quality::{TICK, TcpPort};
use twinrail_failover::vlan_probes::ROUND;
use twinrail_proto::domain::{Name, PathGrades, Rail};
use twinrail_proto::rail::{TUNNEL_PORT, UDP_RAIL_PORT};
use uplinks::Uplinks;

use super::context::Names;
use super::network::Node;
use super::params::{LAN, Params, SAN};
use super::queue::{MILLI, Nanos};
use super::rng::Rng;

/// TCP's shortest retransmission timeout.
pub const RETRANSMIT_AFTER: Nanos = 200 * MILLI;
/// A call has timed out before any further retransmission.
const MAX_RETRANSMISSIONS: u32 = 3;
const ISCSI_PORT: u16 = 3260;

#[derive(Debug)]
pub struct Paths {
    pub cables: Cables,
    pub rails: Rails,
    /// The last packet of real traffic that the fault has lost or delayed.
    pub victim: Option<(Hop, Packet)>,
    uplinks: Uplinks,
    params: Params,
    hellos: u64,
    /// When each director's last request reaches the array. Later requests wait for it.
    array_reached_at: BTreeMap<u8, Nanos>,
}

impl Paths {
    pub fn new(running: &[Node], params: Params, rng: Rng, now: Nanos) -> Self {
        let mut cables = Cables { fault: None, rng };
        let mut rails = Rails::default();
        running.iter().for_each(|node| rails.start(*node, &params));
        // A path is up after a hello each way, and so is its tunnel after one more.
        (0..3).for_each(|_| rails.say_hellos(&mut cables, now));
        Self {
            cables,
            rails,
            victim: None,
            uplinks: Uplinks::default(),
            params,
            hellos: 0,
            array_reached_at: [].into(),
        }
    }

    pub fn set_running(&mut self, node: Node, runs: bool) {
        if runs { self.rails.start(node, &self.params) } else { self.rails.stop(node) }
    }

    /// Call this every [`HELLO_EVERY`], with the directors that probe their uplinks. Returns whether there are new
    /// measurements.
    pub fn tick(&mut self, probing: &[u8], now: Nanos) -> bool {
        self.hellos += 1;
        self.rails.say_hellos(&mut self.cables, now);
        let elapsed = u128::from(self.hellos * HELLO_EVERY);
        if elapsed.is_multiple_of(TICK.as_nanos()) {
            self.rails.grade(&mut self.cables, now);
        }
        let is_round_due = elapsed.is_multiple_of(ROUND.as_nanos());
        if is_round_due {
            self.uplinks.round(probing, &mut self.cables, now);
        }
        is_round_due
    }

    pub fn measurements(&self, names: &Names) -> Measurements {
        let director = |number: u8| names.directors[usize::from(number)].clone();
        let network = |name| Name::new(name).expect("a name");
        let lan = self.uplinks.lan_losses().map(|((from, to), loss)| ((director(from), director(to)), loss));
        let san = self.uplinks.san_losses().map(|(number, loss)| (director(number), loss));
        let blocked = self.rails.blocked_disk_ports().filter_map(|ends| match ends {
            (Node::Server(server), Node::Director(number)) => {
                Some((names.servers[usize::from(server)].clone(), director(number)))
            }
            _ => None,
        });
        Measurements {
            lan_losses: [(network(LAN), lan.collect())].into(),
            san_losses: [(network(SAN), san.collect())].into(),
            listings: BTreeMap::new(),
            blocked_disk_ports: blocked.collect(),
        }
    }

    /// The additional delay of a frame between a server and a director. `None` if it is lost.
    pub fn frame(&mut self, from: Node, to: Node, now: Nanos) -> Option<Nanos> {
        let (server, director) = if matches!(from, Node::Server(_)) { (from, to) } else { (to, from) };
        let rail = self.pick(&self.rails.best_for_frames(server, director, now))?;
        let port = if self.rails.has_tunnel(server, director) { TUNNEL_PORT } else { UDP_RAIL_PORT };
        self.transmit(Hop::on_rail(rail, from, to), Protocol::Udp(port), now)
    }

    /// The same for a TCP segment on a rail. A server opens its connections, so it selects their rail.
    pub fn segment(&mut self, from: Node, to: Node, port: TcpPort, now: Nanos) -> Option<Nanos> {
        let (client, director) = if matches!(to, Node::Server(_)) { (to, from) } else { (from, to) };
        let grade = if port == TcpPort::Control { PathGrades::for_control } else { PathGrades::for_disks };
        let rail = self.pick(&self.rails.best(client, director, grade))?;
        self.transmit(Hop::on_rail(rail, from, to), Protocol::Tcp(port.number()), now)
    }

    /// The same for a message of Raft or for a lease, with its retransmissions.
    pub fn call(&mut self, from: Node, to: Node, now: Nanos) -> Option<Nanos> {
        let waits = (0..=MAX_RETRANSMISSIONS).map(|number| RETRANSMIT_AFTER * ((1 << number) - 1));
        waits.into_iter().find_map(|wait| Some(wait + self.segment(from, to, TcpPort::Control, now + wait)?))
    }

    /// Whether a frame passes between a director and the LAN's switch.
    pub fn passes_lan(&mut self, from: Option<u8>, to: Option<u8>, now: Nanos) -> bool {
        let hop = Hop { wire: Wire::Lan, from: from.map(Node::Director), to: to.map(Node::Director) };
        self.transmit(hop, Protocol::Other, now).is_some()
    }

    /// The additional delay of a request to the array. The retransmissions of its response count here too.
    pub fn request(&mut self, director: u8, now: Nanos) -> Nanos {
        let hop = Hop { wire: Wire::San, from: Some(Node::Director(director)), to: None };
        let mut at = now.max(self.array_reached_at.get(&director).copied().unwrap_or_default());
        for hop in [hop, hop.reversed()] {
            while self.transmit(hop, Protocol::Tcp(ISCSI_PORT), at).is_none() {
                at += RETRANSMIT_AFTER;
            }
        }
        self.array_reached_at.insert(director, at);
        at - now
    }

    /// Of equal rails, traffic uses the damaged one.
    fn pick(&mut self, rails: &[Rail]) -> Option<Rail> {
        match self.cables.fault.map(|fault| fault.wire) {
            _ if rails.is_empty() => None,
            Some(Wire::Rail(damaged)) if rails.contains(&damaged) => Some(damaged),
            _ => Some(*self.cables.rng.pick(rails)),
        }
    }

    fn transmit(&mut self, hop: Hop, protocol: Protocol, now: Nanos) -> Option<Nanos> {
        let packet = Packet { protocol, is_large: self.cables.rng.permille(250) };
        let delay = match protocol {
            Protocol::Tcp(_) => self.cables.pass_segment(hop, packet, now),
            _ => self.cables.pass(hop, packet, now),
        };
        if delay != Some(0) {
            self.victim = Some((hop, packet));
        }
        delay
    }
}
