//! The vNICs of this server: their devices, and the table that the datapath enforces.

pub mod avoided;
pub mod datapaths;
pub mod device;
pub mod problems;
pub mod table;
pub mod vms;
