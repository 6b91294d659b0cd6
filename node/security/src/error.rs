use std::io;
use std::path::PathBuf;

/// No variant quotes a key, a token or a passphrase.
#[derive(Debug, thiserror::Error)]
pub enum SecurityError {
    #[error("cannot {operation} {path}: {source}")]
    File { operation: &'static str, path: PathBuf, source: io::Error },
    #[error("cannot use {path}: {source}")]
    Content { path: PathBuf, source: Box<SecurityError> },
    #[error("not a PEM certificate")]
    NoCertificate,
    #[error("the certificate has no identity of the form twinrail://CLUSTER/KIND/NAME")]
    NoPrincipal,
    #[error(
        "not an unencrypted P-256 key in PKCS #8 format; convert it with `openssl pkcs8 -topk8 -nocrypt` (RSA keys \
         and other curves are not supported)"
    )]
    NoKey,
    #[error("not a P-256 public key (SubjectPublicKeyInfo in DER)")]
    NoPublicKey,
    #[error("not an unencrypted private key in PEM format")]
    NoTlsKey,
    #[error("not a CA certificate")]
    NoAuthority,
    #[error("the first line does not name a step of a CA rotation")]
    NoStep,
    #[error("ca.key is missing from the same directory; add it, or remove the certificate to let Twinrail create a CA")]
    KeyMissing,
    #[error("the CA's constraints do not allow certificates for twinrail:// names: {0}")]
    Constrained(rustls::Error),
    #[error("the certificate does not match the private key")]
    OtherKey,
    #[error("cannot generate a key or certificate: {0}")]
    Sign(#[from] rcgen::Error),
    #[error("cannot set up TLS: {0}")]
    Tls(#[from] rustls::Error),
    #[error("the passphrase is wrong, or the file is damaged")]
    Passphrase,
}
