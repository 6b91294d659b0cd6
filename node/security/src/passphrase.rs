//! Encryption by a passphrase, in the format of age (<https://age-encryption.org/v1>).

use std::num::NonZeroU32;

use age::scrypt::{Identity, Recipient};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use ring::pbkdf2;

use crate::SecurityError;

const AGE: &[u8] = b"age-encryption.org/";
/// The logarithm of scrypt's cost, as OWASP recommends. It takes 128 MiB.
const WORK: u8 = 17;
/// The most that the `age` program accepts. The library's own limit would depend on this machine's load.
const MOST_WORK: u8 = 22;

/// The CA files of 0.2 to 0.5: this magic, a salt, and ChaCha20-Poly1305 with a key from PBKDF2.
const OLD_CA_FILE: &[u8; 16] = b"twinrail-ca-key1";
const OLD_SALT: usize = 16;
const OLD_ROUNDS: NonZeroU32 = NonZeroU32::new(600_000).unwrap();

pub fn encrypt(contents: &[u8], passphrase: &str) -> Vec<u8> {
    let mut recipient = Recipient::new(passphrase.into());
    recipient.set_work_factor(WORK);
    age::encrypt(&recipient, contents).expect("one passphrase and a buffer in memory cannot fail")
}

pub fn is_encrypted(file: &[u8]) -> bool {
    file.starts_with(AGE) || file.starts_with(OLD_CA_FILE)
}

pub fn decrypt(file: &[u8], passphrase: &str) -> Result<Vec<u8>, SecurityError> {
    let contents = match file.strip_prefix(OLD_CA_FILE) {
        Some(rest) => decrypt_old_ca_file(rest, passphrase),
        None => {
            let mut identity = Identity::new(passphrase.into());
            identity.set_max_work_factor(MOST_WORK);
            age::decrypt(&identity, file).ok()
        }
    };
    contents.ok_or(SecurityError::Passphrase)
}

fn decrypt_old_ca_file(file: &[u8], passphrase: &str) -> Option<Vec<u8>> {
    let (salt, ciphertext) = file.split_at_checked(OLD_SALT)?;
    let mut key = [0; 32];
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, OLD_ROUNDS, salt, passphrase.as_bytes(), &mut key);
    let key = LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, &key).ok()?);
    let nonce = Nonce::assume_unique_for_key([0; 12]);
    key.open_in_place(nonce, Aad::from(OLD_CA_FILE), &mut ciphertext.to_vec()).ok().map(|contents| contents.to_vec())
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    #[test]
    fn only_the_passphrase_opens_a_whole_file() {
        let file = encrypt(b"a CHAP secret", "open sesame");
        assert!(is_encrypted(&file) && !file.windows(4).any(|bytes| bytes == b"CHAP"));
        assert_eq!(decrypt(&file, "open sesame").unwrap(), b"a CHAP secret");
        assert!(decrypt(&file, "open barley").is_err());
        assert!(decrypt(&file[..file.len() - 1], "open sesame").is_err());
    }

    #[test]
    fn the_format_of_0_5_is_still_read() {
        let file = STANDARD.decode("dHdpbnJhaWwtY2Eta2V5MQcHBwcHBwcHBwcHBwcHBwfrxxKen+5meBCJYLNrlKqo9Tp5Fg==").unwrap();
        assert!(is_encrypted(&file));
        assert_eq!(decrypt(&file, "open sesame").unwrap(), b"a CA");
    }
}
