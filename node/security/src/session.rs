//! The secrets of web logins. A session token is `twrs1.CLUSTER.USER.KEY.END.SIGNATURE`. No director stores it: each
//! can check it with the CA's key.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::digest::{SHA256, digest};
use ring::rand::{SystemRandom, generate};
use twinrail_proto::domain::{KeyId, Name};

use crate::{Authority, Kind, Principal, Seconds};

pub const SESSION_LIFETIME: Duration = Duration::from_secs(24 * 3_600);

const PREFIX: &str = "twrs1.";

/// The hash of a random string. The time that a comparison of hashes takes reveals nothing about the string.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Secret([u8; 32]);

impl Secret {
    /// Returns the string, which is safe in URLs and cookies, and its hash.
    pub fn generate() -> (String, Self) {
        let bytes: [u8; 32] = generate(&SystemRandom::new()).expect("the kernel provides random numbers").expose();
        let text: String = bytes[..20].iter().map(|it| format!("{it:02x}")).collect();
        let hash = Self::of(&text);
        (text, hash)
    }

    pub fn of(text: &str) -> Self {
        let hash = digest(&SHA256, text.as_bytes());
        Self(std::array::from_fn(|at| hash.as_ref()[at]))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionToken {
    pub principal: Principal,
    /// The user's key at login. Replacing the key revokes the token.
    pub key: KeyId,
    pub ends: Seconds,
}

pub(crate) fn bearer(authorization: &str) -> Option<&str> {
    let (scheme, token) = authorization.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

impl SessionToken {
    /// The token in an `authorization` header. Other credentials, such as those for a proxy, are ignored.
    pub fn in_header(value: &str) -> Option<&str> {
        bearer(value).filter(|token| token.starts_with(PREFIX))
    }

    /// Does not check the signature.
    pub fn user_of(text: &str) -> Option<&str> {
        text.rsplit('.').nth(3)
    }

    pub fn sign(&self, authority: &Authority) -> String {
        let Self { principal: Principal { cluster, name, .. }, key, ends } = self;
        let content = format!("{PREFIX}{cluster}.{name}.{}.{ends}", String::from(*key));
        format!("{content}.{}", BASE64.encode(authority.derive(&[b"session", content.as_bytes()])))
    }

    pub fn verify(text: &str, authority: &Authority, now: Seconds) -> Option<Self> {
        let (content, signature) = text.rsplit_once('.')?;
        authority.is_derived(&BASE64.decode(signature).ok()?, &[b"session", content.as_bytes()]).then_some(())?;
        let fields: Vec<&str> = content.strip_prefix(PREFIX)?.rsplitn(4, '.').collect();
        let [ends, key, name, cluster] = fields[..] else { return None };
        let principal = Principal { cluster: cluster.to_owned(), kind: Kind::User, name: Name::new(name).ok()? };
        Some(Self { principal, key: key.to_owned().try_into().ok()?, ends: ends.parse().ok()? })
            .filter(|it| now <= it.ends)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_token_is_valid_only_unchanged_in_time_and_with_its_ca() {
        let [authority, other] = ["lab", "lab"].map(|it| Authority::generate(it).unwrap());
        let principal = Principal { cluster: "lab".to_owned(), kind: Kind::User, name: Name::new("anna").unwrap() };
        let token = SessionToken { principal, key: KeyId([7; 16]), ends: 100 };
        let text = token.sign(&authority);
        assert_eq!(SessionToken::verify(&text, &authority, 100), Some(token));
        assert_eq!(SessionToken::verify(&text, &authority, 101), None);
        assert_eq!(SessionToken::verify(&text, &other, 100), None);
        for (part, forged) in [(".anna.", ".bert."), (".100.", ".999."), (".0707", ".0807"), (".lab.", ".lad.")] {
            assert_eq!(SessionToken::verify(&text.replace(part, forged), &authority, 100), None, "{forged}");
        }
        assert_eq!(SessionToken::user_of(&text), Some("anna"));
        assert_eq!(SessionToken::in_header(&format!("bearer {text}")), Some(text.as_str()));
        assert_eq!(SessionToken::in_header("Bearer for-a-proxy"), None);
    }
}
