use std::time::Duration;

use derive_more::Display;
use serde::{Deserialize, Serialize};

/// How fast the cluster notices and forgives. The same on every machine of a cluster.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, Serialize, Deserialize)]
#[display(
    "hello_interval_ms = {hello_interval_ms}, missed_hellos = {missed_hellos}, \
     director_lost_after_ms = {director_lost_after_ms}, lease_ms = {lease_ms}"
)]
#[serde(default)]
pub struct Timing {
    /// A hello goes out on every path this often.
    pub hello_interval_ms: u64,
    /// A path is down after so many hellos that did not come.
    pub missed_hellos: u32,
    /// A director is lost when both its paths have been down for so long.
    pub director_lost_after_ms: u64,
    /// How long a director carries without hearing from a quorum.
    pub lease_ms: u64,
}

impl Default for Timing {
    fn default() -> Self {
        Self::DEFAULT
    }
}

impl Timing {
    pub const DEFAULT: Self =
        Self { hello_interval_ms: 10, missed_hellos: 3, director_lost_after_ms: 80, lease_ms: 1500 };

    pub fn hello_interval(&self) -> Duration {
        Duration::from_millis(self.hello_interval_ms)
    }

    pub fn director_lost_after(&self) -> Duration {
        Duration::from_millis(self.director_lost_after_ms)
    }

    /// A director whose threads were away for longer may have been replaced. Others need the whole of `director_lost_after`.
    pub fn longest_pause(&self) -> Duration {
        self.director_lost_after() * 3 / 4
    }

    pub fn lease(&self) -> Duration {
        Duration::from_millis(self.lease_ms)
    }

    /// The first value that cannot be, and why.
    pub fn check(&self) -> Result<(), (&'static str, &'static str)> {
        if !(1..=1000).contains(&self.hello_interval_ms) {
            return Err(("hello_interval_ms", "must be 1 to 1000 ms"));
        }
        if !(2..=100).contains(&self.missed_hellos) {
            return Err(("missed_hellos", "must be 2 to 100"));
        }
        if self.director_lost_after_ms < self.hello_interval_ms * u64::from(self.missed_hellos) {
            return Err((
                "director_lost_after_ms",
                "must be at least the hello interval × the missed hellos, the time needed to detect a path failure",
            ));
        }
        // So also what is ten times as much.
        if self.lease_ms > 60_000 || self.lease_ms / 10 < self.director_lost_after_ms {
            return Err((
                "lease_ms",
                "must be at least ten times the director timeout (an election must fit into a lease) and at most 60 s",
            ));
        }
        Ok(())
    }
}
