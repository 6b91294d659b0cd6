//! The stream to one director. It is attached whenever a path is up, on any rail that works.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;
use twinrail_common::clock;
use twinrail_common::link::{Identity, LONGEST_RETRY, Links, broken_connection, path_ended};
use twinrail_common::telemetry::log_throttle::LogThrottle;
use twinrail_datapath::Machine;
use twinrail_proto::domain::{Name, Rail};
use twinrail_proto::grpc::internal::v1::agent_message::Message;
use twinrail_proto::grpc::internal::v1::agent_service_client::AgentServiceClient;
use twinrail_proto::grpc::internal::v1::{
    AgentMessage, AttachRequest, DirectorMessage, HeldAdapter, ServerLeaseRequest,
};

use super::followed::Followed;
use super::inspector::Inspector;
use super::path_reports::PathReporter;
use crate::application;
use crate::state::clone_mark::CopyMark;

/// The wait before a director that refused or failed is tried again.
const RETRY: Duration = Duration::from_millis(500);
/// Who has been refused for long waits for this part of that time, so that a director with much to do is not kept from it by agents that ask.
const RETRY_SHARE: u32 = 8;
/// How long to wait for a path before a director is called on a rail that may not work.
const UNTRIED: Duration = Duration::from_millis(200);
/// What waits to be sent to one director; older reports are worth nothing once newer ones exist, and are few.
const OUTGOING: usize = 64;
/// The largest assignment: MAX_ADAPTERS_PER_SERVER adapters and their words.
const MAX_MESSAGE: usize = 16 << 20;

/// What all streams of this agent share.
#[derive(Clone)]
pub struct Attacher {
    pub identity: Identity,
    pub links: Links,
    pub request: AttachRequest,
    /// What [`Memory::bound_to`](twinrail_failover::agent::Memory::bound_to) says now.
    pub bound_to: Arc<AtomicU64>,
    /// The cluster that was followed last.
    pub remembers: Arc<AtomicU64>,
    /// What this server has by the newest assignment.
    pub has: Arc<Mutex<Vec<HeldAdapter>>>,
    /// See [`Followed`].
    pub followed: Arc<Followed>,
    pub refusals: Arc<LogThrottle>,
    /// The result of the last attempt to attach to each director: the refusal's text, if there was one.
    pub sessions: Arc<Mutex<BTreeMap<Name, Result<(), String>>>>,
    pub inspector: Arc<Inspector>,
    pub applications: Arc<application::Shared>,
    pub copy: Arc<CopyMark>,
    /// What every director must know: releases and device reports. Each stream sends the newest.
    pub said: watch::Receiver<Arc<Vec<AgentMessage>>>,
    pub heard: mpsc::Sender<DirectorMessage>,
    pub lease_requests: mpsc::Sender<LeaseRequest>,
}

/// A director's request for server leases, with the stream on which it must be answered.
pub struct LeaseRequest {
    pub director: Name,
    pub request: ServerLeaseRequest,
    pub stream: mpsc::WeakSender<AgentMessage>,
}

/// Stays attached to one director until the task is dropped.
pub(crate) async fn stay_attached(attacher: Attacher, director: Name) {
    let machine = Machine::Director(director.clone());
    let mut failing_since = None;
    for untried in Rail::ALL.into_iter().cycle() {
        let mut paths = attacher.links.paths().clone();
        // A director that has not heard of this server yet does not answer its hellos: it is called all the same.
        let _ = tokio::time::timeout(UNTRIED, paths.wait_for(|path_table| path_table.alive(&machine))).await;
        let called = Instant::now();
        let refusal = attach_once(&attacher, &director, untried).await;
        let problem = refusal.as_ref().filter(|it| !broken_connection(it)).map_or("no connection", |it| it.message());
        attacher.sessions.lock().insert(director.clone(), Err(problem.to_owned()));
        match refusal {
            Some(status) => {
                if attacher.refusals.due(&format!("{director}: {}", status.message()), Instant::now()) {
                    tracing::warn!(%director, problem = status.message(), "cannot attach to the director");
                }
                // No director is listening, so retries cannot overload one.
                if broken_connection(&status) {
                    failing_since = None;
                }
                let since: Instant = *failing_since.get_or_insert_with(Instant::now);
                // Who was kept waiting has asked for long enough.
                let pause =
                    (since.elapsed() / RETRY_SHARE).min(LONGEST_RETRY).saturating_sub(called.elapsed()).max(RETRY);
                let up = paths.borrow_and_update().alive(&machine);
                // A path that comes up is news of the director.
                let news = async {
                    if up { std::future::pending().await } else { _ = paths.wait_for(|it| it.alive(&machine)).await }
                };
                if tokio::time::timeout(pause, news).await.is_ok() {
                    failing_since = None;
                }
            }
            None => {
                failing_since = None;
                tokio::time::sleep(RETRY / 20).await;
            }
        }
    }
}

