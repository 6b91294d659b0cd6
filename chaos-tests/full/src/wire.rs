//! The simulated network's TCP, adapted for tonic. A director is one host here, so its two rails are two ports.

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::{Stream, stream};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::server::{Connected, TcpConnectInfo};
use tonic::transport::{Channel, Endpoint, Uri};
use turmoil::net::{TcpListener, TcpStream};
use twinrail_common::config::INTERNAL_PORT;
use twinrail_proto::domain::{Rail, RailAddresses};

pub const API_PORT: u16 = 7400;
/// Nobody answers on a machine that is off.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// Between the ports of the rails.
const RAIL_STEP: u16 = 10;

pub fn rail_port(port: u16, rail: Rail) -> u16 {
    port + RAIL_STEP * rail.index() as u16
}

pub fn host(director: u8) -> String {
    format!("d{director}")
}

/// What the directors take for their addresses.
pub fn rails(director: u8) -> RailAddresses {
    RailAddresses { a: Ipv4Addr::new(10, 1, 0, director).into(), b: Ipv4Addr::new(10, 2, 0, director).into() }
}

/// One end of a connection.
pub struct Wire(TcpStream);

/// Connections to a port of the host that runs, for as long as it runs.
pub(crate) async fn listen(port: u16) -> io::Result<impl Stream<Item = io::Result<Wire>> + Send + 'static> {
    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await?;
    Ok(stream::unfold(listener, |listener| async move {
        let accepted = listener.accept().await.map(|(stream, _)| Wire(stream));
        Some((accepted, listener))
    }))
}

/// A director's way to others, and everybody's to the API.
pub fn dial(endpoint: Endpoint) -> Channel {
    endpoint.connect_with_connector_lazy(tower::service_fn(|uri: Uri| async move {
        let (host, port) = place(&uri).ok_or(io::ErrorKind::AddrNotAvailable)?;
        Ok::<_, io::Error>(TokioIo::new(TcpStream::connect((host.as_str(), port)).await?))
    }))
}

pub fn api_of(director: u8) -> Channel {
    let endpoint = Endpoint::from_shared(format!("http://{}:{API_PORT}", host(director)));
    dial(endpoint.expect("a name and a port make a URI").connect_timeout(CONNECT_TIMEOUT))
}

pub fn internal_of(director: u8) -> Channel {
    let endpoint = Endpoint::from_shared(format!("http://{}:{INTERNAL_PORT}", rails(director).a));
    dial(endpoint.expect("an address and a port make a URI").connect_timeout(CONNECT_TIMEOUT))
}

/// Where in the simulated network an address of ours is.
fn place(uri: &Uri) -> Option<(String, u16)> {
    let (name, port) = (uri.host()?, uri.port_u16()?);
    let Ok(IpAddr::V4(address)) = name.parse() else { return Some((name.to_owned(), port)) };
    let [_, rail, _, director] = address.octets();
    let rail = *Rail::ALL.get(usize::from(rail).checked_sub(1)?)?;
    Some((host(director), rail_port(port, rail)))
}

impl Connected for Wire {
    type ConnectInfo = TcpConnectInfo;

    fn connect_info(&self) -> TcpConnectInfo {
        TcpConnectInfo { local_addr: self.0.local_addr().ok(), remote_addr: self.0.peer_addr().ok() }
    }
}

impl AsyncRead for Wire {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buf)
    }
}

impl AsyncWrite for Wire {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_a_host_and_its_rail_a_port() {
        let place = |text: &str| place(&text.parse().unwrap());
        assert_eq!(place("http://10.1.0.2:7402"), Some(("d2".to_owned(), 7402)));
        assert_eq!(place("http://10.2.0.3:7402"), Some(("d3".to_owned(), 7412)));
        assert_eq!(place("http://d1:7400"), Some(("d1".to_owned(), 7400)));
        assert_eq!(place("http://10.3.0.3:7402"), None);
    }
}
