//! The cluster's CA. Every director has its key, and all other secrets of the cluster are derived from that key.

use std::fmt;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod,
    KeyPair, KeyUsagePurpose, PublicKeyData, SanType, SerialNumber, SigningKey,
};
use ring::digest::{SHA256, digest};
use ring::hmac;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};
use rustls::pki_types::CertificateDer;
use time::OffsetDateTime;
use twinrail_proto::domain::KeyId;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::ParsedExtension;

use crate::certificate::{BACKDATED, all_certificates, first_certificate, pem};
use crate::{Certificate, Kind, Principal, PrivateKey, PublicKey, Seconds, SecurityError, files};

/// Of certificates, unless a director's configuration says otherwise.
pub const LIFETIME: Duration = Duration::from_secs(30 * 24 * 3_600);
/// Of a CA that Twinrail makes: from 2020 to 2120, whatever the clock of its machine says.
const CA_DATES: [Seconds; 2] = [1_577_836_800, 4_733_510_400];

/// And then the cluster's.
const OWN_NAME: &str = "Twinrail CA of ";

/// SHA-256 of a CA's certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fingerprint(pub [u8; 32]);

impl Fingerprint {
    pub(crate) fn of(certificate: &[u8]) -> Self {
        let hash = digest(&SHA256, certificate);
        Self(std::array::from_fn(|at| hash.as_ref()[at]))
    }

    pub fn of_pem(text: &str) -> Result<Self, SecurityError> {
        first_certificate(text).map(|it| Self::of(&it))
    }

    pub fn from_hex(text: &str) -> Option<Self> {
        let bytes = (0..text.len()).step_by(2).map(|at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok());
        bytes.collect::<Option<Vec<u8>>>()?.try_into().ok().map(Self)
    }

    /// Whether the directory has the certificate of a different CA.
    pub fn conflicts_with(self, folder: &Path) -> bool {
        let present = files::read(folder, files::CA_CERTIFICATE, |text| Ok(all_certificates(text))).unwrap_or_default();
        !present.is_empty() && present.iter().all(|it| Self::of(it) != self)
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pub(crate) certificate: CertificateDer<'static>,
    /// The issuers of an intermediate CA, ending with the root. Only standard clients need them.
    chain: Vec<CertificateDer<'static>>,
    /// Its name, in DER.
    subject: Vec<u8>,
    /// When the CA's certificate or that of one of its issuers expires.
    pub not_after: Seconds,
}

impl Authority {
    pub fn generate(cluster: &str) -> Result<Self, SecurityError> {
        let key = PrivateKey::generate()?;
        let mut params = params(&format!("{OWN_NAME}{cluster}"), CA_DATES);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        Self::new(params.self_signed(&key.0)?.into(), key)
    }

    /// Creates a CA in a directory without a key. An organisation's certificate there means that its key was forgotten.
    pub fn create(cluster: &str, folder: &Path) -> Result<(), SecurityError> {
        let path = folder.join(files::CA_CERTIFICATE);
        if path.exists()
            && !files::read(folder, files::CA_CERTIFICATE, first_certificate).is_ok_and(|it| has_own_name(&it))
        {
            return Err(SecurityError::Content { path, source: Box::new(SecurityError::KeyMissing) });
        }
        Self::generate(cluster)?.write(folder)
    }

    /// The certificate for this key, among those of a chain.
    fn in_chain(text: &str, key: PrivateKey) -> Result<Self, SecurityError> {
        let public = key.public().der();
        let is_of_key = |der: &CertificateDer<'_>| parse(der).is_ok_and(|it| it.public_key().raw == public);
        let mut others = all_certificates(text);
        let own = others.iter().position(is_of_key).map(|at| others.remove(at));
        let authority = Self::new(own.map_or_else(|| first_certificate(text), Ok)?, key)?;
        let chain = issuers(&authority.certificate, others);
        let ends = chain.iter().flat_map(|der| parse(der)).map(|issuer| end_of(&issuer));
        let not_after = ends.fold(authority.not_after, Seconds::min);
        Ok(Self { chain, not_after, ..authority })
    }

