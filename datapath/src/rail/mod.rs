//! A rail: one of the two fabrics, as one thread uses it.
//!
//! ```text
//!            post (many)        flush                       receive
//!   thread ─────────────▶ queue ─────▶ ═══ the fabric ═══ ─────────▶ a batch of messages, in the arena
//! ```
//!
//! A rail carries messages, not streams, in buffers of the thread's [`Arena`], which it may register with its hardware.
//! Sends are posted and receives are polled in batches. Delivery is best effort: a message arrives whole or not at all,
//! perhaps twice, perhaps out of order.
//!
//! Implementations: [`udp`] (kernel sockets) and [`verbs`] (RDMA). The feature `testing` adds `sim` (in memory, seeded,
//! on the caller's time) and `chaos` (injects faults into another rail).

use std::net::IpAddr;
use std::os::fd::BorrowedFd;

use twinrail_proto::domain::Rail;
use twinrail_proto::rail::Header;

use crate::Cause;
use crate::arena::{Arena, Memory, Piece, THREAD_SLOTS};
use crate::config::RailsConfig;
use crate::error::StartError;
use crate::head::Head;
use verbs::VerbsConfig;

#[cfg(feature = "testing")]
pub mod chaos;
pub(crate) mod neighbour_retry;
mod reassembly;
#[cfg(feature = "testing")]
pub mod sim;
pub mod udp;
pub mod verbs;

/// Monotonic time, in ns.
pub type Nanos = u64;

/// A message to send: the head, then the body.
#[derive(Clone, Copy, Debug)]
pub struct Outgoing {
    pub to: IpAddr,
    /// The largest datagram that the way to this peer takes whole. Larger messages travel in fragments.
    pub limit: u32,
    /// The QoS class, or 0.
    pub class: u32,
    pub head: Head,
    pub body: Option<Piece>,
}

/// A message received. Whoever takes it releases its slot.
#[derive(Clone, Copy, Debug)]
pub struct Incoming {
    pub from: IpAddr,
    pub message: Piece,
}

/// What became of the messages of a flush.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SendReport {
    pub sent: u64,
    pub fragmented: u64,
    /// The rail's queue was full.
    pub full: u64,
    pub refused: u64,
    pub too_large: u64,
    /// There is no connection with the peer, on a rail that has them. Hellos, which make one, are not counted.
    pub unconnected: u64,
}

/// What a receive left behind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReceiveReport {
    /// There may be more: the batch was full.
    pub more: bool,
    /// From a port that does not belong to a rail.
    pub strangers: u64,
    pub bad_fragments: u64,
    pub incomplete: u64,
    /// The arena had no slot for it.
    pub no_buffer: u64,
    /// There are refusals or causes to be read.
    pub closed: bool,
}

/// The sending end of a rail. Each thread has its own.
pub trait RailSender: Send {
    /// Queues a message. The rail holds the body's slot until it has sent it.
    fn post(&mut self, arena: &mut Arena, message: Outgoing);
    /// Queues a message that must not wait behind frames. It may overtake them.
    fn post_control(&mut self, arena: &mut Arena, message: Outgoing) {
        self.post(arena, message);
    }
    /// Whether a message of [`Self::limit`] bytes is a single packet, which a switch with a lower MTU would drop.
    fn needs_probes(&self) -> bool {
        false
    }
    /// Sends what is queued.
    fn flush(&mut self, arena: &mut Arena, now: Nanos) -> SendReport;
    /// The largest datagram that this machine's end takes whole: what hellos tell the peers.
    fn limit(&self) -> u32;
    /// A path came up: what was known of the rail's MTU may have changed.
    fn refresh(&mut self);
    /// This machine has nothing more to do with a peer: what the rail keeps for it goes.
    fn forget(&mut self, peer: IpAddr);
}

/// The receiving end of a rail: one of a machine's threads has it.
pub trait RailReceiver: Send {
    /// Takes a batch of messages, without waiting, and adds them to `into`.
    fn receive(&mut self, arena: &mut Arena, now: Nanos, into: &mut Vec<Incoming>) -> ReceiveReport;
    /// The next peer that is known to have closed its end, if any.
    fn next_refusal(&mut self) -> Option<IpAddr>;
    /// Why the rail closed a path or dropped an invalid message, and the peer if known; None: nothing more to count.
    fn next_cause(&mut self) -> Option<(Cause, Option<IpAddr>)>;
    /// What to wait on; None: nothing to wait on, look again at the deadline.
    fn fd(&self) -> Option<BorrowedFd<'_>>;
    /// When a message that is here already is due.
    fn next_deadline(&self) -> Option<Nanos>;
}

/// One rail of a machine: its receiving end, and a sending end for each of the two threads.
pub struct RailEnds {
    pub receiver: Box<dyn RailReceiver>,
    pub senders: [Box<dyn RailSender>; 2],
}

/// What carries a rail.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum RailKind {
    #[default]
    Udp,
    /// Frames and hellos travel as on [`Self::Udp`]. Only disk data use RDMA, and fall back to TCP where it fails.
    RdmaDisks(VerbsConfig),
    Verbs(VerbsConfig),
}

/// Both rails of a machine, and the buffers of its two threads.
pub(crate) struct Rails {
    pub ends: [RailEnds; 2],
    pub arenas: [Arena; 2],
}

impl RailKind {
    pub(crate) fn sends_frames_by_rdma(&self) -> bool {
        matches!(self, Self::Verbs(_))
    }

    /// Buffers that such a rail takes of its machine's memory.
    fn buffers(&self) -> usize {
        match self {
            Self::Udp | Self::RdmaDisks(_) => reassembly::OPEN_MESSAGES,
            Self::Verbs(config) => config.buffers(),
        }
    }
}

impl Rails {
    /// Opens both, with the faults that are to be injected.
    pub fn open(config: &RailsConfig, header: Header) -> Result<Self, StartError> {
        let buffers = config.kinds.iter().map(RailKind::buffers).sum::<usize>() + 2 * usize::from(THREAD_SLOTS);
        let mut memory = Memory::new(buffers);
        let mut open = |rail: Rail| -> Result<RailEnds, StartError> {
            let (address, port) = (config.addresses.on(rail), config.port);
            let ends = match &config.kinds[rail.index()] {
                RailKind::Udp | RailKind::RdmaDisks(_) => udp::open(address, port, header, &mut memory)?,
                RailKind::Verbs(verbs) => {
                    verbs::open(address, port, (header, config.keyring.clone()), verbs, &mut memory)?
                }
            };
            #[cfg(feature = "testing")]
            if let Some(faults) = &config.faults {
                return Ok(faults.wrap(rail, ends));
            }
            Ok(ends)
        };
        let ends = [open(Rail::A)?, open(Rail::B)?];
        Ok(Self { ends, arenas: [(); 2].map(|()| Arena::of(&mut memory, THREAD_SLOTS)) })
    }

    /// These, and buffers that no hardware knows.
    #[cfg(feature = "testing")]
    pub fn of(ends: [RailEnds; 2]) -> Self {
        Self { ends, arenas: [(); 2].map(|()| Arena::new(THREAD_SLOTS)) }
    }
}
