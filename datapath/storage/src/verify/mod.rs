//! Verifies that a disk keeps what it has acknowledged. `twinrail san qualify` and the chaos harness share the [`block`]
//! format and the [`model`].

pub mod block;
mod load;
pub mod model;

pub use load::{Load, Tally, USED_BYTES, has_other_data};
