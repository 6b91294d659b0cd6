//! The seals of a command stream.
//!
//! ```text
//!   server ── magic 4 | nonce 16 | tag 16 ──▶ director      the director says nothing before this tag is right
//!          ◀─ magic 4 | nonce 16 | tag 16 ──                then each direction has a key of both nonces
//! ```
//!
//! Every message after that has a tag, and its number in the stream is the nonce. A message that is altered, repeated,
//! left out or taken from another stream ends the stream.

use std::net::IpAddr;

use aegis::aegis128l::Aegis128LMac;

use super::key::{RailKey, TAG_LENGTH, Tag, TagKey};

pub const HANDSHAKE_LENGTH: usize = 36;

/// Its first octet differs from that of a stream without seals.
const MAGIC: [u8; 4] = *b"STC1";

type Nonce = [u8; 16];

/// One end's part of it.
pub struct Handshake {
    key: RailKey,
    own: IpAddr,
    peer: IpAddr,
    nonce: Nonce,
}

/// One direction of a stream.
pub struct StreamSeal {
    key: TagKey,
    counter: u64,
}

/// The check of a message whose data is still to come.
pub struct PendingTag(Box<Aegis128LMac<TAG_LENGTH>>, Tag);

impl Handshake {
    pub const FIRST_OCTET: u8 = MAGIC[0];

    pub(super) fn new(key: RailKey, own: IpAddr, peer: IpAddr) -> Self {
        Self { key, own, peer, nonce: rand::random() }
    }

    /// What this end sends.
    pub fn message(&self) -> Vec<u8> {
        [&MAGIC[..], &self.nonce, &self.key.derive(self.own, self.peer, &[b"open", &self.nonce]).tag(0, &[])].concat()
    }

    /// The seals for sending and for receiving. None: the peer does not have the key.
    pub fn finish(&self, message: &[u8; HANDSHAKE_LENGTH]) -> Option<(StreamSeal, StreamSeal)> {
        let (nonce, tag) = message.strip_prefix(&MAGIC)?.split_first_chunk::<16>()?;
        let seal = |from, to, first: &Nonce, second: &Nonce| StreamSeal {
            key: self.key.derive(from, to, &[b"stream", first, second]),
            counter: 0,
        };
        let is_right = self.key.derive(self.peer, self.own, &[b"open", nonce]).verifies(0, &[], tag.try_into().ok()?);
        is_right.then(|| (seal(self.own, self.peer, &self.nonce, nonce), seal(self.peer, self.own, nonce, &self.nonce)))
    }
}

impl StreamSeal {
    /// The tag of the next message.
    pub fn seal(&mut self, head: &[u8], data: &[u8]) -> [u8; TAG_LENGTH] {
        self.counter += 1;
        self.key.tag(self.counter, &[head, data])
    }

    /// Begins the check of the next message.
    pub fn open(&mut self, head: &[u8], tag: [u8; TAG_LENGTH]) -> PendingTag {
        self.counter += 1;
        PendingTag(Box::new(self.key.hash(self.counter, &[head])), tag)
    }
}

impl PendingTag {
    pub fn verifies(self, data: &[u8]) -> bool {
        let Self(mut hash, tag) = self;
        hash.update(data);
        hash.verify(&tag).is_ok()
    }
}
