use super::table::DirectorTable;
use super::{Assembly, assemble};
use crate::clock::Clock;
use crate::config::{RailsConfig, Role};
use crate::counters::Counters;
use crate::edge::memory::MemoryEdges;
use crate::error::{PublishReport, StartError};
use crate::event::Events;
use crate::lease::Grant;
use crate::parts::Parts;
use crate::peer::PathState;
use crate::rail::RailEnds;
use crate::stepper::Stepper;
use twinrail_proto::domain::AdapterId;

/// The same engines without threads and without a kernel: on rails and ports in memory, run turn by turn by a simulation,
/// on its clock.
pub struct SteppedDirector {
    assembly: Assembly,
    stepper: Stepper,
}

impl SteppedDirector {
    pub fn new(
        config: &RailsConfig,
        rails: [RailEnds; 2],
        ports: MemoryEdges,
        clock: Clock,
        events: Events,
    ) -> Result<Self, StartError> {
        let parts = Parts::simulated(Role::Director, config, rails, clock.clone(), events);
        let assembly = assemble(parts, Box::new(ports), None, Default::default())?;
        Ok(Self { assembly, stepper: Stepper::new(clock, config.tempo) })
    }

    /// One turn of both threads.
    pub fn turn(&mut self) {
        let Assembly { from_rails, from_uplinks, publisher, .. } = &mut self.assembly;
        let ports: Vec<u64> = publisher.exchange.current().ports().iter().map(|it| it.token).collect();
        self.stepper.turn(from_rails, from_uplinks, &ports);
    }

    pub fn publish(&self, table: DirectorTable) -> PublishReport {
        let mut problems = Vec::new();
        self.assembly.publisher.publish(table, None, &mut problems);
        PublishReport { problems }
    }

    pub fn extend_lease(&self, grant: Grant) {
        self.assembly.lease.extend(grant);
    }

    pub fn extend_server_lease(&self, grant: Grant, vnics: &[AdapterId]) {
        self.assembly.publisher.exchange.current().extend_server_leases(vnics, grant.until);
        self.assembly.lease.extend_for_some(grant);
    }

    pub fn paths(&self) -> Vec<PathState> {
        self.assembly.publisher.exchange.current().peers.states()
    }

    pub fn counters(&self) -> Counters {
        self.assembly.publisher.counters()
    }
}
