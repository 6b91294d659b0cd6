//! A director that keeps hearing that it is chosen has won the LAN's switch when its announcements end, even if the
//! vNIC sends nothing.

use std::collections::BTreeMap;

use twinrail_proto::domain::AdapterId;

use super::{Invariant, Nanos, Observation};
use crate::sim::queue::MILLI;

/// Longer than a storm delays a word.
const WITHIN: Nanos = 150 * MILLI;

#[derive(Debug, Default)]
pub struct LanFollows {
    /// The director that let the last frame or announcement out.
    ports: BTreeMap<AdapterId, u8>,
    /// Another director that is chosen, and when it heard that first.
    losing: BTreeMap<AdapterId, (u8, Nanos)>,
}

impl Invariant for LanFollows {
    fn observe(&mut self, at: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        match *observation {
            Observation::ToLan { director, adapter, .. } => {
                self.ports.insert(adapter, director);
                self.losing.remove(&adapter);
            }
            Observation::HeardChosen { director, adapter } => {
                let before = self.losing.remove(&adapter).filter(|it| it.0 == director);
                let Some(&port) = self.ports.get(&adapter).filter(|it| **it != director) else { return Ok(()) };
                let since = before.map_or(at, |it| it.1);
                if at > since + WITHIN {
                    let (director, port, time) = (director + 1, port + 1, (at - since) / MILLI);
                    return Err(format!(
                        "adapter {adapter} has used d{director} for {time} ms, but the LAN still sends to d{port}"
                    ));
                }
                self.losing.insert(adapter, (director, since));
            }
            _ => {}
        }
        Ok(())
    }
}
