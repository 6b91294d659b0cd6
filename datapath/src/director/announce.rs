//! Announcements, by which a new home shows the LAN's switches where its adapters are now. Each is a RARP request (RFC
//! 903), as hypervisors send after a migration: switches learn the source address, and hosts ignore it.
//!
//! [`Announcer`] decides which go out, and when.

use std::sync::Arc;

use crossbeam_queue::SegQueue;
use twinrail_proto::domain::{AdapterId, Epoch};

use super::announcer::{Announced, Announcer, Arrival};
use super::forwarding::{Adapter, Forwarding};
use crate::announcement::{Signature, announcement};
use crate::head::Head;
use crate::rail::Nanos;

/// More adapters than a director's table has. If so many wait, the announcing thread does not run.
const MOST_ARRIVALS: usize = 65_536;

/// The announcements that come with a query: the first one for which the server certainly sends through this director,
/// and one after a second, in case a report was lost.
const QUERY_WITH: [usize; 2] = [2, 8];

/// What servers have reported, on its way from the thread of the rails to the announcer.
#[derive(Clone, Default)]
pub(super) struct Arrivals(Arc<SegQueue<(AdapterId, Arrival)>>);

/// The announcer of a forwarding table.
#[derive(Default)]
pub(super) struct Announcements {
    announcer: Announcer,
    pub arrivals: Arrivals,
}

/// An adapter of a table.
struct Entry<'t> {
    table: &'t Forwarding,
    index: u32,
    adapter: &'t Adapter,
}

/// An adapter to announce now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Due {
    pub adapter: u32,
    /// The first announcement of a home.
    pub first: bool,
    /// The adapter is also asked for its multicast groups.
    pub query: bool,
}

impl Arrivals {
    pub fn add(&self, adapter: AdapterId, arrival: Arrival) {
        if self.0.len() < MOST_ARRIVALS {
            self.0.push((adapter, arrival));
        }
    }
}

impl Announcements {
    pub fn adopt(&mut self, table: &Forwarding) {
        let at_home = table.adapters().iter().filter(|adapter| adapter.carry && !adapter.standby);
        self.announcer.adopt(at_home.map(|adapter| (adapter.id, adapter.epoch)));
    }

    /// Adds the adapters that are due to `into`.
    pub fn take_due(&mut self, table: &Forwarding, now: Nanos, into: &mut Vec<Due>) {
        let entry = |id| table.index_of(id).map(|index| Entry { table, index, adapter: table.adapter(index) });
        while let Some((id, arrival)) = self.arrivals.0.pop() {
            if let Some(entry) = entry(id) {
                self.announcer.on_arrival(id, entry.epoch(), arrival, now);
            }
        }
        self.announcer.take_due(entry, now, |&Entry { index, adapter, .. }, number| {
            let query = adapter.may_have_moved() && QUERY_WITH.contains(&number);
            into.push(Due { adapter: index, first: number == 1 && !adapter.standby, query });
        });
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        self.announcer.next_deadline()
    }
}

impl Announced for Entry<'_> {
    fn epoch(&self) -> Epoch {
        self.adapter.epoch
    }

    fn epoch_in_use(&self) -> Epoch {
        self.adapter.epoch_in_use()
    }

    fn is_here(&self) -> bool {
        self.adapter.carry && self.adapter.is_here()
    }

    fn has_lease(&self, now: Nanos) -> bool {
        self.table.has_lease(self.adapter, now)
    }

    fn heard(&self) -> Option<Nanos> {
        self.adapter.hold.heard_for(self.adapter.epoch_in_use())
    }

    fn set_awaited(&self, is_awaited: bool) {
        self.adapter.hold.set_awaited(is_awaited);
    }
}

/// The announcements of an adapter: one for each of its VLANs.
pub(super) fn announcements(adapter: &Adapter, by: Signature) -> impl Iterator<Item = Head> + '_ {
    adapter.membership.vlans().map(move |vlan| announcement(adapter.mac.octets(), vlan, Some(by)))
}
