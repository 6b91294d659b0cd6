//! Sends an authenticated agent its rail keys, the CAs and renewed certificates along with its assignment.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use twinrail_proto::domain::{CaRotation, CaStep, Name};
use twinrail_proto::grpc::internal::v1::{self as wire, CaProgress, DirectorMessage};
use twinrail_security::{Authorities, Certificate, Kind, Seconds, now};

use crate::machine::access::security::Keys;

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

    pub fn add_to(&mut self, message: &mut DirectorMessage, rotation: Option<&CaRotation>) {
        // In this order, the revision is never newer than the CAs.
        let revision = self.keys.in_step_at.lock().0;
        let authorities = self.keys.authorities();
        let rail_keys = self.keys.rail_keys(&authorities, Some(self.certificate.key.id()));
        let progress = rotation.and_then(|rotation| progress(&authorities, rotation));
        let is_replaced = progress.is_some() && !authorities.issuing().has_issued(&self.certificate);
        let is_renewed = (is_replaced || Instant::now() >= self.due) && self.renew(&authorities);
        // The agent reports a step only for a message that has the new certificate, so each such message repeats it.
        let progress = progress.filter(|_| is_renewed || !is_replaced);
        if is_renewed || progress.is_some() {
            message.certificate = self.certificate.pem();
        }
        message.rail_key = rail_keys.signing.0.to_vec();
        message.clock = now();
        message.authorities = Some(wire::Authorities {
            revision,
            certificates: authorities.server_pem(),
            other_rail_key: rail_keys.other.map(|key| key.0.to_vec()).unwrap_or_default(),
            progress,
        });
    }

    fn renew(&mut self, authorities: &Authorities) -> bool {
        let issued = self.keys.issue(authorities, Kind::Server, &self.called, &self.certificate.key);
        let issued =
            issued.inspect_err(|error| tracing::error!(server = %self.called, %error, "cannot renew a certificate"));
        let is_renewed = issued.map(|fresh| self.certificate = fresh).is_ok();
        self.due = Instant::now() + self.certificate.renew_in(now()).max(AT_LEAST);
        is_renewed
    }
}

/// The step that a server completes by applying these CAs.
fn progress(authorities: &Authorities, rotation: &CaRotation) -> Option<CaProgress> {
    let has_new_ca = authorities.newest().fingerprint().to_string() == rotation.fingerprint;
    let step = Some(authorities.step()).filter(|step| has_new_ca && *step >= CaStep::Reissue)?;
    Some(CaProgress { fingerprint: rotation.fingerprint.clone(), step: step.number() })
}

/// Whether the second message changes none of the agent's keys or certificates.
pub(super) fn has_same_keys(last: &DirectorMessage, next: &DirectorMessage) -> bool {
    let content =
        |message: &DirectorMessage| message.authorities.clone().map(|it| wire::Authorities { revision: 0, ..it });
    content(last) == content(next) && (next.certificate.is_empty() || next.certificate == last.certificate)
}
