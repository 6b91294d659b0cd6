//! Generates the reference pages of the manual. The metrics page needs a cluster, so a lab test generates it.

mod api;
mod cli;
mod page;
mod settings;
