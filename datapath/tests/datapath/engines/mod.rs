//! The real engines over rails and edges in memory, on a virtual clock.

mod ahead;
mod fencing;
mod pacing;
mod switching;
mod world;
