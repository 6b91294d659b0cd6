//! The world: directors' machines, users' machines, the network between them, and the faults injected into them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use turmoil::{Builder, Sim};
use twinrail_common::config::TimingSettings;
use twinrail_director::RaftSettings;

use super::bugs::Bug;
use super::clients::operator::Order;
use super::clients::{Common, Words, add_users};
use super::clock::{self, MILLI, Nanos};
use super::faults::{Fault, Kind, USERS};
use super::invariants::{DIRECTORS_RUN, FAILED_DISK_STOPS, Gone};
use super::machine::Machine;
use super::record::{Record, digest};
use super::wire::host;

const TICK: Duration = Duration::from_millis(1);
const LATENCY: (Duration, Duration) = (Duration::from_millis(1), Duration::from_millis(5));
const SLOW_LATENCY: Duration = Duration::from_millis(60);
/// More than anything waits for.
const LONGEST: Duration = Duration::from_secs(3600);
/// Segments of a connection, and datagrams, that wait to be read.
const SEGMENTS: usize = 1 << 14;
/// How long a director may run on whose disk has failed.
const FAILED_DISK: Nanos = 3_000 * MILLI;
/// After how long a service manager starts a director again that ended on a full disk.
const STARTS_AGAIN: Nanos = 500 * MILLI;
const JUMP_MILLIS: i64 = 90_000;
/// Followed, it would let a former home carry for so long.
const OTHER_TIMING: TimingSettings = TimingSettings {
    hello_interval_ms: None,
    missed_hellos: None,
    director_lost_after_ms: None,
    lease_ms: Some(60_000),
};

pub struct World<'a> {
    pub sim: Sim<'a>,
    pub record: Record,
    pub common: Common,
    pub machines: BTreeMap<u8, Machine>,
    active: Vec<Active>,
    /// As the network is now.
    links: BTreeMap<(String, String), Link>,
    running: BTreeSet<u8>,
    /// Ends of directors that were looked at.
    ends: usize,
    /// Directors on full disks, and when they are started again.
    start_again: BTreeMap<u8, Nanos>,
    /// A director whose store was set back, and the revision that it had reached.
    forgetful: Option<(u8, u64)>,
    /// Stores were lost, and others took their places: until all vote again one more loss could be one too many.
    joining: bool,
    last_id: u64,
}

struct Active {
    fault: Fault,
    began: Nanos,
    /// The operator's orders that it waits for.
    step: Step,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Plain,
    /// The director runs on an empty store, until the operator replaces it.
    Installed,
    /// So many orders must have been obeyed until the director is removed, or added.
    Removing(u64),
    Removed,
    Adding(u64),
}

/// What is wrong between two hosts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Link {
    there: bool,
    back: bool,
    held: bool,
}

impl Active {
    /// Whether this director, one of so many, cannot run now.
    fn keeps_off(&self, director: u8, now: Nanos, all: usize) -> bool {
        let named = self.fault.directors().contains(&director);
        match self.fault.kind {
            Kind::PowerAll => true,
            Kind::Kill | Kind::Power | Kind::Full | Kind::Replace => named,
            Kind::Reinstall => named && self.step != Step::Installed,
            Kind::StopAll => {
                let rank = digest(&format!("{} d{director}", self.fault)) % all as u64 + 1;
                now < self.began + self.fault.for_ms * MILLI * rank / all as u64
            }
            _ => false,
        }
    }
}

