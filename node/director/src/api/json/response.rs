//! Responses, with the error bodies and HTTP statuses of the Connect protocol.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use http::header::{CONTENT_TYPE, WWW_AUTHENTICATE};
use http::{HeaderValue, StatusCode};
use prost::Message;
use serde_json::{Value, json};
use tonic::{Code, Status};
use tonic_types::StatusExt;
use twinrail_proto::grpc::transcode::error_detail;

pub const JSON: &str = "application/json";

pub struct Refusal(pub StatusCode, pub Status);

pub fn json(status: StatusCode, body: impl Into<Body>) -> Response {
    (status, [(CONTENT_TYPE, JSON)], body.into()).into_response()
}

impl From<Status> for Refusal {
    fn from(status: Status) -> Self {
        let (_, number) = connect_code(status.code());
        Self(StatusCode::from_u16(number).expect("each status has three digits"), status)
    }
}

impl Refusal {
    pub fn into_response(self) -> Response {
        let Self(http_status, status) = self;
        let details = tonic_types::pb::Status::decode(status.details()).unwrap_or_default().details;
        let body = json!({
            "code": connect_code(status.code()).0,
            "message": status.message(),
            "reason": status.get_details_error_info().map(|info| info.reason).unwrap_or_default(),
            "details": details.iter().map(detail).collect::<Value>(),
        });
        let mut response = json(http_status, format!("{body}\n"));
        // RFC 9110, 15.5.2.
        if http_status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static(r#"Bearer realm="twinrail""#));
        }
        response
    }
}

fn detail(prost_types::Any { type_url, value }: &prost_types::Any) -> Value {
    let name = type_url.rsplit('/').next().unwrap_or_default();
    json!({"type": name, "value": STANDARD_NO_PAD.encode(value), "debug": error_detail(name, value)})
}

fn connect_code(code: Code) -> (&'static str, u16) {
    match code {
        Code::Cancelled => ("canceled", 499),
        Code::Ok | Code::Unknown => ("unknown", 500),
        Code::InvalidArgument => ("invalid_argument", 400),
        Code::DeadlineExceeded => ("deadline_exceeded", 504),
        Code::NotFound => ("not_found", 404),
        Code::AlreadyExists => ("already_exists", 409),
        Code::PermissionDenied => ("permission_denied", 403),
        Code::ResourceExhausted => ("resource_exhausted", 429),
        Code::FailedPrecondition => ("failed_precondition", 400),
        Code::Aborted => ("aborted", 409),
        Code::OutOfRange => ("out_of_range", 400),
        Code::Unimplemented => ("unimplemented", 501),
        Code::Internal => ("internal", 500),
        Code::Unavailable => ("unavailable", 503),
        Code::DataLoss => ("data_loss", 500),
        Code::Unauthenticated => ("unauthenticated", 401),
    }
}
