//! A profile's I/O passes from at most one server. Once a frame or a command of its new server has passed, no frame of
//! an earlier server reaches the LAN. Once a command of the new server has run, no earlier server's command runs.

use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterId, Epoch, Name, Revision};

use super::{Invariant, Nanos, Observation};

#[derive(Debug, Default)]
pub struct OneServer {
    /// The profile of each adapter, and the revision of the binding to which the epoch belongs.
    bindings: BTreeMap<(AdapterId, Epoch), (Name, Option<Revision>)>,
    /// For each profile, the newest binding from which any I/O has passed, and the newest whose commands have run.
    newest: BTreeMap<Name, [Option<Revision>; 2]>,
}

impl OneServer {
    fn pass(&mut self, adapter: AdapterId, epoch: Epoch, server: u8, is_command: bool) -> Result<(), String> {
        let Some((profile, since)) = self.bindings.get(&(adapter, epoch)) else { return Ok(()) };
        let [any, commands] = self.newest.entry(profile.clone()).or_default();
        if *since < if is_command { *commands } else { *any } {
            return Err(format!("I/O of {profile} passed from s{} after I/O from its next server", server + 1));
        }
        (*any, *commands) = ((*any).max(*since), (*commands).max(since.filter(|_| is_command)));
        Ok(())
    }
}

impl Invariant for OneServer {
    fn observe(&mut self, _: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        match *observation {
            Observation::Committed { state, applied: Some(applied), .. } if !applied.events.is_empty() => {
                for profile in state.profiles().values().map(|it| &it.value) {
                    let Some(binding) = &profile.binding else { continue };
                    for key in profile.adapters().map(|it| (it.id, it.home.epoch)) {
                        self.bindings.entry(key).or_insert_with(|| (profile.name.clone(), binding.since));
                    }
                }
                Ok(())
            }
            Observation::ToLan { adapter, epoch, server: Some(server), .. } => self.pass(adapter, epoch, server, false),
            Observation::Executed { adapter, epoch, server, .. } => self.pass(adapter, epoch, server, true),
            _ => Ok(()),
        }
    }
}
