//! The director's access checks, as used by the API.

use std::time::Duration;

use tokio::time::Instant;
use twinrail_proto::domain::Name;
use twinrail_raft_store::state::Operation;
use twinrail_security::Principal;

use super::cluster::Cluster;
use crate::machine::access::permission::{Denial, Permission};
use crate::machine::access::security::{Keys, Refusal, Security};
use crate::raft::calls::CallError;

/// A refused caller waits no longer for its entry in the audit trail.
const NOTED_WITHIN: Duration = Duration::from_secs(1);

impl Cluster {
    pub fn security(&self) -> &Security {
        &self.core().security
    }

    pub fn keys(&self) -> Result<&Keys, CallError> {
        self.security().keys.as_deref().ok_or_else(|| {
            CallError::InvalidTarget(
                "security is disabled on this director, so it issues no tokens or certificates; to enable it, see \
                 docs/how-to/security.md"
                    .to_owned(),
            )
        })
    }

    /// Two clusters may have one organisation's CA.
    pub fn is_of_this(&self, principal: &Principal) -> bool {
        principal.cluster == self.core().config.cluster
    }

    /// The user's present name, by what this director has applied.
    pub fn permits(&self, permit: &Permission) -> Result<Name, CallError> {
        if let (Some(signer), Ok(keys)) = (permit.session_ca, self.keys())
            && keys.authorities().trusted().all(|ca| ca.fingerprint() != signer)
        {
            return Err(CallError::Denied(Denial::RetiredCa));
        }
        permit.check(&self.core().state.read()).map(|it| it.name.clone()).map_err(CallError::Denied)
    }

    /// Counts it. The log and the audit trail get it too, unless they got the same a moment ago.
    pub async fn note_refusal(&self, caller: String, method: &str) {
        self.security().count(Refusal::Denied);
        if self.core().refused.due(&format!("{caller} {method}"), std::time::Instant::now()) {
            tracing::warn!(caller, method, "denied an API call");
            _ = self
                .apply(Operation::NoteRefusal { method: method.to_owned() }, caller, Instant::now() + NOTED_WITHIN)
                .await;
        }
    }
}
