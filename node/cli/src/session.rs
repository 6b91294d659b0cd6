//! The state shared by all requests of one command.

use std::os::unix::fs::MetadataExt;
use std::time::Duration;

use tonic::Request;
use twinrail_proto::domain::api_address::{API_PORT, API_SOCKET};
use twinrail_proto::grpc::v1;
use twinrail_security::Credentials;

use super::connect::uses_tls;
use super::credentials::{self, Login};
use super::endpoints::Endpoints;
use super::{Format, Options};

/// Maximum response size in bytes; a larger response fails the request. The record of a failover of tens of thousands
/// of adapters exceeds gRPC's default of 4 MiB.
const MAX_ANSWER: usize = 64 << 20;
/// Page size for list requests: the API's maximum.
pub const PAGE_SIZE: i32 = 1000;
/// A change may wait for a lease twice, with a margin for clock drift: a new leader starts the wait again, and a Fibre
/// Channel takeover has a wait of its own.
const LEASES_PER_TIMEOUT: f64 = 2.5;

pub struct Session {
    pub(crate) options: Options,
    request_id: String,
    actor: String,
    endpoints: Endpoints,
}

macro_rules! clients {
    ($($method:ident: $module:ident::$client:ident;)*) => {
        impl Session {
            $(pub fn $method(&self) -> v1::$module::$client<Endpoints> {
                v1::$module::$client::new(self.endpoints.clone()).max_decoding_message_size(MAX_ANSWER)
            })*
        }
    };
}

clients! {
    cluster: cluster_service_client::ClusterServiceClient;
    configuration: configuration_service_client::ConfigurationServiceClient;
    directors: director_service_client::DirectorServiceClient;
    servers: server_service_client::ServerServiceClient;
    lans: lan_service_client::LanServiceClient;
    sans: san_service_client::SanServiceClient;
    pools: pool_service_client::PoolServiceClient;
    qos_policies: qos_policy_service_client::QosPolicyServiceClient;
    access_lists: access_list_service_client::AccessListServiceClient;
    templates: template_service_client::TemplateServiceClient;
    profiles: profile_service_client::ProfileServiceClient;
    vnics: vnic_service_client::VnicServiceClient;
    vhbas: vhba_service_client::VhbaServiceClient;
    failovers: failover_service_client::FailoverServiceClient;
    problems: problem_service_client::ProblemServiceClient;
    tasks: task_service_client::TaskServiceClient;
    users: user_service_client::UserServiceClient;
    tokens: token_service_client::TokenServiceClient;
    traffic: traffic_service_client::TrafficServiceClient;
    volumes: volume_service_client::VolumeServiceClient;
    events: event_service_client::EventServiceClient;
}

impl Session {
    pub fn new(options: Options) -> Self {
        let request_id = options.request_id.clone().unwrap_or_else(|| uuid::Uuid::new_v4().to_string());
        let endpoints = Endpoints::new(
            &endpoints(&options.endpoint),
            options.timeout(),
            credentials::find(options.credentials.as_deref()),
        );
        let named = options.actor.clone().or_else(|| std::env::var("TWINRAIL_ACTOR").ok());
        let actor = named.filter(|it| !it.trim().is_empty()).unwrap_or_else(actor);
        Self { options, request_id, actor, endpoints }
    }

    /// If only one endpoint was given, returns a session that can also fail over to the cluster's other directors.
    pub async fn with_all_directors(&self) -> Self {
        let others = match self.given_endpoints().len() == 1 && self.is_known_elsewhere() {
            true => self.director_endpoints().await.unwrap_or_default(),
            false => Vec::new(),
        };
        Self {
            options: self.options.clone(),
            request_id: self.request_id.clone(),
            actor: self.actor.clone(),
            endpoints: self.endpoints.and(&others),
        }
    }

    /// A session for a slow call that must not be repeated at another director. It uses the current endpoint alone.
    pub fn for_slow_call(&self, timeout: Duration) -> Self {
        Self::new(Options {
            endpoint: vec![self.endpoint().to_owned()],
            timeout: Some(timeout),
            ..self.options.clone()
        })
    }

    pub fn given_endpoints(&self) -> Vec<String> {
        endpoints(&self.options.endpoint)
    }

    /// Access to the local socket does not authenticate the user to other directors.
    pub fn is_known_elsewhere(&self) -> bool {
        !self.endpoint().starts_with("unix:") || self.endpoints.credentials().is_some()
    }

