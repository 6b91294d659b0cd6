//! A certificate as Twinrail reads it: who, which key, and from when until when.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rcgen::{PKCS_ECDSA_P256_SHA256, PublicKeyData, SubjectPublicKeyInfo};
use ring::digest::{SHA256, digest};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use twinrail_proto::domain::{KeyId, Name};
use x509_parser::extensions::GeneralName;

use crate::SecurityError;

/// Since 1970.
pub type Seconds = u64;

/// How far certificates are backdated, for machines whose clocks are behind.
pub(crate) const BACKDATED: Seconds = 3_600;

/// In `ca.crt`, this line separates two CAs, each with its issuers. Other programs ignore it.
pub(crate) const ALSO_TRUSTED: &str = "# Also trusted:\n";

pub fn now() -> Seconds {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

pub(crate) fn date(at: Seconds) -> impl fmt::Display {
    /// The end of the year 9999.
    const LAST: Seconds = 253_402_300_799;
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(at.min(LAST)))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Director,
    Server,
    User,
}

impl Kind {
    pub fn word(self) -> &'static str {
        match self {
            Self::Director => "director",
            Self::Server => "server",
            Self::User => "user",
        }
    }

    pub(crate) fn read(word: &str) -> Option<Self> {
        [Self::Director, Self::Server, Self::User].into_iter().find(|it| it.word() == word)
    }
}

/// The holder of a certificate: `twinrail://CLUSTER/KIND/NAME`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Principal {
    pub cluster: String,
    pub kind: Kind,
    pub name: Name,
}

impl Principal {
    fn read(uri: &str) -> Option<Self> {
        let [cluster, kind, name] = uri.strip_prefix("twinrail://")?.split('/').collect::<Vec<_>>()[..] else {
            return None;
        };
        Some(Self { cluster: cluster.to_owned(), kind: Kind::read(kind)?, name: Name::new(name).ok()? })
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "twinrail://{}/{}/{}", self.cluster, self.kind.word(), self.name)
    }
}

/// A P-256 public key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublicKey(pub(crate) SubjectPublicKeyInfo);

impl PublicKey {
    pub fn from_der(der: &[u8]) -> Result<Self, SecurityError> {
        let key = SubjectPublicKeyInfo::from_der(der).ok().filter(|it| it.algorithm() == &PKCS_ECDSA_P256_SHA256);
        key.map(Self).ok_or(SecurityError::NoPublicKey)
    }

    pub fn der(&self) -> Vec<u8> {
        self.0.subject_public_key_info()
    }

    pub fn id(&self) -> KeyId {
        let hash = digest(&SHA256, &self.der());
        KeyId(std::array::from_fn(|at| hash.as_ref()[at]))
    }
}

/// Its signature is not checked here: TLS does that.
#[derive(Clone, Debug)]
pub struct Certificate {
    pub principal: Principal,
    pub key: PublicKey,
    pub not_before: Seconds,
    pub not_after: Seconds,
    pub(crate) der: CertificateDer<'static>,
}

/// The dates of a certificate do not include the present.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DateError {
    #[error("the certificate is not valid until {}, but the director's clock shows {}: check the clocks", date(*.from), date(*.now))]
    NotYet { from: Seconds, now: Seconds },
    #[error("the certificate expired at {} (the director's clock shows {})", date(*.at), date(*.now))]
    Ended { at: Seconds, now: Seconds },
}

impl Certificate {
    pub fn from_der(der: &[u8]) -> Result<Self, SecurityError> {
        let (_, parsed) = x509_parser::parse_x509_certificate(der).map_err(|_| SecurityError::NoCertificate)?;
        let names = parsed.subject_alternative_name().ok().flatten();
        let principal = names.iter().flat_map(|it| &it.value.general_names).find_map(|name| match name {
            GeneralName::URI(uri) => Principal::read(uri),
            _ => None,
        });
        let validity = parsed.validity();
        let [not_before, not_after] =
            [validity.not_before, validity.not_after].map(|it| it.timestamp().try_into().unwrap_or(0));
        Ok(Self {
            principal: principal.ok_or(SecurityError::NoPrincipal)?,
            key: PublicKey::from_der(parsed.public_key().raw)?,
            not_before,
            not_after,
            der: der.to_vec().into(),
        })
    }

    pub fn from_pem(text: &str) -> Result<Self, SecurityError> {
        Self::from_der(&first_certificate(text)?)
    }

    pub fn pem(&self) -> String {
        pem(&self.der)
    }

    pub fn check_dates(&self, now: Seconds) -> Result<(), DateError> {
        match now {
            _ if now < self.not_before => Err(DateError::NotYet { from: self.not_before, now }),
            _ if now > self.not_after => Err(DateError::Ended { at: self.not_after, now }),
            _ => Ok(()),
        }
    }

    /// How long until it is to be renewed: after a third of its life, and at once where a wrong clock has dated it ahead.
    pub fn renew_in(&self, now: Seconds) -> Duration {
        let issued = self.not_before + BACKDATED;
        let due = issued + self.not_after.saturating_sub(issued) / 3;
        Duration::from_secs(if now < self.not_before { 0 } else { due.saturating_sub(now) })
    }
}

pub(crate) fn first_certificate(text: &str) -> Result<CertificateDer<'static>, SecurityError> {
    CertificateDer::from_pem_slice(text.as_bytes()).map_err(|_| SecurityError::NoCertificate)
}

/// The CAs in the text of a `ca.crt`, without their issuers.
pub(crate) fn trusted_certificates(text: &str) -> Result<Vec<CertificateDer<'static>>, SecurityError> {
    text.split(ALSO_TRUSTED.trim_end()).map(first_certificate).collect()
}

pub(crate) fn all_certificates(text: &str) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(text.as_bytes()).flatten().collect()
}

pub(crate) fn pem(certificate: &[u8]) -> String {
    /// Makes the 64 characters of a line (RFC 7468).
    const LINE: usize = 48;
    let lines: Vec<String> = certificate.chunks(LINE).map(|it| STANDARD.encode(it)).collect();
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))
}