impl World<'_> {
    pub fn new(seed: u64, bug: Option<Bug>, record: Record) -> Self {
        let mut random = SmallRng::seed_from_u64(seed ^ 0x770b1d);
        let directors: Vec<u8> = (1..=if random.random_range(0..5) == 0 { 5 } else { 3 }).collect();
        let raft = RaftSettings {
            snapshot_every: random.random_range(40..400),
            keep_behind_snapshot: random.random_range(0..60),
        };
        let mut sim = Builder::new()
            .tick_duration(TICK)
            .simulation_duration(LONGEST)
            .min_message_latency(LATENCY.0)
            .max_message_latency(LATENCY.1)
            .tcp_capacity(SEGMENTS)
            .udp_capacity(SEGMENTS)
            .rng_seed(seed)
            .build();
        let machine = |number: u8, random: &mut SmallRng| {
            Machine::new(number, directors.clone(), random.random(), bug, raft, record.clone())
        };
        let machines: BTreeMap<u8, Machine> = directors.iter().map(|&it| (it, machine(it, &mut random))).collect();
        for machine in machines.values() {
            let machine = machine.clone();
            sim.host(host(machine.number), move || machine.clone().run());
        }
        let words = Arc::<Mutex<Words>>::default();
        let common = Common { record: record.clone(), bug, directors: directors.clone(), seed, words };
        add_users(&mut sim, &common);
        let (running, last_id) = (directors.iter().copied().collect(), 100);
        let (active, links, start_again) = Default::default();
        let (ends, forgetful, joining) = (0, None, false);
        Self { sim, record, common, machines, active, links, running, ends, start_again, forgetful, joining, last_id }
    }

    pub fn now(&self) -> Nanos {
        self.sim.elapsed().as_nanos() as Nanos
    }

    /// One tick of time.
    pub fn step(&mut self) -> turmoil::Result<()> {
        self.sim.step()?;
        self.follow_replacements();
        self.look_at_ends();
        self.start_on_full_disks();
        Ok(())
    }

    pub fn begin(&mut self, fault: &Fault) {
        self.record.note(|| format!("fault begins: {fault}"));
        let mut step = Step::Plain;
        match fault.kind {
            Kind::Kill => self.switch_off(fault.directors()[0]),
            // The links go first, or a dead machine would say goodbye.
            Kind::Power | Kind::PowerAll => {}
            Kind::StopAll => self.everybody().into_iter().for_each(|it| self.switch_off(it)),
            Kind::Reinstall => {
                let director = fault.directors()[0];
                self.switch_off(director);
                self.machines[&director].install_anew();
                self.switch_on(director);
                self.is_gone(director, Some(Gone::Installed));
                step = Step::Installed;
            }
            Kind::OtherTiming => {
                let director = fault.directors()[0];
                self.switch_off(director);
                self.machines[&director].set_timing(OTHER_TIMING);
                self.switch_on(director);
            }
            Kind::SetBack => self.machines[&fault.directors()[0]].disk.copy(),
            Kind::Full => self.machines[&fault.directors()[0]].disk.fail(),
            Kind::Stall => self.machines[&fault.directors()[0]].disk.stall(true),
            Kind::Slow => self.sim.set_max_message_latency(SLOW_LATENCY),
            Kind::Jump => clock::jump(JUMP_MILLIS),
            Kind::ServersAway => self.common.words.lock().servers_away = true,
            Kind::CopiedServer => self.common.words.lock().copied = true,
            Kind::Transfer => _ = self.order(Order::Transfer),
            Kind::Drain => _ = self.order(Order::Drain(fault.directors()[0])),
            Kind::Replace => step = Step::Removing(self.order(Order::Remove(fault.directors()[0]))),
            Kind::Cut | Kind::OneWay | Kind::Isolate | Kind::CutOff | Kind::Hold | Kind::Restore => {}
        }
        self.active.push(Active { fault: fault.clone(), began: self.now(), step });
        self.set_links();
        for director in self.powerless(fault) {
            self.switch_off(director);
            self.machines[&director].disk.cut_power();
        }
    }

    /// Faults whose time is over end.
    pub fn end_due(&mut self, all: bool) {
        let now = self.now();
        let is_over = |it: &Active| all || it.began + it.fault.for_ms * MILLI <= now;
        let set_backs = self.active.iter().filter(|it| it.fault.kind == Kind::SetBack && is_over(it));
        let set_back = set_backs.map(|it| it.fault.directors()[0]).find(|director| self.may_set_back(*director));
        let due =
            |it: &Active| is_over(it) && (it.fault.kind != Kind::SetBack || set_back == Some(it.fault.directors()[0]));
        let (over, active) =
            std::mem::take(&mut self.active).into_iter().partition(|it: &Active| it.step == Step::Plain && due(it));
        self.active = active;
        let over: Vec<Active> = over;
        for it in &over {
            self.end(&it.fault);
        }
        if !over.is_empty() {
            self.set_links();
        }
        if !over.is_empty() || self.active.iter().any(|it| it.fault.kind == Kind::StopAll) {
            self.switch_on_what_may();
        }
    }

    /// A second rollback waits until another director has everything. No cluster survives the loss of all copies.
    fn may_set_back(&self, director: u8) -> bool {
        if self.active.iter().any(|it| it.fault.kind.disrupts()) {
            return false;
        }
        let Some((_, forgotten)) = self.still_forgetful() else { return true };
        let needed = self.revision(director).max(Some(forgotten));
        self.machines.keys().any(|&other| other != director && self.revision(other) >= needed)
    }

    fn still_forgetful(&self) -> Option<(u8, u64)> {
        self.forgetful.filter(|&(director, forgotten)| self.revision(director) < Some(forgotten))
    }

    /// `None`: the director is not running.
    fn revision(&self, director: u8) -> Option<u64> {
        Some(self.machines.get(&director)?.state()?.0)
    }

    /// How many users say when they have ended.
    pub fn clients(&self) -> usize {
        self.machines.len() + 2
    }

    /// Whether nothing is done to the world any more.
    pub fn is_calm(&self) -> bool {
        let words = self.common.words.lock();
        self.active.is_empty() && words.orders.is_empty() && self.running.len() == self.machines.len()
    }

    /// Whether a fault may begin now: a second replacement would leave too few, and so would a loss while somebody has forgotten what
    /// only another one has.
    pub fn allows(&mut self, fault: &Fault) -> bool {
        self.forgetful = self.still_forgetful();
        let forgets = self.forgetful.is_some() && (fault.kind.disrupts() || fault.kind == Kind::SetBack);
        let replaces = |kind: Kind| matches!(kind, Kind::Replace | Kind::Reinstall);
        let replacing = replaces(fault.kind) && self.active.iter().any(|it| replaces(it.fault.kind));
        let same =
            self.active.iter().any(|it| it.fault.kind == fault.kind && it.fault.directors() == fault.directors());
        let heavy = matches!(fault.kind, Kind::Full) && self.active.iter().any(|it| it.fault.kind == Kind::Full);
        self.joining &= !self.machines.keys().all(|it| self.record.with(|seen| seen.shown.says_all_well(*it)));
        let loses = self.joining && (replaces(fault.kind) || fault.kind == Kind::SetBack);
        // One that is off has no state to look at.
        let knows_timing = |director: &u8| self.machines.get(director).is_some_and(Machine::has_timing);
        let too_soon = fault.kind == Kind::OtherTiming && !fault.directors().iter().all(knows_timing);
        // A server that is silent for long has moved to where the copy is.
        let both = [Kind::ServersAway, Kind::CopiedServer];
        let taken = both.contains(&fault.kind) && self.active.iter().any(|it| both.contains(&it.fault.kind));
        let refused = taken || same || heavy || replacing || forgets || loses || too_soon;
        !refused && self.named_exist(fault)
    }

    /// Every director is stopped and has no store any more.
    pub fn lose_all(&mut self) {
        self.joining = true;
        for director in self.everybody() {
            self.switch_off(director);
            self.machines[&director].disk.wipe();
        }
    }

    /// The directors that are off start, if nothing keeps them off.
    pub fn switch_on_what_may(&mut self) {
        let (now, all) = (self.now(), self.machines.len());
        let may = |director: &u8| self.active.iter().all(|it| !it.keeps_off(*director, now, all));
        let on: Vec<u8> = self.machines.keys().filter(|it| !self.running.contains(it) && may(it)).copied().collect();
        on.into_iter().for_each(|director| self.switch_on(director));
    }

    fn everybody(&self) -> Vec<u8> {
        self.machines.keys().copied().collect()
    }

    fn named_exist(&self, fault: &Fault) -> bool {
        fault.directors().iter().all(|it| self.machines.contains_key(it))
    }

    fn end(&mut self, fault: &Fault) {
        self.record.note(|| format!("fault ends: {fault}"));
        match fault.kind {
            Kind::Full => {
                let director = fault.directors()[0];
                self.switch_off(director);
                self.machines[&director].disk.cut_power();
            }
            Kind::SetBack => {
                let director = fault.directors()[0];
                self.forgetful = self.machines[&director].state().map(|(revision, _)| (director, revision));
                self.switch_off(director);
                self.machines[&director].disk.set_back();
            }
            Kind::OtherTiming => {
                let director = fault.directors()[0];
                self.switch_off(director);
                self.machines[&director].set_timing(TimingSettings::default());
            }
            Kind::Stall => self.machines[&fault.directors()[0]].disk.stall(false),
            Kind::Slow => self.sim.set_max_message_latency(LATENCY.1),
            Kind::Jump => clock::jump(-JUMP_MILLIS),
            Kind::ServersAway => self.common.words.lock().servers_away = false,
            Kind::CopiedServer => self.common.words.lock().copied = false,
            Kind::Drain => _ = self.order(Order::Resume(fault.directors()[0])),
            _ => {}
        }
    }

    /// Returns how many orders are obeyed when this one is.
    fn order(&mut self, order: Order) -> u64 {
        let mut words = self.common.words.lock();
        words.orders.push_back(order);
        words.obeyed + words.orders.len() as u64
    }

    fn follow_replacements(&mut self) {
        let (obeyed, now) = (self.common.words.lock().obeyed, self.now());
        for index in 0..self.active.len() {
            let Active { fault, began, step } = &self.active[index];
            let (director, over) = (fault.directors().first().copied(), began + fault.for_ms * MILLI <= now);
            let Some(director) = director.filter(|_| *step != Step::Plain) else { continue };
            self.active[index].step = match *step {
                Step::Installed if over => Step::Removing(self.order(Order::Remove(director))),
                Step::Removing(orders) if obeyed >= orders => {
                    self.switch_off(director);
                    self.last_id += 1;
                    self.machines[&director].replace(self.last_id);
                    Step::Removed
                }
                Step::Removed if over => {
                    self.joining = true;
                    Step::Adding(self.order(Order::Add { director, id: self.last_id }))
                }
                Step::Adding(orders) if obeyed >= orders => Step::Plain,
                step => step,
            };
        }
    }

    /// A director may end by itself only if its disk has failed, its store is lost, or it was removed.
    fn look_at_ends(&mut self) {
        let ends = self.record.with(|seen| seen.ends[self.ends..].to_vec());
        self.ends += ends.len();
        for (_, director, why) in ends {
            let refused = self.machines[&director].disk.refused().is_some();
            if !refused && !self.suffers(Kind::Reinstall, director) && !self.was_removed(director) {
                self.record.find(DIRECTORS_RUN, format!("d{director} exited: {why}"));
            }
            self.switch_off(director);
            if refused {
                self.start_again.insert(director, self.now() + STARTS_AGAIN);
            }
        }
        for director in &self.running {
            if self.machines[director].disk.refused().is_some_and(|at| at + FAILED_DISK <= self.now()) {
                let what = format!("d{director} still runs long after a disk write failed");
                self.record.find(FAILED_DISK_STOPS, what);
            }
        }
    }

    /// The removal is committed, although the operator may not have the answer yet.
    fn was_removed(&self, director: u8) -> bool {
        self.suffers(Kind::Replace, director) && self.machines.values().any(|it| it.lacks_director(director))
    }

    fn suffers(&self, kind: Kind, director: u8) -> bool {
        self.active.iter().any(|it| it.fault.kind == kind && it.fault.directors().contains(&director))
    }

    /// As a service manager does.
    fn start_on_full_disks(&mut self) {
        let (now, all) = (self.now(), self.machines.len());
        let due: Vec<u8> = self.start_again.extract_if(.., |_, at| *at <= now).map(|(director, _)| director).collect();
        for director in due {
            let otherwise_off =
                self.active.iter().any(|it| it.fault.kind != Kind::Full && it.keeps_off(director, now, all));
            if self.suffers(Kind::Full, director) && !otherwise_off {
                self.switch_on(director);
            }
        }
    }

    fn switch_off(&mut self, director: u8) {
        if self.running.remove(&director) {
            self.sim.crash(host(director));
            self.machines[&director].stopped();
            self.is_gone(director, Some(Gone::Off));
        }
    }

    pub fn switch_on(&mut self, director: u8) {
        if self.running.insert(director) {
            self.record.with(|seen| seen.counts.restarts += 1);
            self.sim.bounce(host(director));
            self.is_gone(director, self.suffers(Kind::Reinstall, director).then_some(Gone::Installed));
        }
    }

    fn is_gone(&self, director: u8, gone: Option<Gone>) {
        self.record.with(|seen| seen.shown.is(director, gone, clock::now()));
    }

    fn powerless(&self, fault: &Fault) -> Vec<u8> {
        match fault.kind {
            Kind::Power => fault.directors(),
            Kind::PowerAll => self.everybody(),
            _ => Vec::new(),
        }
    }

    fn set_links(&mut self) {
        let everybody: Vec<String> = self.machines.keys().map(|it| host(*it)).chain(USERS.map(str::to_owned)).collect();
        for (index, first) in everybody.iter().enumerate() {
            for second in &everybody[index + 1..] {
                let there = self.blocks(first, second);
                let back = self.blocks(second, first);
                let held = !there && !back && self.holds(first, second);
                self.set_link((first, second), Link { there, back, held });
            }
        }
    }

    /// Whether messages from the one to the other are lost.
    fn blocks(&self, from: &str, to: &str) -> bool {
        let is = |director: u8| [from, to].contains(&host(director).as_str());
        let director = |it: &str| !USERS.contains(&it);
        self.active.iter().any(|Active { fault, .. }| {
            let named = fault.directors();
            match fault.kind {
                Kind::Power | Kind::CutOff => is(named[0]),
                Kind::PowerAll => director(from) || director(to),
                Kind::Isolate => is(named[0]) && director(from) && director(to),
                Kind::Cut => is(named[0]) && is(named[1]),
                Kind::OneWay => host(named[0]) == from && host(named[1]) == to,
                _ => false,
            }
        })
    }

    fn holds(&self, one: &str, other: &str) -> bool {
        let is = |director: u8| [one, other].contains(&host(director).as_str());
        self.active
            .iter()
            .any(|Active { fault, .. }| fault.kind == Kind::Hold && fault.directors().iter().all(|it| is(*it)))
    }

    fn set_link(&mut self, (one, other): (&str, &str), wanted: Link) {
        let known = self.links.entry((one.to_owned(), other.to_owned())).or_default();
        let before = std::mem::replace(known, wanted);
        if before.held && !wanted.held {
            self.sim.release(one, other);
        }
        for (from, to, was, is) in [(one, other, before.there, wanted.there), (other, one, before.back, wanted.back)] {
            match (was, is) {
                (false, true) => self.sim.partition_oneway(from, to),
                (true, false) => self.sim.repair_oneway(from, to),
                (true, true) | (false, false) => {}
            }
        }
        if wanted.held && !before.held {
            self.sim.hold(one, other);
        }
    }
}
