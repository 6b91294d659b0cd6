//! What the directors say about shutdowns: their own, those of other machines, and the handover of this server's profiles.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_common::clock;
use twinrail_failover::shutdown::{Farewell, Handover, Notice};
use twinrail_proto::grpc::internal::v1::{AssignedProfile, DirectorMessage};

use crate::status::Status;

#[derive(Default)]
pub struct Notices {
    by_director: BTreeMap<String, Heard>,
    lease: Duration,
    pub farewell: Farewell,
    pub handover: Handover,
    /// Some machine is shutting down.
    pub sees_shutdown: bool,
}

struct Heard {
    notice: Notice,
    handover: Handover,
    sees_shutdown: bool,
}

impl Notices {
    /// An assignment that is refused as too old counts too, because these parts of it are not replicated.
    pub fn on_assignment(&mut self, message: &DirectorMessage) {
        let DirectorMessage { profiles, sees_shutdown, .. } = message;
        let has_quorum = !message.lacks_quorum_lease;
        let doomed =
            profiles.iter().filter(|profile| profile.is_doomed).filter_map(|profile| profile.name.parse().ok());
        let heard = Heard {
            notice: Notice { has_quorum, doomed: doomed.collect() },
            handover: profiles.iter().map(handover_of).max().filter(|_| has_quorum).unwrap_or_default(),
            sees_shutdown: *sees_shutdown,
        };
        self.by_director.insert(message.director.clone(), heard);
        self.sees_shutdown |= sees_shutdown;
        self.lease = message.timing.map_or(self.lease, |timing| Duration::from_millis(timing.lease_ms));
    }

    /// Only the attached directors count. One that comes back may have restarted, so what it said before is forgotten.
    pub fn update(&mut self, status: &Status) {
        let is_attached =
            |name: &String| status.directors.iter().any(|director| director.attached && director.name == *name);
        self.by_director.retain(|name, _| is_attached(name));
        let heard = self.by_director.values();
        self.farewell.update(heard.clone().map(|heard| &heard.notice), self.lease, clock::now());
        self.handover = heard.clone().map(|heard| heard.handover).max().unwrap_or_default();
        self.sees_shutdown = heard.clone().any(|heard| heard.sees_shutdown);
    }
}

fn handover_of(profile: &AssignedProfile) -> Handover {
    match (profile.is_moving, profile.is_protected) {
        (true, _) => Handover::UnderWay,
        (false, true) => Handover::Possible,
        (false, false) => Handover::Impossible,
    }
}
