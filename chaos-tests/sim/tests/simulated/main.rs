//! Tests that need no machines: the simulator, and the models of the failover protocol.

mod model;
mod sim;
