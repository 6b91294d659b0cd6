//! The agents' service. Each agent has a stream to every director: it receives its assignment, and reports its paths,
//! its devices and the profiles that it has released.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::OptionFuture;
use tokio::sync::{Notify, mpsc};
use tokio::time::Instant;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};
use twinrail_common::clock;
use twinrail_common::upgrade::{can_join, has_own_networks, too_old};
use twinrail_control::repair::Observations;
use twinrail_control::{AgentEvent, Event};
use twinrail_failover::grace::Boot;
use twinrail_proto::domain::{KeyId, Name, RailAddresses, Revision};
use twinrail_proto::grpc::convert::timestamp;
use twinrail_proto::grpc::internal::v1::agent_message::Message;
use twinrail_proto::grpc::internal::v1::agent_service_server::AgentService;
use twinrail_proto::grpc::internal::v1::{
    Activity, AgentMessage, AttachRequest, DirectorMessage, PermitGrant, Released,
};
use twinrail_raft_store::state::{Operation, Rejection, State};
use twinrail_security::Certificate;

use super::disk_claims::follow_claims;
use super::held::{REGISTER_TIMEOUT, lay_to_rest};
use super::live_moves::notify_targets;
use super::renewal::{Renewal, has_same_keys};
use super::repair::observations;
use super::reported::settle_bindings;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::{Core, SharedCore};
use crate::machine::access::caller::{Caller, Certified};
use crate::machine::access::security::Refusal;
use crate::raft::calls::CallError;
use crate::reports::agents::server_paths;
use crate::reports::clones::{ClaimError, known_elsewhere};
use crate::serving::grace::read_consent;

/// Assignments that wait for a slow agent; each is whole, so older ones are worth nothing.
const OUTGOING: usize = 4;

/// The agents' service of a director.
pub struct AgentEndpoint {
    pub core: SharedCore,
}

impl AgentEndpoint {
    /// A known key is the server's, whatever its certificate says. Another key needs a certificate for this name that is in date.
    fn check_certificate(&self, called: &Name, caller: &Certified) -> Result<(), Status> {
        let (holder, key, state) =
            (&caller.certificate.principal.name, caller.certificate.key.id(), self.core.state.read());
        let keys = self.core.security.keys.as_ref();
        let problem = match caller.dates {
            _ if state.server_called(called).is_some_and(|it| it.key == Some(key)) => return Ok(()),
            _ if holder != called => {
                format!("this machine has joined as server '{holder}', and cannot attach as server '{called}'")
            }
            _ if state.is_revoked(key) => Rejection::KeyRevoked { server: called.clone() }.to_string(),
            Err(dates) => format!(
                "{dates}; the server's key is not registered in this cluster. If the clocks are correct, join again"
            ),
            // The connection may be older than the retirement of its CA.
            Ok(()) if keys.is_some_and(|keys| !keys.authorities().has_issued(&caller.certificate)) => {
                "the certificate is from a CA that was retired; join again".to_owned()
            }
            Ok(()) => return Ok(()),
        };
        self.core.security.count(Refusal::Denied);
        Err(Status::permission_denied(problem))
    }

    /// A forced rotation of the CA may have given up on a server that had already stored its new certificate.
    fn readmit(&self, certificate: &Certificate) {
        let key = certificate.key.id();
        if self.core.state.read().last_ca_rotation().is_some_and(|rotation| rotation.left_behind.contains(&key)) {
            let (cluster, certificate) = (Cluster::new(self.core.clone()), certificate.clone());
            tokio::spawn(async move { cluster.confirm_certificate(&certificate).await });
        }
    }

