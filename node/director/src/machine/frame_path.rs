//! The interface from a director to its frame path. In production it is [`DirectorDatapath`]; a simulation has a twin
//! that carries nothing and records the calls.

use twinrail_datapath::{
    Counters, DatapathKind, DirectorDatapath, DirectorTable, Filter, Grant, PathState, PeerPaths, PublishReport,
    QosClass, QosStatus, RefusedClaim, RuleMatches, Tempo,
};
use twinrail_proto::domain::{AdapterId, UplinkState};

pub trait FramePath: Send + Sync + 'static {
    /// Applies a table. On return, no adapter that the table removes is forwarded any more.
    fn publish(&self, table: DirectorTable) -> PublishReport;

    /// What the table says may be carried until then.
    fn extend_lease(&self, grant: Grant);

    /// The same for a server lease, which covers only these vNICs.
    fn extend_server_lease(&self, _grant: Grant, _vnics: &[AdapterId]) {}

    /// How fast it says hello and judges others from now on.
    fn set_tempo(&self, tempo: Tempo);

    /// Whether frames are carried at this moment.
    fn is_serving(&self) -> bool;

    /// All paths to other machines as they are now.
    fn paths(&self) -> Vec<PathState>;

    /// The same paths, for grading.
    fn peer_paths(&self) -> Vec<PeerPaths> {
        Vec::new()
    }

    fn counters(&self) -> Counters;

    /// The vNIC's filter, if it has one, and what its rules have matched.
    fn rule_matches(&self, _adapter: AdapterId) -> Option<(Filter, RuleMatches)> {
        None
    }

    fn refused_claims(&self) -> Vec<RefusedClaim> {
        Vec::new()
    }

    fn datapath_kind(&self) -> DatapathKind;

    /// Whether it can stand by for the vNICs of other homes.
    fn stands_by(&self) -> bool;

    /// How this machine's port on a LAN is.
    fn port_state(&self, device: &str) -> Option<UplinkState>;

    /// The adapter's class according to the last table.
    fn qos_class(&self, _adapter: AdapterId) -> QosClass {
        QosClass::default()
    }

    fn qos_status(&self) -> QosStatus {
        QosStatus::default()
    }
}

impl FramePath for DirectorDatapath {
    fn publish(&self, table: DirectorTable) -> PublishReport {
        Self::publish(self, table)
    }

    fn extend_lease(&self, grant: Grant) {
        Self::extend_lease(self, grant);
    }

    fn extend_server_lease(&self, grant: Grant, vnics: &[AdapterId]) {
        Self::extend_server_lease(self, grant, vnics);
    }

    fn set_tempo(&self, tempo: Tempo) {
        Self::set_tempo(self, tempo);
    }

    fn is_serving(&self) -> bool {
        Self::is_serving(self)
    }

    fn paths(&self) -> Vec<PathState> {
        Self::paths(self)
    }

    fn peer_paths(&self) -> Vec<PeerPaths> {
        Self::peer_paths(self)
    }

    fn counters(&self) -> Counters {
        Self::counters(self)
    }

    fn rule_matches(&self, adapter: AdapterId) -> Option<(Filter, RuleMatches)> {
        Self::rule_matches(self, adapter)
    }

    fn refused_claims(&self) -> Vec<RefusedClaim> {
        Self::refused_claims(self)
    }

    fn datapath_kind(&self) -> DatapathKind {
        Self::datapath_kind(self)
    }

    fn stands_by(&self) -> bool {
        Self::stands_by(self)
    }

    fn qos_class(&self, adapter: AdapterId) -> QosClass {
        Self::qos_class(self, adapter)
    }

    fn qos_status(&self) -> QosStatus {
        Self::qos_status(self)
    }

    fn port_state(&self, device: &str) -> Option<UplinkState> {
        match twinrail_datapath::port_state(device)? {
            // Placement avoids a settling port while another one works.
            UplinkState::Up if self.filters_macs(device) => Some(UplinkState::Settling),
            state => Some(state),
        }
    }
}
