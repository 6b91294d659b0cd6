//! A protected service runs on at most one server: once it has run on a new server, it runs on no earlier one.

use std::collections::BTreeMap;

use twinrail_proto::domain::{Name, Revision};

use super::{Invariant, Nanos, Observation};

#[derive(Debug, Default)]
pub struct OneService {
    /// For each profile, the newest binding under which its service has run.
    newest: BTreeMap<Name, Revision>,
}

impl Invariant for OneService {
    fn observe(&mut self, _: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        let Observation::ServiceRuns { server, profile, since } = *observation else { return Ok(()) };
        let newest = self.newest.entry(profile.clone()).or_default();
        if since < *newest {
            return Err(format!(
                "the service of {profile} runs on s{} after it started on its next server",
                server + 1
            ));
        }
        *newest = since;
        Ok(())
    }
}
