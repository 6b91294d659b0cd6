//! The check of callers on the internal port. It admits only machines of this cluster, in a secure one by their
//! certificates, and only Raft messages for this
//! director. If two machines claim one director id, it admits the one whose store claimed the id first.

use std::sync::Arc;
use std::time::Instant;

use tonic::service::Interceptor;
use tonic::{Request, Status};
use twinrail_raft_store::store::StateView;
use twinrail_security::Kind;

use crate::config::Mode;
use crate::director::access::caller::Caller;
use crate::director::access::security::{Refusal, Security};
use crate::director::core::Core;
use crate::director::raft::branch::name_in;
use crate::link::{CLUSTER_KEY, DIRECTOR_KEY, STORE_KEY, TARGET_KEY};
use crate::log_throttle::LogThrottle;

const WHO: &str =
    "who are you? This port is for machines that have joined with a token and have [security] in their configuration";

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
                let problem = format!("you are {holder}, of another cluster: check `cluster` in the configuration");
                (Refusal::Denied, Status::permission_denied(problem))
            }
            Some(holder) if holder.kind != self.admits => (
                Refusal::Denied,
                Status::permission_denied(format!("you are {holder}, and this is for a {}", self.admits.word())),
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
                "this is a director of the cluster {:?}, and you are of {theirs:?}: check `cluster` in the configuration",
                self.cluster
            )),
            None => Err(format!("the metadata {CLUSTER_KEY} is missing: this port is for directors and agents")),
        }
    }

    /// Whoever is asked in place of another director must not answer for it.
    fn check_target(&self, request: &Request<()>) -> Result<(), String> {
        match header(request, TARGET_KEY) {
            Some(target) if target != self.own_id.to_string() => Err(format!(
                "you look for director {target}, and here is director {}: if that one was removed, stop it; a director that \
                 comes back needs its new `id`, an empty data_dir and `join = true`",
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
                "you say that you are director {id}, and so am I: check `id` in the configuration, ids must differ"
            ));
        }
        let state = self.state.read();
        let claimed =
            state.directors().values().find(|it| it.value.id.0 == id).and_then(|it| it.value.store_id.as_deref());
        match claimed {
            Some(known) if known != store => Err(format!(
                "director {id} is the machine with the store {known}, and yours is {store}. Either another machine has this \
                 `id`: check it in the configuration; or this machine's store is not there: is `data_dir` right, and its disk \
                 mounted? If it is gone for good, remove the director from the cluster and let it join under a new id"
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
                    tracing::warn!(from = ?caller.from, problem = status.message(), "refused a caller on the internal port");
                }
                Err(status)
            }
        }
    }
}
