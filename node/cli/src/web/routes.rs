//! The HTTP routes: the UI's files, login and logout, and the API as gRPC-Web.

use std::convert::Infallible;
use std::io::Write;
use std::net::IpAddr;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post, post_service};
use futures::StreamExt;
use futures::future::select;
use http::header::{AUTHORIZATION, CONTENT_TYPE, SET_COOKIE, TE};
use http::{HeaderMap, StatusCode};
use http_body_util::{BodyStream, StreamBody};
use tonic::Status;
use tower::{Layer, service_fn};

use super::assets;
use super::guard::{Guard, RESPONSE_HEADERS};
use super::listen::READ_TIMEOUT;
use super::logins::Logins;
use super::upstream::Upstream;
use crate::endpoints::MAX_REQUEST;

const MAX_LOGIN_REQUEST: usize = 1024;

pub struct Site {
    pub mode: Mode,
    pub guard: Guard,
    pub logins: Logins,
    pub upstream: Upstream,
}

pub enum Mode {
    /// Every call has the identity of the command's user.
    Personal {
        url: String,
        actor: String,
    },
    Team,
}

pub fn router(site: Arc<Site>) -> Router {
    let api = service_fn({
        let site = site.clone();
        move |request: Request<tonic::body::Body>| {
            let (site, request) = (site.clone(), request.map(Body::new));
            async move { Ok::<_, Infallible>(site.forward(request).await.unwrap_or_else(Status::into_http)) }
        }
    });
    Router::new()
        .route("/login", post(login))
        .route("/logout", post(logout))
        .route("/twinrail.v1.{service}/{method}", post_service(tonic_web::GrpcWebLayer::new().layer(api)))
        .fallback(get(assets::serve))
        .layer(from_fn_with_state(site.clone(), guard))
        .with_state(site)
}

async fn guard(State(site): State<Arc<Site>>, request: Request, next: Next) -> impl IntoResponse {
    let response = match site.guard.check(request.method(), request.headers()) {
        Ok(()) => next.run(request).await,
        Err(problem) => (StatusCode::FORBIDDEN, problem).into_response(),
    };
    (RESPONSE_HEADERS, response)
}

async fn login(State(site): State<Arc<Site>>, headers: HeaderMap, body: Body) -> Response {
    let body = read(body, MAX_LOGIN_REQUEST).await.unwrap_or_default();
    let secret = String::from_utf8_lossy(&body);
    let token = match site.mode {
        Mode::Personal { .. } if site.logins.redeem_link(&secret) => Ok(None),
        Mode::Personal { .. } => Err("the link was already used, or `twinrail web` has restarted".to_owned()),
        Mode::Team => site.upstream.redeem(&secret).await.map(Some),
    };
    match token {
        Ok(token) => {
            site.print_link();
            site.logins.end(&headers);
            let (cookie, key) = site.logins.begin(token, &headers, site.guard.is_tls);
            ([(SET_COOKIE, cookie)], key).into_response()
        }
        Err(problem) => (StatusCode::UNAUTHORIZED, problem).into_response(),
    }
}

async fn logout(State(site): State<Arc<Site>>, headers: HeaderMap) {
    site.logins.end(&headers);
}

async fn read(body: Body, limit: usize) -> Result<Bytes, Status> {
    let body = tokio::time::timeout(READ_TIMEOUT, axum::body::to_bytes(body, limit)).await.ok().and_then(Result::ok);
    body.ok_or_else(|| Status::invalid_argument(format!("the request is incomplete, or exceeds {limit} bytes")))
}

impl Site {
    pub fn print_link(&self) {
        if let Mode::Personal { url, .. } = &self.mode {
            // The UI keeps running if a script reads only the first link.
            _ = writeln!(std::io::stdout(), "{}", self.logins.create_link(url));
        }
    }

    /// Forwards the path and the body. No header of the browser reaches the director.
    async fn forward(&self, request: Request) -> Result<Response, Status> {
        let (head, body) = request.into_parts();
        let login = self.logins.find(&head.headers).ok_or_else(|| Status::unauthenticated("you are not logged in"))?;
        let actor = match (&self.mode, head.extensions.get::<IpAddr>()) {
            (Mode::Personal { actor, .. }, _) => actor.clone(),
            (Mode::Team, from) => from.map_or("web".to_owned(), |it| format!("web:{}", it.to_canonical())),
        };
        let mut call = Request::post(head.uri.path()).version(http::Version::HTTP_2);
        call = call.header(CONTENT_TYPE, "application/grpc").header(TE, "trailers").header("x-twinrail-actor", actor);
        if let Some(token) = &login.token {
            call = call.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        let call = call.body(read(body, MAX_REQUEST).await?).map_err(|error| Status::internal(error.to_string()))?;
        let (response, connection) = self.upstream.call(call).await?;
        let end = select(Box::pin(login.ended()), Box::pin(connection.abandoned()));
        Ok(response.map(|body| Body::new(StreamBody::new(BodyStream::new(body).take_until(end)))))
    }
}
