//! A thread that serves its share of the vHBAs. It waits only for its connections, sessions, wake-up signal and
//! timers, and runs in turns:
//!
//! ```text
//!   wait ─▶ away for too long? ─▶ orders: table, grant, rescans ─▶ may it carry? ─▶ times that have come ─▶ connections and sessions
//!    ▲                                                                                                            │ news
//!    └──────────────────────────────── what changed is written into it ◀────────────────────────────────────────────┘
//! ```
//!
//! **Resuming after a pause.** A director that was paused may have commands in its connections that it must no longer
//! carry. So each turn first reads the clock. If the lease has ended, all sessions are dropped before any read. If the
//! pause was long enough for others to replace it, the thread reads nothing from servers or SANs until it gets a lease
//! that it requested after the pause: by then the table names the true home. Commands that it had handed to the kernel,
//! or was just handing over, meet the next home's fence at the target.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use twinrail_datapath::{Grant, Nanos, Pause, StallGuard, Waiter};
use twinrail_proto::domain::{AdapterId, Epoch};
use twinrail_storage::batching::Batching;
use twinrail_storage::commands::target::News;
use twinrail_storage::polling::Polling;

use super::home::{Home, Place};
use super::homes::Homes;
use super::leases::Leases;
use super::login_queue::LoginQueue;
use super::shared_status::{Orders, SharedStatus};
use super::table::{HomedVhba, VhbaTable};

/// The refresh interval of the shared counters. A slow refresh stretches it to a multiple of the time taken.
const REFRESH: Nanos = 100_000_000;
const REFRESH_RESTS: Nanos = 50;

/// Turns over connections and sessions before the thread looks at its clock again: what follows from news is done at once.
const TURNS: usize = 4;

pub struct Worker {
    thread: usize,
    place: Place,
    homes: Homes,
    /// The vHBAs of the table that are not among the homes yet.
    queue: LoginQueue<HomedVhba>,
    /// Whether the thread may serve, and whether it has a quorum lease. `None` until every home has been notified.
    told: Option<(bool, bool)>,
    leases: Leases,
    guard: StallGuard,
    shared: Arc<SharedStatus>,
    news: Vec<(AdapterId, News)>,
    /// There is something to be done at once.
    more: bool,
    refresh_at: Nanos,
    /// When a round was asked for last, and the newest question that it was asked for.
    hurried: (Nanos, Nanos),
}

/// Whether the director may carry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Right {
    Carry,
    /// It may have slept through the news that it may not: nothing moves until that is known.
    Wait,
    /// There is no session, and connections are refused.
    Lapsed,
}

impl Worker {
    pub fn new(thread: usize, place: Place, shared: Arc<SharedStatus>) -> Self {
        Self {
            guard: StallGuard::new(place.longest_pause),
            thread,
            place,
            homes: Homes::default(),
            queue: LoginQueue::new(),
            told: None,
            leases: Leases::default(),
            shared,
            news: Vec::new(),
            more: false,
            refresh_at: 0,
            hurried: (0, 0),
        }
    }

    /// Until it is told to stop, or a descriptor fails.
    pub fn run(mut self, mut waiter: Waiter, mut polling: Polling) -> io::Result<()> {
        let mut batching = Batching::default();
        while !self.shared.is_stopped() {
            let depth = self.place.targets.take_deepest();
            batching.before_wait(depth, self.place.clock.now());
            // What may not be read or done now would end each wait at once.
            match self.right() {
                Right::Wait => waiter.wait_for_bell(self.place.clock.now() + self.longest_wait())?,
                Right::Carry | Right::Lapsed => self.wait(&mut waiter, &mut polling, depth)?,
            }
            self.turn()?;
        }
        Ok(())
    }

    fn wait(&self, waiter: &mut Waiter, polling: &mut Polling, depth: usize) -> io::Result<()> {
        let (until, began) = (self.next_deadline(), self.place.clock.now());
        let look = || {
            std::thread::yield_now();
            waiter.look()
        };
        if until <= began || !polling.poll(depth, || self.place.clock.now(), look) {
            waiter.wait(until)?;
        }
        polling.waited(self.place.clock.now() - began);
        Ok(())
    }

