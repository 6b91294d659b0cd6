//! Authentication: proof that a message on a rail comes from its peer, unaltered and for the first time. The data of
//! command streams are also encrypted.
//!
//! ```text
//!   RailKey, shared by two machines ──derive: from, to, session──▶ key of one direction of one path ──▶ tags
//! ```
//!
//! * `path` authenticates datagrams, and [`StreamAuth`] command streams. A tag is made by a [`Cipher`], with a counter
//!   as nonce.
//! * `esp` agrees on the keys by which the kernel protects its tunnel.
//! * The [`Keyring`] knows the key of each peer's address, and this machine's [`Policy`].

pub(crate) mod esp;
mod key;
mod keyring;
mod path;
mod stream;
#[cfg(test)]
mod tests;
mod window;

pub use key::{Cipher, RailKey, RailKeys, TAG_LENGTH};
pub use keyring::{Demands, Keyring, Policy, Proof};
pub(crate) use path::PathAuth;
pub use stream::{HANDSHAKE_LENGTH, Handshake, StreamAuth};