    /// A server that follows a cluster of the same name from before has other epochs for the same adapters: it would do nothing
    /// that it is told here. If no cluster is founded yet, the server waits: otherwise it would join the new one.
    async fn check_bootstrap(&self, server: &Name, request: &AttachRequest) -> Result<(), Status> {
        let (theirs, remembers) = (request.founded, request.founded.max(request.remembers) != 0);
        let note = || self.core.reports.remembering.note(server, remembers, clock::now());
        if !self.core.consensus.founded() {
            note();
        }
        if theirs == 0 {
            return Ok(());
        }
        let founded = tokio::time::timeout(REGISTER_TIMEOUT, self.core.consensus.founded_at()).await;
        let Ok(ours) = founded else {
            note();
            return Err(Status::unavailable("this director is not a member of a cluster yet"));
        };
        if theirs == ours {
            return Ok(());
        }
        Err(Status::failed_precondition(format!(
            "this cluster was bootstrapped at {}, but the server belongs to another cluster of the same name, \
             bootstrapped at {}. If that cluster is permanently lost, delete epochs.json in the server's `state_dir` \
             and restart its agent",
            timestamp(ours),
            timestamp(theirs)
        )))
    }

    /// Makes sure that the server is registered with this machine and these addresses, and says which one it is.
    async fn register(&self, machine: &Attaching, copy: bool) -> Result<Name, Status> {
        if let Some(server) = machine.server(&self.core.state.read()) {
            return Ok(server);
        }
        let Attaching { called, machine_id, rails, key } = machine;
        let known = known_elsewhere(&self.core.state.read(), called, machine_id, *rails);
        if let Some((server, known)) = known.filter(|_| copy) {
            return Err(self.refusal(CallError::Claim(ClaimError::Copy { server, known, here: *rails })));
        }
        let operation =
            Operation::AttachServer { name: called.clone(), machine_id: machine_id.clone(), rails: *rails, key: *key };
        let (cluster, deadline) = (Cluster::new(self.core.clone()), Instant::now() + REGISTER_TIMEOUT);
        let done = cluster.apply(operation, format!("server {called}"), deadline).await;
        let done = done.map_err(|error| self.refusal(error))?;
        self.core.consensus.applied(done.revision).await;
        let server = machine.server(&self.core.state.read());
        server.ok_or_else(|| Status::unavailable("the server was modified concurrently; attach again"))
    }

    fn refusal(&self, error: CallError) -> Status {
        let message = error.to_string();
        match error {
            CallError::Rejected(_) => Status::failed_precondition(message),
            CallError::Claim(ClaimError::Copy { server, here, .. }) => {
                if self.core.reports.claims.refused(&server, here) {
                    tracing::warn!(%server, problem = message, "rejected a clone of a server");
                }
                Status::already_exists(message)
            }
            _ => Status::unavailable(message),
        }
    }
}

/// A machine that attaches.
struct Attaching {
    /// The name in its configuration.
    called: Name,
    machine_id: String,
    rails: RailAddresses,
    /// None: it has no certificate, and this director accepts that.
    key: Option<KeyId>,
}

impl Attaching {
    fn read(request: &AttachRequest, key: Option<KeyId>) -> Result<Self, Status> {
        let called =
            Name::new(&request.server).map_err(|error| Status::invalid_argument(format!("server: {error}")))?;
        if !can_join(&request.version) {
            return Err(Status::failed_precondition(too_old(&format!("the agent of server {called}"))));
        }
        let rails = RailAddresses { a: address("rail_a", &request.rail_a)?, b: address("rail_b", &request.rail_b)? };
        Ok(Self { called, machine_id: request.machine_id.clone(), rails, key })
    }

    /// The server that it is, if that is registered as it says.
    fn server(&self, state: &State) -> Option<Name> {
        let known = state.server_called(&self.called)?;
        let same = known.machine_id.as_ref() == Some(&self.machine_id) && known.rails == Some(self.rails);
        let has_key = self.key.is_none() || self.key == known.key;
        (same && has_key && *known.name_there() == self.called).then(|| known.name.clone())
    }
}

/// Such a profile may have been deployed while the server was offline.
fn check_own_networks(state: &State, server: &Name, version: &str) -> Result<(), Status> {
    match state
        .profiles_on(server)
        .find(|profile| profile.application.settings.own_network && !has_own_networks(version))
    {
        Some(profile) => Err(Status::failed_precondition(format!(
            "profile {} has its own network, which this agent cannot provide; upgrade the agent",
            profile.name
        ))),
        None => Ok(()),
    }
}

