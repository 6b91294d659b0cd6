//! How a channel comes to its connections, each when it is first needed.

use std::sync::Arc;
use std::time::Instant;

use tonic::transport::{Channel, Endpoint};
use twinrail_security::Connector;

use crate::log_throttle::LogThrottle;

#[derive(Clone)]
pub struct Dial(Arc<dyn Fn(Endpoint) -> Channel + Send + Sync>);

impl Dial {
    pub fn new(dial: impl Fn(Endpoint) -> Channel + Send + Sync + 'static) -> Self {
        Self(Arc::new(dial))
    }

    pub fn tcp() -> Self {
        Self::new(|endpoint| endpoint.connect_lazy())
    }

    pub fn tls(connector: Connector) -> Self {
        let throttle = LogThrottle::default();
        let connector = connector.reporting(move |uri, problem| {
            let address = uri.host().unwrap_or_default();
            if throttle.due(address, Instant::now()) {
                tracing::error!(
                    address,
                    "the director at this address is not trusted: {problem}. See node/docs/security.md"
                );
            }
        });
        Self::new(move |endpoint| endpoint.connect_with_connector_lazy(connector.clone()))
    }

    pub fn channel(&self, endpoint: Endpoint) -> Channel {
        (self.0)(endpoint)
    }
}
