//! JSON over HTTP, as the unary calls of the Connect protocol.
//!
//! ```text
//!   request ──▶ `accept` ──▶ gate ──▶ `transcode` ──▶ the gRPC service
//! ```
//!
//! The gate sees the same path and caller as for gRPC. A body is read only after the gate has admitted its sender.

mod response;
#[cfg(test)]
mod tests;

use std::sync::LazyLock;
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody};
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use http::header::{ALLOW, CONNECTION, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, ORIGIN};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, StatusCode, Version};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use tonic::{Code, Status};
use twinrail_proto::grpc::openapi;
use twinrail_proto::grpc::transcode::Method;

use response::{JSON, Refusal};

/// The limit of a gRPC request.
const MAX_BODY: usize = 4 << 20;
const BODY_WITHIN: Duration = Duration::from_secs(10);
/// A caller without the permission gets less attention.
const MAX_REFUSED_BODY: usize = 64 << 10;
const REFUSED_BODY_WITHIN: Duration = Duration::from_secs(1);
/// A gRPC message follows a compression flag and its length.
const FRAME_HEADER: usize = 5;
/// The header `grpc-timeout` has at most eight digits.
const MAX_TIMEOUT_MS: u64 = 99_999_999;
const GRPC: &str = "application/grpc";
/// Headers with which other APIs make a request conditional, repeatable or a preview, and what to send instead.
const UNSUPPORTED_HEADERS: [(&str, &str); 9] = [
    ("if-match", "the field `etag`"),
    ("if-none-match", "the field `etag`"),
    ("if-unmodified-since", "the field `etag`"),
    ("idempotency-key", "the field `requestId`"),
    ("dry-run", "the field `validateOnly`"),
    ("x-dry-run", "the field `validateOnly`"),
    ("validate-only", "the field `validateOnly`"),
    ("x-validate-only", "the field `validateOnly`"),
    ("x-http-method-override", "the method's own path"),
];

/// Marks the response to a request whose whole body was read.
#[derive(Clone)]
struct BodyWasRead;

pub async fn openapi() -> Response {
    static DOCUMENT: LazyLock<String> = LazyLock::new(|| openapi::document().to_string());
    response::json(StatusCode::OK, DOCUMENT.as_str())
}

