use std::collections::BTreeMap;
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::runtime::Handle;
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Status};
use twinrail_datapath::Machine;
use twinrail_proto::domain::{Name, Rail, RailAddresses};

use super::dial::{CONNECT_TIMEOUT, Dial};
use super::paths::{PathWatch, path_lost};
use crate::config::INTERNAL_PORT;
use crate::telemetry::log_throttle::LogThrottle;

/// The metadata in which every internal call says who makes it.
pub const CLUSTER_KEY: &str = "x-twinrail-cluster";
pub const DIRECTOR_KEY: &str = "x-twinrail-director";
pub const STORE_KEY: &str = "x-twinrail-store";
/// In which messages of Raft say for which director they are.
pub const TARGET_KEY: &str = "x-twinrail-target";

/// Who calls. Agents have no director id and no store.
#[derive(Clone, Debug)]
pub struct Identity {
    cluster: MetadataValue<Ascii>,
    director: Option<(MetadataValue<Ascii>, MetadataValue<Ascii>)>,
}

impl Identity {
    /// `None` when the words cannot stand in a header; the configuration checks that they can.
    pub fn agent(cluster: &str) -> Option<Self> {
        Some(Self { cluster: cluster.parse().ok()?, director: None })
    }

    pub fn director(cluster: &str, id: u64, store_id: &str) -> Option<Self> {
        let director = Some((id.into(), store_id.parse().ok()?));
        Some(Self { cluster: cluster.parse().ok()?, director })
    }

    pub fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        let metadata = request.metadata_mut();
        metadata.insert(CLUSTER_KEY, self.cluster.clone());
        if let Some((id, store)) = &self.director {
            metadata.insert(DIRECTOR_KEY, id.clone());
            metadata.insert(STORE_KEY, store.clone());
        }
        request
    }
}

#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    #[error("unknown director {0}")]
    Unknown(Name),
    #[error("no path to director {0} is up")]
    NoPath(Name),
    #[error("director {peer} did not answer within {after:.1?}")]
    Timeout { peer: Name, after: Duration },
    #[error("director {peer} refused: {status}")]
    Refused { peer: Name, status: Box<Status> },
}

/// Channels to the directors of the cluster.
#[derive(Clone)]
pub struct Links {
    inner: Arc<Inner>,
}

struct Inner {
    paths: PathWatch,
    peers: Mutex<BTreeMap<Name, Peer>>,
    /// Neighbours prefer different rails, so that both carry load.
    preferred: Rail,
    dial: Dial,
    throttle: LogThrottle,
    /// Serves the connections, whichever runtime makes the first call.
    runtime: Handle,
}

struct Peer {
    rails: RailAddresses,
    channels: [Option<Channel>; 2],
    /// The rail of the last call that timed out. The other is tried first, unless its grade is worse.
    timed_out: Option<Rail>,
}

impl Links {
    pub fn new(paths: PathWatch, preferred: Rail, dial: Dial) -> Self {
        let (peers, throttle) = (Mutex::default(), LogThrottle::default());
        Self { inner: Arc::new(Inner { paths, peers, preferred, dial, throttle, runtime: Handle::current() }) }
    }

    /// Replaces the set of known directors; channels to unchanged addresses stay.
    pub fn set_peers(&self, directors: impl IntoIterator<Item = (Name, RailAddresses)>) {
        let mut peers = self.inner.peers.lock();
        let mut old = std::mem::take(&mut *peers);
        for (name, rails) in directors {
            let kept = old.remove(&name).filter(|peer| peer.rails == rails);
            peers.insert(name, kept.unwrap_or(Peer { rails, channels: [None, None], timed_out: None }));
        }
    }

    /// Calls a director on the best rail whose path is up; when the path is lost under the call, or the connection
    /// fails, once more on the other. So `call` must be safe to repeat.
    pub async fn call<T, F, Fut>(&self, peer: &Name, timeout: Duration, call: F) -> Result<T, LinkError>
    where
        F: Fn(Channel) -> Fut,
        Fut: Future<Output = Result<T, Status>>,
    {
        let machine = Machine::Director(peer.clone());
        let rails = self.rails_to(peer);
        let mut failure = LinkError::NoPath(peer.clone());
        for rail in rails {
            let channel = self.channel(peer, rail)?;
            let answer = tokio::select! {
                answer = tokio::time::timeout(timeout, call(channel)) => answer,
                () = path_lost(self.inner.paths.clone(), machine.clone(), rail) => {
                    self.forget(peer, rail);
                    continue;
                }
            };
            match answer {
                Ok(Ok(value)) => return Ok(value),
                Ok(Err(status)) if broken_connection(&status) => {
                    self.forget(peer, rail);
                    failure = LinkError::Refused { peer: peer.clone(), status: Box::new(status) };
                }
                Ok(Err(status)) => {
                    self.tell_if_unwelcome(peer, &status);
                    return Err(LinkError::Refused { peer: peer.clone(), status: Box::new(status) });
                }
                Err(_) => {
                    self.inner.peers.lock().entry(peer.clone()).and_modify(|peer| peer.timed_out = Some(rail));
                    return Err(LinkError::Timeout { peer: peer.clone(), after: timeout });
                }
            }
        }
        Err(failure)
    }

    /// Returns when a call that failed may go better: when a path to the director is up, and not sooner than after this time.
    pub async fn worth_another_try(&self, peer: &Name, rest: Duration) {
        tokio::time::sleep(rest).await;
        let machine = Machine::Director(peer.clone());
        let _ = self.inner.paths.clone().wait_for(|path_table| path_table.alive(&machine)).await;
    }

