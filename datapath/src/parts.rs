//! The parts that the engines of directors and servers are both made of, whether threads or a simulation run them.

use std::path::Path;
use std::sync::Arc;

use twinrail_proto::rail::{ClusterTag, Header, Incarnation, Kind};

use crate::arena::Arena;
use crate::clock::Clock;
use crate::config::RailsConfig;
use crate::counters::MachineTally;
use crate::error::StartError;
use crate::event::Events;
use crate::outbox::Outbox;
use crate::rail::{RailEnds, Rails};
use crate::rail_side::RailSide;
use crate::recorder::Recorder;
use crate::tempo::SharedTempo;

pub(crate) struct Parts {
    /// For the thread that receives from the rails.
    pub side: RailSide,
    /// For the thread that receives from the edges.
    pub arena: Arena,
    pub outbox: Outbox,
    pub shared: Shared,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Director,
    Server,
}

/// What both threads of a machine and its control plane use.
pub(crate) struct Shared {
    /// The start of each message of this machine; the kind is set for each.
    pub header: Header,
    pub clock: Clock,
    pub recorder: Option<Arc<Recorder>>,
    pub events: Arc<Events>,
    pub tally: Arc<MachineTally>,
    pub tempo: Arc<SharedTempo>,
}

impl Parts {
    /// Opens the rails and the flight recorder.
    pub fn open(role: Role, config: &RailsConfig, recorder: Option<&Path>, events: Events) -> Result<Self, StartError> {
        let mut shared = Shared::new(config, Clock::Monotonic, events);
        let rails = Rails::open(config, shared.header)?;
        shared.recorder = recorder.map(Recorder::open).transpose()?.map(Arc::new);
        Ok(Self::new(role, rails, shared))
    }

    pub fn simulated(role: Role, config: &RailsConfig, rails: [RailEnds; 2], clock: Clock, events: Events) -> Self {
        Self::new(role, Rails::of(rails), Shared::new(config, clock, events))
    }

    fn new(role: Role, Rails { ends, arenas: [arena0, arena1] }: Rails, shared: Shared) -> Self {
        let [RailEnds { receiver: a, senders: [a0, a1] }, RailEnds { receiver: b, senders: [b0, b1] }] = ends;
        let outbox = |senders| Outbox::new(shared.header, senders, Arc::clone(&shared.tally));
        let side = RailSide::new(role, arena0, outbox([a0, b0]), [a, b], &shared);
        Self { side, arena: arena1, outbox: outbox([a1, b1]), shared }
    }
}

impl Shared {
    fn new(config: &RailsConfig, clock: Clock, events: Events) -> Self {
        let incarnation = Incarnation::from_random(rand::random());
        Self {
            header: Header { kind: Kind::Hello, cluster: ClusterTag::of(&config.cluster), incarnation },
            clock,
            recorder: None,
            events: Arc::new(events),
            tally: Arc::default(),
            tempo: Arc::new(SharedTempo::new(config.tempo)),
        }
    }
}
