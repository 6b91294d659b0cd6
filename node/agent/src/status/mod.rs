//! `twinrail server status` and `server wait`: what this server's agent knows, without credentials or a director.
//!
//! The agent writes one JSON document to each client of an abstract unix socket (unix(7)). Any user in the network namespace may
//! connect; the document contains no secrets.

mod document;

use std::io::{self, ErrorKind};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

pub(crate) use document::Facts;
pub use document::{Adapter, Application, Director, Problem, Status};

const SOCKET: &str = "\0twr_status";
/// The pause between two clients, so that they cannot keep the agent from its work.
const PAUSE: Duration = Duration::from_millis(10);
/// For a client to read the document.
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);
/// For the agent to answer.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub enum StatusError {
    #[error("no agent is running on this machine")]
    NoAgent,
    #[error("cannot get the agent's status: {0}")]
    Fetch(io::Error),
    #[error("not ready after {}:\n  {}", humantime::format_duration(*waited), causes.join("\n  "))]
    NotReady { waited: Duration, causes: Vec<String> },
}

pub async fn local_status() -> Result<Status, StatusError> {
    fetch().await.map_err(|error| match error.kind() {
        ErrorKind::ConnectionRefused => StatusError::NoAgent,
        _ => StatusError::Fetch(error),
    })
}

/// Serves clients until the set is dropped. The agent answers each request on the receiver.
pub(super) fn serve(enabled: bool) -> (JoinSet<()>, mpsc::Receiver<oneshot::Sender<Status>>) {
    let (mut task, (requests, receiver)) = (JoinSet::new(), mpsc::channel(1));
    match enabled.then(|| UnixListener::bind(SOCKET)) {
        Some(Ok(listener)) => _ = task.spawn(accept(listener, requests)),
        Some(Err(error)) => tracing::warn!(%error, "cannot open the socket for `twinrail server status`"),
        None => {}
    }
    (task, receiver)
}

async fn accept(listener: UnixListener, requests: mpsc::Sender<oneshot::Sender<Status>>) {
    loop {
        if let Ok((mut stream, _)) = listener.accept().await {
            let (reply, status) = oneshot::channel();
            _ = requests.send(reply).await;
            let Ok(status) = status.await else { return };
            let document = serde_json::to_vec(&status).expect("the status has no map keys");
            _ = timeout(WRITE_TIMEOUT, stream.write_all(&document)).await;
        }
        sleep(PAUSE).await;
    }
}

/// Abstract sockets have no permissions, so only an answer from root or from this user is trusted.
async fn fetch() -> io::Result<Status> {
    let mut stream = UnixStream::connect(SOCKET).await?;
    let owner = stream.peer_cred()?.uid();
    if owner != 0 && owner != rustix::process::geteuid().as_raw() {
        return Err(io::Error::other(format!("the status socket belongs to user {owner}")));
    }
    let mut document = Vec::new();
    timeout(READ_TIMEOUT, stream.read_to_end(&mut document)).await??;
    Ok(serde_json::from_slice(&document)?)
}
