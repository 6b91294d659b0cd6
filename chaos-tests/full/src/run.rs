//! One run of a world from start to end, and its outcome.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};
use twinrail_chaos_tests::nemesis::evidence::Evidence;
use twinrail_chaos_tests::nemesis::invariants as nemesis;
use twinrail_harness as harness;
use twinrail_harness::history::Answer;

use super::bugs::Bug;
use super::clients::operator::Order;
use super::clock::{self, MILLI, Nanos, SECOND};
use super::faults::{self, Fault, Kind};
use super::invariants::{CONVERGENCE, NO_PANIC, SERVES_AGAIN, SHOWN_IS_TRUE, WATCH};
use super::record::Record;
use super::wire::host;
use super::world::World;

/// The directors found the cluster one second after the other, and must be chosen.
const READY_WITHIN: Nanos = 30 * SECOND;
/// After the last fault every director must have acknowledged a change that was sent after it.
const SERVES_WITHIN: Nanos = 20 * SECOND;
/// Then everybody must say that every vote counts.
const SHOWS_WITHIN: Nanos = 10 * SECOND;
/// Clients end within the longest call and its repetitions.
const ENDS_WITHIN: Nanos = 30 * SECOND;
/// Nobody changes anything any more: so long until all directors have applied the same.
const CONVERGES_WITHIN: Nanos = 10 * SECOND;
const FAULTS: std::ops::Range<usize> = 4..14;

pub type Options = harness::Options<Bug>;
pub type Outcome = harness::Outcome<Figures>;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Figures {
    /// From the last fault's end until everything served.
    pub healed: Option<Nanos>,
    pub operations: u64,
    pub unknown: u64,
    pub terms: u64,
    /// The longest time from the end of a leader's process to the next leader.
    pub leaderless: Nanos,
    pub restarts: u64,
    pub snapshots_installed: u64,
    pub sent_again: u64,
    pub watched: u64,
    pub revisions: u64,
}

/// What a panic said; the panic itself ends one task only.
static PANIC: Mutex<Option<String>> = Mutex::new(None);
static PANICKED: AtomicBool = AtomicBool::new(false);

fn catch_panics() {
    let default = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        default(panic);
        if let Ok(mut said) = PANIC.lock() {
            said.get_or_insert(panic.to_string());
        }
        PANICKED.store(true, Ordering::Relaxed);
    }));
}

/// Runs the world of a seed. Once in a process: its clocks are installed.
pub fn run(options: &Options) -> Outcome {
    catch_panics();
    clock::install();
    let record = Record::new(options.lines);
    let mut run = Run { world: World::new(options.seed, options.bug, record.clone()), record, healed: None };
    let mut random = SmallRng::seed_from_u64(options.seed ^ 0xfa17);
    let count = random.random_range(FAULTS);
    let directors: Vec<u8> = run.world.machines.keys().copied().collect();
    let drawn = faults::draw(&mut random, count, &directors, &options.kinds);
    let schedule = options.schedule.clone().unwrap_or(drawn);
    // The first finding ends it.
    _ = run.live(&schedule);
    run.outcome(options.seed, &schedule)
}

struct Run<'a> {
    world: World<'a>,
    record: Record,
    healed: Option<Nanos>,
}

/// Something does not hold: it is in the record.
#[derive(Debug)]
struct Broken;

