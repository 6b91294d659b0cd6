//! Tokens: a director makes them, and redeems them for a server's first certificate or for the CA's key.

use std::time::Duration;

use tokio::time::Instant;
use tonic::{Request, Response, Status};
use twinrail_common::config::{CipherSetting, InitialDirector, Protect, Transport};
use twinrail_proto::domain::{CaStep, Name};
use twinrail_proto::grpc::internal::v1::join_service_server::JoinService;
use twinrail_proto::grpc::internal::v1::{EnrolRequest, EnrolResponse, JoinRequest, JoinResponse};
use twinrail_raft_store::state::{Operation, State};
use twinrail_security::{Kind, PublicKey, Seconds, TOKEN_LIFETIME, Token, now};

use crate::cluster::calls::cluster::Cluster;
use crate::machine::access::caller::{Caller, Proof};
use crate::machine::access::permission::Permission;
use crate::machine::access::security::{Keys, Refusal};
use crate::raft::calls::CallError;

const COMMITS_WITHIN: Duration = Duration::from_secs(5);

/// Directors that join together must get different IDs.
static REGISTERING: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

pub struct JoinEndpoint {
    pub cluster: Cluster,
}

impl Cluster {
    /// The token, and when it ends. A director's token names only this director.
    pub fn make_token(&self, keys: &Keys, kind: Kind, name: &Name, maker: Option<Permission>) -> (String, Seconds) {
        let core = self.core();
        let members = core.members.all();
        let authorities = keys.authorities();
        let asked = members.iter().filter(|(it, _)| kind == Kind::Server || **it == core.own);
        let token = Token {
            principal: keys.principal(kind, name),
            id: rand::random(),
            ends: now() + TOKEN_LIFETIME.as_secs(),
            authority: authorities.presenting().fingerprint(),
            verbs: [core.config.rail.a, core.config.rail.b].map(|it| it == Transport::Verbs),
            rdma_disks: [core.config.rail.a, core.config.rail.b].map(|it| it == Transport::RdmaDisks),
            protects_frames: core.config.rails.protect == Protect::Frames,
            aes_gcm: core.config.rails.cipher == CipherSetting::AesGcm,
            directors: asked.map(|(name, it)| (name.clone(), it.rails)).collect(),
        };
        if kind == Kind::Director {
            let mut unspent = keys.unspent_tokens.lock();
            unspent.retain(|_, (ends, _)| *ends >= now());
            unspent.insert(token.id, (token.ends, maker));
        }
        (token.sign(authorities.presenting(), scope(keys, kind)), token.ends)
    }
}

fn scope(keys: &Keys, kind: Kind) -> &[u8] {
    if kind == Kind::Director { &keys.token_scope } else { &[] }
}

impl JoinEndpoint {
    async fn redeem(&self, keys: &Keys, request: JoinRequest) -> Result<JoinResponse, Status> {
        let authorities = keys.authorities();
        let checked = Token::read(&request.token).and_then(|it| {
            Token::verify(&request.token, authorities.presenting(), scope(keys, it.principal.kind), now())
        });
        let token = checked.map_err(|error| Status::unauthenticated(error.to_string()))?;
        let (kind, name) = (token.principal.kind, &token.principal.name);
        match kind {
            _ if token.principal != keys.principal(kind, name) => {
                Err(Status::unauthenticated("the token belongs to another cluster"))
            }
            Kind::Server => self.admit_server(keys, &token, &request.public_key).await,
            Kind::Director => self.admit_director(keys, &token, &request.director).await,
            Kind::User => Err(Status::unauthenticated("only servers and directors can join with a token")),
        }
    }

    async fn admit_server(&self, keys: &Keys, token: &Token, key: &[u8]) -> Result<JoinResponse, Status> {
        let key = PublicKey::from_der(key).map_err(|error| Status::invalid_argument(format!("public_key: {error}")))?;
        let name = &token.principal.name;
        let operation = Operation::JoinServer { name: name.clone(), key: key.id(), token: token.id };
        let joined = self.cluster.apply(operation, format!("server {name}"), Instant::now() + COMMITS_WITHIN).await;
        joined.map_err(|error| match error {
            CallError::Rejected(_) => Status::permission_denied(error.to_string()),
            _ => Status::unavailable(error.to_string()),
        })?;
        let authorities = keys.authorities();
        let certificate =
            keys.issue(&authorities, Kind::Server, name, &key).map_err(|error| Status::internal(error.to_string()))?;
        Ok(JoinResponse { authority: authorities.server_pem(), certificate: certificate.pem(), ..Default::default() })
    }

