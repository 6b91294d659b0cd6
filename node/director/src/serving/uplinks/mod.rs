//! x

pub mod condition;
pub mod portals;
pub mod ports;
pub mod quality;
pub mod vlan_probes;
