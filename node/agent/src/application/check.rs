//! Runs an application's health check once.

use std::fmt::Display;
use std::io::{self, ErrorKind, Read};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use http::Uri;
use rustix::io::Errno;
use tokio::net::{TcpSocket, TcpStream, lookup_host};
use tokio::time::{Instant, timeout_at};
use twinrail_common::config::{CheckConfig, CheckTarget};
use twinrail_datapath::reset_inherited_settings;

use super::backlog::is_left_waiting;
use super::command::{Ending, after, run_named};
use super::foreign;
use super::http_get::get;
use super::network::Network;
use super::surroundings::Surroundings;

/// A shell exits with these if it cannot execute a program, or does not find it.
const NOT_EXECUTED: [i32; 2] = [126, 127];
/// The start of a process blocks its parent until the program is loaded, so a shell loads the check's.
const WRAPPER: &str = r#"exec "$0" "$@""#;

#[derive(Debug, PartialEq)]
pub enum Failure {
    Service(String),
    /// The service has answered with the check's `starting_status`.
    Starting(String),
    /// The check itself cannot run, so it says nothing about the service.
    Checker(String),
}

/// `variables`: the environment of a command. Returns the socket that has answered, if it is known to be on this server.
pub async fn run(
    check: &CheckConfig,
    address: Option<IpAddr>,
    variables: &[(&str, String)],
    surroundings: &Surroundings<'_>,
) -> Result<Option<SocketAddr>, Failure> {
    let limit = Duration::from_secs(check.timeout_s);
    let deadline = Instant::now() + limit;
    let silent =
        |target: &dyn Display| Failure::Service(format!("{target} did not answer within {} s", limit.as_secs()));
    let answered = |status: i32, text: String| match check.starting_status {
        Some(starting) if i32::from(starting) == status => Failure::Starting(text),
        _ => Failure::Service(text),
    };
    match check.target(address).map_err(Failure::Checker)? {
        CheckTarget::Command(program, arguments) => {
            let program = Path::new(&program);
            reach(program).await.map_err(Failure::Checker)?;
            let mut command = surroundings.command("/bin/sh").map_err(Failure::Checker)?;
            command.args(["-c", WRAPPER]).arg(program).args(arguments).envs(variables.iter().cloned()).current_dir("/");
            reset_inherited_settings(command.as_std_mut());
            let ended = run_named(&program.to_string_lossy(), &mut command, "", after(limit)).await;
            ended.map(|_| None).map_err(|failure| match failure.ending {
                Ending::NotRun => Failure::Checker(failure.to_string()),
                Ending::Exited(Some(status)) if NOT_EXECUTED.contains(&status) => Failure::Checker(failure.to_string()),
                Ending::Exited(Some(status)) => answered(status, failure.to_string()),
                Ending::Exited(None) | Ending::TimedOut => Failure::Service(failure.to_string()),
            })
        }
        CheckTarget::Port(address, port) => {
            let socket = SocketAddr::new(address, port);
            let connected =
                timeout_at(deadline, connect(surroundings.network, &[socket])).await.map_err(|_| silent(&socket))?;
            let mut stream = connected.map_err(|error| not_connected(&socket, &error))?;
            let peer = local_peer(&stream);
            match is_left_waiting(&mut stream, surroundings.network, deadline).await {
                true => Err(Failure::Service(format!(
                    "no process accepted the connection to {socket} within {} s",
                    limit.as_secs()
                ))),
                false => Ok(peer),
            }
        }
        CheckTarget::Url(url) => {
            let sockets = resolve(&url, deadline).await?;
            let connected =
                timeout_at(deadline, connect(surroundings.network, &sockets)).await.map_err(|_| silent(&url))?;
            let stream = connected.map_err(|error| not_connected(&url, &error))?;
            let peer = local_peer(&stream);
            match get(&url, stream, deadline).await.ok_or_else(|| silent(&url))? {
                // A redirection counts as a success, and is not followed.
                Ok(status) if status.is_success() || status.is_redirection() => Ok(peer),
                Ok(status) => Err(answered(status.as_u16().into(), format!("{url}: HTTP status {}", status.as_u16()))),
                Err(error) => Err(Failure::Service(format!("{url}: no HTTP response ({error})"))),
            }
        }
    }
}

/// Fails if the program's file system does not answer. The check would time out, and the service would get the blame.
#[expect(clippy::disallowed_methods, reason = "it runs through `foreign`")]
async fn reach(program: &Path) -> Result<(), String> {
    let path = program.to_owned();
    foreign::run(program.display().to_string(), move || {
        _ = std::fs::File::open(path).map(|mut file| file.read(&mut [0]))
    })
    .await
}

/// Tries each of the peers in turn.
async fn connect(network: &Network, peers: &[SocketAddr]) -> io::Result<TcpStream> {
    let mut connected = Err(ErrorKind::NotFound.into());
    for &peer in peers {
        let open = if peer.is_ipv4() { TcpSocket::new_v4 } else { TcpSocket::new_v6 };
        connected = async { network.enter(open)?.connect(peer).await }.await;
        if connected.is_ok() {
            break;
        }
    }
    connected
}

/// The kernel connects to one of its own addresses from that same address.
fn local_peer(stream: &TcpStream) -> Option<SocketAddr> {
    let (own, peer) = (stream.local_addr().ok()?, stream.peer_addr().ok()?);
    (peer.ip() == own.ip() || peer.ip().is_loopback()).then_some(peer)
}

async fn resolve(url: &Uri, deadline: Instant) -> Result<Vec<SocketAddr>, Failure> {
    let host = url.host().expect("the URL was checked");
    let found = timeout_at(deadline, lookup_host(format!("{host}:{}", url.port_u16().unwrap_or(80)))).await;
    let found = found.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into()));
    found.map(Iterator::collect).map_err(|error| Failure::Checker(format!("cannot resolve {host}: {error}")))
}

