//! One HTTP POST on a connection of its own. The secret and the CAs are read each time, so they can be replaced without
//! a restart, and a missing file does not stop the director. No error contains the secret or the URL's path.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt, TryFutureExt};
use http::header::{CONTENT_TYPE, HOST, USER_AGENT};
use http::{HeaderValue, Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore, crypto};
use twinrail_common::config::WebhookConfig;
use twinrail_security::files::read_secret;

/// For a whole request, from the name lookup to the response's status.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The pause before the next address is tried too (RFC 8305, section 5).
const NEXT_ADDRESS_AFTER: Duration = Duration::from_millis(250);
/// The CA bundles of Debian, Red Hat and SUSE.
const SYSTEM_CAS: [&str; 3] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"];

#[derive(Debug, thiserror::Error)]
pub enum PostError {
    #[error("cannot use {path}: {source}")]
    File { path: PathBuf, source: io::Error },
    #[error("cannot connect to the receiver: {0}")]
    Connect(io::Error),
    #[error("the TLS 1.3 handshake with the receiver failed: {0}")]
    Tls(io::Error),
    #[error("cannot build the request: {0}")]
    Request(#[from] http::Error),
    #[error("the request failed: {0}")]
    Http(#[from] hyper::Error),
    #[error("the receiver did not answer within {} s", TIMEOUT.as_secs())]
    Timeout,
    #[error("the receiver answered {0}")]
    Status(StatusCode),
}

impl PostError {
    /// Whether the receiver rejects this event's content. A retry would block all later events.
    pub fn is_permanent(&self) -> bool {
        matches!(self, Self::Status(status) if matches!(status.as_u16(), 400 | 409 | 413 | 422))
    }
}

pub async fn post(config: &WebhookConfig, body: Value) -> Result<(), PostError> {
    let status = tokio::time::timeout(TIMEOUT, send(config, body)).await.map_err(|_| PostError::Timeout)??;
    if status.is_success() { Ok(()) } else { Err(PostError::Status(status)) }
}

async fn send(config: &WebhookConfig, body: Value) -> Result<StatusCode, PostError> {
    let url = config.url().expect("the configuration was checked");
    let request = request(config, &url, body).await?;
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let connect = |default_port| {
        let addresses = tokio::net::lookup_host((host, url.port_u16().unwrap_or(default_port)));
        addresses.and_then(|addresses| first_to_answer(addresses, TcpStream::connect)).map_err(PostError::Connect)
    };
    if url.scheme_str() == Some("http") {
        return exchange(connect(80).await?, request).await;
    }
    let system_cas = || SYSTEM_CAS.into_iter().find(|path| Path::new(path).exists()).unwrap_or(SYSTEM_CAS[0]).into();
    let connector = load(config.ca_file.clone().unwrap_or_else(system_cas), read_cas).await?;
    let name = ServerName::try_from(host.to_owned()).map_err(|error| PostError::Tls(io::Error::other(error)))?;
    let stream = connector.connect(name, connect(443).await?).await.map_err(explain_tls)?;
    exchange(stream, request).await
}

async fn first_to_answer<T, F: Future<Output = io::Result<T>> + Send>(
    addresses: impl Iterator<Item = SocketAddr>,
    connect: impl Fn(SocketAddr) -> F + Copy + Send,
) -> io::Result<T> {
    let attempt =
        |(address, position)| tokio::time::sleep(NEXT_ADDRESS_AFTER * position).then(move |()| connect(address));
    let attempts: Vec<_> = addresses.zip(0..).map(attempt).map(Box::pin).collect();
    if attempts.is_empty() {
        return Err(io::Error::other("its name has no address"));
    }
    Ok(futures::future::select_ok(attempts).await?.0)
}

fn explain_tls(error: io::Error) -> PostError {
    // rustls has no type for this error of its certificate library.
    if !error.to_string().contains("CaUsedAsEndEntity") {
        return PostError::Tls(error);
    }
    PostError::Tls(io::Error::other(
        "it presents a CA certificate as its own, as `openssl req -x509` makes by default; add \
         `-addext basicConstraints=critical,CA:FALSE` to that command",
    ))
}

async fn request(config: &WebhookConfig, url: &Uri, body: Value) -> Result<Request<String>, PostError> {
    let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
    let mut request = Request::post(format!("{}{query}", url.path()))
        .header(HOST, url.authority().map_or("", |authority| authority.as_str()))
        .header(CONTENT_TYPE, "application/json")
        .header(USER_AGENT, concat!("twinrail/", env!("CARGO_PKG_VERSION")));
    if let Some(path) = &config.secret_file {
        let name = config.secret_header().expect("the configuration was checked");
        request = request.header(name, load(path.clone(), read_header).await?);
    }
    Ok(request.body(body.to_string())?)
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    request: Request<String>,
) -> Result<StatusCode, PostError> {
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let mut response = std::pin::pin!(sender.send_request(request));
    let response = tokio::select! {
        response = &mut response => response,
        // A connection that ends has passed on the response or its error.
        _ = connection => response.await,
    };
    Ok(response?.status())
}

async fn load<T: Send + 'static>(path: PathBuf, read: fn(&Path) -> io::Result<T>) -> Result<T, PostError> {
    let file = path.clone();
    let result = tokio::task::spawn_blocking(move || read(&file)).await;
    result.map_err(io::Error::other).flatten().map_err(|source| PostError::File { path, source })
}

fn read_header(path: &Path) -> io::Result<HeaderValue> {
    let mut value = HeaderValue::try_from(read_secret(path)?).map_err(io::Error::other)?;
    value.set_sensitive(true);
    Ok(value)
}

#[expect(deprecated, reason = "it has no post-quantum key exchange; the provider that has one takes minutes to build")]
fn read_cas(path: &Path) -> io::Result<TlsConnector> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&std::fs::read(path)?).flatten());
    if roots.is_empty() {
        return Err(io::Error::other("it contains no PEM certificate"));
    }
    let builder = ClientConfig::builder_with_provider(crypto::ring::default_provider().into());
    let builder = builder.with_safe_default_protocol_versions().map_err(io::Error::other)?;
    Ok(Arc::new(builder.with_root_certificates(roots).with_no_client_auth()).into())
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::TcpListener;
    use twinrail_security::BrowserTls;

    use super::*;

    async fn receiver(scheme: &str) -> (TcpListener, WebhookConfig) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let section = format!("url = '{scheme}://{}?key=1'", listener.local_addr().unwrap());
        (listener, toml::from_str(&section).unwrap())
    }

    /// Returns the request.
    async fn answer(mut stream: impl AsyncRead + AsyncWrite + Unpin, response: &str) -> String {
        let mut request = Vec::new();
        BufReader::new(&mut stream).read_until(b'}', &mut request).await.unwrap();
        stream.write_all(response.as_bytes()).await.unwrap();
        String::from_utf8(request).unwrap()
    }

    #[tokio::test]
    async fn only_rejected_content_is_not_retried() {
        let (listener, config) = receiver("http").await;
        for (response, is_permanent) in [
            ("HTTP/1.0 204 No Content\r\n\r\n", None),
            ("HTTP/1.1 400 Bad Request\r\n\r\n", Some(true)),
            ("HTTP/1.1 401 Unauthorized\r\n\r\n", Some(false)),
            ("HTTP/1.1 302 Found\r\nlocation: /other\r\n\r\n", Some(false)),
            ("not HTTP", Some(false)),
            ("", Some(false)),
        ] {
            let serve = async { answer(listener.accept().await.unwrap().0, response).await };
            let (result, request) = tokio::join!(post(&config, json!({})), serve);
            assert!(request.starts_with("POST /?key=1 HTTP/1.1\r\n"), "{request}");
            assert_eq!(result.err().map(|error| error.is_permanent()), is_permanent, "{response}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_receiver_times_out() {
        let (_listener, config) = receiver("http").await;
        assert!(matches!(post(&config, json!({})).await, Err(PostError::Timeout)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_address_does_not_hide_the_next() {
        let connect = |address: SocketAddr| async move {
            match address.port() {
                1 => std::future::pending().await,
                2 => Err(io::ErrorKind::ConnectionRefused.into()),
                port => Ok(port),
            }
        };
        let addresses = [1, 2, 3, 4].into_iter().map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
        assert_eq!(first_to_answer(addresses, connect).await.unwrap(), 3);
    }

    #[tokio::test]
    async fn the_secret_goes_only_to_a_trusted_receiver() {
        let directory = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            let path = directory.path().join(name);
            std::fs::write(&path, text).unwrap();
            path
        };
        let hosts = vec!["127.0.0.1".to_owned()];
        let identity = rcgen::generate_simple_self_signed(hosts.clone()).unwrap();
        let certificate = write("crt", &identity.cert.pem());
        let trusted = BrowserTls::read(&certificate, &write("key", &identity.signing_key.serialize_pem())).unwrap();
        let (listener, mut config) = receiver("https").await;
        config.ca_file = Some(certificate);
        config.secret_file = Some(write("secret", "Bearer abc\n"));
        let serve = async |tls: BrowserTls| {
            let stream = tls.acceptor.accept(listener.accept().await.unwrap().0).await.ok()?;
            Some(answer(stream, "HTTP/1.1 200 OK\r\n\r\n").await)
        };

        let (result, request) = tokio::join!(post(&config, json!({})), serve(trusted));
        result.unwrap();
        assert!(request.unwrap().contains("\r\nauthorization: Bearer abc\r\n"));

        let (result, request) =
            tokio::join!(post(&config, json!({})), serve(BrowserTls::self_signed(hosts.clone()).unwrap()));
        assert!(matches!(result, Err(PostError::Tls(_))) && request.is_none());

        let mut parameters = rcgen::CertificateParams::new(hosts).unwrap();
        parameters.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        let certificate = write("crt", &parameters.self_signed(&identity.signing_key).unwrap().pem());
        let of_ca = BrowserTls::read(&certificate, &directory.path().join("key")).unwrap();
        let (result, _) = tokio::join!(post(&config, json!({})), serve(of_ca));
        assert!(result.unwrap_err().to_string().contains("CA:FALSE"));
    }
}
