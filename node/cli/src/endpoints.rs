//! One channel over several directors: if one does not respond, the request goes to the next.
//!
//! ```text
//!   call ──▶ the endpoint that answered last ──▶ answer
//!                 │ no connection, no answer in its share of the time, or no leader
//!                 ▼
//!            the next one, with the same request id ──▶ … ──▶ the last one has all the time that is left
//! ```
//!
//! A change that is sent twice is applied once, because both requests have the same request ID.

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::Bytes;
use futures::future::BoxFuture;
use http::{HeaderValue, Request, Response};
use parking_lot::Mutex;
use tokio::time::{Instant, timeout_at};
use tonic::body::Body;
use tonic::transport::Channel;
use tonic::{Code, Status};
use tower::{Service, ServiceExt};

use crate::connect::{Found, connect, deepest, no_answer_within};

/// Connection timeout per endpoint. A running director accepts within milliseconds; a powered-off one never responds.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Response timeout per endpoint, longer than an election or leadership transfer. The last endpoint gets all the
/// remaining time instead.
const FIRST_ANSWER: Duration = Duration::from_secs(3);
/// Maximum request size in bytes, equal to the directors' limit. A larger request fails before it is sent.
pub const MAX_REQUEST: usize = 4 << 20;
/// Name prefixes of the methods that do not change the cluster state.
const READS: [&str; 9] = ["Get", "List", "Watch", "WhatIf", "Rescan", "Redeem", "RestartDirector", "Test", "Thaw"];

/// All endpoints. Clones share the connections and the preferred endpoint.
#[derive(Clone)]
pub struct Endpoints(Arc<Shared>);

struct Shared {
    timeout: Mutex<Duration>,
    credentials: Found,
    all: Vec<Known>,
    /// Index of the endpoint that responded last, which is tried first.
    first: AtomicUsize,
    /// Whether the latest request was a write.
    changing: AtomicBool,
    /// Whether new connections use keepalive pings.
    pinging: AtomicBool,
}

struct Known {
    text: String,
    channel: Mutex<Option<Channel>>,
}

/// No endpoint answered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no director answered")]
pub struct NoAnswer {
    /// Each endpoint with its error.
    pub tried: Vec<(String, String)>,
    /// Whether a director may have executed the request.
    pub sent: bool,
}

/// Why one endpoint gave no answer.
struct Silence {
    reason: String,
    sent: bool,
}

/// A call that can be sent more than once.
struct Call {
    head: http::request::Parts,
    body: Bytes,
}

impl NoAnswer {
    /// Extracts this error from a status that it caused.
    pub fn of(status: &Status) -> Option<&Self> {
        status.source()?.downcast_ref()
    }
}

impl Endpoints {
    pub fn new(texts: &[String], timeout: Duration, credentials: Found) -> Self {
        let all = texts.iter().map(|text| Known { text: text.clone(), channel: Mutex::default() });
        Self(Arc::new(Shared {
            timeout: Mutex::new(timeout),
            credentials,
            all: all.collect(),
            first: AtomicUsize::new(0),
            changing: AtomicBool::new(false),
            pinging: AtomicBool::new(false),
        }))
    }

    /// Returns a set with additional endpoints, which takes over the open connections.
    pub fn and(&self, texts: &[String]) -> Self {
        let Shared { timeout, credentials, all, first, changing, pinging } = &*self.0;
        let known = |it: &Known| Known { text: it.text.clone(), channel: Mutex::new(it.channel.lock().take()) };
        let more = texts.iter().map(|text| Known { text: text.clone(), channel: Mutex::default() });
        Self(Arc::new(Shared {
            timeout: Mutex::new(*timeout.lock()),
            credentials: credentials.clone(),
            all: all.iter().map(known).chain(more).collect(),
            first: AtomicUsize::new(first.load(Ordering::Relaxed)),
            changing: AtomicBool::new(changing.load(Ordering::Relaxed)),
            pinging: AtomicBool::new(pinging.load(Ordering::Relaxed)),
        }))
    }

    /// The time for one call, over all endpoints.
    pub fn timeout(&self) -> Duration {
        *self.0.timeout.lock()
    }

    pub fn set_timeout(&self, timeout: Duration) {
        *self.0.timeout.lock() = timeout;
    }

    /// Enables keepalive pings on new connections, for streams that may be idle. Writes do not use pings, because a
    /// briefly overloaded director would lose its connection.
    pub fn ping(&self) {
        self.0.pinging.store(true, Ordering::Relaxed);
    }

    pub fn credentials(&self) -> &Found {
        &self.0.credentials
    }

    /// The next call makes a new connection.
    pub fn disconnect(&self) {
        self.0.all.iter().for_each(|it| _ = it.channel.lock().take());
    }

