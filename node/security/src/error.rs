use std::io;
use std::path::PathBuf;

/// No variant quotes a key, a token or a passphrase.
#[derive(Debug, thiserror::Error)]
pub enum SecurityError {
    #[error("cannot {operation} {path}: {source}")]
    File { operation: &'static str, path: PathBuf, source: io::Error },
    #[error("cannot use {path}: {source}")]
    Content { path: PathBuf, source: Box<SecurityError> },
    #[error("it is not a certificate in PEM")]
    NoCertificate,
    #[error("the certificate does not name its holder as twinrail://CLUSTER/KIND/NAME")]
    NoPrincipal,
    #[error(
        "it is not an unencrypted P-256 key in PKCS #8; `openssl pkcs8 -topk8 -nocrypt` converts other formats, but no RSA key or other curve"
    )]
    NoKey,
    #[error("it is not a P-256 public key (SubjectPublicKeyInfo in DER)")]
    NoPublicKey,
    #[error("the certificate is not that of a CA")]
    NoAuthority,
    #[error("its key must lie beside it as ca.key; take the certificate away if Twinrail shall make a CA")]
    KeyMissing,
    #[error("the CA's constraints allow no certificate for twinrail:// names: {0}")]
    Constrained(rustls::Error),
    #[error("the certificate is for another key")]
    OtherKey,
    #[error("cannot make a key or a certificate: {0}")]
    Sign(#[from] rcgen::Error),
    #[error("cannot set TLS up: {0}")]
    Tls(#[from] rustls::Error),
    #[error("it is not the file with a CA that `twinrail cluster backup` writes")]
    NotEncrypted,
    #[error("the passphrase is wrong, or the file is damaged")]
    Passphrase,
}
