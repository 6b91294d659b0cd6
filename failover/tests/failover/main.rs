//! Tests of the failover crate's guarantees, from outside: properties over random worlds, and scenarios.

mod agent;
mod counter_examples;
mod lease;
mod placement;
mod takeover;
