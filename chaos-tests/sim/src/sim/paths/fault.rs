//! One fault of a path, and what it does to a packet.

use std::fmt;

use twinrail_harness::damage::{Damage, Manner, Medium, Traffic};
use twinrail_proto::domain::Rail;

use crate::sim::network::Node;
use crate::sim::queue::{MILLI, Nanos, SECOND};
use crate::sim::rng::Rng;

#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
pub enum Wire {
    #[display("rail {_0}")]
    Rail(Rail),
    #[display("both rails")]
    BothRails,
    #[display("LAN")]
    Lan,
    #[display("SAN")]
    San,
}

#[derive(Clone, Copy, Debug)]
pub struct PathFault {
    /// The machine whose cable is affected. `None` is the whole switch.
    pub machine: Option<Node>,
    pub wire: Wire,
    pub damage: Damage,
}

/// A packet's way. An end that is `None` is the LAN's host or the array.
#[derive(Clone, Copy, Debug)]
pub struct Hop {
    pub wire: Wire,
    pub from: Option<Node>,
    pub to: Option<Node>,
}

#[derive(Clone, Copy, Debug)]
pub struct Packet {
    pub protocol: Protocol,
    pub is_large: bool,
}

/// With the port of the service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Tcp(u16),
    Udp(u16),
    Other,
}

/// The current fault, if any, with its source of randomness.
#[derive(Debug)]
pub struct Cables {
    pub fault: Option<PathFault>,
    pub rng: Rng,
}

impl Cables {
    /// The packet's additional delay. `None` if it is lost.
    pub fn pass(&mut self, hop: Hop, packet: Packet, now: Nanos) -> Option<Nanos> {
        let Some(fault) = self.fault.filter(|fault| fault.lies_on(hop) && fault.selects(packet)) else {
            return Some(0);
        };
        match fault.damage.manner {
            Manner::Drop | Manner::Reject => None,
            Manner::Lose(percent) => (!self.rng.permille(10 * u64::from(percent))).then_some(0),
            Manner::Delay(ms) => Some(u64::from(ms) * MILLI),
            Manner::Flap => (now / SECOND).is_multiple_of(2).then_some(0),
        }
    }

    /// The additional delay of a packet and its response together.
    pub fn round_trip(&mut self, hop: Hop, packet: Packet, now: Nanos) -> Option<Nanos> {
        Some(self.pass(hop, packet, now)? + self.pass(hop.reversed(), packet, now)?)
    }

    /// A TCP segment also needs the other direction, but a later acknowledgement replaces a lost one.
    pub fn pass_segment(&mut self, hop: Hop, packet: Packet, now: Nanos) -> Option<Nanos> {
        let acknowledgement = Packet { is_large: false, ..packet };
        let is_acknowledged = (0..3).any(|_| self.pass(hop.reversed(), acknowledgement, now).is_some());
        self.pass(hop, packet, now).filter(|_| is_acknowledged)
    }
}

impl PathFault {
    fn lies_on(&self, hop: Hop) -> bool {
        let is_on_wire = self.wire == hop.wire || self.wire == Wire::BothRails && matches!(hop.wire, Wire::Rail(_));
        let mut ends = self.damage.direction.select(hop.to, hop.from);
        is_on_wire && ends.any(|end| self.machine.is_none() || end == self.machine)
    }

    fn selects(&self, Packet { protocol, is_large }: Packet) -> bool {
        match self.damage.traffic {
            Traffic::All => true,
            Traffic::Tcp => matches!(protocol, Protocol::Tcp(_)),
            Traffic::Udp => matches!(protocol, Protocol::Udp(_)),
            Traffic::Multicast => false,
            Traffic::Large => is_large,
            Traffic::Port(port) => protocol == Protocol::Tcp(port) || protocol == Protocol::Udp(port),
        }
    }
}

impl fmt::Display for PathFault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = self.machine.map_or_else(|| "switch".to_owned(), |machine| machine.to_string());
        write!(formatter, "{place} {}: {}", self.wire, self.damage)
    }
}

impl Wire {
    pub fn medium(self) -> Medium {
        match self {
            Self::Rail(_) => Medium::OneRail,
            Self::BothRails => Medium::BothRails,
            Self::Lan => Medium::Lan,
            Self::San => Medium::San,
        }
    }
}

impl Hop {
    pub fn on_rail(rail: Rail, from: Node, to: Node) -> Self {
        Self { wire: Wire::Rail(rail), from: Some(from), to: Some(to) }
    }

    pub fn reversed(self) -> Self {
        Self { from: self.to, to: self.from, ..self }
    }
}

impl Protocol {
    pub fn small(self) -> Packet {
        Packet { protocol: self, is_large: false }
    }

    pub fn large(self) -> Packet {
        Packet { protocol: self, is_large: true }
    }
}
