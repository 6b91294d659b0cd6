//! The credentials of a server or user: a key, its certificate and the CA certificate, as three files in a directory.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PublicKeyData};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::sign::CertifiedKey;

use crate::certificate::{all_certificates, first_certificate, pem};
use crate::{Certificate, PublicKey, SecurityError, files};

/// A P-256 key. It is made where it is used.
pub struct PrivateKey(pub(crate) KeyPair);

impl PrivateKey {
    pub fn generate() -> Result<Self, SecurityError> {
        Ok(Self(KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?))
    }

    pub(crate) fn from_pem(text: &str) -> Result<Self, SecurityError> {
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
    pub(crate) authority: CertificateDer<'static>,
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
        let authority = files::read(folder, files::CA_CERTIFICATE, first_certificate)?;
        files::read(folder, files::CERTIFICATE, |certificate| Self::new(folder, authority, key, certificate))
    }

    /// Writes all three files. The certificates are in PEM. `authority` is the CA, followed by its issuers.
    pub fn create(folder: &Path, authority: &str, key: PrivateKey, certificate: &str) -> Result<Self, SecurityError> {
        let created = Self::new(folder, first_certificate(authority)?, key, certificate)?;
        let chain: String = all_certificates(authority).iter().map(|it| pem(it)).collect();
        files::write(folder, files::CA_CERTIFICATE, chain.as_bytes())?;
        created.save()?;
        files::write(folder, files::KEY, created.key.0.serialize_pem().as_bytes())?;
        Ok(created)
    }

    fn new(
        folder: &Path,
        authority: CertificateDer<'static>,
        key: PrivateKey,
        certificate: &str,
    ) -> Result<Self, SecurityError> {
        let present = Mutex::new(fit(&key, certificate)?);
        Ok(Self { folder: folder.to_owned(), authority, key, present, writing: Mutex::default() })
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

    pub fn save(&self) -> Result<(), SecurityError> {
        let _in_order = self.writing.lock();
        files::write(&self.folder, files::CERTIFICATE, self.certificate().pem().as_bytes())
    }
}

fn fit(key: &PrivateKey, certificate: &str) -> Result<(Certificate, Arc<CertifiedKey>), SecurityError> {
    let certificate = Certificate::from_pem(certificate)?;
    if certificate.key != key.public() {
        return Err(SecurityError::OtherKey);
    }
    let certified = key.certified(vec![certificate.der.clone()])?;
    Ok((certificate, certified))
}
