use axum::Router;
use axum::middleware::from_fn;
use futures::stream;
use http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use http::request::Builder;
use tower::ServiceExt;

use super::*;
use crate::api::status;

fn post(method: &str) -> Builder {
    Request::post(format!("/twinrail.v1.{method}")).header(CONTENT_TYPE, "Application/JSON; charset=utf-8")
}

/// Finds no LAN, and otherwise returns an empty message.
async fn service(request: Request) -> Response {
    match request.uri().path().ends_with("GetLan") {
        true => status::not_found("LAN", "prod", "lans/prod").into_http(),
        false => Response::new(vec![0; FRAME_HEADER].into()),
    }
}

/// Refuses every token.
async fn gate(request: Request, next: Next) -> Response {
    match request.headers().contains_key(AUTHORIZATION) {
        true => Status::unauthenticated("the token has expired").into_http(),
        false => next.run(request).await,
    }
}

#[tokio::test(start_paused = true)]
async fn each_request_gets_its_status_and_a_cause() {
    let list = || post("LanService/ListLans");
    let endless = Body::from_stream(stream::repeat(Ok::<_, Status>(vec![b' '; 1 << 16])));
    let silent = Body::from_stream(stream::pending::<Result<Bytes, Status>>());
    let cases: Vec<(Builder, Body, u16, &str)> = vec![
        (list(), "{}".into(), 200, r#""lans":[]"#),
        (list(), "\u{feff}{\"page_size\": 1}\r\n".into(), 200, r#""totalSize":0"#),
        (post("LanService/GetLan"), "{}".into(), 404, r#""metadata":{"resource":"lans/prod"}"#),
        (post("LanService/DeleteLan"), r#"{"validateOnyl": true}"#.into(), 400, "validateOnyl"),
        (list(), "{} {}".into(), 400, "trailing characters"),
        (list(), "".into(), 400, "INVALID_VALUE"),
        (list(), r#"{"pageSize":"#.repeat(100_000).into(), 400, "INVALID_VALUE"),
        (list(), " ".repeat(MAX_BODY + 1).into(), 413, "4 MiB"),
        (list(), endless, 413, "4 MiB"),
        (list(), silent, 408, "10 s"),
        (list().header("connect-timeout-ms", "5s"), "{}".into(), 400, "Connect-Timeout-Ms"),
        (post("LanService/ListLans?pageSize=1"), "{}".into(), 200, r#""lans":[]"#),
        (post("LanService/DeleteLan?dryRun=true"), "{}".into(), 400, "dryRun"),
        (post("LanService/DeleteLan").header("If-Match", "7"), "{}".into(), 400, "`etag`"),
        (list().header(ORIGIN, "null"), "{}".into(), 403, "browsers"),
        (list().header(CONTENT_ENCODING, "gzip"), "{}".into(), 415, "uncompressed"),
        (list().method("GET"), "".into(), 405, "POST"),
        (Request::post("/twinrail.v1.LanService/ListLans").header(CONTENT_TYPE, GRPC), "".into(), 415, JSON),
        (post("EventService/Watch"), "{}".into(), 501, "needs gRPC"),
        (Request::get("/").version(Version::HTTP_2), "".into(), 404, "/openapi.json"),
    ];
    for (request, body, expected_status, expected_text) in cases {
        let router = Router::new().fallback(service).layer(from_fn(transcode)).layer(from_fn(accept));
        let (head, body) = router.oneshot(request.body(body).unwrap()).await.unwrap().into_parts();
        let text = String::from_utf8(body.collect().await.unwrap().to_bytes().into()).unwrap();
        assert!(head.status == expected_status && text.contains(expected_text), "{expected_text}: {head:?} {text}");
    }
}

#[tokio::test]
async fn a_response_says_that_the_connection_closes_if_the_body_was_not_read() {
    let list = || post("LanService/ListLans");
    let cases: Vec<(Builder, Body, u16, bool)> = vec![
        (list().method("PUT"), "{}".into(), 405, true),
        (list().header(ORIGIN, "null"), "{}".into(), 403, true),
        (list().header(AUTHORIZATION, "Bearer expired"), "{}".into(), 401, true),
        (list(), " ".repeat(MAX_BODY + 1).into(), 413, true),
        (list().method("PUT").version(Version::HTTP_2), "{}".into(), 405, false),
        (list().method("GET"), Body::empty(), 405, false),
        (list(), "{}".into(), 200, false),
        (list(), "{} {}".into(), 400, false),
        (post("LanService/GetLan"), "{}".into(), 404, false),
    ];
    for (request, body, expected_status, closes) in cases {
        let router = Router::new().fallback(service).layer(from_fn(transcode)).layer(from_fn(gate));
        let response = router.layer(from_fn(accept)).oneshot(request.body(body).unwrap()).await.unwrap();
        let says_close = response.headers().get(CONNECTION).is_some_and(|value| value == "close");
        assert_eq!((response.status().as_u16(), says_close), (expected_status, closes));
        assert_eq!(response.headers().contains_key(WWW_AUTHENTICATE), expected_status == 401);
    }
}
