//! Random changes on the replicated state, for the safety rule "The plan is what happens".

mod placements;
mod previews;
#[expect(dead_code, reason = "the store's tests use the rest")]
#[path = "../../../../../../raft-store/tests/raft-store/state_support/mod.rs"]
mod state_support;