    fn new(certificate: CertificateDer<'static>, key: PrivateKey) -> Result<Self, SecurityError> {
        let parsed = parse(&certificate)?;
        if !parsed.is_ca() {
            return Err(SecurityError::NoAuthority);
        }
        if parsed.public_key().raw != key.public().der() {
            return Err(SecurityError::OtherKey);
        }
        let not_after = end_of(&parsed);
        let subject = parsed.subject().as_raw().to_vec();
        let mut params = CertificateParams::default();
        for extension in parsed.iter_extensions() {
            if let ParsedExtension::SubjectKeyIdentifier(id) = extension.parsed_extension() {
                params.key_identifier_method = KeyIdMethod::PreSpecified(id.0.into());
            }
        }
        Ok(Self { issuer: Issuer::new(params, key.0), certificate, chain: Vec::new(), subject, not_after })
    }

    /// Why standard clients refuse its certificates. Twinrail's own programs check none of this.
    pub fn flaw(&self, now: Seconds) -> Option<String> {
        let mut chain = std::iter::once(&self.certificate).chain(&self.chain).flat_map(|der| parse(der));
        chain.find_map(|certificate| {
            Some(format!("the certificate of \"{}\" {}", certificate.subject(), flaw(&certificate, now)?))
        })
    }

    /// None: the directory has no key.
    pub fn read(folder: &Path) -> Result<Option<Self>, SecurityError> {
        if folder.join(files::CA_KEY).try_exists().is_ok_and(|exists| !exists) {
            return Ok(None);
        }
        let key = files::read(folder, files::CA_KEY, PrivateKey::from_pem)?;
        files::read(folder, files::CA_CERTIFICATE, |text| Self::in_chain(text, key)).map(Some)
    }

    /// Moves any other CA in the directory aside. The key is written last, and marks the directory as complete.
    pub fn write(&self, folder: &Path) -> Result<(), SecurityError> {
        if let Ok(Some(former)) = Self::read(folder)
            && former.fingerprint() != self.fingerprint()
        {
            let name = format!(
                "former-ca-{:x}.pem",
                former.fingerprint().0.iter().fold(0u32, |all, it| all << 8 | u32::from(*it))
            );
            files::write(folder, &name, former.secret_pem().as_bytes())?;
            _ = std::fs::remove_file(folder.join(files::CA_KEY));
        }
        files::write(folder, files::CA_CERTIFICATE, self.certificate_pem().as_bytes())?;
        files::write(folder, files::CA_KEY, self.issuer.key().serialize_pem().as_bytes())
    }

    /// The CA's certificate, followed by those of its issuers.
    pub fn certificate_pem(&self) -> String {
        std::iter::once(&self.certificate).chain(&self.chain).map(|it| pem(it)).collect()
    }

    /// The certificates and the key.
    pub fn secret_pem(&self) -> String {
        self.certificate_pem() + &self.issuer.key().serialize_pem()
    }

    pub fn from_secret_pem(text: &str) -> Result<Self, SecurityError> {
        Self::in_chain(text, PrivateKey::from_pem(text)?)
    }

    /// Whether Twinrail created this CA, as opposed to the operator's organisation.
    pub fn is_generated(&self) -> bool {
        has_own_name(&self.subject)
    }

    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&self.certificate)
    }

    pub(crate) fn key_id(&self) -> KeyId {
        PublicKey::from_der(&self.issuer.key().subject_public_key_info()).expect("it is a P-256 key").id()
    }

    /// Checks only the signature.
    pub fn has_issued(&self, certificate: &Certificate) -> bool {
        let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, self.issuer.key().public_key_raw());
        parse(&certificate.der)
            .is_ok_and(|it| key.verify(it.tbs_certificate.as_ref(), &it.signature_value.data).is_ok())
    }

    /// `hosts`: the names and addresses by which standard clients call a director.
    pub fn issue(
        &self,
        principal: &Principal,
        key: &PublicKey,
        hosts: &[String],
        now: Seconds,
        lifetime: Duration,
    ) -> Result<Certificate, SecurityError> {
        let dates = [now.saturating_sub(BACKDATED), now + lifetime.as_secs()];
        let mut params = params(principal.name.as_str(), dates);
        params.subject_alt_names = hosts.iter().filter_map(|it| host(it)).collect();
        params.subject_alt_names.push(SanType::URI(principal.to_string().try_into()?));
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if principal.kind == Kind::Director {
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        params.use_authority_key_identifier_extension = true;
        Certificate::from_der(&self.with_exact_issuer(params.signed_by(&key.0, &self.issuer)?.der())?)
    }

    /// The name must match byte by byte, and rcgen cannot write all names: `DC=org,DC=example` has one kind twice.
    fn with_exact_issuer(&self, certificate: &[u8]) -> Result<Vec<u8>, SecurityError> {
        /// Among the signed fields (RFC 5280, section 4.1).
        const ISSUER: usize = 3;
        let fields = |der: &[u8]| yasna::parse_der(der, |all| all.collect_sequence_of(|it| it.read_der()));
        let sequence = |fields: &[Vec<u8>]| {
            yasna::construct_der(|der| der.write_sequence(|all| fields.iter().for_each(|it| all.next().write_der(it))))
        };
        let outer = fields(certificate).expect("rcgen writes DER");
        let mut signed = fields(&outer[0]).expect("rcgen writes DER");
        signed[ISSUER].clone_from(&self.subject);
        let signed = sequence(&signed);
        let signature = self.issuer.key().sign(&signed)?;
        let signature = yasna::construct_der(|der| der.write_bitvec_bytes(&signature, 8 * signature.len()));
        Ok(sequence(&[signed, outer[1].clone(), signature]))
    }

    /// A secret that all directors know, and that tells nothing of the key or of the secret for other parts.
    pub fn derive(&self, parts: &[&[u8]]) -> [u8; 32] {
        let tag = hmac::sign(&self.root(), &framed(parts));
        std::array::from_fn(|at| tag.as_ref()[at])
    }

    /// In constant time.
    pub(crate) fn is_derived(&self, secret: &[u8], parts: &[&[u8]]) -> bool {
        hmac::verify(&self.root(), &framed(parts), secret).is_ok()
    }

    fn root(&self) -> hmac::Key {
        hmac::Key::new(hmac::HMAC_SHA256, self.issuer.key().serialized_der())
    }
}

