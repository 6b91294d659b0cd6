//! Finds out whether a process accepts a connection. The kernel completes the handshake for a hung process too.

use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use super::command::query_in;
use super::network::Network;

/// Most services have answered or closed the connection by then, which saves the query.
const ASK_EVERY: Duration = Duration::from_millis(200);

/// Whether the connection is still in its listener's queue at the deadline. False if the listener is in another network
/// namespace and so cannot be seen.
pub async fn is_left_waiting(stream: &mut TcpStream, network: &Network, deadline: Instant) -> bool {
    let (Ok(own), Ok(peer)) = (stream.local_addr(), stream.peer_addr()) else { return false };
    let filter = format!("sport = :{} and dport = :{}", peer.port(), own.port());
    // This also wakes a listener with TCP_DEFER_ACCEPT.
    _ = stream.shutdown().await;
    while timeout(ASK_EVERY, stream.readable()).await.is_err() {
        let arguments = ["--no-header", "--tcp", "--numeric", "--extended", "state", "close-wait", &filter];
        // A socket gets its inode when it is accepted.
        let listing = query_in(network, "ss", &arguments).await.unwrap_or_default();
        if !listing.split_whitespace().any(|word| word == "ino:0") {
            return false;
        }
        if Instant::now() >= deadline {
            return true;
        }
    }
    false
}
