//! Raft between directors: openraft's network over the internal gRPC service, and an early election when the rails show
//! that the leader has failed. `consensus` has the handles, `proposals` commits commands, `membership` makes the voters
//! follow the list of directors, `stores` and `peers` judge each vote, and `leadership` transfers the leadership.

pub(super) mod branch;
mod callers;
pub mod calls;
mod client;
pub mod clocks;
mod codec;
mod compaction;
pub mod consensus;
mod election;
pub(super) mod high_water;
mod history;
mod hopeless;
pub mod leadership;
pub mod membership;
pub mod peers;
pub mod proposals;
pub mod rounds;
pub(super) mod service;
mod settled;
mod setup;
pub mod stores;
mod wire;

pub use callers::Callers;
pub(crate) use client::{Network, foreign_store};
pub use codec::{decode, encode};
pub(crate) use compaction::compact_by_size;
pub(crate) use election::watch_leader;
pub use high_water::HighWater;
pub use history::History;
pub(crate) use history::{has_parted, lacks, newest_change};
pub use hopeless::Hopeless;
pub use service::{MAX_MESSAGE, RaftEndpoint};
pub use settled::Settled;
pub use setup::{RaftSettings, RaftSetupError};
pub(crate) use setup::{found, start};
