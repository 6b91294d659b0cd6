//! The decision which of a director's vNICs to announce. It uses no socket and no clock, so the simulator runs it too.
//!
//! [`Pace`] decides when the announcements of each vNIC go out.

use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterId, Epoch};

use super::pace::Pace;
use crate::deadlines::Deadlines;
use crate::fast_map::FastMap;
use crate::rail::Nanos;

/// Repetitions of one turn. More would delay the first announcements of other adapters, which traffic waits for.
const REPETITIONS_A_TURN: usize = 64;

/// A vNIC in a director's table.
pub trait Announced {
    /// The epoch in the table.
    fn epoch(&self) -> Epoch;
    /// The epoch that its server follows.
    fn epoch_in_use(&self) -> Epoch;
    /// Whether its server may send, and does so through this director.
    fn is_here(&self) -> bool;
    fn has_lease(&self, now: Nanos) -> bool;
    /// When its server last reported that it follows the epoch in use.
    fn heard(&self) -> Option<Nanos>;
    /// Sets whether the server's next report must be passed on as [`Arrival::Heard`].
    fn set_awaited(&self, is_awaited: bool);
}

#[derive(Clone, Copy, Debug)]
pub enum Arrival {
    /// The server has just chosen this director.
    Chosen,
    /// The report for which an announcement was waiting.
    Heard,
}

/// What is to be announced. A turn visits only the adapters that are due, or whose servers were heard.
#[derive(Debug, Default)]
pub struct Announcer {
    /// With the table's epoch for which each is announced.
    pending: BTreeMap<AdapterId, (Epoch, Pace)>,
    /// When to visit the pending adapters that have not been announced yet, and the others.
    firsts: Deadlines<AdapterId>,
    repetitions: Deadlines<AdapterId>,
    /// The adapters whose announcements wait, because only other adapters have a lease.
    unleased: BTreeMap<AdapterId, Epoch>,
    /// The epoch with which each adapter of the table was taken up last.
    taken_up: FastMap<u32, Epoch>,
}

impl Announcer {
    /// Follows a new table, in which this director is the home of these adapters. Each new epoch is announced.
    pub fn adopt(&mut self, at_home: impl Iterator<Item = (AdapterId, Epoch)>) {
        // The table may have ended an adapter, or replaced the buffer in which it waits for its server.
        let waiting = self.pending.iter().filter(|(_, (_, pace))| pace.awaits_server());
        for id in waiting.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.schedule(id, Some(0));
        }
        let former = std::mem::take(&mut self.taken_up);
        for (id, epoch) in at_home {
            self.taken_up.insert(id.0, epoch);
            if former.get(&id.0) != Some(&epoch) {
                self.begin(id, epoch);
            }
        }
    }

    /// `epoch` is the adapter's epoch in the table.
    pub fn on_arrival(&mut self, id: AdapterId, epoch: Epoch, arrival: Arrival, now: Nanos) {
        match arrival {
            Arrival::Chosen => self.begin(id, epoch),
            Arrival::Heard => self.schedule(id, Some(now)),
        }
    }

    /// Calls `announce` for each adapter that is due, with the number of that announcement, which begins at 1.
    pub fn take_due<A: Announced>(
        &mut self,
        table: impl Fn(AdapterId) -> Option<A>,
        now: Nanos,
        mut announce: impl FnMut(&A, usize),
    ) {
        let is_due = |id| table(id).is_none_or(|adapter| adapter.has_lease(now));
        for (id, epoch) in self.unleased.extract_if(.., |id, _| is_due(*id)).collect::<Vec<_>>() {
            self.begin(id, epoch);
        }
        let due = self.firsts.due(now).chain(self.repetitions.due(now).take(REPETITIONS_A_TURN));
        for id in due.collect::<Vec<_>>() {
            let Some((epoch, mut pace)) = self.pending.remove(&id) else { continue };
            self.schedule(id, None);
            let Some(adapter) = table(id).filter(A::is_here) else { continue };
            if !adapter.has_lease(now) {
                self.unleased.insert(id, epoch);
                continue;
            }
            // Set first, so that a report which arrives meanwhile is either seen here or passed on.
            adapter.set_awaited(true);
            // A new epoch has another home. The announcements continue only if the server chooses this director in it.
            if adapter.epoch() != epoch && adapter.epoch_in_use() < adapter.epoch() {
                self.pending.insert(id, (epoch, Pace::default()));
                continue;
            }
            if pace.is_due(adapter.heard(), now) {
                announce(&adapter, pace.sent());
            }
            adapter.set_awaited(pace.awaits_server());
            if !pace.is_over() {
                let deadline = pace.deadline();
                self.pending.insert(id, (adapter.epoch(), pace));
                self.schedule(id, deadline);
            }
        }
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        self.firsts.first().into_iter().chain(self.repetitions.first()).min()
    }

    /// Whether further announcements of the adapter are planned.
    pub fn has_more(&self, id: AdapterId) -> bool {
        self.pending.contains_key(&id) || self.unleased.contains_key(&id)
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
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Nanos = 1_000_000;
    const VNIC: AdapterId = AdapterId(1);

    /// A vNIC at a successor, whose server reports all the time.
    #[derive(Clone, Copy)]
    struct Standby {
        epoch: u64,
        epoch_in_use: u64,
        is_chosen: bool,
        has_lease: bool,
        now: Nanos,
    }

    impl Announced for Standby {
        fn epoch(&self) -> Epoch {
            Epoch(self.epoch)
        }

        fn epoch_in_use(&self) -> Epoch {
            Epoch(self.epoch_in_use)
        }

        fn is_here(&self) -> bool {
            self.is_chosen
        }

        fn has_lease(&self, _: Nanos) -> bool {
            self.has_lease
        }

        fn heard(&self) -> Option<Nanos> {
            Some(self.now)
        }

        fn set_awaited(&self, _: bool) {}
    }

    /// The number of announcements in each phase of 3 s. The server has chosen this director before the first.
    fn announcements<const N: usize>(phases: [Standby; N]) -> [usize; N] {
        let mut announcer = Announcer::default();
        announcer.on_arrival(VNIC, phases[0].epoch(), Arrival::Chosen, 0);
        let mut now = 0;
        phases.map(|phase| {
            let mut count = 0;
            announcer.adopt(std::iter::empty());
            for _ in 0..300 {
                now += 10 * MS;
                announcer.on_arrival(VNIC, phase.epoch(), Arrival::Heard, now);
                announcer.take_due(|_| Some(Standby { now, ..phase }), now, |_, _| count += 1);
            }
            count
        })
    }

    #[test]
    fn a_successor_that_catches_up_announces_if_the_server_chooses_it_in_the_new_epoch() {
        let behind = Standby { epoch: 2, epoch_in_use: 2, is_chosen: true, has_lease: false, now: 0 };
        let current = Standby { epoch: 3, epoch_in_use: 3, has_lease: true, ..behind };
        let server_is_behind = Standby { epoch_in_use: 2, ..current };
        assert_eq!(announcements([Standby { epoch_in_use: 3, ..behind }, current]), [0, 9]);
        assert_eq!(announcements([behind, server_is_behind, current]), [0, 0, 9]);
        assert_eq!(announcements([behind, server_is_behind, Standby { is_chosen: false, ..current }]), [0, 0, 0]);
    }
}
