//! Sends an authenticated agent its rail key and renewed certificates along with its assignment.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::DirectorMessage;
use twinrail_security::{Certificate, Kind, Seconds, now};

use crate::director::access::security::Keys;

/// Between two certificates, whatever clocks do.
const AT_LEAST: Duration = Duration::from_millis(500);

pub(super) struct Renewal {
    keys: Arc<Keys>,
    /// The name in the machine's configuration.
    called: Name,
    /// The newest one that this director knows of.
    certificate: Certificate,
    pub due: Instant,
}

impl Renewal {
    pub fn new(keys: Arc<Keys>, called: Name, certificate: Certificate) -> Self {
        let renew_in = if certificate.principal.name == called { certificate.renew_in(now()) } else { Duration::ZERO };
        Self { keys, called, certificate, due: Instant::now() + renew_in }
    }

    pub fn certificate_ends(&self) -> Seconds {
        self.certificate.not_after
    }

    pub fn add_to(&mut self, message: &mut DirectorMessage) {
        (message.rail_key, message.clock) = (self.keys.rail_key(Some(self.certificate.key.id())).0.to_vec(), now());
        if Instant::now() < self.due {
            return;
        }
        match self.keys.issue(Kind::Server, &self.called, &self.certificate.key) {
            Ok(fresh) => (message.certificate, self.certificate) = (fresh.pem(), fresh),
            Err(error) => tracing::error!(server = %self.called, %error, "cannot renew a certificate"),
        }
        self.due = Instant::now() + self.certificate.renew_in(now()).max(AT_LEAST);
    }
}
