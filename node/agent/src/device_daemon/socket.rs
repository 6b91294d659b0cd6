//! The sockets between the agent and the device daemon.
//!
//! They have abstract names (unix(7)), so they go with their process and `server leave` finds them without a configuration.
//! Such a socket has no permissions: each end checks that the other one is of its own user.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use bytes::{Buf, BytesMut};
use prost::Message;
use rustix::process::Pid;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::timeout;
use twinrail_proto::grpc::internal::v1::HolderGreeting;

/// A daemon that takes longer hangs.
pub(super) const ANSWERS_WITHIN: Duration = Duration::from_secs(5);
/// After the process was out of descriptors.
const ACCEPT_AGAIN: Duration = Duration::from_millis(50);

const PREFIX: &str = "twr_disks:";
const PREFIX_OF_TAPS: &str = "twr_taps:";
const PREFIX_OF_KEEPER: &str = "twr_keep:";
/// How much of the end of the state directory's path is used. The kernel's limit is 107 bytes.
const LONGEST_PATH: usize = 96;
/// A longer message ends the connection. The report of a thousand LUNs has a fiftieth of it.
const LONGEST_MESSAGE: usize = 16 << 20;

/// The name of a daemon's socket.
pub(super) struct Address(String);

pub(super) struct Connection {
    stream: UnixStream,
    received: BytesMut,
}

impl Address {
    /// Each state directory has one agent, and therefore one device daemon.
    pub fn of(state_dir: &Path) -> io::Result<Self> {
        let path = state_dir.canonicalize()?.as_os_str().as_encoded_bytes().escape_ascii().to_string();
        Ok(Self(format!("{PREFIX}{}", &path[path.len().saturating_sub(LONGEST_PATH)..])))
    }

    /// The same daemon's socket for [`super::taps`].
    pub fn of_taps(&self) -> Self {
        Self(self.0.replacen(PREFIX, PREFIX_OF_TAPS, 1))
    }

    /// The name of the same daemon's [keeper](crate::vhba::keeper).
    pub fn of_keeper(&self) -> String {
        self.0.replacen(PREFIX, PREFIX_OF_KEEPER, 1)
    }

    /// Of all daemons in this network namespace, including those of which only the keeper is left.
    pub fn all() -> io::Result<Vec<Self>> {
        let sockets = std::fs::read("/proc/thread-self/net/unix")?;
        let sockets = String::from_utf8_lossy(&sockets);
        let names = sockets.lines().filter_map(|it| it.split_once(" @")).map(|it| it.1);
        let mut ours: Vec<&str> =
            names.filter_map(|name| name.strip_prefix(PREFIX).or(name.strip_prefix(PREFIX_OF_KEEPER))).collect();
        ours.sort_unstable();
        ours.dedup();
        Ok(ours.into_iter().map(|path| Self(format!("{PREFIX}{path}"))).collect())
    }

    pub fn listen(&self) -> io::Result<UnixListener> {
        UnixListener::bind(format!("\0{}", self.0))
    }

    /// None: no daemon runs.
    pub async fn connect(&self) -> io::Result<Option<UnixStream>> {
        match UnixStream::connect(format!("\0{}", self.0)).await {
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => Ok(None),
            stream => of_own_user(stream?).map(Some),
        }
    }
}

/// None: no daemon runs, or it is just ending.
pub(super) async fn greet(address: &Address) -> io::Result<Option<(Connection, HolderGreeting)>> {
    let Some(mut connection) = address.connect().await?.map(Connection::new) else { return Ok(None) };
    let silent = |_| {
        io::Error::new(
            ErrorKind::TimedOut,
            "the device daemon `twinrail-disks` does not answer; check whether it is suspended",
        )
    };
    Ok(timeout(ANSWERS_WITHIN, connection.receive()).await.map_err(silent)?.ok().map(|greeting| (connection, greeting)))
}

/// Passes over other users.
pub(super) async fn accept(listener: &UnixListener) -> UnixStream {
    loop {
        match listener.accept().await.map(|(stream, _)| of_own_user(stream)) {
            Ok(Ok(stream)) => return stream,
            Ok(Err(error)) => tracing::debug!(%error, "rejected a connection"),
            Err(_) => tokio::time::sleep(ACCEPT_AGAIN).await,
        }
    }
}

fn of_own_user(stream: UnixStream) -> io::Result<UnixStream> {
    let user = stream.peer_cred()?.uid();
    if user != rustix::process::geteuid().as_raw() {
        let problem = format!("the peer on the device daemon's socket belongs to user {user}");
        return Err(io::Error::new(ErrorKind::PermissionDenied, problem));
    }
    Ok(stream)
}

impl Connection {
    pub fn new(stream: UnixStream) -> Self {
        Self { stream, received: BytesMut::new() }
    }

    /// None: the peer is in another PID namespace.
    pub fn peer(&self) -> Option<Pid> {
        Pid::from_raw(self.stream.peer_cred().ok()?.pid()?)
    }

    pub async fn send(&mut self, message: &impl Message) -> io::Result<()> {
        self.stream.write_all(&message.encode_length_delimited_to_vec()).await
    }

    /// Cancel-safe. The end of the connection is an error.
    pub async fn receive<M: Message + Default>(&mut self) -> io::Result<M> {
        loop {
            let mut rest = &self.received[..];
            if let Some(body) = prost::decode_length_delimiter(&mut rest).ok().and_then(|length| rest.get(..length)) {
                let (message, left) = (M::decode(body), rest.len() - body.len());
                self.received.advance(self.received.len() - left);
                return Ok(message?);
            }
            if self.received.len() > LONGEST_MESSAGE {
                return Err(ErrorKind::InvalidData.into());
            }
            if self.stream.read_buf(&mut self.received).await? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
        }
    }
}
