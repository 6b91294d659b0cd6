//! Tests of the crate's guarantees through its public API: property tests on random clusters, and fixed scenarios.

mod agent;
mod counter_examples;
mod lease;
mod placement;
mod takeover;