    /// Drops the current connection and prefers the next endpoint.
    pub fn leave(&self) {
        let Shared { all, first, .. } = &*self.0;
        let left = first.load(Ordering::Relaxed);
        if let Some(known) = all.get(left) {
            known.channel.lock().take();
            first.store((left + 1) % all.len(), Ordering::Relaxed);
        }
    }

    /// The endpoint that answered last.
    pub fn current(&self) -> &str {
        let Shared { all, first, .. } = &*self.0;
        all.get(first.load(Ordering::Relaxed)).map_or("a director", |it| &it.text)
    }

    /// Whether the latest request was a write.
    pub fn changing(&self) -> bool {
        self.0.changing.load(Ordering::Relaxed)
    }
}

impl Service<Request<Body>> for Endpoints {
    type Response = Response<Body>;
    type Error = NoAnswer;
    type Future = BoxFuture<'static, Result<Response<Body>, NoAnswer>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), NoAnswer>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let shared = self.0.clone();
        shared.changing.store(changes(request.uri().path()), Ordering::Relaxed);
        Box::pin(async move {
            let (head, body) = request.into_parts();
            match axum::body::to_bytes(axum::body::Body::new(body), MAX_REQUEST).await {
                Ok(body) => shared.ask(&Call { head, body }).await,
                Err(error) => Err(NoAnswer { tried: vec![("this request".to_owned(), deepest(&error))], sent: false }),
            }
        })
    }
}

/// Whether a method path, such as `/twinrail.v1.LanService/CreateLan`, is a write.
fn changes(path: &str) -> bool {
    let method = path.rsplit('/').next().unwrap_or_default();
    !READS.iter().any(|read| method.starts_with(read))
}

impl Shared {
    /// Tries each endpoint in turn, starting with the one that responded last.
    async fn ask(&self, call: &Call) -> Result<Response<Body>, NoAnswer> {
        let end = Instant::now() + *self.timeout.lock();
        let (count, first) = (self.all.len(), self.first.load(Ordering::Relaxed));
        let mut none = NoAnswer { tried: Vec::new(), sent: false };
        for turn in 0..count {
            let (at, others) = ((first + turn) % count, count - turn - 1);
            let left = end.saturating_duration_since(Instant::now());
            let pinging = self.pinging.load(Ordering::Relaxed);
            let patience = if pinging { FIRST_ANSWER / 2 } else { FIRST_ANSWER };
            let share = if others == 0 { left } else { patience.min(left / (others as u32 + 1)) };
            match self.all[at].ask(call, &self.credentials, share, others == 0, pinging).await {
                Ok(answer) => {
                    self.first.store(at, Ordering::Relaxed);
                    return Ok(answer);
                }
                Err(Silence { reason, sent }) => {
                    none.sent |= sent;
                    none.tried.push((self.all[at].text.clone(), reason));
                }
            }
        }
        Err(none)
    }
}

impl Known {
    /// Sends the request. The `last` endpoint's response is returned even if it is a retryable error.
    async fn ask(
        &self,
        call: &Call,
        credentials: &Found,
        share: Duration,
        last: bool,
        ping: bool,
    ) -> Result<Response<Body>, Silence> {
        let end = Instant::now() + share;
        let channel = self
            .channel(credentials, CONNECT_TIMEOUT.min(share), ping)
            .await
            .map_err(|reason| Silence { reason, sent: false });
        let request = call.request(end.saturating_duration_since(Instant::now()));
        let answer = timeout_at(end, channel?.oneshot(request)).await;
        let silent = |reason| Silence { reason, sent: true };
        match answer {
            Ok(Ok(answer)) => match refusal(&answer).filter(|_| !last) {
                Some(silence) => Err(silence),
                None => Ok(answer),
            },
            Ok(Err(error)) if Instant::now() < end && !timed_out(&error) => {
                self.channel.lock().take();
                Err(silent(deepest(&error)))
            }
            Ok(Err(_)) | Err(_) => {
                self.channel.lock().take();
                Err(silent(no_answer_within(share)))
            }
        }
    }

    async fn channel(&self, credentials: &Found, limit: Duration, ping: bool) -> Result<Channel, String> {
        let known = self.channel.lock().clone();
        if let Some(channel) = known {
            return Ok(channel);
        }
        let channel = connect(&self.text, credentials, limit, ping).await?;
        Ok(self.channel.lock().insert(channel).clone())
    }
}

impl Call {
    /// The request for one endpoint, with this timeout. A call without a deadline gets no timeout.
    fn request(&self, time: Duration) -> Request<Body> {
        let mut head = self.head.clone();
        if let Some(timeout) = head.headers.get_mut("grpc-timeout")
            && let Ok(value) = HeaderValue::from_str(&format!("{}m", time.as_millis().clamp(1, 99_999_999)))
        {
            *timeout = value;
        }
        Request::from_parts(head, Body::new(axum::body::Body::from(self.body.clone())))
    }
}

