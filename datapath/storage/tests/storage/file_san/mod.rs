//! The SAN of files: the responses of its logical units, their effects on the disk, and access control.

mod commands;
mod model;
mod refusals;
mod reopen;
mod reservations;
mod sessions;
mod support;