fn address(field: &str, text: &str) -> Result<std::net::IpAddr, Status> {
    text.parse().map_err(|_| Status::invalid_argument(format!("{field}: {text:?} is not an IP address")))
}

#[tonic::async_trait]
impl AgentService for AgentEndpoint {
    type AttachStream = ReceiverStream<Result<DirectorMessage, Status>>;

    async fn attach(&self, request: Request<Streaming<AgentMessage>>) -> Result<Response<Self::AttachStream>, Status> {
        let (caller, mut incoming) = (Caller::of(request.extensions()), request.into_inner());
        let first = incoming
            .next()
            .await
            .ok_or_else(|| Status::invalid_argument("the stream ended before its first message"))??;
        let Some(Message::Attach(attach)) = first.message else {
            return Err(Status::invalid_argument("the first message must be AttachRequest"));
        };
        let machine = Attaching::read(&attach, caller.certified().map(|it| it.certificate.key.id()))?;
        caller.certified().map_or(Ok(()), |it| self.check_certificate(&machine.called, it))?;
        self.check_bootstrap(&machine.called, &attach).await?;
        let server = self.register(&machine, attach.copy).await?;
        if let Some(caller) = caller.certified() {
            self.readmit(&caller.certificate);
        }
        self.core.reports.claims.settled(&server, machine.rails);
        lay_to_rest(&self.core, &server, &attach.has).await?;
        settle_bindings(&self.core, &server, &attach.has).await?;
        check_own_networks(&self.core.state.read(), &server, &attach.version)?;
        let (sender, receiver) = mpsc::channel(OUTGOING);
        let (session, wake) = self.core.reports.agents.attach(&server, sender.downgrade());
        self.core.reports.agents.on_version(&server, session, &attach.version);
        self.core.reports.agents.on_defined(&server, session, &attach.applications);
        tracing::info!(%server, session, "an agent attached");
        let boot = Some(attach.boot).filter(|boot| *boot != 0).map(Boot);
        let core = self.core.clone();
        let certified = core.security.keys.clone().zip(caller.certified());
        let renewal = certified.map(|(keys, it)| Renewal::new(keys, machine.called.clone(), it.certificate.clone()));
        // In a task, because a call can be dropped at any await, and a session must end.
        tokio::spawn(async move {
            core.control.send(Event::Agent { server: server.clone(), session, event: AgentEvent::Attached }).await;
            core.control.send(Event::Booted { server: server.clone(), session, boot }).await;
            let cluster = Cluster::new(core.clone());
            let claims_changed = Notify::new();
            let replies = sender.clone();
            let pushing = push(core.clone(), (&machine, renewal), (server.clone(), session), wake, sender);
            // Stop listening as soon as the machine is no longer registered as the server.
            tokio::select! {
                () = pushing => {}
                () = listen(&core, &machine, &server, session, (incoming, replies), &claims_changed) => {}
                never = follow_claims(&cluster, &server, &claims_changed) => match never {},
            }
            detach(&core, &server, session).await;
            tracing::info!(%server, session, "an agent detached");
        });
        Ok(Response::new(ReceiverStream::new(receiver)))
    }
}

