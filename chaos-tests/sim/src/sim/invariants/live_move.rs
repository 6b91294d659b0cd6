//! No frame or command of a prepared target passes, and a live move switches only after the guest of its own preparation
//! has resumed. `one_server` checks that the source has stopped when the target begins.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{AdapterId, BindingPhase, Epoch, Name, Prepared, Profile, Revision};

use super::{Invariant, Nanos, Observation};

#[derive(Debug, Default)]
pub struct LiveMove {
    /// The servers that were prepared in each epoch.
    targets: BTreeMap<(AdapterId, Epoch), BTreeSet<Name>>,
    resumed: BTreeSet<Revision>,
    /// The epochs of bindings that began as a preparation.
    arrived: BTreeMap<(AdapterId, Epoch), Revision>,
    completed: BTreeSet<Revision>,
}

impl LiveMove {
    fn committed(&mut self, profile: &Profile) -> Result<(), String> {
        let Some(binding) = &profile.binding else { return Ok(()) };
        let epochs = || profile.adapters().map(|it| (it.id, it.home.epoch));
        if let Some(since) = binding.since.filter(|it| self.resumed.contains(it)) {
            self.arrived.extend(epochs().map(|it| (it, since)));
        }
        let Some(Prepared { server, since }) = &binding.prepared else { return Ok(()) };
        for key in epochs() {
            self.targets.entry(key).or_default().insert(server.clone());
        }
        if binding.phase != BindingPhase::Active && !self.resumed.contains(since) {
            return Err(format!(
                "{} switched to {server} before the guest of preparation {since} resumed",
                profile.name
            ));
        }
        Ok(())
    }

    fn pass(&mut self, server: u8, adapter: AdapterId, epoch: Epoch) -> Result<(), String> {
        self.completed.extend(self.arrived.get(&(adapter, epoch)));
        let mut targets = self.targets.get(&(adapter, epoch)).into_iter().flatten();
        match targets.find(|it| it.as_str() == format!("s{}", server + 1)) {
            Some(target) => Err(format!("{target} used adapter {adapter} in epoch {epoch}, while only prepared")),
            None => Ok(()),
        }
    }
}

impl Invariant for LiveMove {
    fn observe(&mut self, _: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        match *observation {
            Observation::Committed { state, applied: Some(applied), .. } if !applied.events.is_empty() => {
                state.profiles().values().try_for_each(|it| self.committed(&it.value))
            }
            Observation::Resumed { since, .. } => {
                self.resumed.insert(since);
                Ok(())
            }
            Observation::ToLan { adapter, epoch, server: Some(server), .. }
            | Observation::ToDevice { adapter, epoch, server, .. }
            | Observation::Executed { adapter, epoch, server, .. } => self.pass(server, adapter, epoch),
            _ => Ok(()),
        }
    }

    fn live_moves(&self) -> usize {
        self.completed.len()
    }
}
