//! A director's listeners. Each connection comes out with its [`Caller`]; a TLS handshake holds no other one up.

use std::io::{self, ErrorKind, IoSlice};
use std::net::IpAddr;
use std::os::fd::AsFd;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream, UnixListener};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio_rustls::TlsAcceptor;
use tonic::transport::server::Connected;
use twinrail_common::config::INTERNAL_PORT;
use twinrail_common::link::prioritize;
use twinrail_common::telemetry::log_throttle::LogThrottle;
use twinrail_security::{Kind, Stream, now, presented};

use super::caller::{Caller, Certified, Proof};
use super::security::{Refusal, Security};

/// Where there are no descriptors left the next try fails at once as well.
const ACCEPT_AGAIN: Duration = Duration::from_millis(500);
/// For a caller's first word and its handshake.
const HANDSHAKE_WITHIN: Duration = Duration::from_secs(10);
/// The first byte of a TLS connection (RFC 8446, 5.1).
const TLS_HANDSHAKE: u8 = 22;

pub struct Accepted {
    stream: Box<dyn Stream>,
    caller: Caller,
    security: Security,
    /// The number of retired CAs when the caller's certificate was last checked against the trusted ones.
    checked_at: u64,
}

impl Accepted {
    /// Only its CA vouches for a director, so its connection ends with that CA. Servers and users are known by their keys.
    fn check_issuer(&mut self) -> io::Result<()> {
        let Some((keys, caller)) = self.security.keys.as_ref().zip(self.caller.certified()) else { return Ok(()) };
        let retired = keys.retired.load(Ordering::Acquire);
        let is_due = retired != self.checked_at && caller.certificate.principal.kind == Kind::Director;
        if is_due && !keys.authorities().has_issued(&caller.certificate) {
            return Err(io::Error::new(ErrorKind::ConnectionAborted, "the caller's CA was retired"));
        }
        self.checked_at = retired;
        Ok(())
    }
}

/// Hands the connections of any number of listeners to one server.
#[derive(Clone)]
pub struct Acceptor {
    pub security: Security,
    pub tls: Option<TlsAcceptor>,
    pub accepted: mpsc::Sender<io::Result<Accepted>>,
    pub throttle: Arc<LogThrottle>,
}

impl Acceptor {
    /// Takes the connections from the addresses that are `urgent`. The `others` go to another acceptor and runtime.
    pub async fn serve_tcp(self, listener: TcpListener, urgent: impl Fn(IpAddr) -> bool, others: (Self, Handle)) {
        loop {
            match listener.accept().await {
                Ok((stream, from)) => {
                    // An accepted connection does not inherit the listener's priority.
                    if stream.local_addr().is_ok_and(|it| it.port() == INTERNAL_PORT) {
                        prioritize(stream.as_fd());
                    }
                    let caller = Caller { from: Some(from), ..<_>::default() };
                    if urgent(from.ip()) {
                        tokio::spawn(self.clone().identify(stream, caller));
                    } else if let Err(error) = others.0.adopt(stream, caller, &others.1) {
                        self.rest(&error).await;
                    }
                }
                Err(error) => self.rest(&error).await,
            }
        }
    }

    /// A socket belongs to the runtime in which it was registered.
    fn adopt(&self, stream: TcpStream, caller: Caller, runtime: &Handle) -> io::Result<()> {
        let stream = stream.into_std()?;
        let _entered = runtime.enter();
        tokio::spawn(self.clone().identify(TcpStream::from_std(stream)?, caller));
        Ok(())
    }

    pub async fn serve_socket(self, listener: UnixListener) {
        loop {
            match listener.accept().await {
                Ok((stream, _)) => {
                    let is_ours = |uid| uid == 0 || uid == rustix::process::geteuid().as_raw();
                    let proof = if stream.peer_cred().is_ok_and(|it| is_ours(it.uid())) {
                        Proof::Local
                    } else {
                        Proof::Nothing
                    };
                    self.hand_over(Box::new(stream), Caller { from: None, proof }).await;
                }
                Err(error) => self.rest(&error).await,
            }
        }
    }

    /// A caller without TLS gets in as well, to be told what it lacks.
    async fn identify(self, stream: TcpStream, mut caller: Caller) {
        let handshake = async {
            stream.set_nodelay(true)?;
            let mut first = [0];
            let stream: Box<dyn Stream> = match &self.tls {
                Some(tls) if stream.peek(&mut first).await? == 1 && first[0] == TLS_HANDSHAKE => {
                    let stream = tls.accept(stream).await?;
                    caller.proof = presented(stream.get_ref().1).map_or(Proof::Anonymous, |certificate| {
                        Proof::Certified(Arc::new(Certified { dates: certificate.check_dates(now()), certificate }))
                    });
                    Box::new(stream)
                }
                _ => Box::new(stream),
            };
            Ok(stream)
        };
        match tokio::time::timeout(HANDSHAKE_WITHIN, handshake)
            .await
            .unwrap_or(Err(io::Error::from(ErrorKind::TimedOut)))
        {
            Ok(stream) => self.hand_over(stream, caller).await,
            Err(error) => {
                self.security.count(Refusal::Handshake);
                if error.kind() == ErrorKind::InvalidData && self.throttle.due("handshake", Instant::now()) {
                    tracing::warn!(
                        from = ?caller.from, %error,
                        "TLS handshake failed; check that the client has this cluster's CA certificate"
                    );
                }
            }
        }
    }

    async fn hand_over(&self, stream: Box<dyn Stream>, caller: Caller) {
        _ = self.accepted.send(Ok(Accepted { stream, caller, security: self.security.clone(), checked_at: 0 })).await;
    }

    async fn rest(&self, error: &io::Error) {
        if self.throttle.due(&error.to_string(), Instant::now()) {
            tracing::warn!(%error, "cannot accept connections");
        }
        tokio::time::sleep(ACCEPT_AGAIN).await;
    }
}

/// Replaces a stale socket that has no listener.
pub fn bind_socket(path: &Path) -> io::Result<UnixListener> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    let is_socket = path.symlink_metadata().is_ok_and(|it| it.file_type().is_socket());
    if is_socket && std::os::unix::net::UnixStream::connect(path).is_err() {
        std::fs::remove_file(path)?;
    }
    let listener = UnixListener::bind(path)?;
    std::fs::set_permissions(path, PermissionsExt::from_mode(0o600))?;
    Ok(listener)
}

impl Connected for Accepted {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        self.caller.clone()
    }
}

impl AsyncRead for Accepted {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, room: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.check_issuer()?;
        let read = ready!(Pin::new(&mut self.stream).poll_read(cx, room));
        if read.as_ref().is_err_and(|it| it.kind() == ErrorKind::InvalidData) {
            self.security.count(Refusal::Record);
        }
        Poll::Ready(read)
    }
}

impl AsyncWrite for Accepted {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
