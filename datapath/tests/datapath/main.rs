//! The frame path's tests, in one program so that they link only once. Run a single module with
//! `cargo test --workspace --test datapath MODULE::`.

mod engines;
mod forwarding;
#[cfg(feature = "verbs")]
mod verbs;
