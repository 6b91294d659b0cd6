//! The credentials of a server or user: a key, its certificate and the CA certificate, as three files in a directory.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PublicKeyData};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::sign::CertifiedKey;

use crate::certificate::trusted_certificates;
use crate::{Certificate, PublicKey, SecurityError, files};

/// A P-256 key. It is made where it is used.
pub struct PrivateKey(pub(crate) KeyPair);

impl PrivateKey {
    pub fn generate() -> Result<Self, SecurityError> {
        Ok(Self(KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?))
    }

    pub fn to_pem(&self) -> String {
        self.0.serialize_pem()
    }

    pub fn from_pem(text: &str) -> Result<Self, SecurityError> {
        let der = PrivatePkcs8KeyDer::from_pem_slice(text.as_bytes()).map_err(|_| SecurityError::NoKey)?;
        KeyPair::from_pkcs8_der_and_sign_algo(&der, &PKCS_ECDSA_P256_SHA256).map(Self).map_err(|_| SecurityError::NoKey)
    }

    pub fn public(&self) -> PublicKey {
        PublicKey::from_der(&self.0.subject_public_key_info()).expect("it is a P-256 key")
    }

    /// The key with a chain of certificates, as TLS presents them.
    pub(crate) fn certified(&self, chain: Vec<CertificateDer<'static>>) -> Result<Arc<CertifiedKey>, SecurityError> {
        let key = PrivateKeyDer::Pkcs8(self.0.serialize_der().into());
        Ok(Arc::new(CertifiedKey::new(chain, rustls::crypto::ring::sign::any_ecdsa_type(&key)?)))
    }
}

/// A renewed certificate is presented from the next connection on.
pub struct Credentials {
    folder: PathBuf,
    /// The text of `ca.crt`, and the CAs in it.
    authorities: Mutex<(String, Vec<CertificateDer<'static>>)>,
    has_met_other_authorities: AtomicBool,
    key: PrivateKey,
    pub(crate) present: Mutex<(Certificate, Arc<CertifiedKey>)>,
    /// Keeps writers of the certificate in order.
    writing: Mutex<()>,
}

impl Credentials {
    pub fn exist_in(folder: &Path) -> bool {
        folder.join(files::KEY).exists()
    }

    pub fn read(folder: &Path) -> Result<Self, SecurityError> {
        let key = files::read(folder, files::KEY, PrivateKey::from_pem)?;
        let authority = files::read(folder, files::CA_CERTIFICATE, read_authorities)?;
        files::read(folder, files::CERTIFICATE, |certificate| Self::new(folder, authority, key, certificate))
    }

    /// Writes all three files. The certificates are in PEM. `authority` is the CA, followed by its issuers.
    pub fn create(folder: &Path, authority: &str, key: PrivateKey, certificate: &str) -> Result<Self, SecurityError> {
        let created = Self::new(folder, read_authorities(authority)?, key, certificate)?;
        files::write(folder, files::CA_CERTIFICATE, authority.as_bytes())?;
        created.save()?;
        files::write(folder, files::KEY, created.key.to_pem().as_bytes())?;
        Ok(created)
    }

    fn new(
        folder: &Path,
        authorities: (String, Vec<CertificateDer<'static>>),
        key: PrivateKey,
        certificate: &str,
    ) -> Result<Self, SecurityError> {
        let present = Mutex::new(fit(&key, certificate)?);
        Ok(Self {
            folder: folder.to_owned(),
            authorities: authorities.into(),
            has_met_other_authorities: false.into(),
            key,
            present,
            writing: Mutex::default(),
        })
    }

    pub fn folder(&self) -> &Path {
        &self.folder
    }

    pub fn certificate(&self) -> Certificate {
        self.present.lock().0.clone()
    }

    /// Takes another certificate for the same key. It does not block: [`Self::save`] writes the file.
    pub fn renew(&self, certificate: &str) -> Result<(), SecurityError> {
        *self.present.lock() = fit(&self.key, certificate)?;
        Ok(())
    }

    /// Trusts these CAs instead, from the next connection on. Returns whether they are other ones.
    pub fn trust(&self, pem: &str) -> Result<bool, SecurityError> {
        let given = read_authorities(pem)?;
        let is_new = !self.trusts_exactly(&given.1);
        if is_new {
            *self.authorities.lock() = given;
        }
        Ok(is_new)
    }

    /// Whether it trusts the CAs in this text, and no others.
    pub fn trusts(&self, pem: &str) -> bool {
        trusted_certificates(pem).is_ok_and(|given| self.trusts_exactly(&given))
    }

    fn trusts_exactly(&self, given: &[CertificateDer<'_>]) -> bool {
        let own = self.authorities();
        own.len() == given.len() && given.iter().all(|certificate| own.iter().any(|it| **it == **certificate))
    }

    pub(crate) fn authorities(&self) -> Vec<CertificateDer<'static>> {
        self.authorities.lock().1.clone()
    }

    /// Records the CAs that a director has presented.
    pub(crate) fn meet(&self, authorities: &[CertificateDer<'_>]) {
        self.has_met_other_authorities.fetch_or(!self.trusts_exactly(authorities), Ordering::Relaxed);
    }

    /// Whether a director has presented other CAs than the trusted ones, as it does during and after a rotation.
    pub fn has_met_other_authorities(&self) -> bool {
        self.has_met_other_authorities.load(Ordering::Relaxed)
    }

    /// Writes the CAs first, because directors take a certificate from a new CA as proof that this CA is trusted.
    pub fn save(&self) -> Result<(), SecurityError> {
        let _in_order = self.writing.lock();
        let certificate = self.certificate().pem();
        let authorities = self.authorities.lock().0.clone();
        if !files::read(&self.folder, files::CA_CERTIFICATE, |stored| Ok(stored == authorities)).unwrap_or(false) {
            files::write(&self.folder, files::CA_CERTIFICATE, authorities.as_bytes())?;
        }
        files::write(&self.folder, files::CERTIFICATE, certificate.as_bytes())
    }
}

fn read_authorities(text: &str) -> Result<(String, Vec<CertificateDer<'static>>), SecurityError> {
    Ok((text.to_owned(), trusted_certificates(text)?))
}

fn fit(key: &PrivateKey, certificate: &str) -> Result<(Certificate, Arc<CertifiedKey>), SecurityError> {
    let certificate = Certificate::from_pem(certificate)?;
    if certificate.key != key.public() {
        return Err(SecurityError::OtherKey);
    }
    let certified = key.certified(vec![certificate.der.clone()])?;
    Ok((certificate, certified))
}
