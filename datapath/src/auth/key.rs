//! Keys, and the ciphers that use them.

use std::cell::RefCell;
use std::fmt;
use std::net::IpAddr;

use aegis::aegis128l::{Aegis128L, Aegis128LMac};
use ring::{aead, hmac};

pub const TAG_LENGTH: usize = 16;

pub(super) type Tag = [u8; TAG_LENGTH];

/// What a machine authenticates and encrypts with. Every machine accepts both, so a cluster can change one machine at a
/// time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Cipher {
    /// AEGIS-128L.
    #[default]
    Aegis,
    /// AES-128-GCM (NIST SP 800-38D).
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
            Self::AesGcm(key) => joined(parts, |all| seal(key, counter, all, &mut [])),
        }
    }

    /// In constant time.
    pub fn verifies(&self, counter: u64, parts: &[&[u8]], tag: &Tag) -> bool {
        match self {
            Self::Aegis(key) => aegis(key, counter, parts).verify(tag).is_ok(),
            Self::AesGcm(_) => joined(parts, |all| self.decrypt(counter, all, &mut [], tag)),
        }
    }

    /// The tag also covers `head`, which stays readable.
    pub fn encrypt(&self, counter: u64, head: &[u8], data: &[u8], encrypted: &mut [u8]) -> Tag {
        match self {
            Self::Aegis(key) => {
                let mut encryptor = Aegis128L::new(key, &wide_nonce(counter)).encryptor(head);
                encryptor.update(data, encrypted);
                encryptor.finalize()
            }
            Self::AesGcm(key) => {
                encrypted.copy_from_slice(data);
                seal(key, counter, head, encrypted)
            }
        }
    }

    /// Whether the tag is right. If it is not, the data are destroyed.
    pub fn decrypt(&self, counter: u64, head: &[u8], data: &mut [u8], tag: &Tag) -> bool {
        match self {
            Self::Aegis(key) => Aegis128L::new(key, &wide_nonce(counter)).decrypt_in_place(data, tag, head).is_ok(),
            Self::AesGcm(key) => {
                key.open_in_place_separate_tag(nonce(counter), aead::Aad::from(head), (*tag).into(), data, 0..).is_ok()
            }
        }
    }
}

fn seal(key: &aead::LessSafeKey, counter: u64, head: &[u8], data: &mut [u8]) -> Tag {
    let tag = key.seal_in_place_separate_tag(nonce(counter), aead::Aad::from(head), data);
    let tag = tag.expect("a message is far below the limit of GCM");
    std::array::from_fn(|at| tag.as_ref()[at])
}

fn aegis(key: &[u8; 16], counter: u64, parts: &[&[u8]]) -> Aegis128LMac<TAG_LENGTH> {
    let mut hash = Aegis128LMac::new_with_nonce(key, &wide_nonce(counter));
    parts.iter().for_each(|part| hash.update(part));
    hash
}

fn wide_nonce(counter: u64) -> [u8; 16] {
    u128::from(counter).to_be_bytes()
}

fn nonce(counter: u64) -> aead::Nonce {
    let bytes = wide_nonce(counter);
    aead::Nonce::assume_unique_for_key(std::array::from_fn(|at| bytes[4 + at]))
}

/// `ring` takes associated data in one piece.
fn joined<T>(parts: &[&[u8]], work: impl FnOnce(&[u8]) -> T) -> T {
    thread_local!(static JOINED: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) });
    JOINED.with_borrow_mut(|all| {
        all.clear();
        parts.iter().for_each(|part| all.extend_from_slice(part));
        work(all)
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
