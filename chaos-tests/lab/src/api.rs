//! The public API by its typed clients, from inside a machine of the lab.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use tonic::transport::{Channel, Endpoint};
use twinrail_proto::domain::Rail;

use super::config::{API_PORT, METRICS_PORT};
use super::{Lab, Namespace, security};

/// A call takes no longer, an election included.
const CALL_WITHIN: Duration = Duration::from_secs(10);

/// Where a director's API is, as its own machine reaches it.
#[derive(Clone, Debug)]
pub struct Api {
    namespace: Namespace,
    uri: String,
}

impl Api {
    /// Connects and runs the calls, on a thread inside the machine's namespace.
    pub fn run<T: Send>(&self, calls: impl AsyncFnOnce(Channel) -> Result<T> + Send) -> Result<T> {
        self.namespace.run(|| {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            let endpoint = Endpoint::from_shared(self.uri.clone()).context("invalid endpoint")?.timeout(CALL_WITHIN);
            runtime.context("could not start a runtime")?.block_on(async {
                let channel = endpoint.connect().await.with_context(|| format!("could not connect to {}", self.uri))?;
                calls(channel).await
            })
        })
    }
}

/// From the namespace of the calling thread; over TLS with a folder of credentials.
pub async fn connect(address: SocketAddr, credentials: Option<&Path>) -> Result<Channel> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?.tcp_nodelay(true);
    let channel = match credentials {
        Some(folder) => endpoint.connect_with_connector(security::connector(folder)?).await,
        None => endpoint.connect().await,
    };
    channel.with_context(|| format!("could not connect to {address}"))
}

impl Lab {
    pub fn api(&self, director: &str) -> Result<Api> {
        let uri = match self.layout.secure {
            true => format!("unix://{}", security::socket(self.run_dir(), director).display()),
            false => format!("http://127.0.0.1:{API_PORT}"),
        };
        Ok(Api { namespace: self.namespace(director)?.clone(), uri })
    }

    /// Where other machines reach a director's API.
    pub fn api_address(&self, director: &str) -> Result<SocketAddr> {
        let address = self.layout.rail_address(self.machine(director)?.kind, Rail::A);
        Ok((address.with_context(|| format!("{director} has no rail address"))?, API_PORT).into())
    }

    /// The same for `--endpoint`.
    pub fn endpoint(&self, director: &str) -> Result<String> {
        Ok(format!("http{}://{}", if self.layout.secure { "s" } else { "" }, self.api_address(director)?))
    }

    /// What a machine tells Prometheus.
    pub fn metrics(&self, machine: &str) -> Result<String> {
        self.namespace(machine)?.metrics().with_context(|| format!("no metrics on {machine}"))
    }
}

impl Namespace {
    pub fn metrics(&self) -> Result<String> {
        self.run(|| {
            let address = (Ipv4Addr::LOCALHOST, METRICS_PORT);
            let mut stream = TcpStream::connect(address)?;
            stream.set_read_timeout(Some(CALL_WITHIN)).context("could not set a timeout")?;
            stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").context("could not ask for metrics")?;
            let mut text = String::new();
            stream.read_to_string(&mut text).context("could not read metrics")?;
            Ok(text)
        })
    }
}
