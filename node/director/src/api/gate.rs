//! The gate before all methods of the API. It admits a caller by [`permissions`](super::permissions), or refuses it.

use std::time::Duration;

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use tokio::time::Instant;
use tonic::Status;
use twinrail_common::config::Mode;
use twinrail_proto::domain::{KeyId, Role};
use twinrail_security::{Authority, Kind, SessionToken, api_token, now};

use super::json::named_resource;
use super::permissions::{Need, need};
use super::status;
use crate::cluster::calls::access::{Refused, is_read};
use crate::cluster::calls::cluster::Cluster;
use crate::machine::access::caller::Caller;
use crate::machine::access::caller::Certified;
use crate::machine::access::caller::Proof;
use crate::machine::access::permission::Permission;
use crate::machine::access::security::Refusal;

/// A refused user may have been created or changed a moment ago, at another director.
const CATCHES_UP_WITHIN: Duration = Duration::from_secs(1);

const WHO: &str = "authentication required: connect over TLS with a user certificate or an API token, or as root on the \
     director's unix socket";

/// What the gate has found out. Handlers find it in the request's extensions.
#[derive(Clone, Debug, Default)]
pub struct Admitted {
    /// For the audit trail. None: nothing is proved.
    pub name: Option<String>,
    /// None: no role is needed.
    pub permit: Option<Permission>,
    /// The caller presented a session token instead of a certificate.
    pub is_session: bool,
}

pub async fn gate(State(cluster): State<Cluster>, mut request: Request, next: Next) -> Response {
    let (caller, path) = (Caller::of(request.extensions()), request.uri().path().to_owned());
    let authorization = request.headers().get(http::header::AUTHORIZATION).and_then(|it| it.to_str().ok());
    let session = authorization.and_then(SessionToken::in_header).map(str::to_owned);
    // Set if the caller is known, but may not make the call.
    let mut denied = None;
    let admitted = match (session, authorization.and_then(api_token::in_header).map(api_token::hash)) {
        (Some(token), _) => admit_session(&cluster, &caller, &token, &path, &mut denied).await,
        (None, Some(hash)) => admit_token(&cluster, &caller, hash, &path, &mut denied).await,
        (None, None) => admit(&cluster, &caller, &path, &mut denied).await,
    };
    match admitted {
        Ok(admitted) => {
            request.extensions_mut().insert(admitted);
            next.run(request).await
        }
        Err(status) => {
            if let Some(name) = denied {
                let (method, address) = (method(&path), caller.from.map(|peer| peer.ip()));
                let resource = if is_read(method) { None } else { named_resource(request).await };
                cluster.note_refusal(name, Refused { method, resource, address }).await;
            }
            status.into_http()
        }
    }
}

async fn admit(
    cluster: &Cluster,
    caller: &Caller,
    path: &str,
    denied: &mut Option<String>,
) -> Result<Admitted, Status> {
    let (need, security) = (need(path), cluster.security());
    let is_open = match security.mode {
        Mode::Open => true,
        Mode::AcceptsOpen => caller.certified().is_none() && matches!(need, Some(Need::Role(_))),
        Mode::Secure => false,
    };
    let unknown = |problem: String| {
        security.count(Refusal::Unauthenticated);
        status::unauthenticated(problem)
    };
    match &caller.proof {
        Proof::Local if security.mode.has_keys() => {
            Ok(Admitted { name: Some(format!("root on {}", cluster.own())), ..Admitted::default() })
        }
        _ if is_open || need == Some(Need::Nothing) => Ok(Admitted::default()),
        Proof::Certified(it) if !cluster.is_of_this(&it.certificate.principal) => {
            Err(unknown(format!("the certificate belongs to another cluster: {}", it.certificate.principal)))
        }
        Proof::Certified(it) => match need {
            Some(need) => admit_certified(cluster, it, need, denied).await,
            None => Err(unimplemented(path)),
        },
        Proof::Nothing | Proof::Anonymous | Proof::Local => Err(unknown(WHO.to_owned())),
    }
}

fn unimplemented(path: &str) -> Status {
    Status::unimplemented(format!("this director does not implement the method {path}"))
}

