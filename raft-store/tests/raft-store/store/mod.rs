//! Tests of the store: openraft's own suite, power cuts at every byte, killed processes, damaged files, full disks, and
//! a Raft group.

mod crash;
mod damage;
mod group;
mod identity;
mod on_the_spot;
mod power_cut;
mod reading;
mod sled_disk;
mod suite;
mod support;
mod survivor;
mod wires;