/// One stream, until it ends or its path goes down. Says what the director refused, if it did.
async fn attach_once(attacher: &Attacher, director: &Name, untried: Rail) -> Option<tonic::Status> {
    let Ok((rail, channel)) = attacher.links.stream_channel(director, untried) else { return None };
    let (sender, receiver) = mpsc::channel(OUTGOING);
    let founded = attacher.bound_to.load(Ordering::Relaxed);
    let remembers = attacher.remembers.load(Ordering::Relaxed);
    let (copy, has) = (attacher.copy.is_set(), attacher.has.lock().clone());
    let request = AttachRequest { founded, remembers, copy, has, ..attacher.request.clone() };
    let first = AgentMessage { message: Some(Message::Attach(request)) };
    sender.try_send(first).expect("a new queue has room for its first message");
    let request = attacher.identity.request(ReceiverStream::new(receiver));
    let mut client = AgentServiceClient::new(channel).max_decoding_message_size(MAX_MESSAGE);
    let lost = path_ended(attacher.links.paths().clone(), Machine::Director(director.clone()), rail);
    tokio::pin!(lost);
    let mut stream = tokio::select! {
        answer = client.attach(request) => match answer {
            Ok(answer) => answer.into_inner(),
            Err(status) => {
                if status.code() == Code::AlreadyExists {
                    mark(attacher, true).await;
                }
                attacher.links.forget(director, rail);
                return Some(status);
            }
        },
        () = &mut lost => return drop_channel(attacher, director, rail),
    };
    mark(attacher, false).await;
    tracing::info!(%director, %rail, "attached to the director");
    attacher.sessions.lock().insert(director.clone(), Ok(()));
    let mut inspections = JoinSet::new();
    let mut reporter = PathReporter::default();
    let mut said = attacher.said.clone();
    let mut paths = attacher.links.paths().clone();
    let mut permit_requests = attacher.applications.permits.requests();
    permit_requests.mark_changed();
    said.mark_changed();
    paths.mark_changed();
    loop {
        tokio::select! {
            message = stream.next() => match message {
                Some(Ok(DirectorMessage { inspection: Some(inspection), .. })) => {
                    let (inspector, has) = (attacher.inspector.clone(), attacher.has.lock().clone());
                    inspections.spawn(async move { inspector.inspect(inspection, &has).await });
                }
                Some(Ok(DirectorMessage { permit: Some(grant), .. })) => attacher.applications.permits.on_grant(&grant),
                Some(Ok(DirectorMessage { server_lease: Some(request), .. })) => {
                    let request = LeaseRequest { director: director.clone(), request, stream: sender.downgrade() };
                    // If the queue is full, the director's next request replaces this one.
                    _ = attacher.lease_requests.try_send(request);
                }
                Some(Ok(message)) => attacher.heard.send(message).await.ok()?,
                Some(Err(_)) | None => return drop_channel(attacher, director, rail),
            },
            Some(Ok(result)) = inspections.join_next() => {
                sender.send(AgentMessage { message: Some(Message::Inspected(result)) }).await.ok()?;
            }
            Ok(()) = said.changed() => {
                let messages = said.borrow_and_update().clone();
                for message in messages.iter() {
                    sender.send(message.clone()).await.ok()?;
                }
            }
            Ok(()) = permit_requests.changed() => {
                let request = *permit_requests.borrow_and_update();
                if let Some(request) = request {
                    sender.send(AgentMessage { message: Some(Message::Permit(request)) }).await.ok()?;
                }
            }
            Ok(()) = paths.changed() => {
                let report = reporter.report(&paths.borrow_and_update(), attacher.followed.get(clock::now()), clock::now());
                if let Some(report) = report {
                    sender.send(AgentMessage { message: Some(Message::Paths(report)) }).await.ok()?;
                }
            }
            () = &mut lost => return drop_channel(attacher, director, rail),
        }
    }
}

/// Whether this machine is a copy of its server.
async fn mark(attacher: &Attacher, copy: bool) {
    if attacher.copy.is_set() != copy {
        let mark = attacher.copy.clone();
        let _ = tokio::task::spawn_blocking(move || mark.set(copy)).await;
    }
}

fn drop_channel(attacher: &Attacher, director: &Name, rail: Rail) -> Option<tonic::Status> {
    attacher.links.forget(director, rail);
    None
}
