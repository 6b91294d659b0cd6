//! The authenticated identity of a connection's peer.

use std::net::SocketAddr;
use std::sync::Arc;

use http::Extensions;
use tonic::transport::server::TcpConnectInfo;
use twinrail_security::{Certificate, DateError};

#[derive(Clone, Debug, Default)]
pub struct Caller {
    pub from: Option<SocketAddr>,
    pub proof: Proof,
}

#[derive(Clone, Debug, Default)]
pub enum Proof {
    /// Not even TLS.
    #[default]
    Nothing,
    /// TLS without a certificate.
    Anonymous,
    /// Root, or the director's own account, at the unix socket.
    Local,
    Certified(Arc<Certified>),
}

#[derive(Debug)]
pub struct Certified {
    pub certificate: Certificate,
    /// As of the handshake: a connection may outlive the certificate with which it began.
    pub dates: Result<(), DateError>,
}

impl Caller {
    /// Of a request.
    pub fn of(extensions: &Extensions) -> Self {
        let unproved =
            || Self { from: extensions.get::<TcpConnectInfo>().and_then(|it| it.remote_addr), ..Self::default() };
        extensions.get().cloned().unwrap_or_else(unproved)
    }

    pub fn certified(&self) -> Option<&Arc<Certified>> {
        match &self.proof {
            Proof::Certified(it) => Some(it),
            Proof::Nothing | Proof::Anonymous | Proof::Local => None,
        }
    }
}
