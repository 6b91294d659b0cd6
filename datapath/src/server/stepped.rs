use super::steering::Steering;
use super::table::ServerTable;
use super::{Assembly, assemble};
use crate::clock::Clock;
use crate::config::{Choose, RailsConfig, Role};
use crate::counters::Counters;
use crate::edge::memory::MemoryEdges;
use crate::error::{PublishReport, StartError};
use crate::event::Events;
use crate::parts::Parts;
use crate::peer::PathState;
use crate::rail::RailEnds;
use crate::stepper::Stepper;

/// The same engines without threads and without a kernel: on rails and devices in memory, run turn by turn by a
/// simulation, on its clock.
pub struct SteppedServer {
    assembly: Assembly,
    stepper: Stepper,
}

impl SteppedServer {
    pub fn new(
        config: &RailsConfig,
        rails: [RailEnds; 2],
        devices: MemoryEdges,
        clock: Clock,
        events: Events,
        choose: Choose,
    ) -> Result<Self, StartError> {
        let parts = Parts::simulated(Role::Server, config, rails, clock.clone(), events);
        let steering = Steering::new(config, choose, None, &parts.shared);
        let assembly = assemble(parts, Box::new(devices), None, steering, None)?;
        Ok(Self { assembly, stepper: Stepper::new(clock, config.tempo) })
    }

    /// One turn of both threads.
    pub fn turn(&mut self) {
        let Assembly { from_rails, from_devices, publisher } = &mut self.assembly;
        let devices: Vec<u64> = publisher.exchange.current().adapters().iter().map(|it| it.token()).collect();
        self.stepper.turn(from_rails, from_devices, &devices);
    }

    pub fn publish(&self, table: ServerTable) -> PublishReport {
        let mut problems = Vec::new();
        self.assembly.publisher.publish(table, None, &mut problems);
        PublishReport { problems }
    }

    pub fn paths(&self) -> Vec<PathState> {
        self.assembly.publisher.exchange.current().peers.states()
    }

    pub fn counters(&self) -> Counters {
        self.assembly.publisher.counters()
    }
}
