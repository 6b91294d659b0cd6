//! The check of callers on the internal port. It admits only machines of this cluster, in a secure one by their
//! certificates, and only Raft messages for this
//! director. If two machines claim one director id, it admits the one whose store claimed the id first.

use std::sync::Arc;
use std::time::Instant;

use tonic::service::Interceptor;
use tonic::{Request, Status};
use twinrail_common::config::Mode;
use twinrail_common::link::{CLUSTER_KEY, DIRECTOR_KEY, STORE_KEY, TARGET_KEY};
use twinrail_common::telemetry::log_throttle::LogThrottle;
use twinrail_raft_store::store::StateView;
use twinrail_security::Kind;

use crate::cluster::core::Core;
use crate::machine::access::caller::Caller;
use crate::machine::access::security::{Refusal, Security};
use crate::raft::branch::name_in;

const WHO: &str = "authentication required: this port accepts only machines that have joined with a token and have \
     [security] in their configuration";

#[derive(Clone)]
pub struct PeerCheck {
    cluster: Arc<str>,
    own_id: u64,
    state: StateView,
    security: Security,
    /// For whom the service is.
    admits: Kind,
    throttle: Arc<LogThrottle>,
}

impl PeerCheck {
    pub fn new(core: &Core, admits: Kind) -> Self {
        let (cluster, state, security) =
            (core.config.cluster.as_str().into(), core.state.clone(), core.security.clone());
        Self { cluster, own_id: core.own_id, state, security, admits, throttle: Arc::default() }
    }

    /// The dates of a machine's certificate do not matter here: a director makes its own, and a server is known by its key.
    fn check_certificate(&self, caller: &Caller) -> Result<(), Status> {
        let (refusal, status) = match caller.certified().map(|it| &it.certificate.principal) {
            None if self.security.mode != Mode::Secure => return Ok(()),
            None => (Refusal::Unauthenticated, Status::unauthenticated(WHO)),
            Some(holder) if holder.cluster != *self.cluster => {
                let problem =
                    format!("the caller {holder} belongs to another cluster: check `cluster` in the configuration");
                (Refusal::Denied, Status::permission_denied(problem))
            }
            Some(holder) if holder.kind != self.admits => (
                Refusal::Denied,
                Status::permission_denied(format!(
                    "the caller is {holder}, but only a {} may use this service",
                    self.admits.word()
                )),
            ),
            Some(_) => return Ok(()),
        };
        self.security.count(refusal);
        Err(status)
    }

    fn check_cluster(&self, request: &Request<()>) -> Result<(), String> {
        match header(request, CLUSTER_KEY) {
            Some(theirs) if name_in(theirs, &self.cluster) == &*self.cluster => Ok(()),
            Some(theirs) => Err(format!(
                "this director belongs to cluster {:?}, but the caller belongs to {theirs:?}: check `cluster` in the \
                 configuration",
                self.cluster
            )),
            None => Err(format!("the metadata {CLUSTER_KEY} is missing: this port is for directors and agents")),
        }
    }

    /// Rejects a request that is addressed to another director.
    fn check_target(&self, request: &Request<()>) -> Result<(), String> {
        match header(request, TARGET_KEY) {
            Some(target) if target != self.own_id.to_string() => Err(format!(
                "the request is for director {target}, but this is director {}. Stop a director that was removed; to \
                 rejoin, it needs its new `id`, an empty data_dir and `join = true`",
                self.own_id
            )),
            _ => Ok(()),
        }
    }

    fn check_director(&self, request: &Request<()>) -> Result<(), String> {
        let (Some(id), Some(store)) = (header(request, DIRECTOR_KEY), header(request, STORE_KEY)) else {
            return Ok(());
        };
        let id: u64 = id.parse().map_err(|_| format!("{DIRECTOR_KEY} {id:?} is not a number"))?;
        if id == self.own_id {
            return Err(format!(
                "the caller and this director both have ID {id}: set a unique `id` in each configuration"
            ));
        }
        let state = self.state.read();
        let claimed =
            state.directors().values().find(|it| it.value.id.0 == id).and_then(|it| it.value.store_id.as_deref());
        match claimed {
            Some(known) if known != store => Err(format!(
                "director {id} is registered with store {known}, but the caller has store {store}. Check that its \
                 `id` is unique, its `data_dir` is correct and the disk is mounted. If the store is permanently lost, \
                 remove the director and add it with a new ID"
            )),
            _ => Ok(()),
        }
    }
}

fn header<'a>(request: &'a Request<()>, key: &str) -> Option<&'a str> {
    request.metadata().get(key).and_then(|value| value.to_str().ok())
}

impl Interceptor for PeerCheck {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        let caller = Caller::of(request.extensions());
        let checked = self.check_certificate(&caller).and_then(|()| {
            let checked = self.check_cluster(&request).and_then(|()| self.check_target(&request));
            checked.and_then(|()| self.check_director(&request)).map_err(Status::permission_denied)
        });
        match checked {
            Ok(()) => Ok(request),
            Err(status) => {
                if self.throttle.due(status.message(), Instant::now()) {
                    tracing::warn!(
                        from = ?caller.from, problem = status.message(),
                        "refused a caller on the internal port"
                    );
                }
                Err(status)
            }
        }
    }
}
