//! The shell around the control core (`twinrail_control`), which makes this director's decisions.
//!
//! ```text
//!   shared    the handle by which other parts send events and read the core
//!   driver    the one loop: events in, effects out
//!   convert   between the core's types and those of the wire and the datapath
//! ```

pub mod convert;
pub mod driver;
pub mod shared;
