//! `export` and `apply`: the user-defined resources as one TOML file.
//!
//! ```text
//!   export:  present ──describe──▶ ClusterFile ──format──▶ text
//!   apply:   text ──format──▶ ClusterFile ─┬─ check ─▶ plan ──▶ steps ──▶ one request
//!            present ──describe────────────┘
//! ```
//!
//! * The same state gives the same text, byte for byte.
//! * Applying a text twice changes nothing the second time.
//! * A resource, adapter, mount, uplink or disk that is not in the file stays. Pruning deletes only resources that the
//!   same file has listed. A section that is in the file is complete.

mod adapters;
mod addresses;
mod applications;
mod apply;
mod calls;
mod check;
mod context;
mod defaults;
mod entries;
mod export;
mod format;
mod omitted;
mod placement;
mod plan;
mod present;
mod profiles;
mod report;
mod secrets;
mod step;
#[cfg(test)]
mod tests;
mod values;

pub use apply::Apply;
pub use export::Export;

use crate::failure::Failure;
use entries::ClusterFile;