/// Sends the assignment whenever it differs from what was sent last, as long as the machine is the server.
async fn push(
    core: SharedCore,
    (machine, mut renewal): (&Attaching, Option<Renewal>),
    (server, session): (Name, u64),
    wake: Arc<Notify>,
    sender: mpsc::Sender<Result<DirectorMessage, Status>>,
) {
    let mut last: Option<DirectorMessage> = None;
    loop {
        let due = renewal.as_ref().map(|it| it.due);
        tokio::select! {
            () = wake.notified() => {}
            Some(()) = OptionFuture::from(due.map(tokio::time::sleep_until)), if due.is_some() => {}
            () = sender.closed() => return,
        }
        if machine.server(&core.state.read()).as_ref() != Some(&server) {
            let _ = sender
                .try_send(Err(Status::aborted("this machine is no longer registered as the server; attach again")));
            return;
        }
        let mut message = super::assignment::assignment(&core, &server);
        if let Some(renewal) = &mut renewal {
            renewal.add_to(&mut message, core.state.read().ca_rotation());
            core.reports.agents.on_certificate(&server, session, renewal.certificate_ends());
        }
        let same = last.as_ref().is_some_and(|last| {
            last.profiles == message.profiles
                && last.directors == message.directors
                && last.timing == message.timing
                && last.qos == message.qos
                && last.rail_mbps == message.rail_mbps
                && last.lacks_quorum_lease == message.lacks_quorum_lease
                && last.sees_shutdown == message.sees_shutdown
                && last.vnics_without_lan == message.vnics_without_lan
                && has_same_keys(last, &message)
        });
        if !same && sender.send(Ok(message.clone())).await.is_err() {
            return;
        }
        last = Some(message);
    }
}

/// Takes the agent's reports until its stream ends.
async fn listen(
    core: &Core,
    machine: &Attaching,
    server: &Name,
    session: u64,
    (mut incoming, replies): (Streaming<AgentMessage>, mpsc::Sender<Result<DirectorMessage, Status>>),
    claims_changed: &Notify,
) {
    let send = |event| core.control.send(Event::Agent { server: server.clone(), session, event });
    let mut known_resumed = BTreeSet::new();
    let mut known_applications = Observations::new();
    while let Some(Ok(AgentMessage { message: Some(message) })) = incoming.next().await {
        match message {
            // `push` cannot end the session while the agent reads nothing.
            _ if machine.server(&core.state.read()).as_ref() != Some(server) => {}
            Message::Paths(report) => {
                core.reports.agents.on_paths(server, session, &report);
                send(AgentEvent::Paths(server_paths(&report))).await;
            }
            Message::Released(Released { profile, revision }) => {
                let Ok(profile) = Name::new(profile) else { continue };
                send(AgentEvent::Released { profile, revision: Revision(revision) }).await;
            }
            Message::Devices(report) => {
                let guests = report.prepared.iter().filter(|guest| guest.resumed);
                let resumed: BTreeSet<Revision> = guests.map(|guest| Revision(guest.bound_since)).collect();
                // The applications of a server that shuts down fail, because systemd stops them.
                let is_running = report.activity() != Activity::ShuttingDown;
                let applications = observations(if is_running { &report.applications } else { &[] }, server);
                core.reports.agents.on_devices(server, session, report);
                claims_changed.notify_one();
                notify_targets(core, server);
                if applications != known_applications {
                    known_applications.clone_from(&applications);
                    send(AgentEvent::Applications(applications)).await;
                }
                if resumed != known_resumed {
                    known_resumed.clone_from(&resumed);
                    send(AgentEvent::Resumed(resumed)).await;
                }
            }
            Message::Permit(request) => {
                if let Some(permit) = grant_permits(core, server, request.asked_at) {
                    // If the queue is full, the agent's next request replaces this one.
                    _ = replies.try_send(Ok(DirectorMessage { permit: Some(permit), ..DirectorMessage::default() }));
                }
            }
            Message::ServerLease(grant) => {
                let consent = read_consent(grant);
                core.control.send(Event::Consented { server: server.clone(), session, consent }).await;
            }
            Message::Inspected(result) => core.reports.agents.on_inspected(server, session, result),
            Message::Attach(_) => break,
        }
    }
}

fn grant_permits(core: &Core, server: &Name, asked_at: u64) -> Option<PermitGrant> {
    let grant = core.control.grant_permits(server, &core.state.read())?;
    let profiles = grant.profiles.into_iter().map(|(profile, since)| (profile.into(), since.0)).collect();
    Some(PermitGrant { asked_at, duration_ms: grant.duration.as_millis() as u64, profiles })
}

async fn detach(core: &Core, server: &Name, session: u64) {
    core.reports.agents.detach(server, session);
    core.control.send(Event::Agent { server: server.clone(), session, event: AgentEvent::Detached }).await;
}
