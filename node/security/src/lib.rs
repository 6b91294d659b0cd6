//! Authentication: the cluster's certificate authority (CA), certificates, join tokens and TLS.
//!
//! ```text
//!   Authority ──signs──▶ Certificate ──with its key──▶ Credentials ──▶ Connector ══ TLS 1.3 ══▶ acceptor
//!       └─────signs──▶ Token: a machine redeems it for its first certificate
//! ```
//!
//! A certificate proves identity only. Permissions are in the replicated state. See
//! `docs/how-to/security.md`.

pub mod api_token;
mod authorities;
mod authority;
mod browser;
mod certificate;
mod connector;
mod credentials;
mod error;
pub mod files;
pub mod passphrase;
mod session;
#[cfg(test)]
mod tests;
mod tls;
mod token;

pub use authorities::Authorities;
pub use authority::{Authority, Fingerprint, LIFETIME};
pub use browser::BrowserTls;
pub use certificate::{Certificate, DateError, Kind, Principal, PublicKey, Seconds, now};
pub use connector::{Connector, HandshakeError, Stream, presents_another_ca};
pub use credentials::{Credentials, PrivateKey};
pub use error::SecurityError;
pub use session::{SESSION_LIFETIME, Secret, SessionToken};
pub use tls::{DirectorCertificate, Trust, acceptor, presented, with_http1};
pub use token::{TOKEN_LIFETIME, Token, TokenError};
