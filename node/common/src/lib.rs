//! Code that the director, the agent and the commands share.

pub mod clock;
pub mod config;
pub mod drain;
pub mod link;
pub mod names;
pub mod process;
pub mod rails;
pub mod status;
pub mod telemetry;
pub mod upgrade;
