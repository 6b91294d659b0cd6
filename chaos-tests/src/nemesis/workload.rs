//! What a run needs from the clients and observers in its lab.

use anyhow::Result;
use twinrail_lab::measure::clock::Nanos;

use super::evidence::Evidence;
use super::faults::Struck;
use super::quiet::Service;
use super::schedule::Step;
use super::world::{World, wait};

pub trait Workload {
    fn world(&mut self) -> &mut World;

    /// Returns when the clients have had their first responses.
    fn wait_for_clients(&mut self) -> Result<()>;

    fn inflict(&mut self, step: &Step) -> Result<Struck> {
        (step.fault.inflict)(self.world(), step)
    }

    /// Returns when the fault is due to end.
    fn hold(&mut self, step: &Step, _struck: &mut Struck) -> Result<()> {
        wait(step.hold);
        Ok(())
    }

    /// Called before a fault ends, and after the recovery.
    fn observe(&mut self, evidence: &mut Evidence) -> Result<()>;

    fn serves_again(&mut self, healed: Nanos) -> Result<Service>;

    /// Stops the clients and observers, and adds their records to the evidence.
    fn clear(self, evidence: &mut Evidence) -> Result<World>;
}
