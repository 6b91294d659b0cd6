//! A server chooses only a candidate of the epoch that it follows: the home, or a successor that a commit has listed.
//! A frame reaches the LAN only at a candidate of its epoch, or of the one before or after.

use std::collections::BTreeSet;

use twinrail_proto::domain::{AdapterId, Epoch};

use super::{Invariant, Nanos, Observation};

#[derive(Debug, Default)]
pub struct Candidates {
    listed: BTreeSet<(AdapterId, Epoch, u8)>,
}

impl Candidates {
    fn has(&self, adapter: AdapterId, epoch: Epoch, director: u8) -> bool {
        self.listed.contains(&(adapter, epoch, director))
    }
}

impl Invariant for Candidates {
    fn observe(&mut self, _: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        match *observation {
            Observation::Committed { state, applied: Some(applied), .. } if !applied.events.is_empty() => {
                for vnic in state.profiles().values().flat_map(|it| it.value.vnics.values()) {
                    let candidates = vnic.home.director.iter().chain(&vnic.home.successors);
                    let numbers =
                        candidates.filter_map(|name| state.directors().keys().position(|known| known == name));
                    self.listed.extend(numbers.map(|number| (vnic.id, vnic.home.epoch, number as u8)));
                }
            }
            Observation::Chose { server, adapter, epoch, director } if !self.has(adapter, epoch, director) => {
                let (server, director) = (server + 1, director + 1);
                return Err(format!(
                    "s{server} chose non-candidate d{director} for adapter {adapter} in epoch {epoch}"
                ));
            }
            Observation::ToLan { director, adapter, epoch, server: Some(_), .. } => {
                let near = [epoch, Epoch(epoch.0.saturating_sub(1)), epoch.next()];
                if !near.into_iter().any(|it| self.has(adapter, it, director)) {
                    let director = director + 1;
                    return Err(format!("non-candidate d{director} served adapter {adapter} in epoch {epoch}"));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