    /// Everything that can be done now.
    pub fn turn(&mut self) -> io::Result<()> {
        let now = self.place.clock.now();
        if let Some(away) = self.guard.begin(now) {
            self.leases.any.stall(now);
            tracing::warn!(
                director = %self.place.director,
                stopped_ms = away / 1_000_000,
                "the vHBA thread stalled; I/O is paused until the lease is renewed"
            );
        }
        self.follow_lease();
        self.follow_orders();
        self.more = true;
        for _ in 0..TURNS {
            self.more = self.more && self.follow_lease() != Right::Wait && self.carry()?;
        }
        self.show();
        Ok(())
    }

    pub fn next_deadline(&self) -> Nanos {
        let now = self.place.clock.now();
        if self.more {
            return now;
        }
        let lease = self.leases.next_deadline(now);
        let due = [self.homes.next_deadline(), self.queue.next_deadline(), self.place.targets.next_deadline(), lease];
        due.into_iter().flatten().min().unwrap_or(Nanos::MAX).min(now + self.longest_wait())
    }

    /// A thread that slept for longer could not tell whether it was stopped.
    fn longest_wait(&self) -> Nanos {
        self.place.longest_pause / 3
    }

    fn right(&self) -> Right {
        let now = self.place.clock.now();
        match self.leases.any.check(now) {
            Ok(()) => Right::Carry,
            Err(Pause::Stalled) if now < self.leases.any.until() => Right::Wait,
            Err(Pause::Stalled | Pause::NoLease) => Right::Lapsed,
        }
    }

    fn follow_lease(&mut self) -> Right {
        let right = self.right();
        if right == Right::Wait {
            return right;
        }
        let now = self.place.clock.now();
        let mut changed = self.leases.expire(now);
        let told = Some((right == Right::Carry, self.leases.has_quorum_lease(now)));
        if std::mem::replace(&mut self.told, told) != told {
            changed = self.homes.iter().map(|(adapter, _)| adapter).collect();
        }
        changed.into_iter().for_each(|adapter| self.tell_lease(adapter, right));
        right
    }

    fn tell_lease(&mut self, adapter: AdapterId, right: Right) {
        let now = self.place.clock.now();
        self.homes.change(adapter, |home| {
            let is_live = right == Right::Carry && self.leases.covers(adapter, home.wanted(), now);
            home.set_lease(is_live, &mut self.place);
        });
    }

    fn follow_server_lease(&mut self, adapter: AdapterId, epoch: Epoch, grant: Grant) {
        self.leases.extend_server_lease(adapter, epoch, grant);
        let right = self.follow_lease();
        if right == Right::Wait {
            // The lease was requested before a stall. The homes learn of it when the thread resumes.
            self.told = None;
        } else if self.homes.get(adapter).is_some_and(|home| home.wanted().epoch == epoch) {
            self.tell_lease(adapter, right);
            self.homes.change(adapter, |home| home.granted(grant.asked_at, &mut self.place));
        }
    }

    fn follow_orders(&mut self) {
        let Orders { table, grant, server_leases, rescans, longest_pause } = self.shared.take_orders(self.thread);
        if let Some(longest_pause) = longest_pause {
            self.place.longest_pause = longest_pause;
            self.guard.set_longest_pause(longest_pause);
        }
        if let Some((number, table)) = table {
            self.follow_table(table);
            self.shared.adopt(self.thread, number);
        }
        if let Some(grant) = grant {
            self.leases.any.extend(grant);
            self.follow_lease();
            for adapter in self.homes.asked_before(grant.asked_at) {
                if self.homes.get(adapter).is_some_and(|home| !home.wanted().is_stand_in) {
                    self.homes.change(adapter, |home| home.granted(grant.asked_at, &mut self.place));
                }
            }
        }
        for (adapter, (epoch, grant)) in server_leases {
            self.follow_server_lease(adapter, epoch, grant);
        }
        let now = self.place.clock.now();
        for adapter in rescans {
            if let Some(target) = self.place.targets.target(adapter) {
                target.rescan(now);
            }
        }
    }

