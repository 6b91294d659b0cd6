//! The shell around the control core (`twinrail_control`), which makes this director's decisions.
//!
//! ```text
//!   driver       the one loop: events in, effects out
//!   jobs         commits what the control core wants of the leader
//!   inspection   what a change would disrupt; releases that wait until they are safe
//! ```

pub mod driver;
pub mod inspection;
pub mod jobs;
