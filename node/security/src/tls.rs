//! TLS 1.3 for both ends.
//!
//! A handshake proves that the CA has signed the peer's key. It does not check validity dates, because a TLS alert
//! cannot explain the cause, and a machine with a wrong clock must keep working. The code that admits a caller checks
//! them ([`Certificate::check_dates`]).

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, Resumption, verify_server_cert_signed_by_trust_anchor};
use rustls::crypto::ring::kx_group::X25519;
use rustls::crypto::{CryptoProvider, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert, WebPkiClientVerifier};
use rustls::sign::CertifiedKey;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, PeerIncompatible, RootCertStore,
    ServerConfig, ServerConnection, SignatureScheme,
};
use tokio_rustls::TlsAcceptor;

use crate::{
    Authorities, Authority, Certificate, Credentials, Fingerprint, Kind, LIFETIME, Principal, PrivateKey,
    SecurityError, now,
};

const HTTP2: &[u8] = b"h2";

/// A director's own certificate, and its CAs. The director makes the certificate at its start, and again when it is due;
/// no file has it.
pub struct DirectorCertificate {
    principal: Principal,
    hosts: Vec<String>,
    lifetime: Duration,
    key: PrivateKey,
    issuer: Mutex<Issuer>,
}

/// What depends on the CAs.
struct Issuer {
    authorities: Arc<Authorities>,
    /// Those that the presenting CA's constraints allow.
    hosts: Vec<String>,
    callers: Arc<dyn ClientCertVerifier>,
    present: Option<(Certificate, Arc<CertifiedKey>)>,
}

impl Issuer {
    fn new(
        authorities: Authorities,
        principal: &Principal,
        key: &PrivateKey,
        hosts: &[String],
    ) -> Result<Self, SecurityError> {
        let try_for = |authority: &Authority, hosts: &[String]| {
            let certificate = authority.issue(principal, &key.public(), hosts, now(), LIFETIME)?;
            verify(&certificate.der, &roots([&authority.certificate])?).map_err(SecurityError::Constrained)
        };
        let presenting = authorities.presenting();
        let mut hosts = hosts.to_vec();
        if principal.kind == Kind::Director {
            authorities.trusted().try_for_each(|authority| try_for(authority, &[]).map(drop))?;
            // One name that the CA's constraints forbid would spoil the certificate for all others.
            if try_for(presenting, &hosts).is_err() {
                hosts.retain(|host| try_for(presenting, std::slice::from_ref(host)).is_ok());
            }
        }
        let callers = WebPkiClientVerifier::builder_with_provider(trusted_by(&authorities)?.into(), provider());
        let callers = callers.allow_unauthenticated().build().map_err(|_| SecurityError::NoAuthority)?;
        Ok(Self { authorities: authorities.into(), hosts, callers, present: None })
    }
}

impl DirectorCertificate {
    pub fn new(
        authorities: Authorities,
        principal: Principal,
        hosts: Vec<String>,
        lifetime: Duration,
    ) -> Result<Self, SecurityError> {
        let key = PrivateKey::generate()?;
        let issuer = Mutex::new(Issuer::new(authorities, &principal, &key, &hosts)?);
        let own = Self { principal, hosts, lifetime, key, issuer };
        own.current()?;
        Ok(own)
    }

    pub fn authorities(&self) -> Arc<Authorities> {
        Arc::clone(&self.issuer.lock().authorities)
    }

    /// Fails if [`Self::set_authorities`] would.
    pub fn check_authorities(&self, authorities: &Authorities) -> Result<(), SecurityError> {
        Issuer::new(authorities.clone(), &self.principal, &self.key, &self.hosts).map(drop)
    }

    /// They apply from the next handshake on.
    pub fn set_authorities(&self, authorities: Authorities) -> Result<(), SecurityError> {
        *self.issuer.lock() = Issuer::new(authorities, &self.principal, &self.key, &self.hosts)?;
        Ok(())
    }

    pub fn certificate(&self) -> Option<Certificate> {
        self.current().ok().map(|it| it.0)
    }

    fn current(&self) -> Result<(Certificate, Arc<CertifiedKey>), SecurityError> {
        let Issuer { authorities, hosts, present, callers: _ } = &mut *self.issuer.lock();
        if let Some(good) = present.as_ref().filter(|it| !it.0.renew_in(now()).is_zero()) {
            return Ok(good.clone());
        }
        let certificate =
            authorities.presenting().issue(&self.principal, &self.key.public(), hosts, now(), self.lifetime)?;
        // A machine that joins has only the fingerprint of the CA, and a user's client learns of a rotation this way.
        let issuers = authorities.for_users().map(|authority| authority.certificate.clone());
        let certified = self.key.certified(std::iter::once(certificate.der.clone()).chain(issuers).collect())?;
        Ok(present.insert((certificate, certified)).clone())
    }

    fn callers(&self) -> Arc<dyn ClientCertVerifier> {
        Arc::clone(&self.issuer.lock().callers)
    }
}

impl fmt::Debug for DirectorCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DirectorCertificate({})", self.principal)
    }
}

