//! No announcement of an older epoch reaches the LAN after the server's frames of a newer epoch.
//!
//! Tolerated and counted: announcements of a former home that cannot know yet that its server has switched, as after a
//! cut of its rails or when the server's word was late. The new home announces for longer, so it wins the LAN back.

use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterId, Epoch};

use super::{Invariant, Nanos, Observation};
use crate::sim::queue::MILLI;

/// Longer than a frame takes from a server to the LAN.
const UNDER_WAY: Nanos = 2 * MILLI;
/// For so long a home may take a server for its own that follows another one: 30 ms from when it was heard last (`Pace`), and
/// the time that this was under way, which faults make longer.
const UNHEARD: Nanos = 60 * MILLI;

#[derive(Debug, Default)]
pub struct Announcements {
    newest: BTreeMap<AdapterId, (Epoch, Nanos)>,
    tolerated: u64,
}

impl Invariant for Announcements {
    fn observe(&mut self, at: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        let &Observation::ToLan { director, adapter, epoch, server, sent, .. } = observation else { return Ok(()) };
        let newest = self.newest.entry(adapter).or_default();
        if server.is_some() {
            if epoch > newest.0 {
                *newest = (epoch, at);
            }
            return Ok(());
        }
        let (newer, since) = *newest;
        if epoch >= newer || at <= since + UNDER_WAY {
            return Ok(());
        }
        self.tolerated += 1;
        if sent <= since + UNHEARD {
            return Ok(());
        }
        let (director, late) = (director + 1, (at - since) / MILLI);
        Err(format!("d{director} announced adapter {adapter} in epoch {epoch}, {late} ms after epoch {newer} was seen"))
    }

    fn tolerated(&self) -> u64 {
        self.tolerated
    }
}
