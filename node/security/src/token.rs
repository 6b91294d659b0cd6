//! Join tokens: `twr1.CONTENT.SIGNATURE`, both parts in base64url. The content is words that anybody can read; the
//! signature is the secret. No director stores a token: each can check one with the CA's key.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use twinrail_proto::domain::{Name, RailAddresses};

use crate::certificate::date;
use crate::{Authority, Fingerprint, Kind, Principal, Seconds};

pub const TOKEN_LIFETIME: Duration = Duration::from_secs(3_600);

const PREFIX: &str = "twr1.";
const SIGNATURE: usize = 32;
/// Far more than nine directors with the longest names and addresses need.
const LONGEST: usize = 4_096;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    /// Who the machine becomes.
    pub principal: Principal,
    /// By it a token works once.
    pub id: u64,
    pub ends: Seconds,
    pub authority: Fingerprint,
    /// Whether each rail uses RDMA for everything, or only for disk data.
    pub verbs: [bool; 2],
    pub rdma_disks: [bool; 2],
    pub protects_frames: bool,
    pub aes_gcm: bool,
    pub directors: Vec<(Name, RailAddresses)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    #[error(
        "the token is incomplete or malformed: copy the whole string that begins with `twr1.` from `twinrail token \
         create`"
    )]
    Malformed,
    #[error("the token was altered, or it is a director token whose issuer has restarted: create a new token")]
    Signature,
    #[error("the token expired at {} (the director's clock shows {}): create a new token", date(*.at), date(*.now))]
    Ended { at: Seconds, now: Seconds },
}

impl Token {
    /// `scope`: only who has the same one accepts the token.
    pub fn sign(&self, authority: &Authority, scope: &[u8]) -> String {
        let content = self.content();
        let signature = authority.derive(&[b"token", scope, content.as_bytes()]);
        format!("{PREFIX}{}.{}", BASE64.encode(content), BASE64.encode(signature))
    }

    /// What the text says, unchecked. It may have been broken into lines, and have other words around it.
    pub fn read(text: &str) -> Result<Self, TokenError> {
        let (content, _) = split(text).ok_or(TokenError::Malformed)?;
        Self::parse(&content).ok_or(TokenError::Malformed)
    }

    pub fn verify(text: &str, authority: &Authority, scope: &[u8], now: Seconds) -> Result<Self, TokenError> {
        let (content, signature) = split(text).ok_or(TokenError::Malformed)?;
        if !authority.is_derived(&signature, &[b"token", scope, content.as_bytes()]) {
            return Err(TokenError::Signature);
        }
        let token = Self::parse(&content).ok_or(TokenError::Malformed)?;
        if now > token.ends { Err(TokenError::Ended { at: token.ends, now }) } else { Ok(token) }
    }

    fn content(&self) -> String {
        let Self {
            principal: Principal { cluster, kind, name },
            id,
            ends,
            authority,
            verbs,
            rdma_disks,
            protects_frames,
            aes_gcm,
            directors,
        } = self;
        let bits = [verbs[0], verbs[1], *protects_frames, *aes_gcm, rdma_disks[0], rdma_disks[1]];
        let flags = (0..).zip(bits).fold(0, |flags, (place, bit)| flags | u8::from(bit) << place);
        let head = format!("{cluster} {} {name} {id:x} {ends} {} {flags}", kind.word(), BASE64.encode(authority.0));
        directors.iter().fold(head, |all, (name, rails)| format!("{all} {name} {} {}", rails.a, rails.b))
    }

    fn parse(content: &str) -> Option<Self> {
        let words: Vec<&str> = content.split(' ').collect();
        let ([cluster, kind, name, id, ends, authority, flags], directors) = words.split_first_chunk()?;
        let director = |words: &[&str]| {
            let [name, a, b] = words else { return None };
            Some((Name::new(*name).ok()?, RailAddresses { a: a.parse().ok()?, b: b.parse().ok()? }))
        };
        let (cluster, flags) = (Name::new(*cluster).ok()?.to_string(), flags.parse::<u8>().ok()?);
        Some(Self {
            principal: Principal { cluster, kind: Kind::read(kind)?, name: Name::new(*name).ok()? },
            id: u64::from_str_radix(id, 16).ok()?,
            ends: ends.parse().ok()?,
            authority: Fingerprint(BASE64.decode(authority).ok()?.try_into().ok()?),
            verbs: [flags & 1 != 0, flags & 2 != 0],
            rdma_disks: [flags & 16 != 0, flags & 32 != 0],
            protects_frames: flags & 4 != 0,
            aes_gcm: flags & 8 != 0,
            directors: directors.chunks(3).map(director).collect::<Option<Vec<_>>>().filter(|it| !it.is_empty())?,
        })
    }
}

fn split(text: &str) -> Option<(String, Vec<u8>)> {
    let word: String = text.chars().take(LONGEST).filter(|it| !it.is_whitespace() && *it != '\u{feff}').collect();
    let (content, signature) = word.split_once(PREFIX)?.1.split_once('.')?;
    let signature = signature.get(..(4 * SIGNATURE).div_ceil(3))?;
    let signature = BASE64.decode(signature).ok().filter(|it| it.len() == SIGNATURE)?;
    Some((String::from_utf8(BASE64.decode(content).ok()?).ok()?, signature))
}
