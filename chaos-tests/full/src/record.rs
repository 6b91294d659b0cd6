//! The record of all observations in a world. Hosts share only this record and the network. Online invariants are
//! checked here at once, the others at the end.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use twinrail_harness::Finding;
use twinrail_harness::history::Operation;

use super::clock::{self, MILLI, Nanos};
use super::invariants::{
    AppliedAlike, FoundedOnce, OneHome, OneLeader, RequestIds, Resources, ShownIsTrue, WatchShowsAll,
};

/// Clones are the same record.
#[derive(Clone)]
pub struct Record(Arc<Mutex<Seen>>);

#[derive(Default)]
pub struct Seen {
    pub history: Vec<Operation>,
    pub one_leader: OneLeader,
    pub founded: FoundedOnce,
    pub shown: ShownIsTrue,
    pub applied: AppliedAlike,
    pub homes: OneHome,
    pub requests: RequestIds,
    pub resources: Resources,
    pub watch: WatchShowsAll,
    /// When a change was last acknowledged, by the client that made it.
    pub served: BTreeMap<String, Nanos>,
    /// Why directors ended that nobody had stopped.
    pub ends: Vec<(Nanos, u8, String)>,
    pub finding: Option<Finding>,
    pub counts: Counts,
    trace: u64,
    lines: bool,
}

/// How much happened, so that a world in which nothing does is noticed.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    pub restarts: u64,
    pub snapshots_installed: u64,
}

/// FNV-1a.
const BASIS: u64 = 0xcbf2_9ce4_8422_2325;
const PRIME: u64 = 0x0000_0100_0000_01b3;

pub fn digest(text: &str) -> u64 {
    fold(BASIS, text)
}

fn fold(hash: u64, text: &str) -> u64 {
    text.bytes().fold(hash, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(PRIME))
}

impl Record {
    /// `lines`: what happens is printed, too.
    pub fn new(lines: bool) -> Self {
        Self(Arc::new(Mutex::new(Seen { trace: BASIS, lines, ..Seen::default() })))
    }

    pub fn with<T>(&self, act: impl FnOnce(&mut Seen) -> T) -> T {
        act(&mut self.0.lock())
    }

    /// Something happened: a part of the trace, by which two runs are compared.
    pub fn note(&self, what: impl FnOnce() -> String) {
        self.with(|seen| seen.note(&what()));
    }

    /// Something that an invariant is judged by as it happens.
    pub fn observe(&self, invariant: &str, judge: impl FnOnce(&mut Seen) -> Result<(), String>) {
        if let Err(violation) = self.with(judge) {
            self.find(invariant, violation);
        }
    }

    pub fn found(&self) -> bool {
        self.with(|seen| seen.finding.is_some())
    }

    pub fn find(&self, invariant: &str, violation: String) {
        self.with(|seen| seen.find(invariant, violation));
    }
}

impl Seen {
    /// A digest of everything that was noted, with its time.
    pub fn trace(&self) -> u64 {
        self.trace
    }

    pub fn note(&mut self, what: &str) {
        let line = format!("{:>12.3} {what}", clock::now() as f64 / MILLI as f64);
        self.trace = fold(self.trace, &line);
        if self.lines {
            println!("{line}");
        }
    }

    /// The first finding counts.
    pub fn find(&mut self, invariant: &str, violation: String) {
        self.note(&format!("VIOLATION of {invariant}: {violation}"));
        let at = clock::now();
        self.finding.get_or_insert(Finding { invariant: invariant.to_owned(), at, detail: violation });
    }
}
