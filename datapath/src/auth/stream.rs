//! The authentication and encryption of a command stream.
//!
//! ```text
//!   server ── magic 4 | nonce 16 | tag 16 ──▶ director      the director says nothing before this tag is right
//!          ◀─ magic 4 | nonce 16 | tag 16 ──                then each direction has a key of both nonces
//! ```
//!
//! The magic names the server's cipher, and the director follows it. Every message after that has a tag and encrypted
//! data, and its number in the stream is the nonce.
//! A message that is altered, repeated, left out or taken from another stream ends the stream.
//! A stream follows a change of its path's [`RailKeys`], with the same nonces.

use std::net::IpAddr;
use std::sync::Arc;

use super::key::{Cipher, RailKey, RailKeys, TAG_LENGTH, TagKey};
use super::keyring::{Demands, Policy};
use super::path::PathAuth;

pub const HANDSHAKE_LENGTH: usize = 36;

/// Their first byte differs from that of a stream without authentication tags.
const fn magic(cipher: Cipher) -> &'static [u8; 4] {
    match cipher {
        Cipher::Aegis => b"STC1",
        Cipher::AesGcm => b"STG1",
    }
}

type Nonce = [u8; 16];

/// The start of each nonce. With a peer of release 0.5, whose nonce is all random, the data are not encrypted. The tag
/// covers the nonce, so no third party can remove the mark.
const ENCRYPTS: &[u8] = b"cipher";

/// One end's part of it.
pub struct Handshake {
    path: Arc<PathAuth>,
    policy: Policy,
    own: IpAddr,
    peer: IpAddr,
    pub(super) nonce: Nonce,
}

/// One direction of a stream.
pub struct StreamAuth {
    path: Arc<PathAuth>,
    cipher: Cipher,
    /// The sender's comes first in both.
    addresses: [IpAddr; 2],
    nonces: [Nonce; 2],
    derived_from: Option<RailKeys>,
    /// In the order of [`RailKeys::accepted`].
    keys: Vec<TagKey>,
    counter: u64,
}

impl Handshake {
    pub const FIRST_BYTE: u8 = magic(Cipher::Aegis)[0];

    pub(super) fn new(path: Arc<PathAuth>, peer: IpAddr) -> Self {
        let mut nonce: Nonce = rand::random();
        nonce[..ENCRYPTS.len()].copy_from_slice(ENCRYPTS);
        Self { policy: path.policy, own: path.own(), path, peer, nonce }
    }

    /// Whether this end must send no data apart from the stream, where no tag would cover them.
    pub fn demands_authenticated_data(&self) -> bool {
        self.policy.demands == Demands::Frames
    }

    /// The director's end answers in the server's cipher: a device daemon may be older than its agent, and know only
    /// one.
    pub fn follow(&mut self, message: &[u8; HANDSHAKE_LENGTH]) {
        let named = [Cipher::Aegis, Cipher::AesGcm].into_iter().find(|it| message.starts_with(magic(*it)));
        self.policy.cipher = named.unwrap_or(self.policy.cipher);
    }

    /// What this end sends.
    pub fn message(&self) -> Vec<u8> {
        let secret = self.path.keys().signing.derive(self.own, self.peer, &[b"open", &self.nonce]);
        let key = TagKey::new(self.policy.cipher, secret);
        [&magic(self.policy.cipher)[..], &self.nonce, &key.tag(0, &[])].concat()
    }

    /// The directions for sending and for receiving. None: the peer does not have the key.
    pub fn finish(&self, message: &[u8; HANDSHAKE_LENGTH]) -> Option<(StreamAuth, StreamAuth)> {
        let cipher = self.policy.cipher;
        let (nonce, tag) = message.strip_prefix(magic(cipher))?.split_first_chunk::<16>()?;
        let tag = tag.try_into().ok()?;
        let verifies = |key: RailKey| {
            TagKey::new(cipher, key.derive(self.peer, self.own, &[b"open", nonce])).verifies(0, &[], tag)
        };
        let auth = |addresses, nonces| StreamAuth {
            path: Arc::clone(&self.path),
            cipher,
            addresses,
            nonces,
            derived_from: None,
            keys: Vec::new(),
            counter: 0,
        };
        let is_right = self.path.keys().accepted().any(verifies);
        is_right.then(|| {
            (auth([self.own, self.peer], [self.nonce, *nonce]), auth([self.peer, self.own], [*nonce, self.nonce]))
        })
    }
}

impl StreamAuth {
    /// Fills `sent`, which is as long as `data`, with the data of the next message, and returns its tag.
    pub fn protect(&mut self, head: &[u8], data: &[u8], sent: &mut [u8]) -> [u8; TAG_LENGTH] {
        self.advance();
        if self.is_encrypted() {
            return self.keys[0].encrypt(self.counter, head, data, sent);
        }
        sent.copy_from_slice(data);
        self.keys[0].tag(self.counter, &[head, data])
    }

    /// Whether this is the next message. If so, `data` is now what the sender was given.
    pub fn open(&mut self, head: &[u8], data: &mut [u8], tag: &[u8; TAG_LENGTH]) -> bool {
        self.advance();
        if !self.is_encrypted() {
            return self.keys.iter().any(|key| key.verifies(self.counter, &[head, data], tag));
        }
        if let [key] = &self.keys[..] {
            return key.decrypt(self.counter, head, data, tag);
        }
        let received = data.to_vec();
        self.keys.iter().any(|key| {
            data.copy_from_slice(&received);
            key.decrypt(self.counter, head, data, tag)
        })
    }

    fn is_encrypted(&self) -> bool {
        self.nonces.iter().all(|nonce| nonce.starts_with(ENCRYPTS))
    }

    fn advance(&mut self) {
        self.counter += 1;
        let keys = self.path.keys();
        if self.derived_from.replace(keys) != Some(keys) {
            let [from, to] = self.addresses;
            let secret = |key: RailKey| key.derive(from, to, &[b"stream", &self.nonces[0], &self.nonces[1]]);
            self.keys = keys.accepted().map(|key| TagKey::new(self.cipher, secret(key))).collect();
        }
    }
}
