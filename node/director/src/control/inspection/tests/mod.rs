//! Random changes on the replicated state, and what a director derives from them.

mod placements;
mod previews;
#[expect(dead_code, reason = "the store's tests use the rest")]
#[path = "../../../../../../raft-store/tests/raft-store/state_support/mod.rs"]
mod state_support;
mod tables;
