//! No two adapters have the same MAC or WWN, and a released one is quarantined before reuse. Only an adapter of
//! the same profile and name may take it back sooner.

use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterId, Name, UnixMillis};

use super::{Invariant, Nanos, Observation};
use crate::sim::params::QUARANTINE_SECONDS;

/// The names of a profile and of its adapter.
type Owner = (Name, Name);

#[derive(Debug, Default)]
pub struct UniqueIdentity {
    holders: BTreeMap<u64, (AdapterId, Owner)>,
    /// When, by the state's own clock, each was let go, and whose it was.
    released: BTreeMap<u64, (UnixMillis, Owner)>,
}

impl Invariant for UniqueIdentity {
    fn observe(&mut self, _: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        let Observation::Committed { index, state, applied: Some(applied), .. } = observation else { return Ok(()) };
        if applied.events.is_empty() {
            return Ok(());
        }
        let mut holders = BTreeMap::new();
        for profile in state.profiles().values().map(|it| &it.value) {
            let macs = profile.vnics.values().map(|it| (it.mac.to_u64(), it.id, &it.name));
            let wwns =
                profile.vhbas.values().flat_map(|it| [it.wwpn, it.wwnn].map(|wwn| (wwn.to_u64(), it.id, &it.name)));
            for (identity, holder, name) in macs.chain(wwns) {
                if let Some((other, _)) = holders.insert(identity, (holder, (profile.name.clone(), name.clone()))) {
                    return Err(format!("at index {index} adapters {other} and {holder} both have {identity:#x}"));
                }
            }
        }
        let now = state.last_at();
        for (identity, (holder, owner)) in &holders {
            let before = self.holders.get(identity).map(|it| &it.0);
            let of_another = self.released.get(identity).filter(|(_, former)| former != owner);
            let rested = of_another.map(|(at, _)| now.saturating_sub(*at));
            if before != Some(holder) && rested.is_some_and(|it| it < QUARANTINE_SECONDS * 1000) {
                return Err(format!(
                    "{identity:#x} was reassigned to adapter {holder} {rested:?} ms after its release"
                ));
            }
        }
        let let_go = self.holders.iter().filter(|(identity, holder)| holders.get(identity) != Some(holder));
        self.released.extend(let_go.map(|(&identity, (_, owner))| (identity, (now, owner.clone()))));
        self.holders = holders;
        Ok(())
    }
}
