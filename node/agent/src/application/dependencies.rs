//! What the directors report about the profiles that this server's profiles start after.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::AssignedProfile;

use crate::status::Status;

/// The dependencies that each director observes running.
#[derive(Default)]
pub struct Dependencies(BTreeMap<String, BTreeSet<String>>);

impl Dependencies {
    /// An assignment that is refused as too old counts too, because this part of it is not replicated.
    pub fn on_assignment(&mut self, director: &str, profiles: &[AssignedProfile]) {
        let running = profiles.iter().flat_map(|profile| &profile.after).filter(|(_, runs)| **runs);
        self.0.insert(director.to_owned(), running.map(|(name, _)| name.clone()).collect());
    }

    /// Those of the dependencies that no attached director observes running.
    pub fn awaited(&self, after: &BTreeSet<Name>, status: &Status) -> Vec<Name> {
        let attached = status.directors.iter().filter(|director| director.attached);
        let reports = attached.filter_map(|director| self.0.get(&director.name));
        after.iter().filter(|name| !reports.clone().any(|running| running.contains(name.as_str()))).cloned().collect()
    }
}
