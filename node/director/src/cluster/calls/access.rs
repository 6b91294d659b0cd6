//! The director's access checks, as used by the API.

use std::net::IpAddr;
use std::time::Duration;

use tokio::time::Instant;
use twinrail_proto::domain::{Name, UnixMillis};
use twinrail_raft_store::state::{Operation, Vocabulary};
use twinrail_security::Principal;

use super::cluster::Cluster;
use crate::machine::access::permission::{Denial, Permission};
use crate::machine::access::security::{Keys, Refusal, Security};
use crate::raft::calls::CallError;

/// A refused caller waits no longer for its entry in the audit trail.
const NOTED_WITHIN: Duration = Duration::from_secs(1);
/// A caller whose reads are refused gets one entry in the audit trail in this time.
const READS_NOTED_EVERY: UnixMillis = 3_600_000;

pub struct Refused<'a> {
    /// `LanService/CreateLan`
    pub method: &'a str,
    pub resource: Option<String>,
    pub address: Option<IpAddr>,
}

pub fn is_read(method: &str) -> bool {
    ["/Get", "/List", "/Watch", "/WhatIf"].iter().any(|verb| method.contains(verb))
}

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

    /// Counts it. The log and the audit trail get it too, unless they got the same a moment ago. All reads count as the
    /// same, because a web page makes a dozen of them each time that it loads.
    pub async fn note_refusal(&self, caller: String, refused: Refused<'_>) {
        self.security().count(Refusal::Denied);
        let Refused { method, mut resource, address } = refused;
        let call = if is_read(method) { "" } else { method };
        let since = self.core().consensus.cluster_time().saturating_sub(READS_NOTED_EVERY);
        let is_noted = is_read(method) && self.local_state().refusals_since(&caller, since).any(is_read);
        if is_noted || !self.core().refused.due(&format!("{caller} {call}"), std::time::Instant::now()) {
            return;
        }
        let mut address = address.map(|address| address.to_string());
        tracing::warn!(caller, method, resource, address, "denied an API call");
        if self.local_state().level() < Vocabulary::RELEASE_0_6 {
            (resource, address) = (None, None);
        }
        let operation = Operation::NoteRefusal { method: method.to_owned(), resource, address };
        _ = self.apply(operation, caller, Instant::now() + NOTED_WITHIN).await;
    }
}
