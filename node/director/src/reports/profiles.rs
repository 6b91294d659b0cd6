//! Collects what this director knows of a deployed profile, for [`twinrail_status::verdict`].

use twinrail_proto::domain::{Adapter, Name, Profile, Revision};
use twinrail_proto::grpc::v1::ApplicationStatus;
use twinrail_raft_store::state::State;
use twinrail_status::observed::{Cause, ProfileReport};
use twinrail_status::profiles::network_of;
use twinrail_status::verdict::{self, AdapterFacts};

use super::handle::Reports;

impl Reports {
    pub fn adapter_facts(&self, server: &Name, adapter: &Adapter<'_>) -> AdapterFacts {
        let home = adapter.home.director.as_ref();
        let stand_in = self.director_in_use(server, adapter.id).filter(|director| Some(director) != home);
        // With a quorum, a stand-in is about to become the home or to hand the adapter back.
        let director = stand_in.as_ref().filter(|_| !self.has_quorum_lease()).or(home);
        let is_served = director.is_some_and(|director| !self.is_no_home(director, &network_of(adapter)))
            || self.serves_in_grace(server, adapter.id, home);
        let device = self.agents.device(server, adapter.id);
        AdapterFacts { device, vhba: self.agents.vhba(server, adapter.id), is_served, stand_in }
    }

    /// Why this director cannot know whether the adapter works.
    pub fn doubt_about(&self, server: &Name, adapter: &Adapter<'_>) -> Option<Cause> {
        let is_in_grace = || self.serves_in_grace(server, adapter.id, adapter.home.director.as_ref());
        let no_quorum = self.quorum_problem().filter(|_| !is_in_grace());
        no_quorum.or_else(|| self.contact_problem(server)).map(Cause::from)
    }

    pub fn profile_report(
        &self,
        state: &State,
        (profile, revision): (&Profile, Revision),
        server: &Name,
        application: Option<&ApplicationStatus>,
    ) -> ProfileReport {
        let adapters = profile.adapters().map(|adapter| (adapter.id, self.adapter_facts(server, &adapter))).collect();
        verdict::report(state, (profile, revision), &adapters, application)
    }
}
