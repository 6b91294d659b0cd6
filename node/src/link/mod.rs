//! gRPC over the rails, between directors and from agents to directors: a channel for each (director, rail), used only
//! while that path is up, thrown away the moment it goes down. No call waits for a TCP connection whose path is dead.

mod channels;
mod dial;
mod paths;

pub(crate) use channels::broken_connection;
pub use channels::{CLUSTER_KEY, DIRECTOR_KEY, Identity, LinkError, Links, STORE_KEY, TARGET_KEY};
pub use dial::{Dial, prioritize};
pub use paths::{PathTable, PathWatch};
pub(crate) use paths::{path_ended, path_lost};
