//! Seals: proof that a message on a rail comes from its peer, unaltered and for the first time. Nothing is encrypted.
//!
//! ```text
//!   RailKey, shared by two machines ──derive: from, to, session──▶ key of one direction of one path ──▶ tags
//! ```
//!
//! * `path` seals datagrams, and [`StreamSeal`] command streams. A tag is AEGIS-128L as a MAC, with a counter as nonce.
//! * The [`Keyring`] knows the key of each peer's address, and what this machine demands.

mod key;
mod keyring;
mod path;
mod stream;
#[cfg(test)]
mod tests;
mod window;

pub use key::{RailKey, TAG_LENGTH};
pub use keyring::{Demands, Keyring, Proof};
pub use stream::{HANDSHAKE_LENGTH, Handshake, PendingTag, StreamSeal};