fn method(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

/// A call with a session token never has more rights than the token's user, whatever its connection proves.
async fn admit_session(
    cluster: &Cluster,
    caller: &Caller,
    token: &str,
    path: &str,
    denied: &mut Option<String>,
) -> Result<Admitted, Status> {
    let keys = cluster.keys().ok().filter(|_| !matches!(caller.proof, Proof::Nothing));
    let verify = |ca: &Authority| Some((SessionToken::verify(token, ca, now())?, ca.fingerprint()));
    let token = keys.and_then(|it| it.authorities().trusted().find_map(|ca| verify(ca)));
    let Some((SessionToken { principal, key, .. }, signer)) = token.filter(|(it, _)| cluster.is_of_this(&it.principal))
    else {
        cluster.security().count(Refusal::Unauthenticated);
        return Err(status::unauthenticated("the session token is invalid or has expired: log in again".to_owned()));
    };
    let roles = match need(path).ok_or_else(|| unimplemented(path))? {
        Need::Role(roles) | Need::Proved(roles) => roles,
        Need::Nothing => &Role::ALL,
        Need::UserKey => return Err(status::denied("this call requires a user certificate".to_owned())),
    };
    let permit = Permission { session_ca: Some(signer), ..Permission::new(principal.name.clone(), key, roles) };
    let admitted = check(cluster, permit).await;
    *denied = admitted.is_err().then(|| format!("user {}", principal.name));
    Ok(Admitted { is_session: true, ..admitted? })
}

/// Like a session token, an API token overrides what the connection proves.
async fn admit_token(
    cluster: &Cluster,
    caller: &Caller,
    hash: KeyId,
    path: &str,
    denied: &mut Option<String>,
) -> Result<Admitted, Status> {
    let refuse = |problem: &str| {
        cluster.security().count(Refusal::Unauthenticated);
        status::unauthenticated(problem.to_owned())
    };
    if matches!(caller.proof, Proof::Nothing) {
        return Err(refuse("an API token needs https; this one was sent unencrypted, so replace it"));
    }
    let find = || {
        let state = cluster.local_state();
        state.api_token(hash).map(|(user, (name, token))| (user.name.clone(), name.clone(), token.expires))
    };
    if find().is_none() {
        catch_up(cluster).await;
    }
    let (user, token, expires) = find().ok_or_else(|| refuse("the API token is unknown, or was deleted"))?;
    if now() >= expires / 1_000 {
        return Err(refuse(&format!("API token '{token}' of user '{user}' has expired")));
    }
    let name = format!("user {user} (token {token})");
    let permit = |roles: &[Role]| Permission { is_token: true, ..Permission::new(user, hash, roles) };
    let admitted = match need(path).ok_or_else(|| unimplemented(path))? {
        Need::Role(roles) => check(cluster, permit(roles)).await,
        Need::Nothing => check(cluster, permit(&Role::ALL)).await,
        // These would let a stolen token outlast its revocation.
        Need::Proved(_) | Need::UserKey => {
            Err(status::denied("an API token cannot create credentials; use a user certificate".to_owned()))
        }
    };
    *denied = admitted.is_err().then(|| name.clone());
    Ok(Admitted { name: Some(name), ..admitted? })
}

async fn admit_certified(
    cluster: &Cluster,
    caller: &Certified,
    need: Need,
    denied: &mut Option<String>,
) -> Result<Admitted, Status> {
    let (principal, key) = (&caller.certificate.principal, caller.certificate.key.id());
    let name = format!("{} {}", principal.kind.word(), principal.name);
    let roles = match need {
        Need::Role(roles) | Need::Proved(roles) => roles,
        Need::Nothing | Need::UserKey => &Role::ALL,
    };
    let refusal = match (principal.kind, caller.dates) {
        // Only who has the CA's key can have such a certificate.
        (Kind::Director, _) => {
            return Ok(Admitted { name: Some(format!("root on {}", principal.name)), ..Admitted::default() });
        }
        (Kind::Server, _) => status::denied(format!("{name} may not call the API: a user certificate is required")),
        (Kind::User, Err(dates)) if need != Need::UserKey => {
            cluster.security().count(Refusal::Unauthenticated);
            return Err(status::unauthenticated(format!(
                "{dates}; run `twinrail user renew` to get a new certificate"
            )));
        }
        (Kind::User, _) => match check(cluster, Permission::new(principal.name.clone(), key, roles)).await {
            Ok(admitted) => {
                cluster.confirm_certificate(&caller.certificate).await;
                return Ok(admitted);
            }
            Err(refusal) => refusal,
        },
    };
    *denied = Some(name);
    Err(refusal)
}

async fn check(cluster: &Cluster, permit: Permission) -> Result<Admitted, Status> {
    if cluster.permits(&permit).is_err() {
        catch_up(cluster).await;
    }
    let user = cluster.permits(&permit).map_err(status::of_call)?;
    Ok(Admitted { name: Some(format!("user {user}")), permit: Some(permit), is_session: false })
}

async fn catch_up(cluster: &Cluster) {
    _ = cluster.read(false, Instant::now() + CATCHES_UP_WITHIN).await.map(drop);
}
