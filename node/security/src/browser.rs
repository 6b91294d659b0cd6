//! TLS for the web UI. Browsers do not know the cluster's CA, so the certificate is the operator's or self-signed.

use std::path::Path;
use std::sync::Arc;

use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::TlsAcceptor;

use crate::certificate::{all_certificates, first_certificate};
use crate::tls::provider;
use crate::{Fingerprint, PrivateKey, SecurityError, files};

#[derive(Clone)]
pub struct BrowserTls {
    pub acceptor: TlsAcceptor,
    pub fingerprint: Fingerprint,
}

impl BrowserTls {
    pub fn self_signed(hosts: Vec<String>) -> Result<Self, SecurityError> {
        let (key, mut params) = (PrivateKey::generate()?, rcgen::CertificateParams::new(hosts)?);
        params.distinguished_name.push(rcgen::DnType::CommonName, "Twinrail web UI");
        Self::new(vec![params.self_signed(&key.0)?.into()], PrivateKeyDer::Pkcs8(key.0.serialize_der().into()))
    }

    /// Reads a certificate chain and its key from PEM files.
    pub fn read(chain: &Path, key: &Path) -> Result<Self, SecurityError> {
        let chain = files::read_path(chain, |text| first_certificate(text).map(|_| all_certificates(text)))?;
        let parse = |text: &str| PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|_| SecurityError::NoTlsKey);
        Self::new(chain, files::read_path(key, parse)?)
    }

    fn new(chain: Vec<CertificateDer<'static>>, key: PrivateKeyDer<'static>) -> Result<Self, SecurityError> {
        let fingerprint = Fingerprint::of(chain.first().ok_or(SecurityError::NoCertificate)?);
        let builder = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
        match builder.with_no_client_auth().with_single_cert(chain, key) {
            Err(rustls::Error::InconsistentKeys(_)) => Err(SecurityError::OtherKey),
            config => Ok(Self { acceptor: Arc::new(config?).into(), fingerprint }),
        }
    }
}
