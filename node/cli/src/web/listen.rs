//! Accepts the connections of browsers.

use std::sync::Arc;
use std::time::Duration;

use axum::{Extension, Router};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use twinrail_security::{BrowserTls, Stream};

/// Further connections wait in the kernel's backlog. A browser opens up to six, and the usual descriptor limit is 1024.
const MAX_CONNECTIONS: usize = 900;
/// Timeout for a TLS handshake, and for the headers and the body of a request.
pub const READ_TIMEOUT: Duration = Duration::from_secs(20);
const ACCEPT_AGAIN: Duration = Duration::from_millis(500);
const USE_HTTPS: &[u8] = b"HTTP/1.0 400 Bad Request\r\n\r\nThis port requires TLS: use https:// instead of http://\n";

pub async fn serve(listener: TcpListener, tls: Option<BrowserTls>, router: Router) {
    let slots = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    loop {
        let slot = slots.clone().acquire_owned().await;
        let Ok((stream, from)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_AGAIN).await;
            continue;
        };
        let (tls, service) = (tls.clone(), TowerToHyperService::new(router.clone().layer(Extension(from.ip()))));
        tokio::spawn(async move {
            if let Ok(Ok(stream)) = tokio::time::timeout(READ_TIMEOUT, prepare(stream, tls)).await {
                let mut server = http1::Builder::new();
                server.timer(TokioTimer::new()).header_read_timeout(READ_TIMEOUT);
                _ = server.serve_connection(TokioIo::new(stream), service).await;
            }
            drop(slot);
        });
    }
}

async fn prepare(mut stream: TcpStream, tls: Option<BrowserTls>) -> std::io::Result<Box<dyn Stream>> {
    stream.set_nodelay(true)?;
    let Some(tls) = tls else { return Ok(Box::new(stream)) };
    let mut first = [0];
    stream.peek(&mut first).await?;
    if first[0].is_ascii_uppercase() {
        stream.write_all(USE_HTTPS).await?;
        stream.shutdown().await?;
    }
    Ok(Box::new(tls.acceptor.accept(stream).await?))
}
