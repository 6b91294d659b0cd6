//! The clock of [`Paths`], and the delivery of its measurements to the directors.

use super::World;
use crate::sim::bugs::Bug;
use crate::sim::context::Event;
use crate::sim::paths::{HELLO_EVERY, Paths};
use crate::sim::rng::Rng;

impl World {
    /// All machines must be running. It ends when the network's `paths` are removed.
    pub fn measure_paths(&mut self, rng: Rng) {
        let mut paths = Paths::new(&self.machines(), self.ctx.params.clone(), rng, self.ctx.now);
        paths.rails.ignores_grades = self.ctx.has(Bug::GradesIgnored);
        self.ctx.network.paths = Some(paths);
        self.ctx.queue.push(self.ctx.now + HELLO_EVERY, Event::Hellos);
    }

    pub(super) fn say_hellos(&mut self) {
        let Some(paths) = &mut self.ctx.network.paths else { return };
        self.ctx.queue.push(self.ctx.now + HELLO_EVERY, Event::Hellos);
        let with_uplinks = 0..self.ctx.params.directors - self.ctx.params.witnesses;
        let probing: Vec<u8> = with_uplinks.filter(|director| self.directors[usize::from(*director)].runs).collect();
        if paths.tick(&probing, self.ctx.now) {
            let measurements = paths.measurements(&self.ctx.names);
            for director in self.directors.iter_mut().filter(|director| director.runs) {
                director.on_measured(measurements.clone(), &mut self.ctx);
            }
        }
    }
}
