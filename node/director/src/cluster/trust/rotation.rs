//! A director's part in the rotation of the CA. The state has the step and who has completed it; the keys are in files.
//!
//! ```text
//!   every director: state's step ──▶ fetch the new CA if it lacks it ──▶ files, TLS, rails, agents ──▶ report
//!   the leader:     agents' reports ──▶ report;  all have reported ──▶ next step
//! ```
//!
//! A director never goes back from a step in which the new CA may have issued a certificate, whatever the state says.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;
use tonic::{Request, Response, Status};
use twinrail_common::clock;
use twinrail_common::telemetry::log_throttle::LogThrottle;
use twinrail_proto::domain::{CaMember, CaStep, DirectorId, Rail, ResourceKey, ResourceKind};
use twinrail_proto::grpc::internal::v1::ca_service_client::CaServiceClient;
use twinrail_proto::grpc::internal::v1::ca_service_server::CaService;
use twinrail_proto::grpc::internal::v1::{FetchCaRequest, Payload};
use twinrail_raft_store::state::{CaChange, Operation, State};
use twinrail_security::{Authorities, Authority, Certificate, SecurityError};

use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::{Core, SharedCore};
use crate::machine::access::caller::Caller;
use crate::machine::access::security::{Keys, Refusal};
use crate::raft::calls::CallError;

