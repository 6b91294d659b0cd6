//! The harness around seeded faults. The nemesis and both simulators take their names and read their schedules here. A
//! simulator only implements [`Simulator`]; its command line, the search through seeds, shrinking and the proof that
//! deliberate bugs are found are the same for both.

mod arguments;
pub mod damage;
pub mod history;
pub mod linear;
mod names;
mod schedule;
mod search;
mod shrink;

pub use arguments::{Arguments, command_for};
pub use names::{Named, find};
pub use schedule::{Argument, Fault, FaultKind, Takes, parse_schedule, read_lines, write_schedule};
pub use search::{Bug, Finding, Options, Outcome, Simulator, in_parallel, spread};

/// Nanoseconds on a real or a virtual clock.
pub type Nanos = u64;