/// Detects errors that are worth retrying on another director: no known leader, or a timeout waiting for it.
fn refusal(answer: &Response<Body>) -> Option<Silence> {
    let status = Status::from_header_map(answer.headers())?;
    // Errors from our handlers have details, and their UNAVAILABLE means that nothing was executed.
    let sent = status.code() != Code::Unavailable || status.details().is_empty();
    let elsewhere = matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded);
    elsewhere.then(|| Silence { reason: status.message().to_owned(), sent })
}

/// tonic's deadline is rounded to milliseconds, so it may expire slightly before ours.
fn timed_out(error: &(dyn Error + 'static)) -> bool {
    let mut causes = std::iter::successors(Some(error), |&it| it.source());
    causes.any(|it| it.is::<tonic::TimeoutExpired>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use prost::Message;
    use prost_types::{DescriptorProto, FileDescriptorSet};
    use tokio::net::TcpListener;
    use tonic::transport::server::TcpIncoming;
    use tonic_health::pb::HealthCheckRequest;
    use tonic_health::pb::health_client::HealthClient;
    use twinrail_proto::grpc::FILE_DESCRIPTOR_SET;

    /// An endpoint that accepts connections but never responds.
    async fn hung() -> (String, TcpListener) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        (format!("http://{}", listener.local_addr().unwrap()), listener)
    }

    async fn alive() -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (_, health) = tonic_health::server::health_reporter();
        tokio::spawn(
            tonic::transport::Server::builder().add_service(health).serve_with_incoming(TcpIncoming::from(listener)),
        );
        format!("{address}")
    }

    async fn check(endpoints: &Endpoints) -> Result<(), Status> {
        let request = tonic::Request::new(HealthCheckRequest { service: String::new() });
        HealthClient::new(endpoints.clone()).check(request).await.map(|_| ())
    }

    #[tokio::test]
    async fn a_hung_endpoint_costs_its_share_of_the_time_once() {
        let (hung, _listener) = hung().await;
        let endpoints = Endpoints::new(&[hung, alive().await], Duration::from_secs(4), None);
        let started = Instant::now();
        check(&endpoints).await.unwrap();
        let took = started.elapsed();
        assert!(took > Duration::from_millis(1_900), "{took:?}");
        check(&endpoints).await.unwrap();
        assert!(started.elapsed() - took < Duration::from_millis(1_900), "the one that answered is asked first");
    }

    #[tokio::test]
    async fn who_is_left_is_asked_last() {
        let (hung, _listener) = hung().await;
        let endpoints = Endpoints::new(&[hung.clone(), alive().await], Duration::from_secs(20), None);
        assert_eq!(endpoints.current(), hung);
        endpoints.leave();
        check(&endpoints).await.unwrap();
        assert_ne!(endpoints.current(), hung);
        endpoints.leave();
        assert_eq!(endpoints.current(), hung);
    }

    #[tokio::test]
    async fn who_was_tried_is_told_and_whether_something_was_sent() {
        let (hung, _listener) = hung().await;
        let endpoints = Endpoints::new(std::slice::from_ref(&hung), Duration::from_secs(2), None);
        let status = check(&endpoints).await.unwrap_err();
        let none = NoAnswer::of(&status).expect("nobody answered");
        assert!(none.sent);
        assert_eq!((none.tried[0].0.as_str(), none.tried.len()), (hung.as_str(), 1));
        assert!(none.tried[0].1.starts_with("no answer within"), "{}", none.tried[0].1);
        let endpoints = Endpoints::new(&["127.0.0.1:1".to_owned()], Duration::from_millis(500), None);
        let status = check(&endpoints).await.unwrap_err();
        assert!(!NoAnswer::of(&status).expect("nobody answered").sent);
    }

    /// Exactly the write methods have a request ID, which makes them safe to retry.
    #[test]
    fn changes_are_known_by_the_names_of_their_methods() {
        let descriptors = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).unwrap();
        let ours = || descriptors.file.iter().filter(|file| file.package() == "twinrail.v1");
        let messages: Vec<&DescriptorProto> = ours().flat_map(|file| &file.message_type).collect();
        let methods: Vec<_> = ours().flat_map(|file| &file.service).flat_map(|service| &service.method).collect();
        assert!(methods.len() > 60, "{}", methods.len());
        for method in methods {
            let request = messages.iter().find(|it| method.input_type().ends_with(&format!(".{}", it.name())));
            let has_id = request.unwrap().field.iter().any(|field| field.name() == "request_id");
            assert_eq!(changes(&format!("/twinrail.v1.XService/{}", method.name())), has_id, "{}", method.name());
        }
    }
}
