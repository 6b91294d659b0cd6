//! The cluster does not replace a server whose frames are being forwarded, even if its agent is silent. A server that
//! has only just returned may still be replaced, because the directors' reports take time.
//!
//! Frames count only while their director has a quorum lease. A partitioned director may forward them under a
//! quorum grace, and the majority cannot observe that traffic.

use std::collections::BTreeMap;

use super::{Invariant, Nanos, Observation};
use crate::sim::params::SERVER_LOST_AFTER;
use crate::sim::queue::MILLI;

/// A server sends a frame at least this often.
const PAUSE: Nanos = 300 * MILLI;

#[derive(Debug, Default)]
pub struct NeedlessReplacement {
    /// The first and the last frame of each server's current period of activity.
    active: BTreeMap<u8, (Nanos, Nanos)>,
    /// The length of the lease that each director last requested.
    lease: BTreeMap<u8, Nanos>,
    /// The latest time at which each director's quorum lease can end.
    lease_end: BTreeMap<u8, Nanos>,
}

impl Invariant for NeedlessReplacement {
    fn observe(&mut self, at: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        match *observation {
            Observation::LeaseAsked { director, lease_ns, .. } => _ = self.lease.insert(director, lease_ns),
            Observation::LeaseGranted { director, .. } => {
                self.lease_end.extend(self.lease.get(&director).map(|lease| (director, at + lease)));
            }
            Observation::ToLan { director, server: Some(server), .. }
                if self.lease_end.get(&director).is_some_and(|end| at <= *end) =>
            {
                let continued = self.active.get(&server).filter(|(_, last)| at - last <= PAUSE);
                self.active.insert(server, (continued.map_or(at, |(first, _)| *first), at));
            }
            Observation::Replaced { server } => {
                let active = self.active.get(&server).filter(|(_, last)| at - last <= PAUSE);
                if let Some((first, _)) = active.filter(|(first, _)| at - first > SERVER_LOST_AFTER - 2 * PAUSE) {
                    return Err(format!("s{} was replaced after sending for {} ms", server + 1, (at - first) / MILLI));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