/// Which CA a client trusts, and what it presents.
#[derive(Clone)]
pub enum Trust {
    Director(Arc<DirectorCertificate>),
    Client(Arc<Credentials>),
    /// It presents nothing.
    Joining(Fingerprint),
}

impl fmt::Debug for Trust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Trust")
    }
}

impl Trust {
    pub(crate) fn client_config(self) -> Result<ClientConfig, SecurityError> {
        let trust = Arc::new(self);
        // A director would choose P-384, which doubles the cost of reconnecting. All machines do that when a rail fails.
        let provider = CryptoProvider { kx_groups: vec![X25519], ..Arc::unwrap_or_clone(provider()) };
        let builder = ClientConfig::builder_with_provider(provider.into()).with_safe_default_protocol_versions()?;
        let builder = builder.dangerous().with_custom_certificate_verifier(trust.clone());
        let mut config = builder.with_client_cert_resolver(trust);
        (config.alpn_protocols, config.resumption) = (vec![HTTP2.to_vec()], Resumption::disabled());
        config.enable_sni = false;
        Ok(config)
    }

    fn presents(&self) -> Option<Arc<CertifiedKey>> {
        match self {
            Self::Director(own) => own.current().ok().map(|it| it.1),
            Self::Client(credentials) => Some(credentials.present.lock().1.clone()),
            Self::Joining(_) => None,
        }
    }
}

/// A director's end. Callers without a certificate get in, so that they can be told what they lack.
pub fn acceptor(own: Arc<DirectorCertificate>) -> Result<TlsAcceptor, SecurityError> {
    let builder = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
    let builder = builder.with_client_cert_verifier(Arc::new(Callers(Arc::clone(&own))));
    let mut config = builder.with_cert_resolver(Arc::new(Trust::Director(own)));
    (config.alpn_protocols, config.send_tls13_tickets) = (vec![HTTP2.to_vec()], 0);
    Ok(Arc::new(config).into())
}

/// Also offers HTTP/1.1, for the public API.
pub fn with_http1(acceptor: TlsAcceptor) -> TlsAcceptor {
    let mut config = ServerConfig::clone(acceptor.config());
    config.alpn_protocols.push(b"http/1.1".to_vec());
    Arc::new(config).into()
}

/// The certificate that the caller has proved to hold, if any.
pub fn presented(connection: &ServerConnection) -> Option<Certificate> {
    Certificate::from_der(connection.peer_certificates()?.first()?).ok()
}

#[expect(deprecated, reason = "it has no post-quantum key exchange; the provider that has one takes minutes to build")]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

fn roots<'a, 'der: 'a>(
    authorities: impl IntoIterator<Item = &'a CertificateDer<'der>>,
) -> Result<RootCertStore, Error> {
    let mut roots = RootCertStore::empty();
    authorities.into_iter().try_for_each(|authority| roots.add(authority.clone()))?;
    Ok(roots)
}

fn trusted_by(authorities: &Authorities) -> Result<RootCertStore, Error> {
    roots(authorities.trusted().map(|authority| &authority.certificate))
}

/// With a time at which it was valid.
fn read(der: &CertificateDer<'_>) -> Result<(Certificate, UnixTime), Error> {
    let certificate = Certificate::from_der(der).map_err(|_| CertificateError::UnknownIssuer)?;
    let valid = UnixTime::since_unix_epoch(Duration::from_secs(certificate.not_before));
    Ok((certificate, valid))
}

/// That of the end which is called.
fn verify(presented: &CertificateDer<'_>, roots: &RootCertStore) -> Result<Certificate, Error> {
    let ((certificate, valid), parsed) = (read(presented)?, ParsedCertificate::try_from(presented)?);
    let algorithms = provider().signature_verification_algorithms.all;
    verify_server_cert_signed_by_trust_anchor(&parsed, roots, &[], valid, algorithms).map(|()| certificate)
}

impl ResolvesClientCert for Trust {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.presents()
    }

    fn has_certs(&self) -> bool {
        !matches!(self, Self::Joining(_))
    }
}

impl ResolvesServerCert for Trust {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.presents()
    }
}

/// Any director of the CA is right, whatever name or address was called.
impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let roots = match self {
            Self::Director(own) => trusted_by(&own.authorities()),
            Self::Client(credentials) => {
                credentials.meet(chain);
                roots(&credentials.authorities())
            }
            Self::Joining(wanted) => roots(chain.iter().find(|it| Fingerprint::of(it) == *wanted)),
        };
        match verify(presented, &roots?)?.principal.kind {
            Kind::Director => Ok(ServerCertVerified::assertion()),
            Kind::Server | Kind::User => Err(CertificateError::InvalidPurpose.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &provider().signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ECDSA_NISTP256_SHA256]
    }
}

/// The usual verifier, without its look at the clock.
#[derive(Debug)]
struct Callers(Arc<DirectorCertificate>);

impl ClientCertVerifier for Callers {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    /// None: a client presents what it has, and one with a foreign certificate learns that.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        presented: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.0.callers().verify_client_cert(presented, &[], read(presented)?.1)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.callers().verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.callers().verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.callers().supported_verify_schemes()
    }
}
