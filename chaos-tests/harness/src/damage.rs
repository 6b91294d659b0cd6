//! The ways in which a path can work badly, as traffic × manner × direction. The simulator and the nemesis draw their
//! faults of paths from this one list, and judge them by the same times.

use std::time::Duration;

use twinrail_proto::rail::command::COMMAND_PORT;
use twinrail_proto::rail::{INTERNAL_PORT, TUNNEL_PORT, UDP_RAIL_PORT};

const LOSS_PERCENTS: [u8; 5] = [2, 5, 10, 20, 50];
const DELAYS_MS: [u8; 2] = [10, 20];
const PORTS: [u16; 4] = [INTERNAL_PORT, UDP_RAIL_PORT, COMMAND_PORT, TUNNEL_PORT];

const LOSSY_RAIL_AVOIDED_WITHIN: Duration = Duration::from_secs(3);
/// The longest time for which traffic may use a damaged path.
pub const AVOIDED_WITHIN: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
#[display("{traffic} {manner}, {direction}")]
pub struct Damage {
    pub traffic: Traffic,
    pub manner: Manner,
    pub direction: Direction,
}

/// The kind of place that is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Medium {
    OneRail,
    BothRails,
    Lan,
    San,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
pub enum Traffic {
    #[display("all packets")]
    All,
    #[display("TCP")]
    Tcp,
    #[display("UDP")]
    Udp,
    #[display("multicast")]
    Multicast,
    #[display("large packets")]
    Large,
    #[display("port {_0}")]
    Port(u16),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
pub enum Manner {
    #[display("dropped")]
    Drop,
    #[display("rejected")]
    Reject,
    #[display("{_0} % lost")]
    Lose(u8),
    #[display("delayed by {_0} ms")]
    Delay(u8),
    #[display("dropped in every other second")]
    Flap,
}

/// As the affected machine sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
pub enum Direction {
    #[display("both ways")]
    Both,
    #[display("incoming")]
    Incoming,
    #[display("outgoing")]
    Outgoing,
}

impl Damage {
    /// All damage that traffic must avoid on one machine's cable, or else in a whole switch.
    pub fn avoidable(medium: Medium, is_switch: bool) -> Vec<Self> {
        use Direction::{Both, Incoming, Outgoing};
        // Each packet that enters a switch also leaves it.
        let directions = if is_switch { &[Incoming][..] } else { &[Incoming, Outgoing, Both] };
        let kinds = [Traffic::All, Traffic::Tcp, Traffic::Udp, Traffic::Multicast, Traffic::Large];
        let mut all = Vec::new();
        for traffic in kinds.into_iter().chain(PORTS.map(Traffic::Port)) {
            let manners = [Manner::Drop, Manner::Reject, Manner::Flap].into_iter();
            for manner in manners.chain(LOSS_PERCENTS.map(Manner::Lose)).chain(DELAYS_MS.map(Manner::Delay)) {
                all.extend(directions.iter().map(|&direction| Self { traffic, manner, direction }));
            }
        }
        all.retain(|damage| damage.is_avoidable(medium));
        all
    }

    /// The losses on both rails of a machine that must move no adapter.
    pub fn bearable() -> [Self; 3] {
        [2, 5, 10].map(|percent| Self {
            traffic: Traffic::All,
            manner: Manner::Lose(percent),
            direction: Direction::Both,
        })
    }

    pub fn avoided_within(self, medium: Medium) -> Duration {
        match (medium, self.traffic, self.manner) {
            (Medium::OneRail, Traffic::All, Manner::Lose(5..) | Manner::Drop) => LOSSY_RAIL_AVOIDED_WITHIN,
            _ => AVOIDED_WITHIN,
        }
    }

    /// "Limits" in docs/how-to/bad-paths.md explains the others.
    fn is_avoidable(self, medium: Medium) -> bool {
        use Manner::{Delay, Drop, Flap, Lose, Reject};
        use Medium::{BothRails, Lan, OneRail, San};
        use Traffic::{All, Large, Multicast, Port, Tcp, Udp};
        match (medium, self.traffic, self.manner) {
            (OneRail, All | Udp | Port(UDP_RAIL_PORT), _) => true,
            (OneRail, Multicast, manner) => !matches!(manner, Delay(_)),
            (OneRail, Port(TUNNEL_PORT), manner) => matches!(manner, Drop | Reject),
            (OneRail, Tcp | Port(_) | Large, manner) => matches!(manner, Drop | Reject | Flap | Lose(20..)),
            (Lan, All | Large, Drop | Flap | Lose(10..)) => true,
            (San, All | Large, Flap | Lose(10..)) | (San, All | Tcp, Drop | Reject) => true,
            (BothRails, Port(COMMAND_PORT), Drop | Reject) => true,
            _ => false,
        }
    }
}

impl Direction {
    /// Those of the two values that belong to this direction.
    pub fn select<T>(self, incoming: T, outgoing: T) -> impl Iterator<Item = T> {
        let incoming = (self != Self::Outgoing).then_some(incoming);
        incoming.into_iter().chain((self != Self::Incoming).then_some(outgoing))
    }
}
