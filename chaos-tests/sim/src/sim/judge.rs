//! The judge of a world. It passes every observation to every invariant, keeps the first violation, and hashes all
//! events so that two runs of a seed can be compared.

use twinrail_harness::Finding;
use twinrail_raft_store::state::{Command, Operation};

use super::invariants::{self, Invariant};
use super::observation::Observation;
use super::queue::{MILLI, Nanos};

pub struct Judge {
    invariants: Vec<(&'static str, Box<dyn Invariant>)>,
    /// Only this one counts.
    only: Option<&'static str>,
    pub finding: Option<Finding>,
    /// The highest index that any director has applied.
    pub committed: u64,
    trace: u64,
    /// What happens is printed.
    lines: bool,
}

impl Judge {
    pub fn new(only: Option<&'static str>, lines: bool) -> Self {
        Self {
            invariants: invariants::ALL.map(|(name, make)| (name, make())).into(),
            only,
            finding: None,
            committed: 0,
            trace: 0xcbf2_9ce4_8422_2325,
            lines,
        }
    }

    pub fn observe(&mut self, at: Nanos, observation: &Observation<'_>) {
        if self.lines
            && !matches!(
                observation,
                Observation::LeaseEnded { .. }
                    | Observation::Consented { .. }
                    | Observation::Acted { .. }
                    | Observation::HeardChosen { .. }
            )
        {
            let said = match observation {
                Observation::Committed {
                    index, command: Some(Command { operation, .. }), applied: Some(_), ..
                } if matches!(operation, Operation::AdvanceMove { .. }) => {
                    format!("committed {index}: {operation:?}")
                }
                Observation::Committed { index, applied, .. } => {
                    let keys = applied.iter().flat_map(|it| &it.events).map(|it| it.key.to_string());
                    format!("committed {index}: {}", keys.collect::<Vec<_>>().join(", "))
                }
                other => format!("{other:?}"),
            };
            self.note(at, &said);
        }
        self.ask_all(at, |it| it.observe(at, observation));
    }

    pub fn tolerated(&self) -> u64 {
        self.invariants.iter().map(|(_, it)| it.tolerated()).sum()
    }

    pub fn moves(&self) -> usize {
        self.invariants.iter().map(|(_, it)| it.moves()).sum()
    }

    pub fn live_moves(&self) -> usize {
        self.invariants.iter().map(|(_, it)| it.live_moves()).sum()
    }

    /// The end of the run: what can only be said then.
    pub fn finish(&mut self, at: Nanos) {
        self.ask_all(at, |it| it.finish());
    }

    fn ask_all(&mut self, at: Nanos, ask: impl Fn(&mut dyn Invariant) -> Result<(), String>) {
        let found = self.invariants.iter_mut().find_map(|(name, it)| Some((*name, ask(it.as_mut()).err()?)));
        if let Some((name, detail)) = found {
            self.found(at, name, detail);
        }
    }

    pub fn found(&mut self, at: Nanos, invariant: &'static str, detail: String) {
        if self.finding.is_none() && self.only.is_none_or(|it| it == invariant) {
            self.note(at, &format!("VIOLATION {invariant}: {detail}"));
            self.finding = Some(Finding { invariant: invariant.to_owned(), at, detail });
        }
    }

    /// Something happened: it becomes part of the trace.
    pub fn fold(&mut self, numbers: [u64; 3]) {
        for number in numbers {
            self.trace = (self.trace ^ number).wrapping_mul(0x0100_0000_01b3).rotate_left(17);
        }
    }

    pub fn trace(&self) -> u64 {
        self.trace
    }

    pub fn note(&self, at: Nanos, said: &str) {
        if self.lines {
            println!("{:>9.3} ms  {said}", at as f64 / MILLI as f64);
        }
    }
}

impl std::fmt::Debug for Judge {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Judge").field("finding", &self.finding).field("committed", &self.committed).finish()
    }
}