    /// The API addresses of all directors.
    pub async fn director_endpoints(&self) -> Result<Vec<String>, tonic::Status> {
        let request = v1::ListDirectorsRequest { page_size: PAGE_SIZE, stale_ok: true, ..Default::default() };
        let directors = self.directors().list_directors(self.ask(request)).await?.into_inner().directors;
        let addresses = directors.into_iter().map(|it| it.api_address).filter(|it| !it.is_empty());
        let is_open = self.endpoint().starts_with("http://");
        Ok(addresses.map(|it| if is_open { format!("http://{it}") } else { it }).collect())
    }

    pub fn actor(&self) -> &str {
        &self.actor
    }

    /// Returns `None` if the current endpoint does not use TLS.
    pub fn credentials_in_use(&self) -> Option<&Credentials> {
        let found = self.endpoints.credentials();
        let Some(Ok(Login::Certificate(credentials))) = found else { return None };
        uses_tls(self.endpoint(), found).then_some(credentials)
    }

    /// The endpoint that responded last.
    pub fn endpoint(&self) -> &str {
        self.endpoints.current()
    }

    pub fn endpoints(&self) -> &Endpoints {
        &self.endpoints
    }

    /// Whether the latest request may have changed the cluster despite a transport error.
    pub fn may_have_changed(&self) -> bool {
        self.endpoints.changing() && !self.options.dry_run
    }

    /// Builds a request with a deadline.
    pub fn ask<T>(&self, message: T) -> Request<T> {
        let mut request = self.ask_without_end(message);
        request.set_timeout(self.timeout());
        request
    }

    /// Builds a request without a deadline, for streams.
    pub fn ask_without_end<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Ok(actor) = self.actor.as_bytes().try_into() {
            request.metadata_mut().insert("x-twinrail-actor", actor);
        }
        if let Some(Ok(Login::Token { secret, .. })) = self.endpoints.credentials()
            && let Ok(header) = format!("Bearer {secret}").parse()
        {
            request.metadata_mut().insert("authorization", header);
        }
        request
    }

    pub fn stale_ok(&self) -> bool {
        self.options.stale
    }

    pub fn dry_run(&self) -> bool {
        self.options.dry_run
    }

    pub fn force(&self) -> bool {
        self.options.force
    }

    pub fn timeout(&self) -> Duration {
        self.endpoints.timeout()
    }

    /// The timeout for a change that may wait until a director's lease has ended.
    pub async fn lease_timeout(&self) -> Duration {
        if self.has_own_timeout() {
            return self.timeout();
        }
        let lease = self.lease().await.unwrap_or_default();
        self.timeout().max(lease.mul_f64(LEASES_PER_TIMEOUT))
    }

    async fn lease(&self) -> Option<Duration> {
        let cluster = self.cluster().get_cluster(self.ask(v1::GetClusterRequest::default())).await.ok()?;
        cluster.into_inner().timing?.lease?.try_into().ok()
    }

    /// Changes the timeout of all further requests.
    pub fn set_timeout(&self, timeout: Duration) {
        self.endpoints.set_timeout(timeout);
    }

    /// Whether the user gave the timeout.
    pub fn has_own_timeout(&self) -> bool {
        self.options.timeout.is_some()
    }

    /// Whether the user gave the request id.
    pub fn has_own_request_id(&self) -> bool {
        self.options.request_id.is_some()
    }

    pub fn request_id(&self) -> &str {
        &self.request_id
    }

    pub fn format(&self) -> Format {
        self.options.output
    }
}

/// The endpoints from the command line, else from the environment, else the local director.
fn endpoints(given: &[String]) -> Vec<String> {
    if !given.is_empty() {
        return given.to_vec();
    }
    let texts = std::env::var("TWINRAIL_ENDPOINT").unwrap_or_default();
    let named: Vec<String> = texts.split(',').map(str::trim).filter(|it| !it.is_empty()).map(str::to_owned).collect();
    if named.is_empty() { vec![own_director()] } else { named }
}

/// A secure director has a Unix socket. Users without access to it need a certificate.
fn own_director() -> String {
    match std::os::unix::net::UnixStream::connect(API_SOCKET) {
        Ok(_) => format!("unix://{API_SOCKET}"),
        Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => format!("https://127.0.0.1:{API_PORT}"),
        Err(_) => format!("http://127.0.0.1:{API_PORT}"),
    }
}

