//! Connections to a director over TLS, for tonic's `connect_with_connector`.

use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use http::Uri;
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpSocket, TcpStream, lookup_host};
use tokio_rustls::TlsConnector;
use twinrail_proto::domain::api_address::API_PORT;

use crate::{Fingerprint, SecurityError, Trust};

/// A connection with or without TLS.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// The peer responded, but is not a director of this cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandshakeError {
    #[error(
        "its certificate is from another CA: it belongs to another cluster, one side has lost its CA files, or a forced \
         rotation of the CA has locked this side out"
    )]
    OtherAuthority,
    #[error("it does not use TLS: its configuration has no [security] section, or has `insecure = true`")]
    Open,
}

type Report = dyn Fn(&Uri, HandshakeError) + Send + Sync;

#[derive(Clone)]
pub struct Connector {
    tls: Option<TlsConnector>,
    prepare: fn(BorrowedFd<'_>),
    falls_back: bool,
    tcp_timeout: Option<Duration>,
    report: Arc<Report>,
}

impl Connector {
    pub fn new(trust: Trust) -> Result<Self, SecurityError> {
        Ok(Self { tls: Some(Arc::new(trust.client_config()?).into()), ..Self::without_tls() })
    }

    /// For an open cluster.
    pub fn without_tls() -> Self {
        Self { tls: None, prepare: |_| {}, falls_back: false, tcp_timeout: None, report: Arc::new(|_, _| {}) }
    }

    /// `prepare` sets the options of each socket before it connects.
    pub fn preparing(self, prepare: fn(BorrowedFd<'_>)) -> Self {
        Self { prepare, ..self }
    }

    /// Limits the time for the TCP connection, but not for the TLS handshake.
    pub fn with_tcp_timeout(self, timeout: Duration) -> Self {
        Self { tcp_timeout: Some(timeout), ..self }
    }

    /// A director that is open gets a connection without TLS.
    pub fn falling_back(self, falls_back: bool) -> Self {
        Self { falls_back, ..self }
    }

    /// For callers that show no errors of connections: these two need an operator.
    pub fn reporting(self, report: impl Fn(&Uri, HandshakeError) + Send + Sync + 'static) -> Self {
        Self { report: Arc::new(report), ..self }
    }

    async fn connect(self, uri: Uri) -> io::Result<Box<dyn Stream>> {
        let stream = self.tcp(&uri).await?;
        let Some(tls) = &self.tls else { return Ok(Box::new(stream)) };
        let name = ServerName::try_from("director").expect("it is a host name");
        let error = match tls.connect(name, stream).await {
            Ok(stream) => return Ok(Box::new(stream)),
            Err(error) => error,
        };
        let problem = match error.get_ref().and_then(|it| it.downcast_ref()) {
            Some(rustls::Error::InvalidCertificate(_)) => HandshakeError::OtherAuthority,
            // An open director may close the connection before its first words are read.
            _ if self.falls_back => return Ok(Box::new(self.tcp(&uri).await?)),
            Some(rustls::Error::InvalidMessage(_)) => HandshakeError::Open,
            _ => return Err(error),
        };
        (self.report)(&uri, problem);
        Err(io::Error::other(problem))
    }

    async fn tcp(&self, uri: &Uri) -> io::Result<TcpStream> {
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let mut result = Err(io::ErrorKind::AddrNotAvailable.into());
        for address in lookup_host((host, uri.port_u16().unwrap_or(API_PORT))).await? {
            result = self.tcp_to(address).await;
            if result.is_ok() {
                break;
            }
        }
        result
    }

    async fn tcp_to(&self, address: SocketAddr) -> io::Result<TcpStream> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_nodelay(true)?;
        (self.prepare)(socket.as_fd());
        match self.tcp_timeout {
            Some(timeout) => tokio::time::timeout(timeout, socket.connect(address)).await?,
            None => socket.connect(address).await,
        }
    }
}

/// Whether a TLS server at this address presents a CA other than `own`; with `None`, any CA. Nothing but the handshake
/// is sent. The answer is not authenticated, so it is only a reason to wait or to refuse.
pub async fn presents_another_ca(address: SocketAddr, own: Option<Fingerprint>) -> bool {
    let uri = format!("http://{address}").parse();
    // No certificate has this hash.
    let connector = Connector::new(Trust::Joining(own.unwrap_or(Fingerprint([0; 32]))));
    let (Ok(connector), Ok(uri)) = (connector, uri) else { return false };
    let Err(error) = connector.connect(uri).await else { return false };
    error.get_ref().and_then(|it| it.downcast_ref()) == Some(&HandshakeError::OtherAuthority)
}

impl tower::Service<Uri> for Connector {
    type Response = TokioIo<Box<dyn Stream>>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Self::Response>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let connector = self.clone();
        Box::pin(async { connector.connect(uri).await.map(TokioIo::new) })
    }
}
