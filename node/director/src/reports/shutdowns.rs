//! Which machines are shutting down.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use twinrail_proto::domain::Name;

use super::agents::AgentHub;

#[derive(Default)]
pub struct Shutdowns {
    /// Set once this director's machine is shutting down: the profiles that must stop before it leaves.
    doomed: Mutex<Option<BTreeSet<Name>>>,
    /// Whether any server was shutting down at the last check. Assignments use this, so that no change goes unsent.
    of_servers: AtomicBool,
}

impl Shutdowns {
    pub fn is_leaving(&self) -> bool {
        self.doomed.lock().is_some()
    }

    pub fn is_doomed(&self, profile: &Name) -> bool {
        self.doomed.lock().as_ref().is_some_and(|doomed| doomed.contains(profile))
    }

    pub fn is_any_seen(&self) -> bool {
        self.is_leaving() || self.of_servers.load(Ordering::Relaxed)
    }

    /// Tells the other directors and the agents that this director is leaving.
    pub fn announce(&self, doomed: BTreeSet<Name>, agents: &AgentHub) {
        let before = self.doomed.lock().replace(doomed.clone());
        if before != Some(doomed) {
            agents.notify(None);
        }
    }

    /// Returns the servers that are shutting down. All agents learn when the first one begins, and the last one ends.
    pub fn check_servers(&self, agents: &AgentHub) -> BTreeSet<Name> {
        let servers = agents.shutting_down();
        if self.of_servers.swap(!servers.is_empty(), Ordering::Relaxed) == servers.is_empty() {
            agents.notify(None);
        }
        servers
    }
}
