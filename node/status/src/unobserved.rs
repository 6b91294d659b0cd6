//! Silence is no evidence: a problem stays open while the machine that found it cannot report.

use std::collections::BTreeSet;

use twinrail_proto::domain::{ClusterProblem, Name, ResourceKind, Severity};
use twinrail_proto::grpc::convert::{adapter_name, resource_name};
use twinrail_proto::grpc::v1::Reason::*;
use twinrail_raft_store::state::State;

use super::key::{is_recorded, reason};
use super::observed::{Observed, Verdict};

#[derive(Clone, Debug, Default)]
pub struct Unobserved {
    /// The resource names of the silent servers and failed directors.
    machines: BTreeSet<String>,
    /// The profiles that should be running on silent servers.
    profiles: BTreeSet<Name>,
    /// All profiles on silent servers. One that is stopped or in maintenance has no outage, but keeps its warnings.
    deployed: BTreeSet<Name>,
    /// The resource names of the restricted vNICs that have not had enough traffic for a verdict.
    vnics: BTreeSet<String>,
}

impl Unobserved {
    pub fn find(state: &State, observed: &Observed) -> Self {
        let mut found = Self::default();
        for server in state.servers().keys().filter(|name| !observed.servers.contains_key(*name)) {
            found.machines.insert(resource_name(ResourceKind::Server, server));
            found.deployed.extend(state.profiles_on(server).map(|profile| profile.name.clone()));
            let running = state
                .profiles_on(server)
                .filter(|profile| !profile.is_stopped() && !profile.application.settings.maintenance);
            found.profiles.extend(running.map(|profile| profile.name.clone()));
        }
        for (director, _) in observed.directors.iter().filter(|(_, view)| view.failure.is_some()) {
            found.machines.insert(resource_name(ResourceKind::Director, director));
        }
        let undecided = observed.restricted.iter().filter(|(_, verdict)| **verdict == Verdict::Undecided);
        for (profile, vnic) in undecided.filter_map(|(id, _)| state.adapter(*id)) {
            found.vnics.insert(adapter_name(&profile.name, vnic.kind, vnic.name));
        }
        found
    }

    /// Whether the problem may still exist although it was not found.
    pub fn hides(&self, ClusterProblem { key, profiles, .. }: &ClusterProblem) -> bool {
        let silent = if key.severity == Severity::Critical { &self.profiles } else { &self.deployed };
        let names_silent_profile = !profiles.is_disjoint(silent);
        match reason(key) {
            _ if is_recorded(key) => false,
            // The problem that reports the silence replaces these.
            ServerOffline | AgentNotAttached | ProfileUnavailable | WaitingForProfile | PathDown => false,
            DirectorUnreachable | NoLease | VoteRefused | DirectorBehind => false,
            // Another director sends the events now.
            WebhookFailed => false,
            TrafficBlocked => self.vnics.contains(&key.subject),
            LunDiscoveryFailed | LunMissing | LunUnusable | DiskStalled | DiskErrors => names_silent_profile,
            _ if key.subject.starts_with("profiles/") => names_silent_profile,
            _ => profiles.is_empty() && self.machines.contains(&key.subject),
        }
    }
}
