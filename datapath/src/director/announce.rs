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
use crate::deadlines::Deadlines;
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

/// What servers have reported, on its way from the thread of the rails to the announcer.
#[derive(Clone, Default)]
pub(super) struct Arrivals(Arc<SegQueue<(AdapterId, Arrival)>>);

#[derive(Clone, Copy)]
pub(super) enum Arrival {
    /// The server has just chosen this director.
    Chosen,
    /// The report for which an announcement was waiting.
    Heard,
}

/// What is to be announced. A turn visits only the adapters that are due, or whose servers were heard.
#[derive(Default)]
pub(super) struct Announcer {
    /// With the table's epoch for which each is announced.
    pending: BTreeMap<AdapterId, (Epoch, Pace)>,
    /// When to visit the pending adapters that have not been announced yet, and the others.
    firsts: Deadlines<AdapterId>,
    repetitions: Deadlines<AdapterId>,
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
    pub fn add(&self, adapter: AdapterId, arrival: Arrival) {
        if self.0.len() < MOST_ARRIVALS {
            self.0.push((adapter, arrival));
        }
    }
}

impl Announcer {
    /// Adapters that are at home here anew, or with another epoch, are to be announced; those that left are not any more.
    pub fn adopt(&mut self, table: &Forwarding) {
        // The table may have ended an adapter, or replaced the buffer in which it waits for its server.
        let waiting = self.pending.iter().filter(|(_, (_, pace))| pace.awaits_server());
        for id in waiting.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.schedule(id, Some(0));
        }
        let former = std::mem::take(&mut self.taken_up);
        for adapter in table.adapters().iter().filter(|it| it.carry && !it.standby) {
            self.taken_up.insert(adapter.id.0, adapter.epoch);
            if former.get(&adapter.id.0) != Some(&adapter.epoch) {
                self.begin(adapter.id, adapter.epoch);
            }
        }
    }

    /// Adds those that are due to `into`, and moves them on.
    pub fn take_due(&mut self, table: &Forwarding, now: Nanos, into: &mut Vec<Due>) {
        while let Some((id, arrival)) = self.arrivals.0.pop() {
            match (arrival, table.index_of(id)) {
                (Arrival::Chosen, Some(index)) => self.begin(id, table.adapter(index).epoch),
                _ => self.schedule(id, Some(now)),
            }
        }
        let is_due = |id| table.index_of(id).is_none_or(|index| table.has_lease(table.adapter(index), now));
        for (id, epoch) in self.unleased.extract_if(.., |id, _| is_due(*id)).collect::<Vec<_>>() {
            self.begin(id, epoch);
        }
        let due = self.firsts.due(now).chain(self.repetitions.due(now).take(REPETITIONS_A_TURN));
        for id in due.collect::<Vec<_>>() {
            let Some((epoch, mut pace)) = self.pending.remove(&id) else { continue };
            if self.visit(table, (id, epoch), &mut pace, now, into) {
                let deadline = pace.deadline();
                self.pending.insert(id, (epoch, pace));
                self.schedule(id, deadline);
            } else {
                self.schedule(id, None);
            }
        }
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        self.firsts.first().into_iter().chain(self.repetitions.first()).min()
    }

    fn begin(&mut self, id: AdapterId, epoch: Epoch) {
        self.pending.insert(id, (epoch, Pace::default()));
        self.schedule(id, Some(0));
    }

    /// An adapter that is not pending gets no deadline.
    fn schedule(&mut self, id: AdapterId, deadline: Option<Nanos>) {
        let sent = self.pending.get(&id).map(|(_, pace)| pace.sent());
        self.firsts.set(id, deadline.filter(|_| sent == Some(0)));
        self.repetitions.set(id, deadline.filter(|_| sent > Some(0)));
    }

    /// Adds the adapter to `into` if it is due. Returns whether it stays pending.
    fn visit(
        &mut self,
        table: &Forwarding,
        (id, epoch): (AdapterId, Epoch),
        pace: &mut Pace,
        now: Nanos,
        into: &mut Vec<Due>,
    ) -> bool {
        let Some(index) = table.index_of(id) else { return false };
        let adapter = table.adapter(index);
        if adapter.epoch != epoch || !adapter.carry || !adapter.is_here() {
            return false;
        }
        if !table.has_lease(adapter, now) {
            self.unleased.insert(id, epoch);
            return false;
        }
        // Set first, so that a report which arrives meanwhile is either seen here or passed on.
        adapter.hold.set_awaited(true);
        if pace.is_due(adapter.hold.heard_for(adapter.epoch_in_use()), now) {
            let query = adapter.may_have_moved() && QUERY_WITH.contains(&pace.sent());
            into.push(Due { adapter: index, first: pace.sent() == 1 && !adapter.standby, query });
        }
        adapter.hold.set_awaited(pace.awaits_server());
        !pace.is_over()
    }
}

/// The announcements of an adapter: one for each of its VLANs.
pub(super) fn announcements(adapter: &Adapter, by: Signature) -> impl Iterator<Item = Head> + '_ {
    adapter.membership.vlans().map(move |vlan| announcement(adapter.mac.octets(), vlan, Some(by)))
}
