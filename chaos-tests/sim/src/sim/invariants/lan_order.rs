//! Nothing of an older epoch takes effect on the LAN after a newer one did.
//!
//! A server is the only source of its adapters' frames, so a newer epoch takes effect with its first frame. Until the
//! server follows the new home, the old home may carry (safety rule "Switch without waiting"). Frames sent to the
//! former home before the switch may arrive late by at most a frame's transit time. A profile that moves to another
//! server has no such allowance (safety rule "Release before activation").

use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterId, Epoch};

use super::{Invariant, Nanos, Observation};
use crate::sim::queue::MILLI;

/// Longer than a frame takes from a server to the LAN.
const UNDER_WAY: Nanos = 2 * MILLI;

#[derive(Debug, Default)]
pub struct LanOrder {
    /// Of each adapter: the newest epoch that a server's frame came with, when first, and whose.
    newest: BTreeMap<AdapterId, (Epoch, Nanos, u8)>,
}

impl Invariant for LanOrder {
    fn observe(&mut self, at: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        let &Observation::ToLan { director, adapter, epoch, server: Some(server), .. } = observation else {
            return Ok(());
        };
        let newest = self.newest.entry(adapter).or_insert((epoch, at, server));
        if epoch > newest.0 {
            *newest = (epoch, at, server);
        }
        let &mut (newer, since, by) = newest;
        let allowed = if by == server { UNDER_WAY } else { 0 };
        if epoch < newer && at > since + allowed {
            return Err(format!(
                "d{} forwarded a frame of adapter {adapter} in epoch {epoch} from s{}, {} us after a frame of epoch {newer} from s{}",
                director + 1,
                server + 1,
                (at - since) / 1000,
                by + 1
            ));
        }
        Ok(())
    }
}
