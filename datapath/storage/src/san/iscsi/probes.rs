//! Probes that find out which portals of a target answer. A probe is the first request of a discovery login, and any
//! response counts. All sessions of one SAN share them, so the array gets the same few whatever the number of vHBAs.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use twinrail_datapath::Nanos;

use super::connection::{Connection, Endpoint};

/// A portal gets at most one probe in this time.
const REPEAT_AFTER: Nanos = 250_000_000;

/// A probe's socket is read at most once in this time.
const READ_AFTER: Nanos = 5_000_000;

#[derive(Default)]
pub(super) struct Probes(BTreeMap<SocketAddr, Probe>);

#[derive(Default)]
struct Probe {
    connection: Option<Connection>,
    next_at: Nanos,
    read_at: Nanos,
    answered_at: Option<Nanos>,
}

impl Probes {
    /// Whether the portal has answered since then. If it has not, it is probed in the name of `initiator`.
    pub fn has_answered(&mut self, portal: SocketAddr, initiator: &str, since: Nanos, now: Nanos) -> bool {
        let probe = self.0.entry(portal).or_default();
        if probe.answered_at < Some(since) && probe.connection.is_none() && now >= probe.next_at {
            probe.next_at = now + REPEAT_AFTER;
            // Without a free descriptor no portal answers, and no session is left.
            probe.connection = Connection::open(Endpoint::for_discovery(portal, initiator, None), now).ok();
        }
        probe.read(now);
        probe.answered_at >= Some(since)
    }
}

impl Probe {
    fn read(&mut self, now: Nanos) {
        let Some(connection) = self.connection.as_mut().filter(|_| now >= self.read_at) else { return };
        self.read_at = now + READ_AFTER;
        connection.poll(now, &mut Vec::new());
        if connection.has_heard() {
            (self.answered_at, self.connection) = (Some(now), None);
        } else if connection.engine().has_ended() {
            self.connection = None;
        }
    }
}
