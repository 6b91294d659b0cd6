//! Keys, and the tags that they make.

use std::cell::RefCell;
use std::fmt;
use std::net::IpAddr;

use aegis::aegis128l::Aegis128LMac;
use ring::{aead, hmac};

pub const TAG_LENGTH: usize = 16;

pub(super) type Tag = [u8; TAG_LENGTH];

/// By which a machine makes its tags. Every machine checks both kinds, so a cluster can change one machine at a time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Cipher {
    /// AEGIS-128L as a MAC.
    #[default]
    Aegis,
    /// AES-128-GCM without plaintext (GMAC, NIST SP 800-38D).
    AesGcm,
}

/// The secret of a server and the directors, or of the directors among themselves.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct RailKey(pub [u8; 32]);

/// While the CA is replaced, a peer may sign with either of two keys, and may change from one to the other at any time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RailKeys {
    pub signing: RailKey,
    pub other: Option<RailKey>,
}

impl RailKeys {
    /// The signing key comes first.
    pub(super) fn accepted(self) -> impl Iterator<Item = RailKey> {
        std::iter::once(self.signing).chain(self.other)
    }

    pub(super) fn accepts(self, key: RailKey) -> bool {
        self.accepted().any(|accepted| accepted == key)
    }
}

impl From<RailKey> for RailKeys {
    fn from(signing: RailKey) -> Self {
        Self { signing, other: None }
    }
}

impl fmt::Debug for RailKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RailKey")
    }
}

impl RailKey {
    /// The secret of one direction between two addresses. `purpose` has one length for each first byte.
    pub(super) fn derive(&self, from: IpAddr, to: IpAddr, purpose: &[&[u8]]) -> [u8; 32] {
        let mut hash = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, &self.0));
        for address in [from, to] {
            match address {
                IpAddr::V4(address) => hash.update(&address.to_ipv6_mapped().octets()),
                IpAddr::V6(address) => hash.update(&address.octets()),
            }
        }
        purpose.iter().for_each(|part| hash.update(part));
        let hash = hash.sign();
        std::array::from_fn(|at| hash.as_ref()[at])
    }
}

/// Its sender never uses a counter twice.
pub(super) enum TagKey {
    Aegis([u8; 16]),
    AesGcm(Box<aead::LessSafeKey>),
}

impl TagKey {
    /// Each cipher has its own half of the secret.
    pub fn new(cipher: Cipher, secret: [u8; 32]) -> Self {
        match cipher {
            Cipher::Aegis => Self::Aegis(std::array::from_fn(|at| secret[at])),
            Cipher::AesGcm => {
                let key = aead::UnboundKey::new(&aead::AES_128_GCM, &secret[16..]).expect("16 octets");
                Self::AesGcm(Box::new(aead::LessSafeKey::new(key)))
            }
        }
    }

    pub fn tag(&self, counter: u64, parts: &[&[u8]]) -> Tag {
        match self {
            Self::Aegis(key) => aegis(key, counter, parts).finalize(),
            Self::AesGcm(key) => {
                let tag = joined(parts, |all| key.seal_in_place_separate_tag(nonce(counter), all, &mut []));
                let tag = tag.expect("a message is far below the limit of GCM");
                std::array::from_fn(|at| tag.as_ref()[at])
            }
        }
    }

    /// In constant time.
    pub fn verifies(&self, counter: u64, parts: &[&[u8]], tag: &Tag) -> bool {
        match self {
            Self::Aegis(key) => aegis(key, counter, parts).verify(tag).is_ok(),
            Self::AesGcm(key) => joined(parts, |all| {
                key.open_in_place_separate_tag(nonce(counter), all, (*tag).into(), &mut [], 0..).is_ok()
            }),
        }
    }
}

fn aegis(key: &[u8; 16], counter: u64, parts: &[&[u8]]) -> Aegis128LMac<TAG_LENGTH> {
    let mut hash = Aegis128LMac::new_with_nonce(key, &u128::from(counter).to_be_bytes());
    parts.iter().for_each(|part| hash.update(part));
    hash
}

fn nonce(counter: u64) -> aead::Nonce {
    let bytes = u128::from(counter).to_be_bytes();
    aead::Nonce::assume_unique_for_key(std::array::from_fn(|at| bytes[4 + at]))
}

/// `ring` takes associated data in one piece.
fn joined<T>(parts: &[&[u8]], work: impl FnOnce(aead::Aad<&[u8]>) -> T) -> T {
    thread_local!(static JOINED: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) });
    JOINED.with_borrow_mut(|all| {
        all.clear();
        parts.iter().for_each(|part| all.extend_from_slice(part));
        work(aead::Aad::from(all))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// McGrew and Viega, "The Galois/Counter Mode of Operation", test case 1.
    #[test]
    fn the_tag_of_aes_gcm_is_the_standard_one() {
        let tag = TagKey::new(Cipher::AesGcm, [0; 32]).tag(0, &[]);
        assert_eq!(u128::from_be_bytes(tag), 0x58e2_fcce_fa7e_3061_367f_1d57_a4e7_455a);
    }
}