/// The default actor for the audit log: `cli:anna@admin-1`.
fn actor() -> String {
    let user =
        ["SUDO_USER", "USER", "LOGNAME"].iter().find_map(|name| std::env::var(name).ok().filter(|it| !it.is_empty()));
    // A service manager may set none of these variables.
    let uid = || std::fs::metadata("/proc/self").map_or_else(|_| "somebody".to_owned(), |it| user_name(it.uid()));
    format!("cli:{}@{}", user.unwrap_or_else(uid), host_name())
}

pub fn host_name() -> String {
    std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned()
}

/// Reads all pages of a list: `list_all!(session, pools.list_pools(ListPoolsRequest { stale_ok }), pools)`.
macro_rules! list_all {
    ($session:expr, $client:ident.$method:ident($Request:ident { $($field:ident $(: $value:expr)?),* }), $items:ident) => {{
        let session: &$crate::session::Session = $session;
        let mut request = twinrail_proto::grpc::v1::$Request {
            $($field $(: $value)?,)*
            page_size: $crate::session::PAGE_SIZE,
            ..Default::default()
        };
        let (mut client, mut items) = (session.$client(), Vec::new());
        loop {
            let page = client.$method(session.ask(request.clone())).await?.into_inner();
            items.extend(page.$items);
            if page.next_page_token.is_empty() {
                break items;
            }
            request.page_token = page.next_page_token;
        }
    }};
}

/// Sends a change request. At a terminal it is previewed and confirmed first. Evaluates to `Result<Response, Failure>`.
macro_rules! submit {
    ($session:expr, $client:ident.$method:ident($request:expr)) => {{
        let session: &$crate::session::Session = $session;
        let submitted = async {
            let request = $request;
            if session.is_interactive() {
                let mut preview = Clone::clone(&request);
                preview.validate_only = true;
                let plan = session.$client().$method(session.ask(preview)).await?.into_inner().outcome;
                session.confirm(&plan.unwrap_or_default())?;
            }
            let response = session.$client().$method(session.ask(request)).await?.into_inner();
            response.outcome.iter().for_each(|it| session.warn(it));
            Ok::<_, $crate::failure::Failure>(response)
        };
        submitted.await.map_err(|failure| match session.options.if_needed {
            true => failure.unless_done(stringify!($method)),
            false => failure,
        })
    }};
}

/// Sends a write with the command's request ID and `--dry-run` setting, and evaluates to the response:
/// `send!(session, pools.delete_pool(DeletePoolRequest { name, etag }))`.
macro_rules! send {
    ($session:expr, $client:ident.$method:ident($Request:ident { $($field:ident $(: $value:expr)?),* })) => {{
        let session: &$crate::session::Session = $session;
        let request = twinrail_proto::grpc::v1::$Request {
            $($field $(: $value)?,)*
            request_id: session.request_id().to_owned(),
            validate_only: session.dry_run(),
        };
        $crate::session::submit!(session, $client.$method(request))?
    }};
}

/// Like `send!`, but prints the resulting resource and the outcome: `change!(session, pools.…, pool, "updated")`.
macro_rules! change {
    ($session:expr, $client:ident.$method:ident($Request:ident { $($field:ident $(: $value:expr)?),* }), $one:ident, $done:expr) => {{
        let response = $crate::session::send!($session, $client.$method($Request { $($field $(: $value)?),* }));
        $session.print_changed(&response, response.$one.as_ref(), response.outcome.as_ref(), $done);
    }};
}

/// Like `change!`, for a response without a resource.
macro_rules! act {
    ($session:expr, $client:ident.$method:ident($Request:ident { $($field:ident $(: $value:expr)?),* }), $done:expr) => {{
        let response = $crate::session::send!($session, $client.$method($Request { $($field $(: $value)?),* }));
        $session.print_done(&response, response.outcome.as_ref(), $done);
    }};
}

pub(super) use {act, change, list_all, send, submit};

/// Looks the user up in `/etc/passwd`, falling back to a name like `uid-1000`.
fn user_name(uid: u32) -> String {
    let users = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    let name = users.lines().find_map(|line| {
        let mut fields = line.split(':');
        let name = fields.next()?;
        (fields.nth(1)? == uid.to_string()).then(|| name.to_owned())
    });
    name.unwrap_or_else(|| format!("uid-{uid}"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_audit_trail_names_user_and_host() {
        let actor = super::actor();
        let (user, host) = actor.strip_prefix("cli:").and_then(|it| it.split_once('@')).expect("cli:USER@HOST");
        assert!(!user.is_empty() && !host.is_empty(), "{actor}");
    }
}
