//! Data shared between the vHBA threads and the rest of the director. Locks are held only to store a value.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use twinrail_common::clock::unix_millis;
use twinrail_datapath::{Bell, Grant, Nanos, monotonic_ns};
use twinrail_failover::Moment;
use twinrail_proto::domain::{AdapterId, Epoch, UnixMillis};
use twinrail_storage::commands::target::Counters;

use super::home::{Admission, Facts};
use super::table::VhbaTable;

/// For the thread. A newer table or grant takes the place of an older one.
#[derive(Default)]
pub struct Orders {
    pub table: Option<(u64, VhbaTable)>,
    pub grant: Option<Grant>,
    pub server_leases: BTreeMap<AdapterId, (Epoch, Grant)>,
    pub rescans: BTreeSet<AdapterId>,
    pub longest_pause: Option<Nanos>,
}

/// Since when commands pass, and what the fence took.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Admitted {
    pub admission: Admission,
    pub since: UnixMillis,
}

pub struct SharedStatus {
    threads: Vec<(Mutex<Orders>, Bell)>,
    stop: AtomicBool,
    /// The table that each thread has adopted, and the oldest of them.
    tables: Mutex<Vec<u64>>,
    adopted: watch::Sender<u64>,
    admitted: Mutex<BTreeMap<AdapterId, Admitted>>,
    /// The set of those that are admitted has changed.
    changed: watch::Sender<()>,
    /// With the time at which they were read.
    facts: Mutex<BTreeMap<AdapterId, (Nanos, Facts)>>,
    hurry: Notify,
    ended: Notify,
}

impl SharedStatus {
    pub fn new(bells: Vec<Bell>) -> Self {
        Self {
            tables: Mutex::new(vec![0; bells.len()]),
            threads: bells.into_iter().map(|it| (Mutex::default(), it)).collect(),
            stop: AtomicBool::new(false),
            adopted: watch::Sender::new(0),
            admitted: Mutex::default(),
            changed: watch::Sender::new(()),
            facts: Mutex::default(),
            hurry: Notify::new(),
            ended: Notify::new(),
        }
    }
}

/// The thread's side.
impl SharedStatus {
    pub(super) fn take_orders(&self, thread: usize) -> Orders {
        std::mem::take(&mut *self.threads[thread].0.lock())
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Acquire)
    }

    pub(super) fn adopt(&self, thread: usize, number: u64) {
        let mut tables = self.tables.lock();
        tables[thread] = number;
        self.adopted.send_replace(tables.iter().copied().fold(number, u64::min));
    }

    /// How these are now. None: not admitted.
    pub(super) fn show_admitted<'a>(&self, now: impl Iterator<Item = (AdapterId, Option<&'a Admission>)>) {
        let mut admitted = self.admitted.lock();
        let mut changed = false;
        for (adapter, admission) in now {
            if admitted.get(&adapter).map(|it| &it.admission) != admission {
                changed = true;
                admitted.remove(&adapter);
                let since = unix_millis();
                admitted.extend(admission.map(|it| (adapter, Admitted { admission: it.clone(), since })));
            }
        }
        drop(admitted);
        if changed {
            self.changed.send_replace(());
        }
    }

    /// What there is to say of these now. None: this director is not the home any more.
    pub(super) fn show_facts(&self, now: impl Iterator<Item = (AdapterId, Option<Facts>)>) {
        let (mut facts, at) = (self.facts.lock(), monotonic_ns());
        for (adapter, it) in now {
            facts.remove(&adapter);
            facts.extend(it.map(|it| (adapter, (at, it))));
        }
    }

    /// The thread is over.
    pub(super) fn end(&self) {
        self.ended.notify_one();
    }

    /// A round that is asked for from now on is waited for.
    pub(super) fn hurry(&self) {
        self.hurry.notify_one();
    }
}