/// The agent may be out of descriptors, memory or ports, or a local firewall may refuse it.
fn not_connected(target: &dyn Display, error: &io::Error) -> Failure {
    let own =
        [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::NOBUFS, Errno::ADDRNOTAVAIL, Errno::ACCESS, Errno::PERM];
    let is_own = Errno::from_io_error(error).is_some_and(|errno| own.contains(&errno));
    let text = format!("{target}: {error}");
    if is_own { Failure::Checker(text) } else { Failure::Service(text) }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::TcpListener;

    use super::*;

    /// `passed`, or the kind and the text of the failure.
    async fn check(keys: &str) -> String {
        let variables = [("TWINRAIL_PROFILE", "shop".to_owned())];
        let (network, profile) = (&Network::default(), &"shop".parse().unwrap());
        let surroundings = Surroundings { network, mount_dir: "/mnt".as_ref(), profile, original: None };
        match run(&toml::from_str(keys).unwrap(), None, &variables, &surroundings).await {
            Ok(_) => "passed".to_owned(),
            Err(Failure::Service(text)) => format!("failed: {text}"),
            Err(Failure::Starting(text)) => format!("starting: {text}"),
            Err(Failure::Checker(text)) => format!("unusable: {text}"),
        }
    }

    #[tokio::test]
    async fn a_command_does_not_inherit_the_agents_settings() {
        twinrail_datapath::Priority::Deciding.take();
        let script = "nice; test $(nice) -ge 0 && grep 'THP_enabled:.1' /proc/self/status";
        rustix::thread::disable_transparent_huge_pages(true).unwrap();
        assert_eq!(check(&format!(r#"command = ["/bin/sh", "-c", "{script}"]"#)).await, "passed");
    }

    #[tokio::test]
    async fn a_url_needs_a_good_final_status() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let url = format!("url = 'http://{{address}}:{port}/health?all'\nstarting_status = 425");
        let long = format!("HTTP/1.1 200 OK\r\n\r\n{}", "x".repeat(8 << 20));
        for (response, kind, words) in [
            ("HTTP/1.1 302 Found\r\n\r\n", "passed", ""),
            ("HTTP/1.1 200 OK\n", "passed", ""),
            ("", "failed", "no HTTP response"),
            ("HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 200 OK\r\n\r\n", "passed", ""),
            ("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 500 Error\r\n\r\n", "failed", "status 500"),
            ("HTTP/1.0 200 OK\nnot a header\n\nbody", "passed", ""),
            ("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nshort", "passed", ""),
            (&long, "passed", ""),
            ("HTTP/1.0 503 Busy\r\n\r\n", "failed", "status 503"),
            ("HTTP/1.1 425 Too Early\r\n\r\n", "starting", "status 425"),
            ("220 200\r\n", "failed", "no HTTP response"),
        ] {
            let serve = async {
                let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                let mut request = String::new();
                stream.read_line(&mut request).await.unwrap();
                assert_eq!(request, "GET /health?all HTTP/1.1\r\n");
                while stream.read_line(&mut request).await.unwrap() > 2 {}
                stream.write_all(response.as_bytes()).await.expect("the check reads the whole response");
            };
            let (verdict, ()) = tokio::join!(check(&url), serve);
            assert!(verdict.starts_with(kind) && verdict.contains(words), "{response:.50}: {verdict}");
        }
        assert!(check(&format!("{url}\ntimeout_s = 1")).await.ends_with("did not answer within 1 s"));
    }

    #[tokio::test]
    async fn a_port_needs_a_process_that_accepts_the_connection() {
        for (address, closes) in [("127.0.0.1:0", true), ("127.0.0.1:0", false), ("[::]:0", false)] {
            let listener = TcpListener::bind(address).await.unwrap();
            let keys = format!("port = {}", listener.local_addr().unwrap().port());
            let accept = async { listener.accept().await.ok().filter(|_| !closes) };
            assert_eq!(tokio::join!(check(&keys), accept).0, "passed");
            let verdict = check(&format!("{keys}\ntimeout_s = 1")).await;
            assert!(verdict.starts_with("failed: no process accepted"), "{address}: {verdict}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_program_whose_file_hangs_says_nothing_about_the_service() {
        let directory = tempfile::tempdir().unwrap();
        let program = directory.path().join("check");
        rustix::fs::mkfifoat(rustix::fs::CWD, &program, rustix::fs::Mode::RWXU).unwrap();
        let verdict = check(&format!("command = [{program:?}]")).await;
        assert!(verdict.starts_with("unusable: the file system of"), "{verdict}");
    }

    #[tokio::test]
    async fn a_command_that_cannot_run_says_nothing_about_the_service() {
        for (command, expected) in [
            ("'/no/such/program'", "unusable: /no/such/program failed (exit status: 127)"),
            ("'/dev/null'", "unusable: /dev/null failed (exit status: 126)"),
            ("'/bin/sh', '-c', 'no-such-program'", "unusable: /bin/sh failed (exit status: 127)"),
            ("'/bin/sh', '-c', 'exit 2'", "starting: /bin/sh failed (exit status: 2)"),
            (
                "'/bin/sh', '-c', 'echo $TWINRAIL_PROFILE $0; false', '{address}'",
                "failed: /bin/sh failed (exit status: 1): shop 127.0.0.1",
            ),
        ] {
            let verdict = check(&format!("command = [{command}]\nstarting_status = 2")).await;
            assert!(verdict.starts_with(expected), "{verdict}");
        }
    }
}
