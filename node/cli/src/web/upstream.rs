//! The connection to the cluster. Health checks detect a dead director within a second. Its streams are then ended, and
//! its unanswered calls are sent to another director; request IDs make that safe.

use std::time::Duration;

use axum::body::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use http::{Request, Response};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tonic::body::Body;
use tonic::transport::Channel;
use tonic::{Code, Status};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use tower::ServiceExt;
use twinrail_proto::domain::api_address::HEALTH_WEB;
use twinrail_proto::grpc::v1::RedeemLoginTokenRequest;
use twinrail_proto::grpc::v1::token_service_client::TokenServiceClient;
use twinrail_security::{Fingerprint, Trust};

use crate::connect::{Found, connect, connect_tls};

const CHECK_EVERY: Duration = Duration::from_millis(200);
const CHECK_TIMEOUT: Duration = Duration::from_millis(700);
/// Also the time that a call waits for a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The head start of each endpoint over the next one.
const STAGGER: Duration = Duration::from_millis(50);
/// Number of times that a call is sent before it fails.
const ATTEMPTS: usize = 4;

#[derive(Clone)]
pub enum Identity {
    Own(Found),
    /// Trusts this CA, and presents no certificate.
    Anonymous(Fingerprint),
}

pub struct Upstream {
    identity: Mutex<Identity>,
    endpoints: Mutex<Vec<String>>,
    current: watch::Sender<Option<Channel>>,
}

/// The connection over which a response arrived.
pub struct Connection(watch::Receiver<Option<Channel>>);

impl Connection {
    pub async fn abandoned(mut self) {
        _ = self.0.changed().await;
    }
}

#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Health {
    Silent,
    WithoutQuorum,
    Serving,
}

impl Upstream {
    pub fn new(identity: Identity, endpoints: Vec<String>) -> Self {
        Self { identity: identity.into(), endpoints: endpoints.into(), current: watch::Sender::new(None) }
    }

    /// The CA changes in a rotation.
    pub fn set_identity(&self, identity: Identity) {
        *self.identity.lock() = identity;
    }

    pub fn set_endpoints(&self, endpoints: Vec<String>) {
        *self.endpoints.lock() = endpoints;
    }

    /// Switches whenever another director is healthier than the current one.
    pub async fn supervise(&self) {
        loop {
            let current = self.current.borrow().clone();
            let health = if let Some(channel) = current { check(channel, CHECK_TIMEOUT).await } else { Health::Silent };
            if health != Health::Serving {
                match self.find_better(health).await {
                    Some(better) => _ = self.current.send_replace(Some(better)),
                    None if health == Health::Silent => _ = self.current.send_replace(None),
                    None => {}
                }
            }
            sleep(CHECK_EVERY).await;
        }
    }

    async fn find_better(&self, present: Health) -> Option<Channel> {
        let endpoints = self.endpoints.lock().clone();
        let attempts = endpoints.iter().zip(0..).map(async |(endpoint, turn)| {
            sleep(STAGGER * turn).await;
            let channel = self.connect(endpoint).await.ok()?;
            (check(channel.clone(), CONNECT_TIMEOUT).await > present).then_some(channel)
        });
        attempts.collect::<FuturesUnordered<_>>().filter_map(std::future::ready).next().await
    }

    async fn connect(&self, endpoint: &str) -> Result<Channel, String> {
        let identity = self.identity.lock().clone();
        match &identity {
            Identity::Own(credentials) => connect(endpoint, credentials, CONNECT_TIMEOUT, false).await,
            Identity::Anonymous(ca) => connect_tls(endpoint, Trust::Joining(*ca), CONNECT_TIMEOUT, false).await,
        }
    }

    pub async fn call(&self, request: Request<Bytes>) -> Result<(Response<Body>, Connection), Status> {
        let mut current = self.current.subscribe();
        for _ in 0..ATTEMPTS {
            _ = timeout(CONNECT_TIMEOUT, current.wait_for(Option::is_some)).await;
            let Some(channel) = current.borrow_and_update().clone() else { break };
            let request = request.clone().map(|it| Body::new(axum::body::Body::from(it)));
            let response = tokio::select! {
                response = channel.oneshot(request) => response,
                _ = current.changed() => continue,
            };
            match response {
                Ok(response) => return Ok((response, Connection(current))),
                Err(_) => _ = timeout(CHECK_TIMEOUT, current.changed()).await,
            }
        }
        Err(Status::unavailable("no director can be reached"))
    }

    /// Exchanges a login token for a session token. Only the director that created it knows it, so all are asked.
    pub async fn redeem(&self, secret: &str) -> Result<String, String> {
        let mut answers = FuturesUnordered::new();
        for endpoint in self.endpoints.lock().clone() {
            answers.push(timeout(CONNECT_TIMEOUT, async move {
                let mut client = TokenServiceClient::new(self.connect(&endpoint).await.map_err(Status::unavailable)?);
                client.redeem_login_token(RedeemLoginTokenRequest { secret: secret.to_owned() }).await
            }));
        }
        let mut problem = "no director can be reached";
        while let Some(answer) = answers.next().await {
            match answer {
                Ok(Ok(token)) => return Ok(token.into_inner().secret),
                Ok(Err(status)) if status.code() == Code::PermissionDenied => return Err(status.message().to_owned()),
                Ok(Err(status)) if status.code() == Code::Unauthenticated => {
                    problem = "the link was already used, has expired, or was replaced by a newer one";
                }
                _ => {}
            }
        }
        Err(problem.to_owned())
    }
}

async fn check(channel: Channel, limit: Duration) -> Health {
    match timeout(limit, HealthClient::new(channel).check(HealthCheckRequest { service: HEALTH_WEB.to_owned() })).await
    {
        Ok(Ok(answer)) if answer.get_ref().status() == ServingStatus::Serving => Health::Serving,
        Ok(Ok(_)) => Health::WithoutQuorum,
        _ => Health::Silent,
    }
}
