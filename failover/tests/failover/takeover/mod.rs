//! Property tests of the fence: two homes of one vHBA and an array with slow writes, with events in random order.

mod agent;
mod array;
mod home;
mod properties;
mod world;
