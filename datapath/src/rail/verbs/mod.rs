//! Frames over RDMA verbs: InfiniBand, RoCE, Soft-RoCE.
//!
//! ```text
//!   thread 0 ── sender 0 ── queue pair 0 ═╗                      ╔═ queue pair 0 ─┐
//!   thread 1 ── sender 1 ── queue pair 1 ═╬══ one path, to one ══╬═ queue pair 1 ─┤   the same at the peer
//!   thread 0 ── receiver ── one shared receive queue for all     ╚════════════════┘
//!   connector ── the rail's UDP address: connect, accept; makes and destroys queue pairs, hears of their failures
//! ```
//!
//! Datagrams to the rail's existing address and port set a path up ([`Connection`]). So a machine is still known by its
//! rail addresses, LID and GID subnets work alike, the kernel of a dead peer process refuses the request, and a
//! director in its own network namespace can use a device of the initial one, which rdma_cm cannot. A machine that
//! posts a hello and has no path calls the peer. The lower address connects after the higher one has called, so nothing
//! is created for an absent peer.
//!
//! Guarantees:
//! * Messages of up to 64 KiB go whole and without a copy. The arena's memory is registered, and a slot is held until
//!   the hardware is done with it. A registered buffer receives a message and then replaces the buffer of a slot.
//! * A slow receiver never breaks a path: no more is in flight than it has promised to take (`credits`); the rest is
//!   counted as `rail_full`. If receives were promised twice, the sender's hardware waits.
//! * A failed path is closed with a counted cause, reported as a refusal, and reopened by the next hello. Other paths
//!   are not affected.
//! * If the device fails or is removed, or the GID changes, the connector closes the rail and reopens it with the same
//!   buffers.
//! * No thread of the datapath waits for the kernel: the connector creates and destroys queue pairs.
//!
//! # Memory
//!
//! All buffers of a machine form one [`Memory`], which each rail registers. It is locked (RLIMIT_MEMLOCK, or
//! CAP_IPC_LOCK) and charged once per rail. A rail has `receives` buffers of 68 KiB for all its peers: 1024 by default,
//! or 68 MiB. The two threads have 512 buffers each. So a machine with two verbs rails locks 204 MiB and is charged
//! 408, *whether it has three peers or 300*. With 300 servers, 2 × 300 × (32 + 4) = 21,600 receives are promised and
//! 1,024 exist: the peers' hardware waits while that many messages are unread. A path also costs two queue pairs of 40
//! requests, some 10 MiB for 300 paths. Separate buffers for 300 servers would take 2 × 300 × 36 × 68 KiB = 1.4 GiB.
//!
//! [`Memory`]: crate::arena::Memory
//! [`Connection`]: twinrail_proto::rail::Connection

mod config;
#[cfg(feature = "verbs")]
mod connector;
#[cfg(feature = "verbs")]
mod credits;
#[cfg(feature = "verbs")]
mod drain;
#[cfg(feature = "verbs")]
mod ends;
#[cfg(feature = "verbs")]
mod ipoib;
#[cfg(feature = "verbs")]
mod open;
#[cfg(feature = "verbs")]
mod path;
#[cfg(feature = "verbs")]
mod port;
#[cfg(feature = "verbs")]
mod receiver;
#[cfg(feature = "verbs")]
mod sender;
#[cfg(feature = "verbs")]
mod trial;

pub use config::VerbsConfig;
#[cfg(feature = "verbs")]
pub use open::open;
#[cfg(feature = "verbs")]
pub use port::{LinkState, LocalPort};
#[cfg(feature = "verbs")]
pub use trial::read_from_peer;

/// Opens a rail on this machine's address on it.
#[cfg(not(feature = "verbs"))]
pub fn open(
    address: std::net::IpAddr,
    _port: u16,
    _speaker: (twinrail_proto::rail::Header, crate::auth::Keyring),
    _config: &VerbsConfig,
    _memory: &mut crate::arena::Memory,
) -> Result<super::RailEnds, crate::StartError> {
    let source = std::io::Error::other("this program was built without the feature `verbs`");
    Err(crate::StartError::OpenVerbs { address, source })
}
