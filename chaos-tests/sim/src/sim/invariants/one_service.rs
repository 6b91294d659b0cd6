//! A service runs on at most one server: once it has run on a new server, it runs on no earlier one.
//!
//! A service without a permit is exempt on a server from which its move was forced, or that was confirmed off when an
//! operator moved it. A return after a failed start counts as forced, and so does the replacement of a machine.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{Name, Profile, Revision};

use super::{Invariant, Nanos, Observation};

#[derive(Debug, Default)]
pub struct OneService {
    /// For each profile, the newest binding under which its service has run.
    newest: BTreeMap<Name, Revision>,
    /// Profiles, each with the revision at which the exempt binding began.
    exempt: BTreeSet<(Name, Revision)>,
}

impl Invariant for OneService {
    fn observe(&mut self, _: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        match *observation {
            Observation::Committed { state, applied: Some(applied), .. } if !applied.events.is_empty() => {
                self.exempt.extend(state.profiles().values().filter_map(|profile| forced_binding(&profile.value)));
            }
            Observation::ConsideredOff { profile, since } => _ = self.exempt.insert((profile.clone(), since)),
            Observation::ServiceRuns { server, profile, since, needs_permit } => {
                let newest = self.newest.entry(profile.clone()).or_default();
                *newest = since.max(*newest);
                if since < *newest && (needs_permit || !self.exempt.contains(&(profile.clone(), since))) {
                    let server = server + 1;
                    return Err(format!(
                        "the service of {profile} runs on s{server} after it started on its next server"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}

fn forced_binding(profile: &Profile) -> Option<(Name, Revision)> {
    let binding = profile.binding.as_ref()?;
    let is_forced = binding.former_machine.is_some() || binding.pending.as_ref().is_some_and(|release| release.force);
    is_forced.then_some((profile.name.clone(), binding.since?))
}
