//! Tests of the program and its configuration that need no cluster.

mod cli;
mod config;
mod join;
mod libvirt;
mod ocf;
mod reference;
mod store;
