//! The check of callers on the internal port. It admits only machines of this cluster, and only Raft messages for this
//! director. If two machines claim one director id, it admits the one whose store claimed the id first.

use std::sync::Arc;
use std::time::Instant;

use tonic::service::Interceptor;
use tonic::{Request, Status};
use twinrail_raft_store::store::StateView;

use crate::director::raft::branch::name_in;
use crate::link::{CLUSTER_KEY, DIRECTOR_KEY, STORE_KEY, TARGET_KEY};
use crate::log_throttle::LogThrottle;

#[derive(Clone)]
pub struct PeerCheck {
    cluster: Arc<str>,
    own_id: u64,
    state: StateView,
    throttle: Arc<LogThrottle>,
}

impl PeerCheck {
    pub fn new(cluster: &str, own_id: u64, state: StateView) -> Self {
        Self { cluster: cluster.into(), own_id, state, throttle: Arc::default() }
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
        let checked = self
            .check_cluster(&request)
            .and_then(|()| self.check_target(&request))
            .and_then(|()| self.check_director(&request));
        match checked {
            Ok(()) => Ok(request),
            Err(problem) => {
                if self.throttle.due(&problem, Instant::now()) {
                    let from = request.remote_addr();
                    tracing::warn!(?from, problem, "refused a caller on the internal port");
                }
                Err(Status::permission_denied(problem))
            }
        }
    }
}
