//! Every move ends: after the faults and the requests have ended, no move is pending or unfinished.

use std::collections::BTreeMap;

use twinrail_proto::domain::{Name, Profile};

use super::{Invariant, Nanos, Observation};
use crate::sim::queue::MILLI;

#[derive(Debug, Default)]
pub struct MovesEnd {
    /// The moving profiles, each with the time since which it has been moving.
    moving: BTreeMap<Name, Nanos>,
    ended: usize,
}

impl Invariant for MovesEnd {
    fn observe(&mut self, at: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        let Observation::Committed { state, applied: Some(_), .. } = *observation else { return Ok(()) };
        let profiles = state.profiles();
        let has_ended = |name: &Name, _: &mut Nanos| profiles.get(name).is_none_or(|it| !is_moving(&it.value));
        self.ended += self.moving.extract_if(.., has_ended).count();
        for (name, _) in profiles.iter().filter(|(_, profile)| is_moving(&profile.value)) {
            self.moving.entry(name.clone()).or_insert(at);
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), String> {
        match self.moving.first_key_value() {
            Some((profile, since)) => {
                Err(format!("the move of {profile} began at {} ms and never ended", since / MILLI))
            }
            None => Ok(()),
        }
    }

    fn moves(&self) -> usize {
        self.ended
    }
}

fn is_moving(profile: &Profile) -> bool {
    profile.unfinished_move().is_some() || profile.binding.as_ref().is_some_and(|binding| binding.pending.is_some())
}