const LOOK_EVERY: Duration = Duration::from_millis(500);
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, thiserror::Error)]
enum RotationError {
    #[error(transparent)]
    Keys(#[from] SecurityError),
    #[error(transparent)]
    Call(#[from] CallError),
    #[error("no reachable director has the new CA; if it is lost, run `twinrail cluster rotate-ca --cancel`")]
    KeyMissing,
}

pub async fn follow_rotation(core: SharedCore) {
    let Some(keys) = core.security.keys.clone() else { return std::future::pending().await };
    let cluster = Cluster::new(core);
    let throttle = LogThrottle::default();
    loop {
        if let Err(error) = cluster.take_part(&keys).await
            && throttle.due(&error.to_string(), std::time::Instant::now())
        {
            tracing::warn!(%error, "cannot continue the rotation of the CA");
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

impl Cluster {
    /// Stores the new CA, and runs `begin` with its fingerprint. `pem` is an organisation's CA, or empty. If this director
    /// already has a new CA, that one is used.
    pub(crate) async fn with_new_ca<T, F: Future<Output = T>>(
        &self,
        pem: &str,
        is_preview: bool,
        begin: impl FnOnce(String) -> F,
    ) -> Result<T, CallError> {
        let keys = self.keys()?;
        let _rotating = keys.rotating.lock().await;
        let refuse = |problem: String| CallError::InvalidTarget(format!("cannot replace the CA: {problem}"));
        let present = keys.authorities();
        let in_progress = self.local_state().ca_rotation().map(|rotation| rotation.fingerprint.clone());
        let known = in_progress.or_else(|| present.other().map(|_| fingerprint(present.newest())));
        let given = (!pem.is_empty()).then(|| Authority::from_secret_pem(pem)).transpose();
        let next = match (known, given.map_err(|error| refuse(error.to_string()))?) {
            (Some(known), Some(given)) if fingerprint(&given) != known => {
                return Err(refuse("a rotation to another CA is in progress".to_owned()));
            }
            (Some(known), _) => return Ok(begin(known).await),
            (None, Some(given)) if present.has_used(&given, &self.core().config.security_dir()) => {
                return Err(refuse("the cluster has already used this key; create a CA with a new key".to_owned()));
            }
            (None, Some(given)) => match given.flaw(twinrail_security::now()) {
                Some(flaw) => return Err(refuse(format!("{flaw}; pass a CA whose whole chain is valid now"))),
                None => given,
            },
            (None, None) if !present.newest().is_generated() => {
                return Err(refuse("it belongs to your organisation, so pass a new one with --ca-dir".to_owned()));
            }
            (None, None) => {
                Authority::generate(&self.core().config.cluster).map_err(|error| refuse(error.to_string()))?
            }
        };
        let trusting = present.with_next(next.into(), CaStep::Trust);
        keys.own.check_authorities(&trusting).map_err(|error| refuse(error.to_string()))?;
        let new = fingerprint(trusting.newest());
        if !is_preview {
            self.install(keys, trusting).await.map_err(|error| refuse(error.to_string()))?;
        }
        Ok(begin(new).await)
    }

    /// Records that a user or server has a certificate from the new CA, if the rotation does not know that yet.
    pub(crate) async fn confirm_certificate(&self, certificate: &Certificate) {
        let key = certificate.key.id();
        let Some(new) = self.local_state().ca_unconfirmed_for(key).map(str::to_owned) else { return };
        let is_new = |newest: &Authority| fingerprint(newest) == new && newest.has_issued(certificate);
        if self.keys().is_ok_and(|keys| is_new(keys.authorities().newest())) {
            // The next call or attachment repeats it.
            _ = self
                .change_ca(CaChange::Report {
                    fingerprint: new,
                    completed: vec![(CaMember::Key(key), CaStep::Reissue)],
                })
                .await;
        }
    }

    /// Whether this director's CAs lag behind the step in its state.
    pub(crate) fn lags_behind_rotation(&self, authorities: &Authorities) -> bool {
        wanted_step(&self.local_state()).is_some_and(|(new, step)| !has_reached(authorities, &new, step))
    }

    async fn take_part(&self, keys: &Keys) -> Result<(), RotationError> {
        let _rotating = keys.rotating.lock().await;
        let (wanted, revision) = {
            let state = self.local_state();
            (wanted_step(&state), state.told_revision())
        };
        let present = keys.authorities();
        match &wanted {
            None if present.other().is_some() => return self.settle_without_rotation(keys).await,
            Some((new, step)) if !has_reached(&present, new, *step) => {
                let has_it = fingerprint(present.newest()) == *new;
                let next = if has_it { Arc::clone(present.newest()) } else { self.fetch(new).await? };
                self.install(keys, present.with_next(next, *step)).await?;
                tracing::info!(?step, fingerprint = new, "took a step in the rotation of the CA");
                *keys.in_step_at.lock() = revision;
                self.core().control.republish();
            }
            _ => *keys.in_step_at.lock() = revision,
        }
        let Some((new, step)) = wanted else { return Ok(()) };
        // A director that was ahead of the state has changed nothing, but its agents must still report.
        self.core().reports.agents.wake_lagging(&new, step);
        let hears_all = self.core().control.read(|control| control.hears_all_servers(clock::now()));
        let change = self.core().next_change(&self.local_state(), hears_all);
        match change {
            Some(change) => self.change_ca(change).await,
            None => Ok(()),
        }
    }

    /// This director has a new CA although its state has no rotation: it was cancelled, or the state was restored.
    async fn settle_without_rotation(&self, keys: &Keys) -> Result<(), RotationError> {
        if self.read(false, Instant::now() + CALL_TIMEOUT).await?.ca_rotation().is_some() {
            return Ok(());
        }
        let present = keys.authorities();
        if present.step() > CaStep::Trust {
            return self.change_ca(CaChange::Begin { fingerprint: fingerprint(present.newest()), force: false }).await;
        }
        self.install(keys, present.without_next()).await?;
        *keys.in_step_at.lock() = self.local_state().told_revision();
        self.core().control.republish();
        Ok(())
    }

    /// The files are durable before anything depends on them.
    async fn install(&self, keys: &Keys, authorities: Authorities) -> Result<(), SecurityError> {
        let config = &self.core().config;
        let former = keys.authorities();
        let retires = authorities.other().is_none()
            && fingerprint(authorities.newest()) != fingerprint(former.without_next().newest());
        let (stored, folder) = (authorities.clone(), config.security_dir());
        let write = move || if retires { stored.write_retiring(&former, &folder) } else { stored.write(&folder) };
        tokio::task::spawn_blocking(write).await.expect("writing a file does not panic")?;
        self.security().set_authorities(config.rails.addresses(), authorities)?;
        if retires {
            keys.retired.fetch_add(1, Ordering::Release);
            keys.logins.revoke_all();
        }
        Ok(())
    }

    async fn fetch(&self, new: &str) -> Result<Arc<Authority>, RotationError> {
        let core = self.core();
        let request = || core.identity.request(FetchCaRequest { fingerprint: new.to_owned() });
        let call = |channel| async move { CaServiceClient::new(channel).fetch_ca(request()).await };
        for director in core.members.all().keys().filter(|name| **name != core.own) {
            if let Ok(response) = core.links.call(director, CALL_TIMEOUT, call).await {
                let authority = Authority::from_secret_pem(&String::from_utf8_lossy(&response.get_ref().data))?;
                if fingerprint(&authority) == new {
                    return Ok(authority.into());
                }
            }
        }
        Err(RotationError::KeyMissing)
    }

    async fn change_ca(&self, change: CaChange) -> Result<(), RotationError> {
        let actor = format!("director {}", self.own());
        self.apply(Operation::ChangeCa(change), actor, Instant::now() + CALL_TIMEOUT).await?;
        Ok(())
    }
}

impl Core {
    /// What this director must propose, now that it has completed the step.
    fn next_change(&self, state: &State, hears_all: bool) -> Option<CaChange> {
        let rotation = state.ca_rotation()?;
        let (fingerprint, step) = (rotation.fingerprint.clone(), rotation.step);
        if !has_reached(&self.security.keys.as_ref()?.authorities(), &fingerprint, step) {
            return None;
        }
        let awaited = state.awaited_by_ca_rotation();
        let has_completed = |name: &ResourceKey, member: CaMember| match name.kind {
            ResourceKind::Server => {
                self.reports.agents.ca_step(&name.name, &fingerprint) >= Some(step) && self.consensus.leads()
            }
            _ => member == CaMember::Director(DirectorId(self.own_id)),
        };
        let completed = awaited.iter().filter(|(name, member)| has_completed(name, *member));
        let completed: Vec<(CaMember, CaStep)> = completed.map(|(_, member)| (*member, step)).collect();
        if !completed.is_empty() {
            return Some(CaChange::Report { fingerprint, completed });
        }
        // Even a forced rotation waits for a running server, which would otherwise lose its traffic.
        let is_off =
            |name: &ResourceKey| name.kind == ResourceKind::Server && hears_all && !self.reports.hears(&name.name);
        let is_skipped = |name: &ResourceKey| rotation.is_forced && (name.kind == ResourceKind::User || is_off(name));
        let is_complete = awaited.iter().all(|(name, _)| is_skipped(name));
        (is_complete && self.consensus.leads()).then_some(CaChange::Advance { fingerprint, step })
    }
}

fn fingerprint(authority: &Authority) -> String {
    authority.fingerprint().to_string()
}

fn wanted_step(state: &State) -> Option<(String, CaStep)> {
    state.ca_rotation().map(|rotation| (rotation.fingerprint.clone(), rotation.step))
}

fn has_reached(authorities: &Authorities, new: &str, step: CaStep) -> bool {
    fingerprint(authorities.newest()) == new && authorities.step() >= step
}

pub struct CaEndpoint {
    pub core: SharedCore,
}

#[tonic::async_trait]
impl CaService for CaEndpoint {
    /// A removed director can make itself a certificate with the old key, so the caller's address must be a member's too.
    async fn fetch_ca(&self, request: Request<FetchCaRequest>) -> Result<Response<Payload>, Status> {
        let caller = Caller::of(request.extensions());
        let from = caller.from.filter(|_| caller.certified().is_some()).map(|from| from.ip().to_canonical());
        let members = self.core.members.all();
        if !members.values().any(|member| Rail::ALL.iter().any(|&rail| Some(member.rails.on(rail)) == from)) {
            self.core.security.count(Refusal::Denied);
            return Err(Status::permission_denied("only a director of this cluster may fetch the new CA"));
        }
        let newest = self.core.security.keys.as_ref().map(|keys| Arc::clone(keys.authorities().newest()));
        let wanted = newest.filter(|authority| fingerprint(authority) == request.get_ref().fingerprint);
        let authority = wanted.ok_or_else(|| Status::not_found("this director does not have that CA"))?;
        Ok(Response::new(Payload { data: authority.secret_pem().into_bytes() }))
    }
}
