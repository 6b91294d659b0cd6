//! The request of a URL check. It also accepts the responses of status pages that are written in shell.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use http::{Request, StatusCode, Uri, header};
use http_body_util::BodyExt;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncReadExt, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};

/// The body of a response is read for at most this long, so that the server can finish it. It may be endless.
const BODY_WITHIN: Duration = Duration::from_secs(1);
const MAX_HEADERS: usize = 1_000;

/// The final status of the response. `None`: it did not come by the deadline.
pub async fn get(url: &Uri, stream: TcpStream, deadline: Instant) -> Option<hyper::Result<StatusCode>> {
    let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
    let request = Request::get(format!("{}{query}", url.path()))
        .header(header::HOST, url.authority().expect("the URL was checked").as_str())
        .header(header::CONNECTION, "close")
        .body(String::new())
        .expect("the URL was checked");
    let (reader, writer) = stream.into_split();
    // The end of the stream also ends the headers.
    let reader = AfterRequest { reader: reader.chain(&b"\r\n\r\n"[..]), has_yielded: false };
    let mut builder = http1::Builder::new();
    builder.title_case_headers(true).ignore_invalid_headers_in_responses(true).max_headers(MAX_HEADERS);
    let (mut sender, connection) = match builder.handshake(TokioIo::new(tokio::io::join(reader, writer))).await {
        Ok(parts) => parts,
        Err(error) => return Some(Err(error)),
    };
    let exchange = async {
        let mut response = match timeout_at(deadline, sender.send_request(request)).await.ok()? {
            Ok(response) => response,
            Err(error) => return Some(Err(error)),
        };
        _ = timeout(BODY_WITHIN, async { while let Some(Ok(_)) = response.frame().await {} }).await;
        Some(Ok(response.status()))
    };
    let drive = async {
        _ = connection.await;
        std::future::pending().await
    };
    // The request is queued before the connection is first polled.
    tokio::select! {
        biased;
        status = exchange => status,
        never = drive => never,
    }
}

/// Lets hyper write the request first. It would refuse a response that the server has sent without waiting for that.
struct AfterRequest<R> {
    reader: R,
    has_yielded: bool,
}

impl<R: AsyncRead + Unpin> AsyncRead for AfterRequest<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !std::mem::replace(&mut self.has_yielded, true) {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        Pin::new(&mut self.reader).poll_read(context, buffer)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_response_may_precede_the_request() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (mut server, _) = listener.accept().await.unwrap();
        server.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.unwrap();
        client.readable().await.unwrap();
        let status = get(&"http://shop?all".parse().unwrap(), client, Instant::now() + Duration::from_secs(60)).await;
        assert_eq!(status.unwrap().unwrap(), StatusCode::NO_CONTENT);
    }
}