impl Run<'_> {
    fn live(&mut self, schedule: &[Fault]) -> Result<(), Broken> {
        let ready = self.until(READY_WITHIN, |it| it.common.words.lock().ready)?;
        if !ready {
            return Err(self.broken(SERVES_AGAIN, format!("bootstrap and setup took over {} s", READY_WITHIN / SECOND)));
        }
        self.faults(schedule)?;
        self.calm()?;
        self.rest()?;
        self.look_back()
    }

    /// The safety phase.
    fn faults(&mut self, schedule: &[Fault]) -> Result<(), Broken> {
        let mut start = self.world.now();
        for fault in schedule {
            self.until_then(start + fault.at_ms * MILLI)?;
            if fault.kind == Kind::Restore {
                let before = self.world.now();
                self.restore(fault)?;
                start += self.world.now() - before;
            } else if self.world.allows(fault) {
                self.world.begin(fault);
            }
        }
        let last = schedule.iter().map(|it| it.at_ms + it.for_ms).max().unwrap_or_default();
        self.until_then(start + last * MILLI)
    }

    /// What is acknowledged after a backup is lost with the stores: so nothing is. One director goes on from it, then the others join.
    fn restore(&mut self, fault: &Fault) -> Result<(), Broken> {
        self.obeyed()?;
        self.world.common.words.lock().paused = true;
        let writers = self.world.machines.len() + 1;
        self.within(ENDS_WITHIN, "the clients did not become idle", |it| it.common.words.lock().resting == writers)?;
        let directors: Vec<u8> = self.world.machines.keys().copied().collect();
        let first = self.world.machines[&directors[fault.for_ms as usize % directors.len()]].clone();
        first.back_up();
        let mut backup = None;
        self.within(SERVES_WITHIN, "no backup was created", |_| {
            backup = first.backup();
            backup.is_some()
        })?;
        self.record.note(|| format!("all stores are lost, and d{} is restored", first.number));
        self.world.lose_all();
        if let Err(error) = first.restore(&backup.unwrap_or_default()) {
            return Err(self.broken(SERVES_AGAIN, format!("could not restore d{}: {error:#}", first.number)));
        }
        self.world.switch_on(first.number);
        self.within(SERVES_WITHIN, "the restored director did not become leader", |_| first.leads())?;
        self.world.switch_on_what_may();
        self.world.common.words.lock().paused = false;
        Ok(())
    }

    /// Nothing is done to the world, and the operator has nothing to do.
    fn obeyed(&mut self) -> Result<(), Broken> {
        let calm = self.until(SERVES_WITHIN, |it| {
            it.end_due(false);
            it.is_calm()
        })?;
        match calm {
            true => Ok(()),
            false => {
                let words = format!("{:?}", self.world.common.words.lock().orders);
                Err(self.broken(SERVES_AGAIN, format!("operator commands did not complete: {words}")))
            }
        }
    }

    fn within(&mut self, within: Nanos, wrong: &str, done: impl FnMut(&mut World<'_>) -> bool) -> Result<(), Broken> {
        match self.until(within, done)? {
            true => Ok(()),
            false => Err(self.broken(SERVES_AGAIN, format!("{wrong} within {} s", within / SECOND))),
        }
    }

    /// The liveness phase: nothing is done to the world any more, and everybody must serve again.
    fn calm(&mut self) -> Result<(), Broken> {
        self.obeyed()?;
        let since = self.world.now();
        let serves = |it: &mut World<'_>| {
            let served = it.record.with(|seen| seen.served.clone());
            it.machines.keys().all(|director| served.get(&host(*director)).is_some_and(|at| *at > since))
        };
        if !self.until(SERVES_WITHIN, serves)? {
            let served = self.record.with(|seen| seen.served.clone());
            let what = format!("not all directors serve {} s after the last fault: {served:?}", SERVES_WITHIN / SECOND);
            return Err(self.broken(SERVES_AGAIN, what));
        }
        self.healed = Some(self.world.now() - since);
        let well = |it: &mut World<'_>| {
            it.machines.keys().all(|director| it.record.with(|seen| seen.shown.says_all_well(*director)))
        };
        match self.until(SHOWS_WITHIN, well)? {
            true => Ok(()),
            false => Err(self.broken(SHOWN_IS_TRUE, "all directors serve, but not all report that".to_owned())),
        }
    }

    /// Clients end; all directors must come to the same state; and everything is read once more.
    fn rest(&mut self) -> Result<(), Broken> {
        self.world.common.words.lock().stop = true;
        let clients = self.world.clients();
        if !self.until(ENDS_WITHIN, |it| it.common.words.lock().ended == clients)? {
            return Err(self.broken(SERVES_AGAIN, "a client did not finish".to_owned()));
        }
        let alike = |it: &mut World<'_>| {
            let mut states = it.machines.values().map(|machine| machine.state());
            let first = states.next().flatten();
            first.is_some() && states.all(|it| it == first)
        };
        if !self.until(CONVERGES_WITHIN, alike)? {
            let states: Vec<_> = self.world.machines.values().map(|it| it.state()).collect();
            return Err(self.broken(CONVERGENCE, format!("final revisions and states differ: {states:x?}")));
        }
        let orders: Vec<Order> = self.world.machines.keys().map(|it| Order::ReadAll(*it)).collect();
        self.world.common.words.lock().orders.extend(orders);
        match self.until(ENDS_WITHIN, |it| it.common.words.lock().orders.is_empty())? {
            true => Ok(()),
            false => Err(self.broken(SERVES_AGAIN, "the final reads did not finish".to_owned())),
        }
    }

    /// What can be judged only when all is over.
    fn look_back(&mut self) -> Result<(), Broken> {
        let watched = self.record.with(|seen| seen.watch.finish(seen.applied.revisions()));
        if let Err(what) = watched {
            return Err(self.broken(WATCH, what));
        }
        let history = self.record.with(|seen| seen.history.clone());
        let evidence = Evidence { history, ..Evidence::default() };
        for name in ["linearizable", "acknowledged-writes"] {
            let invariant = nemesis::named(name, &nemesis::ALL).expect("the nemesis has it");
            if let Some(violation) = (invariant.judge)(&evidence).violations.into_iter().next() {
                return Err(self.broken(name, violation.what));
            }
        }
        Ok(())
    }

    fn broken(&self, invariant: &'static str, what: String) -> Broken {
        self.record.find(invariant, what);
        Broken
    }

    fn until_then(&mut self, then: Nanos) -> Result<(), Broken> {
        while self.world.now() < then {
            self.step()?;
            self.world.end_due(false);
        }
        Ok(())
    }

    /// Whether it came to be within the time.
    fn until(&mut self, within: Nanos, mut done: impl FnMut(&mut World<'_>) -> bool) -> Result<bool, Broken> {
        let end = self.world.now() + within;
        while !done(&mut self.world) {
            if self.world.now() >= end {
                return Ok(false);
            }
            self.step()?;
        }
        Ok(true)
    }

    fn step(&mut self) -> Result<(), Broken> {
        let stepped = self.world.step();
        if PANICKED.load(Ordering::Relaxed) {
            let said = PANIC.lock().ok().and_then(|it| it.clone()).unwrap_or_default();
            return Err(self.broken(NO_PANIC, said));
        }
        match stepped {
            Err(error) => Err(self.broken(NO_PANIC, error.to_string())),
            Ok(()) if self.record.found() => Err(Broken),
            Ok(()) => Ok(()),
        }
    }

    fn outcome(&self, seed: u64, schedule: &[Fault]) -> Outcome {
        self.record.with(|seen| Outcome {
            seed,
            finding: seen.finding.clone(),
            schedule: harness::write_schedule(schedule),
            trace: seen.trace(),
            simulated: self.world.now(),
            figures: Figures {
                healed: self.healed,
                operations: seen.history.len() as u64,
                unknown: seen.history.iter().filter(|it| it.answer == Answer::Unknown).count() as u64,
                terms: seen.one_leader.terms() as u64,
                leaderless: seen.one_leader.longest_vacancy,
                restarts: seen.counts.restarts,
                snapshots_installed: seen.counts.snapshots_installed,
                sent_again: seen.requests.count(),
                watched: seen.watch.count() as u64,
                revisions: seen.applied.revisions().len() as u64,
            },
        })
    }
}