/// Passes gRPC calls on unchanged. For other requests, it checks the head and converts errors.
pub async fn accept(request: Request, next: Next) -> Response {
    let is_http_2 = request.version() == Version::HTTP_2;
    if is_http_2 && media_type(request.headers()).starts_with(GRPC) {
        let has_query = request.uri().query().is_some();
        return match check_headers(request.headers()) {
            Ok(()) if has_query => Status::invalid_argument("a gRPC call takes no query parameters").into_http(),
            Ok(()) => next.run(request).await,
            Err(status) => status.into_http(),
        };
    }
    let has_body = !request.body().is_end_stream();
    let mut response = accept_json(request, next).await;
    // An unread body can end an HTTP/1 connection. A client that is not told would send its next request there.
    if !is_http_2 && has_body && response.extensions().get::<BodyWasRead>().is_none() {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

async fn accept_json(mut request: Request, next: Next) -> Response {
    match method_of(&request) {
        Ok(method) => request.extensions_mut().insert(method),
        Err(refusal) => {
            let mut response = refusal.into_response();
            response.headers_mut().insert(ALLOW, HeaderValue::from_static("POST"));
            return response;
        }
    };
    convert_errors(request, next).await
}

/// Gives a gRPC status the form of an HTTP error.
pub async fn convert_errors(request: Request, next: Next) -> Response {
    let response = next.run(request).await;
    Status::from_header_map(response.headers()).map_or(response, |status| Refusal::from(status).into_response())
}

pub async fn transcode(mut request: Request, next: Next) -> Response {
    let Some(method) = request.extensions_mut().remove::<Method>() else { return next.run(request).await };
    let (head, body) = request.into_parts();
    let body = match read_body(body).await {
        Ok(body) => body,
        Err(refusal) => return refusal.into_response(),
    };
    let mut response = call(&method, head, &body, next).await.unwrap_or_else(Refusal::into_response);
    response.extensions_mut().insert(BodyWasRead);
    response
}

/// The resource that a refused request names, whether it is gRPC or JSON.
pub async fn named_resource(request: Request) -> Option<String> {
    let (head, body) = request.into_parts();
    let body = Limited::new(body, MAX_REFUSED_BODY).collect();
    let body = tokio::time::timeout(REFUSED_BODY_WITHIN, body).await.ok()?.ok()?.to_bytes();
    match head.extensions.get::<Method>() {
        Some(method) => method.resource_in(&method.read_request(&body, head.uri.query().unwrap_or_default()).ok()?),
        None => Method::at(head.uri.path())?.resource_in(body.get(FRAME_HEADER..)?),
    }
}

fn media_type(headers: &HeaderMap) -> String {
    let value = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    value.split(';').next().unwrap_or_default().trim().to_ascii_lowercase()
}

fn method_of(request: &Request) -> Result<Method, Refusal> {
    let headers = request.headers();
    // Otherwise any web page could call an open cluster, or use a certificate that is installed in the browser.
    if headers.contains_key(ORIGIN) {
        return Err(Status::permission_denied("browsers may not call this API; use `twinrail web`").into());
    }
    let Some(method) = Method::at(request.uri().path()) else {
        let status = Status::unimplemented("there is no method at this path; see /openapi.json");
        return Err(Refusal(StatusCode::NOT_FOUND, status));
    };
    if request.method() != http::Method::POST {
        return Err(Refusal(StatusCode::METHOD_NOT_ALLOWED, Status::unimplemented("every call must use POST")));
    }
    if media_type(headers) != JSON || headers.get(CONTENT_ENCODING).is_some_and(|encoding| encoding != "identity") {
        let status = Status::invalid_argument("send an uncompressed body with `Content-Type: application/json`");
        return Err(Refusal(StatusCode::UNSUPPORTED_MEDIA_TYPE, status));
    }
    if method.is_streaming() {
        return Err(Status::unimplemented("this method returns a stream, so it needs gRPC").into());
    }
    check_headers(headers)?;
    Ok(method)
}

/// To ignore one of these would make a change that the client has tried to prevent.
fn check_headers(headers: &HeaderMap) -> Result<(), Status> {
    match UNSUPPORTED_HEADERS.iter().find(|(name, _)| headers.contains_key(*name)) {
        Some((name, instead)) => {
            Err(Status::invalid_argument(format!("the header {name} is not supported; use {instead}")))
        }
        None => Ok(()),
    }
}

async fn call(method: &Method, mut head: Parts, body: &[u8], next: Next) -> Result<Response, Refusal> {
    convert_headers(&mut head.headers)?;
    let message =
        method.read_request(body, head.uri.query().unwrap_or_default()).map_err(super::status::invalid_json)?;
    let frame = [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat();

    let (head, body) = next.run(Request::from_parts(head, frame.into())).await.into_parts();
    let body = body.collect().await.map_err(|error| Status::from_error(error.into_inner()))?;
    let status = Status::from_header_map(body.trailers().unwrap_or(&head.headers));
    if let Some(failure) = status.filter(|status| status.code() != Code::Ok) {
        return Err(failure.into());
    }
    let frame = body.to_bytes();
    let message = frame.get(FRAME_HEADER..).ok_or_else(|| Status::internal("the method returned no response"))?;
    let json = method.write_response(message).map_err(Status::internal)?;
    Ok(response::json(StatusCode::OK, format!("{json}\n")))
}

fn convert_headers(headers: &mut HeaderMap) -> Result<(), Status> {
    if let Some(value) = headers.remove("connect-timeout-ms") {
        let millis = value.to_str().ok().and_then(|text| text.parse::<u64>().ok());
        let millis = millis.ok_or_else(|| Status::invalid_argument("Connect-Timeout-Ms must be a whole number"))?;
        let timeout = format!("{}m", millis.min(MAX_TIMEOUT_MS));
        headers.insert("grpc-timeout", timeout.parse().expect("digits are a valid header"));
    }
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(GRPC));
    for name in [CONTENT_LENGTH.as_str(), "grpc-encoding", "grpc-accept-encoding"] {
        headers.remove(name);
    }
    Ok(())
}

async fn read_body(body: Body) -> Result<Bytes, Refusal> {
    let too_large = || {
        let problem = format!("the request is larger than {} MiB", MAX_BODY >> 20);
        Refusal(StatusCode::PAYLOAD_TOO_LARGE, Status::resource_exhausted(problem))
    };
    if body.size_hint().lower() > MAX_BODY as u64 {
        return Err(too_large());
    }
    match tokio::time::timeout(BODY_WITHIN, Limited::new(body, MAX_BODY).collect()).await {
        Ok(Ok(collected)) => Ok(collected.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => Err(too_large()),
        Ok(Err(error)) => Err(Status::invalid_argument(format!("cannot read the request: {error}")).into()),
        Err(_) => {
            let problem = format!("the request's body did not arrive within {} s", BODY_WITHIN.as_secs());
            Err(Refusal(StatusCode::REQUEST_TIMEOUT, Status::deadline_exceeded(problem)))
        }
    }
}
