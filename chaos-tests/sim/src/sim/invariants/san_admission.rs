//! A home admits commands only if it was still the home when its login completed. So a former home does no harm with a
//! late login, although that login ends the current home's session.
//!
//! This does not hold with a quorum grace. A former home may then admit a server that does not know the new home yet,
//! and `san-order` checks that the new home fences afterwards.

use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterId, Epoch};

use super::{Invariant, Nanos, Observation};

#[derive(Debug, Default)]
pub struct SanAdmission {
    /// The newest epoch in the record, of each vHBA.
    committed: BTreeMap<AdapterId, Epoch>,
    /// What it was when each session's login was answered.
    at_login: BTreeMap<(u8, AdapterId, u64), Epoch>,
    has_grace: bool,
}

impl Invariant for SanAdmission {
    fn observe(&mut self, _: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        match *observation {
            Observation::Committed { state, applied: Some(applied), .. } if !applied.events.is_empty() => {
                self.has_grace |= !state.longest_grace().is_none();
                let vhbas = state.profiles().values().flat_map(|it| it.value.vhbas.values());
                self.committed.extend(vhbas.map(|it| (it.id, it.home.epoch)));
            }
            Observation::LoggedIn { director, adapter, session } => {
                let newest = self.committed.get(&adapter).copied().unwrap_or_default();
                self.at_login.insert((director, adapter, session), newest);
            }
            Observation::Admitted { director, adapter, epoch, session } => {
                let newest = self.at_login.get(&(director, adapter, session)).copied().unwrap_or_default();
                if epoch < newest && !self.has_grace {
                    let director = director + 1;
                    return Err(format!(
                        "d{director} admits commands of vHBA {adapter} in epoch {epoch}; {newest} was committed before its login"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