fn flaw(certificate: &X509Certificate<'_>, now: Seconds) -> Option<String> {
    let validity = certificate.validity();
    if now.cast_signed() > validity.not_after.timestamp() {
        return Some(format!("expired on {}, according to this machine's clock", validity.not_after));
    }
    if now.cast_signed() < validity.not_before.timestamp() {
        return Some(format!("is not valid before {}, according to this machine's clock", validity.not_before));
    }
    let usage = certificate.key_usage().ok().flatten()?;
    (!usage.value.key_cert_sign()).then(|| "lacks the key usage keyCertSign".to_owned())
}

fn end_of(certificate: &X509Certificate<'_>) -> Seconds {
    certificate.validity().not_after.timestamp().try_into().unwrap_or(0)
}

fn has_own_name(der: &[u8]) -> bool {
    der.windows(OWN_NAME.len()).any(|it| it == OWN_NAME.as_bytes())
}

fn parse(der: &[u8]) -> Result<X509Certificate<'_>, SecurityError> {
    x509_parser::parse_x509_certificate(der).map(|it| it.1).map_err(|_| SecurityError::NoCertificate)
}

/// The chain of issuers above `certificate`, in order. Unrelated candidates are dropped.
fn issuers(certificate: &[u8], mut candidates: Vec<CertificateDer<'static>>) -> Vec<CertificateDer<'static>> {
    let issued = |issuer: &[u8], child: &[u8]| match (parse(issuer), parse(child)) {
        (Ok(issuer), Ok(child)) => issuer.subject().as_raw() == child.issuer().as_raw(),
        _ => false,
    };
    let mut chain: Vec<CertificateDer<'static>> = Vec::new();
    while let Some(at) = candidates.iter().position(|it| issued(it, chain.last().map_or(certificate, |last| last))) {
        chain.push(candidates.remove(at));
    }
    chain
}

/// Prefixes each part with its length, so that the encoding is unambiguous.
fn framed(parts: &[&[u8]]) -> Vec<u8> {
    parts.iter().flat_map(|it| (it.len() as u64).to_be_bytes().into_iter().chain(it.iter().copied())).collect()
}

pub(crate) fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    ring::rand::SecureRandom::fill(&SystemRandom::new(), &mut bytes).expect("the kernel gives random numbers");
    bytes
}

fn params(name: &str, dates: [Seconds; 2]) -> CertificateParams {
    let mut params = CertificateParams::default();
    [params.not_before, params.not_after] =
        dates.map(|it| OffsetDateTime::from_unix_timestamp(it.cast_signed()).unwrap_or(OffsetDateTime::UNIX_EPOCH));
    params.serial_number = Some(SerialNumber::from_slice(&random::<16>()));
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params
}

fn host(text: &str) -> Option<SanType> {
    match text.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) => Some(SanType::IpAddress(address)),
        Err(_) => text.try_into().ok().filter(|_| !text.is_empty()).map(SanType::DnsName),
    }
}