    fn follow_table(&mut self, table: VhbaTable) {
        let VhbaTable { vhbas, servers, priorities, threads } = table;
        self.place.targets.set_threads(threads);
        self.place.targets.set_servers(servers);
        self.place.targets.set_priorities(priorities);
        for home in self.homes.retain(&vhbas) {
            home.close(&mut self.place);
        }
        let mut new = BTreeMap::new();
        for (adapter, wanted) in vhbas {
            match self.homes.get(adapter) {
                Some(home) if home.has(&wanted) => continue,
                Some(_) => self.homes.change(adapter, |home| home.set(wanted, &mut self.place)),
                // A release needs no login, and a move waits for it.
                None if wanted.letting_go => self.take_over(adapter, wanted),
                None => _ = new.insert(adapter, wanted),
            }
            self.told = None;
        }
        self.queue.replace(new);
    }

    fn take_over(&mut self, adapter: AdapterId, wanted: HomedVhba) {
        let is_live = self.right() == Right::Carry && self.leases.covers(adapter, &wanted, self.place.clock.now());
        self.homes.insert(adapter, Home::new(adapter, wanted, is_live, &mut self.place));
    }

    /// Handles due timers, then connections and sessions, then their events. False: there were no events.
    fn carry(&mut self) -> io::Result<bool> {
        let now = self.place.clock.now();
        while let Some((adapter, wanted)) = self.queue.take_due(now) {
            self.take_over(adapter, wanted);
        }
        for adapter in self.homes.due(now) {
            self.homes.change(adapter, |home| home.tick(&mut self.place));
        }
        self.place.targets.turn(now, &mut self.news)?;
        let attaching = self.place.targets.take_attaching();
        let mut has_acted = !self.news.is_empty();
        let news = std::mem::take(&mut self.news).into_iter();
        let news: Vec<_> = news.map(|(adapter, it)| (adapter, self.homes.get(adapter).map(Home::login), it)).collect();
        for (adapter, session, news) in news {
            // What an earlier session says after a new one began was said of the earlier one.
            if self.homes.get(adapter).map(Home::login) == session {
                self.homes.change(adapter, |home| home.hear(news, &mut self.place));
            }
        }
        for request in attaching {
            if !request.is_idle
                && let Some(wanted) = self.queue.take_urgent(request.adapter)
            {
                self.take_over(request.adapter, wanted);
                has_acted = true;
            }
            self.homes.change(request.adapter, |home| has_acted |= home.on_attaching(&request, &mut self.place));
        }
        Ok(has_acted)
    }

    fn show(&mut self) {
        let now = self.place.clock.now();
        self.hurry(now);
        let changed = self.homes.take_changed();
        if !changed.is_empty() {
            let homes = || changed.iter().map(|&adapter| (adapter, self.homes.get(adapter)));
            self.shared.show_facts(homes().map(|(adapter, it)| (adapter, it.map(|it| it.facts(&self.place)))));
            self.shared.show_admitted(homes().map(|(adapter, it)| (adapter, it.and_then(Home::admission))));
        }
        if now >= self.refresh_at {
            self.shared.show_facts(self.homes.iter().map(|(adapter, it)| (adapter, Some(it.facts(&self.place)))));
            let done = self.place.clock.now();
            self.refresh_at = done + REFRESH.max(REFRESH_RESTS * (done - now));
        }
    }

    /// Asks for a quorum round when something new waits for one, and again when none comes: an answer may have been lost. Not more often
    /// than the cluster's pace allows, or the questions alone would keep slow machines busy.
    fn hurry(&mut self, now: Nanos) {
        let asked = self.homes.last_question();
        let waits = asked.or((self.right() == Right::Wait).then_some(0));
        let (at, newest) = self.hurried;
        if waits.is_some_and(|it| it > newest || now >= at + self.place.longest_pause) {
            self.hurried = (now, newest.max(asked.unwrap_or_default()));
            self.shared.hurry();
        }
    }
}
