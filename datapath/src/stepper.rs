//! The counterpart of `driver` for simulations.

use twinrail_datapath_sys::Readiness;

use crate::clock::Clock;
use crate::driver::{Engine, RAILS};
use crate::rail::Nanos;
use crate::tempo::Tempo;

/// Drives the engines of a machine without threads, on the clock of a simulation.
pub(crate) struct Stepper {
    clock: Clock,
    next_tick: Nanos,
    interval: Nanos,
}

impl Stepper {
    pub fn new(clock: Clock, tempo: Tempo) -> Self {
        Self { clock, next_tick: 0, interval: tempo.hello_interval.as_nanos() as Nanos }
    }

    /// One turn of both engines. The rails, and the edges with these tokens, count as ready.
    pub fn turn(&mut self, from_rails: &mut impl Engine, from_edges: &mut impl Engine, edges: &[u64]) {
        let now = self.clock.now();
        let tick = now >= self.next_tick;
        if tick {
            self.next_tick = now + self.interval;
        }
        step(from_rails, &RAILS.map(|(_, token)| token), tick, now);
        step(from_edges, edges, tick, now);
    }
}

fn step(engine: &mut impl Engine, tokens: &[u64], tick: bool, now: Nanos) {
    engine.begin(now);
    for &token in tokens {
        engine.ready(Readiness { token, error: false }, now);
    }
    if tick {
        engine.tick(now);
    }
    engine.finish(now, true);
}
