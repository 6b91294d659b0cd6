//! Servers that remember a cluster while this director has no cluster: for example, `data_dir` was changed everywhere,
//! or its disk is not mounted.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use twinrail_failover::Moment;
use twinrail_proto::domain::Name;

/// The time of each such server's latest connection attempt.
#[derive(Default)]
pub struct Remembering(Mutex<BTreeMap<Name, Moment>>);

impl Remembering {
    /// Longer than an agent's reconnect interval.
    const FRESH: Duration = Duration::from_secs(7);

    pub fn note(&self, server: &Name, remembers: bool, now: Moment) {
        let mut servers = self.0.lock();
        match remembers {
            true => _ = servers.insert(server.clone(), now),
            false => _ = servers.remove(server),
        }
    }

    pub fn any(&self, now: Moment) -> Option<Name> {
        self.0.lock().iter().find(|(_, heard)| now.since(**heard) < Self::FRESH).map(|(server, _)| server.clone())
    }
}
