//! The files of the UI, which `make web` builds.

use std::io::Write;
use std::path::Path;
use std::sync::LazyLock;

use axum::response::{IntoResponse, Response};
use flate2::Compression;
use flate2::write::GzEncoder;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE};
use http::{HeaderMap, StatusCode, Uri};

/// For work on the UI: a directory from which development builds read the files at each request.
const DIRECTORY_VARIABLE: &str = "TWINRAIL_WEB_DIST";

macro_rules! file {
    ($name:literal, $media_type:literal) => {
        ($name, concat!($media_type, "; charset=utf-8"), include_bytes!(concat!("../../../web/dist/", $name)))
    };
}

const FILES: [(&str, &str, &[u8]); 7] = [
    file!("index.html", "text/html"),
    file!("app.css", "text/css"),
    file!("app.js", "text/javascript"),
    file!("shared.js", "text/javascript"),
    file!("worker.js", "text/javascript"),
    file!("icon.svg", "image/svg+xml"),
    file!("licenses.txt", "text/plain"),
];

static COMPRESSED: LazyLock<[Vec<u8>; FILES.len()]> = LazyLock::new(|| FILES.map(|it| gzip(it.2)));

pub async fn serve(uri: Uri, headers: HeaderMap) -> Response {
    let wanted = if uri.path() == "/" { "index.html" } else { uri.path().trim_start_matches('/') };
    let Some(at) = FILES.iter().position(|it| it.0 == wanted) else { return StatusCode::NOT_FOUND.into_response() };
    let (name, media_type, content) = FILES[at];
    let media_type = [(CONTENT_TYPE, media_type)];
    let directory = std::env::var_os(DIRECTORY_VARIABLE).filter(|_| cfg!(debug_assertions));
    if let Some(edited) = directory.and_then(|it| std::fs::read(Path::new(&it).join(name)).ok()) {
        return (media_type, edited).into_response();
    }
    match headers.get(ACCEPT_ENCODING).and_then(|it| it.to_str().ok()).is_some_and(|it| it.contains("gzip")) {
        true => (media_type, [(CONTENT_ENCODING, "gzip")], COMPRESSED[at].as_slice()).into_response(),
        false => (media_type, content).into_response(),
    }
}

fn gzip(content: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(content).and_then(|()| encoder.finish()).expect("writing to memory succeeds")
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_whole_bundle_is_embedded_and_is_at_most_150_kb() {
        let built = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../web/dist")).unwrap();
        assert_eq!(built.count(), super::FILES.len());
        let size: usize = super::COMPRESSED.iter().map(Vec::len).sum();
        assert!(size <= 150_000, "{size} bytes");
    }
}
