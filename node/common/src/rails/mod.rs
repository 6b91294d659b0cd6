//! Observations of this machine's rail devices.

pub mod quality;
pub mod route_check;
pub mod speed;
