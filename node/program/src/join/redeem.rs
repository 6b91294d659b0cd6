//! A token on its way from a person to a director.

use std::io::{self, BufRead, IsTerminal, Read};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tonic::transport::{Channel, Endpoint};
use twinrail_common::config::{ConfigError, INTERNAL_PORT};
use twinrail_proto::domain::Rail;
use twinrail_proto::grpc::internal::v1::join_service_client::JoinServiceClient;
use twinrail_proto::grpc::internal::v1::{JoinRequest, JoinResponse};
use twinrail_raft_store::store::StoreError;
use twinrail_security::{Connector, Fingerprint, Kind, SecurityError, Token, TokenError, Trust};

const CONNECTS_WITHIN: Duration = Duration::from_secs(3);
const ANSWERS_WITHIN: Duration = Duration::from_secs(10);
/// The input limit, far above the size of any token.
const MOST_READ: u64 = 16 << 10;

#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    #[error("cannot read the token: {0}")]
    Read(io::Error),
    #[error(transparent)]
    Token(#[from] TokenError),
    #[error("this token is for a {0}: run `twinrail {0} join` with it")]
    OtherKind(&'static str),
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A precondition is not met.
    #[error("nothing was changed: {0}")]
    Unfit(String),
    #[error("nothing was changed: cannot check whether this director is a member of a cluster: {0}")]
    Store(#[from] StoreError),
    #[error("cannot reach any director listed in the token; tried{0}")]
    Unreached(String),
    #[error("the director rejected the token: {0}")]
    Refused(String),
    #[error(transparent)]
    Files(#[from] SecurityError),
    #[error("cannot {operation} {path}: {source}")]
    File { operation: &'static str, path: PathBuf, source: io::Error },
    #[error("the server has joined, but its agent exited immediately: see {0}")]
    AgentEnded(PathBuf),
    #[error("this machine is set up, but `systemctl enable --now {0}` failed: see `journalctl -u {0}`")]
    Unit(String),
    #[error(
        "the bootstrap failed. If this machine belonged to a cluster, use `twinrail director join`. Otherwise fix the \
         cause above, move {0} away, and try again"
    )]
    Bootstrap(PathBuf),
}

/// The result of a command, with the message for the operator.
pub enum Done {
    Changed(String),
    /// With `--if-needed`, the machine was already set up.
    Unchanged(String),
}

pub(super) fn cannot(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> JoinError {
    move |source| JoinError::File { operation, path: path.to_owned(), source }
}

#[derive(Args)]
pub struct TokenSource {
    /// Join token from `twinrail token create`. If omitted or `-`, it is read from standard input, which keeps it out
    /// of the process list.
    token: Option<String>,
    /// Read the token from this file.
    #[arg(long, value_name = "FILE", conflicts_with = "token")]
    token_file: Option<PathBuf>,
}

/// A token with its text.
pub(super) struct Given {
    text: String,
    pub token: Token,
}

impl TokenSource {
    pub(super) fn read(self, kind: Kind) -> Result<Given, JoinError> {
        let mut bytes = Vec::new();
        match (self.token.filter(|it| it != "-"), self.token_file.filter(|it| it.as_os_str() != "-")) {
            (Some(text), _) if Path::new(&text).is_file() => {
                return Err(JoinError::Unfit(format!("to read the token from a file, use --token-file {text}")));
            }
            (Some(text), _) => bytes = text.into_bytes(),
            (_, Some(file)) => {
                let read = std::fs::File::open(file).and_then(|it| it.take(MOST_READ).read_to_end(&mut bytes));
                read.map_err(JoinError::Read)?;
            }
            _ if io::stdin().is_terminal() => {
                eprint!("token: ");
                bytes = read_pasted(io::stdin().lock().take(MOST_READ)).map_err(JoinError::Read)?;
            }
            _ => _ = io::stdin().take(MOST_READ).read_to_end(&mut bytes).map_err(JoinError::Read)?,
        }
        // A token is ASCII, so this also reads UTF-16 and drops a byte order mark.
        let text: String = bytes.into_iter().filter(u8::is_ascii_graphic).map(char::from).collect();
        let token = Token::read(&text)?;
        if token.principal.kind == kind {
            Ok(Given { text, token })
        } else {
            Err(JoinError::OtherKind(token.principal.kind.word()))
        }
    }
}

/// Reads lines until they form a token. Two empty lines in a row end an incomplete token; one does not, because a
/// terminal turns a pasted CR LF into two line breaks.
fn read_pasted(mut terminal: impl BufRead) -> io::Result<Vec<u8>> {
    let mut input = Vec::new();
    while terminal.read_until(b'\n', &mut input)? > 0 {
        if input.ends_with(b"\n\n\n") || Token::read(&String::from_utf8_lossy(&input)).is_ok() {
            break;
        }
        eprint!("token (continued): ");
    }
    Ok(input)
}

impl Given {
    /// The token is sent only to a director that has proved to have the CA which the token names.
    pub async fn redeem(&self, request: JoinRequest) -> Result<JoinResponse, JoinError> {
        let connector = Connector::new(Trust::Joining(self.token.authority))?;
        let addresses = self.token.directors.iter().flat_map(|(_, it)| Rail::ALL.map(|rail| it.on(rail)));
        let mut channels: FuturesUnordered<_> =
            addresses.map(|it| connect(SocketAddr::new(it, INTERNAL_PORT), connector.clone())).collect();
        let mut tried = String::new();
        while let Some((address, channel)) = channels.next().await {
            let request = JoinRequest { token: self.text.clone(), ..request.clone() };
            let problem = match channel {
                Ok(channel) => match JoinServiceClient::new(channel).join(request).await {
                    Ok(answer) if Fingerprint::of_pem(&answer.get_ref().authority)? == self.token.authority => {
                        return Ok(answer.into_inner());
                    }
                    Ok(_) => "its CA does not match the token".to_owned(),
                    Err(status)
                        if matches!(status.code(), tonic::Code::Unauthenticated | tonic::Code::PermissionDenied) =>
                    {
                        return Err(JoinError::Refused(status.message().to_owned()));
                    }
                    Err(status) => status.message().to_owned(),
                },
                Err(problem) => problem,
            };
            tried += &format!("\n  {address}: {problem}");
        }
        Err(JoinError::Unreached(tried))
    }
}

pub(crate) async fn connect(address: SocketAddr, connector: Connector) -> (SocketAddr, Result<Channel, String>) {
    let endpoint = Endpoint::from_shared(format!("http://{address}")).expect("a socket address makes a URI");
    let channel =
        endpoint.connect_timeout(CONNECTS_WITHIN).timeout(ANSWERS_WITHIN).connect_with_connector(connector).await;
    let deepest = |error: tonic::transport::Error| {
        let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |it| it.source());
        causes.last().map(ToString::to_string).unwrap_or_default()
    };
    (address, channel.map_err(deepest))
}