    async fn admit_director(&self, keys: &Keys, token: &Token, entry: &str) -> Result<JoinResponse, Status> {
        // A director that has only one of the two CAs would give the servers keys that the others do not use yet.
        if keys.authorities().step() == CaStep::Switch {
            return Err(Status::permission_denied(
                "the cluster's CA is being replaced; join when `twinrail cluster show` says that this is complete. If the \
                 rotation waits for this director, remove it first",
            ));
        }
        let (ends, maker) = keys.unspent_tokens.lock().remove(&token.id).ok_or_else(|| {
            Status::permission_denied(
                "this token was already used; create a new one with `twinrail token create --director NAME`",
            )
        })?;
        if let Some(Err(denial)) = maker.as_ref().map(|it| self.cluster.permits(it)) {
            return Err(Status::permission_denied(format!(
                "the user who created this token is no longer authorized: {denial}"
            )));
        }
        let registered = if entry.is_empty() {
            // A configured director must be able to fetch the CA without a quorum.
            Ok(entries(&self.cluster.core().state.read()))
        } else {
            self.register(&token.principal.name, entry).await
        };
        let directors = registered.map_err(|error| {
            keys.unspent_tokens.lock().insert(token.id, (ends, maker));
            Status::permission_denied(format!("cannot register the director: {error}"))
        })?;
        Ok(JoinResponse {
            authority: keys.authorities().presenting().secret_pem(),
            certificate: String::new(),
            directors,
        })
    }

    /// Adds the director, unless it is registered and has never run. Returns the entries of all directors.
    async fn register(&self, name: &Name, entry: &str) -> Result<String, CallError> {
        let entry: InitialDirector =
            serde_json::from_str(entry).map_err(|it| CallError::InvalidTarget(it.to_string()))?;
        let (_one_at_a_time, deadline) = (REGISTERING.lock().await, Instant::now() + COMMITS_WITHIN);
        let (known, id) = {
            let state = self.cluster.read(false, deadline).await?;
            (
                state.directors().get(name).map(|it| it.value.clone()),
                state.director_ids().max().unwrap_or(0).saturating_add(1),
            )
        };
        match known {
            Some(it) if it.store_id.is_none() && it.rails == entry.rails() => {}
            Some(_) => {
                let problem =
                    format!("'{name}' already exists; to replace it, first run `twinrail director remove {name}`");
                return Err(CallError::InvalidTarget(problem));
            }
            None => {
                let director = InitialDirector { name: name.clone(), id, ..entry }.record();
                self.cluster
                    .apply(Operation::CreateDirector(director), format!("token for director {name}"), deadline)
                    .await?;
            }
        }
        let state = self.cluster.read(false, deadline).await?;
        Ok(entries(&state))
    }
}

/// The `[[directors]]` entries of all directors, as JSON.
fn entries(state: &State) -> String {
    let entries: Vec<InitialDirector> = state.directors().values().map(|it| (&it.value).into()).collect();
    serde_json::to_string(&entries).expect("an entry is plain data")
}

#[tonic::async_trait]
impl JoinService for JoinEndpoint {
    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinResponse>, Status> {
        let (Caller { from, proof }, security) = (Caller::of(request.extensions()), &self.cluster.core().security);
        let keys = security.keys.as_ref().filter(|_| !matches!(proof, Proof::Nothing));
        let keys = keys.ok_or_else(|| Status::unauthenticated("joining with a token requires TLS"))?;
        let holder = Token::read(&request.get_ref().token).map(|it| it.principal.to_string()).unwrap_or_default();
        let redeemed = self.redeem(keys, request.into_inner()).await;
        match &redeemed {
            Ok(_) => tracing::info!(?from, holder, "a token was redeemed"),
            Err(_) => security.count(Refusal::Token),
        }
        redeemed.map(Response::new)
    }

    async fn enrol(&self, request: Request<EnrolRequest>) -> Result<Response<EnrolResponse>, Status> {
        let Caller { from, proof } = Caller::of(request.extensions());
        let keys = self.cluster.security().keys.as_ref().filter(|_| !matches!(proof, Proof::Nothing));
        let (keys, from) = keys.zip(from).ok_or_else(|| Status::unauthenticated("enrolling requires TLS"))?;
        self.cluster.enrol(keys, from.ip(), request.get_ref()).map(Response::new)
    }
}
