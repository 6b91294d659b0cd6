//! The array executes no command of an older epoch or login after a command of a newer one.

use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterId, Epoch};

use super::{Invariant, Nanos, Observation};

#[derive(Debug, Default)]
pub struct SanOrder {
    newest: BTreeMap<AdapterId, (Epoch, u64)>,
}

impl Invariant for SanOrder {
    fn observe(&mut self, _: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        let &Observation::Executed { adapter, epoch, login, .. } = observation else { return Ok(()) };
        let newest = self.newest.entry(adapter).or_insert((epoch, login));
        if epoch < newest.0 || login < newest.1 {
            let (newer, later) = *newest;
            return Err(format!(
                "a command of vHBA {adapter} in epoch {epoch}, login {login}, ran after one in epoch {newer}, login {later}"
            ));
        }
        *newest = (epoch, login);
        Ok(())
    }
}
