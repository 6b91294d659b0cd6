//! How a channel comes to its connections, each when it is first needed.

use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tonic::transport::{Channel, Endpoint};
use twinrail_security::Connector;

use crate::telemetry::log_throttle::LogThrottle;

/// How long a connection may take to be made. A path that is up answers in microseconds; a machine under load may need longer.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);

/// As long as a director waits for a handshake.
const AGENT_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub struct Dial(Arc<dyn Fn(Endpoint) -> Channel + Send + Sync>);

impl Dial {
    pub fn new(dial: impl Fn(Endpoint) -> Channel + Send + Sync + 'static) -> Self {
        Self(Arc::new(dial))
    }

    pub fn tcp() -> Self {
        Self::with(Connector::without_tls())
    }

    pub fn tls(connector: Connector) -> Self {
        let throttle = LogThrottle::default();
        let connector = connector.reporting(move |uri, problem| {
            let address = uri.host().unwrap_or_default();
            if throttle.due(address, Instant::now()) {
                tracing::error!(
                    address,
                    "the director at this address is not trusted: {problem}. See docs/how-to/security.md"
                );
            }
        });
        Self::with(connector)
    }

    /// All agents may call a director at once. If they gave up on its slow handshakes and began new ones, it would never
    /// finish any. Only the TCP connection, which the kernel answers, must be prompt.
    pub fn tls_for_agent(connector: Connector) -> Self {
        let dial = Self::tls(connector.with_tcp_timeout(CONNECT_TIMEOUT));
        Self::new(move |endpoint| dial.channel(endpoint.connect_timeout(AGENT_HANDSHAKE_TIMEOUT)))
    }

    fn with(connector: Connector) -> Self {
        let connector = connector.preparing(prioritize);
        Self::new(move |endpoint| endpoint.connect_with_connector_lazy(connector.clone()))
    }

    pub fn channel(&self, endpoint: Endpoint) -> Channel {
        (self.0)(endpoint)
    }
}

/// Marks a socket of the internal port, so that Raft and leases survive floods and a switch with a low MTU.
pub fn prioritize(socket: BorrowedFd<'_>) {
    if let Err(error) = twinrail_datapath::mark_control_stream(&socket) {
        tracing::debug!(%error, "cannot give a control connection priority");
    }
}