/// The interface for all other threads.
impl SharedStatus {
    /// `number` grows. It is adopted when no thread serves anything that the table takes away.
    pub(super) fn publish(&self, number: u64, mut table: VhbaTable) {
        for (thread, (orders, bell)) in self.threads.iter().enumerate() {
            let share = table.split_off(thread);
            orders.lock().table = Some((number, share));
            bell.ring();
        }
    }

    fn order_all(&self, change: impl Fn(&mut Orders)) {
        for (orders, bell) in &self.threads {
            change(&mut orders.lock());
            bell.ring();
        }
    }

    /// What the table says may be carried until then.
    pub fn grant(&self, grant: Grant) {
        self.order_all(|orders| {
            let Grant { asked_at, until } = orders.grant.unwrap_or(grant);
            let (asked_at, until) = (asked_at.max(grant.asked_at), until.max(grant.until));
            orders.grant = Some(Grant { asked_at, until });
        });
    }

    /// One vHBA may be served in this epoch until then. A server answers requests in their order.
    pub fn grant_server_lease(&self, adapter: AdapterId, epoch: Epoch, grant: Grant) {
        self.order_all(|orders| _ = orders.server_leases.insert(adapter, (epoch, grant)));
    }

    /// See [`Tempo::longest_pause`](twinrail_datapath::Tempo::longest_pause).
    pub fn set_longest_pause(&self, longest_pause: Duration) {
        self.order_all(|it| it.longest_pause = Some(longest_pause.as_nanos() as Nanos));
    }

    /// Requests a rescan of the LUNs.
    pub fn rescan(&self, adapter: AdapterId) {
        self.order_all(|it| _ = it.rescans.insert(adapter));
    }

    pub(super) fn stop(&self) {
        self.stop.store(true, Ordering::Release);
        self.order_all(|_| {});
    }

    /// The number of the adopted table. The thread serves no vHBA that this table removes.
    pub fn adopted(&self) -> watch::Receiver<u64> {
        self.adopted.subscribe()
    }

    /// Changes whenever other vHBAs are admitted than before.
    pub fn changed(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    pub fn admitted(&self) -> BTreeMap<AdapterId, Admitted> {
        self.admitted.lock().clone()
    }

    pub fn facts(&self) -> BTreeMap<AdapterId, Facts> {
        self.facts.lock().iter().map(|(&adapter, (_, it))| (adapter, it.clone())).collect()
    }

    /// The counters of each vHBA, and when they were read.
    pub fn counters(&self) -> Vec<(AdapterId, Nanos, Counters)> {
        self.facts.lock().iter().map(|(&id, (at, facts))| (id, *at, facts.counters)).collect()
    }

    pub fn has_waiting_commands(&self, adapter: AdapterId) -> bool {
        self.facts.lock().get(&adapter).is_some_and(|(_, facts)| facts.in_flight > 0)
    }

    /// None: this director is not its home.
    pub fn facts_of(&self, adapter: AdapterId) -> Option<Facts> {
        self.facts.lock().get(&adapter).map(|(_, it)| it.clone())
    }

    /// The vHBAs that are not admitted and have made no progress for `long`.
    pub fn waiting_since(&self, now: Moment, long: Duration) -> Vec<AdapterId> {
        let then = now.as_nanos().saturating_sub(long.as_nanos() as Nanos);
        let facts = self.facts.lock();
        facts
            .iter()
            .filter(|(_, (_, it))| !it.admitted && it.phase_since <= then)
            .map(|(&adapter, _)| adapter)
            .collect()
    }

    /// Returns when a lease should be asked for at once.
    pub(crate) async fn hurried(&self) {
        self.hurry.notified().await;
    }

    /// Returns when a thread has ended, which is fatal for the director.
    pub(crate) async fn ended(&self) {
        self.ended.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_is_adopted_only_when_every_thread_has_it() {
        let shared = SharedStatus::new(vec![Bell::unheard().unwrap(); 2]);
        for (thread, table, adopted) in [(1, 2, 0), (0, 1, 1), (0, 3, 2)] {
            shared.adopt(thread, table);
            assert_eq!(*shared.adopted().borrow(), adopted);
        }
    }
}
