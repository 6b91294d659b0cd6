//! gRPC over the rails, between directors and from agents to directors: a channel for each (director, rail), used only
//! while that path is up, thrown away the moment it goes down. No call waits for a TCP connection whose path is dead.

mod channels;
mod dial;
mod paths;

use std::time::Duration;

pub use channels::{CLUSTER_KEY, DIRECTOR_KEY, Identity, LinkError, Links, STORE_KEY, TARGET_KEY, broken_connection};
pub use dial::{Dial, prioritize};
pub use paths::{PathTable, PathWatch, path_ended, path_lost};

/// The longest interval between an agent's attempts to attach to a director.
pub const LONGEST_RETRY: Duration = Duration::from_secs(5);