    /// Calls a director even if no path to it is up, and logs a rejection. This is for a machine whose hellos are not
    /// answered because the cluster does not know its addresses.
    pub async fn probe<T, F, Fut>(&self, peer: &Name, rail: Rail, timeout: Duration, call: F)
    where
        F: FnOnce(Channel) -> Fut,
        Fut: Future<Output = Result<T, Status>>,
    {
        let Ok(channel) = self.channel(peer, rail) else { return };
        match tokio::time::timeout(timeout, call(channel)).await {
            Ok(Ok(_)) => {}
            Ok(Err(status)) if !broken_connection(&status) => self.tell_if_unwelcome(peer, &status),
            Ok(Err(_)) | Err(_) => self.forget(peer, rail),
        }
    }

    /// The peer does not take this machine for what it says that it is: only an operator can help.
    fn tell_if_unwelcome(&self, peer: &Name, status: &Status) {
        if matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated)
            && self.inner.throttle.due(status.message(), Instant::now())
        {
            tracing::error!(%peer, problem = status.message(), "a peer rejected this machine");
        }
    }

    /// The rail to use for a long-lived stream, with its channel: one whose path is up, or else `untried`.
    pub fn stream_channel(&self, peer: &Name, untried: Rail) -> Result<(Rail, Channel), LinkError> {
        let rail = self.rails_to(peer).first().copied().unwrap_or(untried);
        Ok((rail, self.channel(peer, rail)?))
    }

    pub fn forget(&self, peer: &Name, rail: Rail) {
        if let Some(peer) = self.inner.peers.lock().get_mut(peer) {
            peer.channels[rail.index()] = None;
        }
    }

    pub fn dial(&self) -> &Dial {
        &self.inner.dial
    }

    pub fn paths(&self) -> &PathWatch {
        &self.inner.paths
    }

    fn rails_to(&self, peer: &Name) -> Vec<Rail> {
        let timed_out = self.inner.peers.lock().get(peer).and_then(|peer| peer.timed_out);
        let preferred = timed_out.map_or(self.inner.preferred, Rail::other);
        self.inner.paths.borrow().rails_up(&Machine::Director(peer.clone()), preferred)
    }

    fn channel(&self, name: &Name, rail: Rail) -> Result<Channel, LinkError> {
        let mut peers = self.inner.peers.lock();
        let peer = peers.get_mut(name).ok_or_else(|| LinkError::Unknown(name.clone()))?;
        let address = SocketAddr::new(peer.rails.on(rail), INTERNAL_PORT);
        let _entered = self.inner.runtime.enter();
        let slot = &mut peer.channels[rail.index()];
        Ok(slot.get_or_insert_with(|| connect(address, &self.inner.dial)).clone())
    }
}

fn connect(address: SocketAddr, dial: &Dial) -> Channel {
    let endpoint = Endpoint::from_shared(format!("http://{address}")).expect("a socket address makes a URI");
    dial.channel(endpoint.connect_timeout(CONNECT_TIMEOUT).tcp_nodelay(true))
}

/// The connection failed, not the call: tonic says so by UNAVAILABLE or UNKNOWN with a transport error behind it.
pub fn broken_connection(status: &Status) -> bool {
    matches!(status.code(), Code::Unavailable | Code::Unknown)
        && std::error::Error::source(status)
            .is_some_and(|source| source.is::<tonic::transport::Error>() || source.source().is_some())
}

#[cfg(test)]
mod tests {
    use tokio::sync::watch;
    use twinrail_datapath::PathState;
    use twinrail_proto::grpc::internal::v1::agent_service_client::AgentServiceClient;
    use twinrail_security::{Connector, Fingerprint, Trust};

    use super::*;
    use crate::link::PathTable;

    /// A leader does not read, and send, a whole snapshot again and again for a director that is away for weeks.
    #[tokio::test]
    async fn another_try_is_worth_it_when_a_path_is_up() {
        let (path_table, paths) = watch::channel(Arc::new(PathTable::default()));
        let (links, peer) = (Links::new(paths, Rail::A, Dial::tcp()), Name::new("d2").unwrap());
        let mut again = std::pin::pin!(links.worth_another_try(&peer, Duration::ZERO));
        assert!(tokio::time::timeout(Duration::from_millis(50), &mut again).await.is_err(), "nobody is there");
        let path = PathState {
            peer: Machine::Director(peer.clone()),
            rail: Rail::B,
            up: true,
            since_ns: 1,
            last_heard_ns: 1,
            round_trip_ns: None,
            slow_interval_ns: 0,
            low_mtu: None,
            goodbye: false,
            refused_ns: None,
            quality: None,
        };
        path_table.send_replace(Arc::new(PathTable::new(vec![path])));
        tokio::time::timeout(Duration::from_secs(60), again).await.expect("it is there");
    }

    #[tokio::test]
    async fn only_an_agent_waits_for_a_slow_handshake() {
        let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let connector = Connector::new(Trust::Joining(Fingerprint([0; 32]))).unwrap();
        let call = async |dial: Dial| {
            let mut client = AgentServiceClient::new(connect(silent.local_addr().unwrap(), &dial));
            client.attach(tokio_stream::empty()).await
        };
        let mut of_agent = std::pin::pin!(call(Dial::tls_for_agent(connector.clone())));
        assert!(tokio::time::timeout(CONNECT_TIMEOUT * 2, &mut of_agent).await.is_err(), "the agent gave up");
        assert!(broken_connection(&call(Dial::tls(connector)).await.unwrap_err()));
    }
}
