//! A server sends only as its own adapters, with their addresses, and receives no frames of other adapters.

use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterId, Binding, Epoch};
use twinrail_raft_store::state::State;

use super::{Invariant, Nanos, Observation};
use crate::sim::params::NEW_MACHINE;

#[derive(Debug, Default)]
pub struct Isolation {
    macs: BTreeMap<AdapterId, u64>,
    /// By the committed record, in each epoch.
    servers: BTreeMap<(AdapterId, Epoch), String>,
}

impl Isolation {
    fn check(&self, server: u8, adapter: AdapterId, epoch: Epoch, mac: Option<u64>) -> Result<(), String> {
        let name = format!("s{}", server + 1);
        let bound = self.servers.get(&(adapter, epoch));
        if bound.is_some_and(|it| *it != name) {
            return Err(format!("{name} used adapter {adapter}, which belongs to {bound:?} in epoch {epoch}"));
        }
        let own = self.macs.get(&adapter).copied();
        if let (Some(mac), Some(own)) = (mac, own)
            && mac != own
        {
            return Err(format!("{name} used MAC {mac:#x} on adapter {adapter}, whose MAC is {own:#x}"));
        }
        Ok(())
    }
}

/// A replacement has the number after the last server's. It gets an adapter only when the release is over.
fn machine(state: &State, binding: &Binding) -> String {
    let machine_id = binding.former_machine.as_ref().or(state.servers()[&binding.server].value.machine_id.as_ref());
    let is_replacement = machine_id.is_none_or(|id| id == NEW_MACHINE);
    if is_replacement { format!("s{}", state.servers().len() + 1) } else { binding.server.to_string() }
}

impl Invariant for Isolation {
    fn observe(&mut self, _: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        match *observation {
            Observation::Committed { state, applied: Some(applied), .. } if !applied.events.is_empty() => {
                for profile in state.profiles().values().map(|it| &it.value) {
                    self.macs.extend(profile.vnics.values().map(|it| (it.id, it.mac.to_u64())));
                    let Some(binding) = &profile.binding else { continue };
                    for adapter in profile.adapters().filter(|it| it.home.director.is_some()) {
                        let key = (adapter.id, adapter.home.epoch);
                        self.servers.entry(key).or_insert_with(|| machine(state, binding));
                    }
                }
                Ok(())
            }
            Observation::ToLan { adapter, epoch, mac, server: Some(server), .. } => {
                self.check(server, adapter, epoch, Some(mac))
            }
            Observation::ToDevice { server, adapter, epoch, mac } => self.check(server, adapter, epoch, Some(mac)),
            Observation::ToServer { server, adapter, epoch } | Observation::Executed { adapter, epoch, server, .. } => {
                self.check(server, adapter, epoch, None)
            }
            _ => Ok(()),
        }
    }
}
