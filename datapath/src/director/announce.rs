//! Announcements, by which a new home shows the LAN's switches where its adapters are now. Each is a RARP request (RFC
//! 903), as hypervisors send after a migration: switches learn the source address, and hosts ignore it.
//!
//! [`Pace`] decides when they go out.

use std::collections::BTreeMap;
use std::sync::Arc;

use crossbeam_queue::SegQueue;
use twinrail_proto::domain::{AdapterId, Epoch};

use super::forwarding::{Adapter, Forwarding};
use super::pace::Pace;
use crate::announcement::{Signature, announcement};
use crate::fast_map::FastMap;
use crate::head::Head;
use crate::rail::Nanos;

/// More adapters than a director's table has. If so many wait, the announcing thread does not run.
const MOST_ARRIVALS: usize = 65_536;

/// Repetitions of one turn. More would delay the first announcements of other adapters, which traffic waits for.
const REPETITIONS_A_TURN: usize = 64;

/// The announcements that come with a query: the first one for which the server certainly sends through this director,
/// and one after a second, in case a report was lost.
const QUERY_WITH: [usize; 2] = [2, 8];

/// The adapters whose servers have just chosen this director, on their way from one thread to the other.
#[derive(Clone, Default)]
pub(super) struct Arrivals(Arc<SegQueue<AdapterId>>);

/// What is to be announced.
#[derive(Default)]
pub(super) struct Announcer {
    /// With the table's epoch for which each is announced.
    pending: BTreeMap<AdapterId, (Epoch, Pace)>,
    /// The adapters whose announcements wait, because only other adapters have a lease.
    unleased: BTreeMap<AdapterId, Epoch>,
    /// The epoch with which each adapter of the table was taken up last.
    taken_up: FastMap<u32, Epoch>,
    pub arrivals: Arrivals,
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
    pub fn add(&self, adapter: AdapterId) {
        if self.0.len() < MOST_ARRIVALS {
            self.0.push(adapter);
        }
    }
}

impl Announcer {
    /// Adapters that are at home here anew, or with another epoch, are to be announced; those that left are not any more.
    pub fn adopt(&mut self, table: &Forwarding) {
        let at_home = || table.adapters().iter().filter(|it| it.carry && !it.standby);
        let former = std::mem::take(&mut self.taken_up);
        at_home().for_each(|it| _ = self.taken_up.insert(it.id.0, it.epoch));
        let anew = at_home().filter(|it| former.get(&it.id.0) != Some(&it.epoch));
        self.pending.extend(anew.map(|it| (it.id, (it.epoch, Pace::default()))));
    }

    /// Adds those that are due to `into`, and moves them on.
    pub fn take_due(&mut self, table: &Forwarding, now: Nanos, into: &mut Vec<Due>) {
        while let Some(id) = self.arrivals.0.pop() {
            self.pending.extend(table.index_of(id).map(|it| (id, (table.adapter(it).epoch, Pace::default()))));
        }
        let is_due = |id| table.index_of(id).is_none_or(|index| table.has_lease(table.adapter(index), now));
        let resumed = self.unleased.extract_if(.., |id, _| is_due(*id));
        self.pending.extend(resumed.map(|(id, epoch)| (id, (epoch, Pace::default()))));
        let mut room = REPETITIONS_A_TURN;
        self.pending.retain(|&id, (epoch, pace)| {
            let Some(index) = table.index_of(id) else { return false };
            let adapter = table.adapter(index);
            if adapter.epoch != *epoch || !adapter.carry || !adapter.is_here() {
                return false;
            }
            if !table.has_lease(adapter, now) {
                self.unleased.insert(id, *epoch);
                return false;
            }
            if (pace.sent() == 0 || room > 0) && pace.is_due(adapter.hold.heard_for(adapter.epoch_in_use()), now) {
                room -= usize::from(pace.sent() > 1);
                let query = adapter.may_have_moved() && QUERY_WITH.contains(&pace.sent());
                into.push(Due { adapter: index, first: pace.sent() == 1 && !adapter.standby, query });
            }
            !pace.is_over()
        });
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        self.pending.values().map(|(_, pace)| pace.deadline()).min()
    }
}

/// The announcements of an adapter: one for each of its VLANs.
pub(super) fn announcements(adapter: &Adapter, by: Signature) -> impl Iterator<Item = Head> + '_ {
    adapter.membership.vlans().map(move |vlan| announcement(adapter.mac.octets(), vlan, Some(by)))
}
