//! Clients that use the cluster during faults and record what they see. Beside the two kinds here, every vNIC has a
//! 1 ms prober and a TCP stream ([`twinrail_lab::card`]), and the disk has the block checker
//! ([`twinrail_lab::consistency::running`]).

pub mod api;
pub mod spoof;
