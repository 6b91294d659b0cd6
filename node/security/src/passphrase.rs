//! Encryption by a passphrase: PBKDF2 with HMAC-SHA-256, then ChaCha20-Poly1305.
//!
//! ```text
//!   | magic 16 | salt 16 | ciphertext | tag 16 |
//! ```

use std::num::NonZeroU32;

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use ring::pbkdf2;

use crate::SecurityError;
use crate::authority::random;

const MAGIC: &[u8; 16] = b"twinrail-ca-key1";
const SALT: usize = 16;
/// As OWASP recommends for this hash.
const ROUNDS: NonZeroU32 = NonZeroU32::new(600_000).unwrap();

pub(crate) fn encrypt(mut text: Vec<u8>, passphrase: &str) -> Vec<u8> {
    let salt = random::<SALT>();
    key(&salt, passphrase).seal_in_place_append_tag(nonce(), Aad::from(MAGIC), &mut text).expect("a key is short");
    [&MAGIC[..], &salt, &text].concat()
}

pub(crate) fn decrypt(file: &[u8], passphrase: &str) -> Result<Vec<u8>, SecurityError> {
    let parts = file.strip_prefix(MAGIC).and_then(|it| it.split_at_checked(SALT));
    let (salt, sealed) = parts.ok_or(SecurityError::NotEncrypted)?;
    let mut sealed = sealed.to_vec();
    let opened = key(salt, passphrase).open_in_place(nonce(), Aad::from(MAGIC), &mut sealed);
    opened.map(|it| it.to_vec()).map_err(|_| SecurityError::Passphrase)
}

fn key(salt: &[u8], passphrase: &str) -> LessSafeKey {
    let mut key = [0; 32];
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, ROUNDS, salt, passphrase.as_bytes(), &mut key);
    LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &key).expect("the key has the cipher's length"))
}

/// Each salt gives another key, which is used once.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}
