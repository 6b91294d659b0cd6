//! The iSCSI initiator (RFC 7143): a vHBA at a target of a real array.
//!
//! ```text
//!   IscsiSan ──log_in──▶ session (the words of `san`) ── alua, silence: which of several portals
//!                           │
//!                       connection: the socket, non-blocking; a redirect
//!                           │
//!                        engine: numbers, tasks, data, silence ── login: who, and how
//!                           └────────────── pdu: bytes ─────────────┘
//! ```
//!
//! Everything below `connection` has no I/O and no clock. The target knows a vHBA as `naa.` plus its WWPN, with a given
//! ISID. The same pair at the same portal group is the same I_T nexus, so the target ends its older session; sessions
//! at other groups are ended first ([`Portals`]). This is not a fence: the target may still execute the older session's
//! commands after it answers the new login, so a takeover also needs a LUN RESET ([`IscsiSan::login_fences`]).
//!
//! Not here: more than one connection a session, error recovery above level 0, data in both directions of one command,
//! CDBs of more than 16 bytes.

mod alua;
mod connection;
mod discovery;
mod duplicate;
pub mod engine;
mod former;
pub mod login;
mod one_shot;
pub mod pdu;
mod portals;
mod probes;
mod refusals;
mod session;
mod silence;
#[cfg(test)]
mod tests;

pub use connection::{Connection, Endpoint};
pub use discovery::{DiscoveryError, FoundTarget, discover};
pub use portals::{Portals, Ungated};
pub use session::{IscsiSan, VhbaChap};
