//! Runs an application's health check once.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use http::Uri;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::time::timeout;
use twinrail_common::config::{CheckConfig, CheckTarget};
use twinrail_datapath::run_at_normal_priority;

use super::command::tool;

/// Only the status line of a response is read, up to this many bytes.
const LONGEST_STATUS_LINE: u64 = 200;

/// `variables`: the environment of a command.
pub async fn run(check: &CheckConfig, address: Option<IpAddr>, variables: &[(&str, String)]) -> Result<(), String> {
    let limit = Duration::from_secs(check.timeout_s);
    let (target, result) = match check.target(address)? {
        CheckTarget::Command(program, arguments) => {
            let mut command = Command::new(program);
            command.args(arguments).envs(variables.iter().cloned()).current_dir("/");
            run_at_normal_priority(command.as_std_mut());
            return tool(&mut command, "", limit).await.map(drop);
        }
        CheckTarget::Port(address, port) => {
            let socket = SocketAddr::new(address, port);
            (socket.to_string(), timeout(limit, async { TcpStream::connect(socket).await.map(drop) }).await)
        }
        CheckTarget::Url(url) => (url.to_string(), timeout(limit, get(&url)).await),
    };
    let answered = result.map_err(|_| format!("{target} did not answer within {} s", check.timeout_s))?;
    answered.map_err(|error| format!("{target}: {error}"))
}

/// A redirection counts as a success, and is not followed.
async fn get(url: &Uri) -> io::Result<()> {
    let authority = url.authority().expect("the URL was checked");
    let mut stream = TcpStream::connect(format!("{}:{}", authority.host(), authority.port_u16().unwrap_or(80))).await?;
    let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
    let request = format!("GET {}{query} HTTP/1.1\r\nHost: {authority}\r\nConnection: close\r\n\r\n", url.path());
    stream.write_all(request.as_bytes()).await?;
    let mut line = String::new();
    BufReader::new(stream).take(LONGEST_STATUS_LINE).read_line(&mut line).await?;
    let status = line.strip_prefix("HTTP/").and_then(|rest| rest.split_whitespace().nth(1)?.parse::<u16>().ok());
    match status {
        Some(200..400) => Ok(()),
        Some(status) => Err(io::Error::other(format!("HTTP status {status}"))),
        None => Err(io::Error::other("no HTTP response")),
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    async fn check(keys: &str) -> String {
        let variables = [("TWINRAIL_PROFILE", "shop".to_owned())];
        run(&toml::from_str(keys).unwrap(), None, &variables).await.err().unwrap_or("passed".to_owned())
    }

    #[tokio::test]
    async fn a_command_does_not_inherit_the_agents_priority() {
        twinrail_datapath::Priority::Deciding.take();
        assert_eq!(check(r#"command = ["/bin/sh", "-c", "nice; test $(nice) -ge 0"]"#).await, "passed");
    }

    #[tokio::test]
    async fn a_url_needs_a_good_status_and_a_port_only_a_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let url = format!("url = 'http://{{address}}:{port}/health?all'");
        for (response, expected) in
            [("HTTP/1.1 302 Found", "passed"), ("HTTP/1.0 503 Busy", "status 503"), ("220 200", "no HTTP response")]
        {
            let serve = async {
                let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                let mut request = String::new();
                stream.read_line(&mut request).await.unwrap();
                assert_eq!(request, "GET /health?all HTTP/1.1\r\n");
                stream.write_all(format!("{response}\r\n").as_bytes()).await.unwrap();
            };
            assert!(tokio::join!(check(&url), serve).0.ends_with(expected), "{response}");
        }
        assert!(check(&format!("{url}\ntimeout_s = 1")).await.ends_with("did not answer within 1 s"));
        assert_eq!(check(&format!("port = {port}")).await, "passed");
    }

    #[tokio::test]
    async fn a_command_gets_the_address_and_the_variables() {
        let failure = check("command = ['/bin/sh', '-c', 'echo $TWINRAIL_PROFILE $0; false', '{address}']").await;
        assert_eq!(failure, "/bin/sh failed (exit status: 1): shop 127.0.0.1");
    }
}
