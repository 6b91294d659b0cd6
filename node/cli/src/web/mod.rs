//! `web`: serves the web UI, and forwards its gRPC-Web calls to a director.
//!
//! ```text
//!   browser ──▶ listen ──▶ routes ──▶ assets       the bundle that `node/web` builds
//!                            │ ├────▶ logins       one-time links and sessions
//!                          guard └──▶ upstream ──▶ a director that answers
//! ```
//!
//! With `--listen`, forwarded calls use connections without a certificate, and each has its user's session token. The
//! identity of the command itself is used only to learn the CA and the directors' addresses.

mod assets;
mod guard;
mod listen;
mod logins;
mod routes;
mod upstream;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, Subcommand};
use tokio::net::TcpListener;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;
use twinrail_security::{BrowserTls, Fingerprint};

use self::guard::Guard;
use self::logins::{Logins, link};
use self::routes::{Mode, Site};
use self::upstream::{Identity, Upstream};
use crate::Format;
use crate::commands::{follow_ca_rotation, renew_if_due};
use crate::failure::Failure;
use crate::output::say;
use crate::session::{Session, send};
use crate::text::{full_or_nothing, time};

const PORT: u16 = 7480;
/// Interval for reading the directors' addresses, and for renewing the user's certificate if it is due.
const REFRESH_EVERY: Duration = Duration::from_secs(30);

#[derive(Args, Debug)]
pub struct Web {
    /// TCP port on 127.0.0.1; 0 selects a free port.
    #[arg(long, default_value_t = PORT, conflicts_with = "listen")]
    port: u16,
    /// Serve a team over TLS on this IP address, with an optional port [default port: 7480]
    #[arg(long, value_name = "ADDRESS", value_parser = parse_address)]
    listen: Option<SocketAddr>,
    /// DNS name under which browsers reach the UI (repeatable). IP addresses and this machine's host name always work.
    #[arg(long, value_name = "NAME", requires = "listen", value_parser = guard::parse_host)]
    host: Vec<String>,
    /// PEM file with the certificate chain to present to browsers [default: a new self-signed certificate]
    #[arg(long, value_name = "FILE", requires_all = ["listen", "tls_key"])]
    tls_cert: Option<PathBuf>,
    /// PEM file with the private key for --tls-cert.
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
    #[command(subcommand)]
    command: Option<WebCommand>,
}

#[derive(Subcommand, Debug)]
enum WebCommand {
    /// Print a login link for a UI that is served with --listen.
    ///
    /// The link can be used once, and expires after an hour. The session lasts 24 hours.
    Login {
        /// Address of the UI, as the user's browser reaches it.
        #[arg(value_parser = parse_url)]
        url: String,
        /// Create the link for this user, who needs no certificate. Requires the role cluster-admin [default: you]
        #[arg(long, value_name = "NAME")]
        user: Option<String>,
    },
}

impl Web {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        if let Some(WebCommand::Login { url, user }) = &self.command {
            return print_login(session, url, user.as_deref()).await;
        }
        if session.dry_run() {
            return Err(Failure::Usage("--dry-run does not apply to the web UI, which makes real changes".to_owned()));
        }
        let session = &session.with_all_directors().await;
        let upstream = Upstream::new(self.identity(session).await?, self.endpoints(session).await?);
        let address = self.listen.unwrap_or((Ipv4Addr::LOCALHOST, self.port).into());
        let cannot_listen = |error| Failure::Stopped(format!("cannot listen on {address}: {error}"));
        let listener = TcpListener::bind(address).await.map_err(cannot_listen)?;
        let address = listener.local_addr().map_err(cannot_listen)?;
        let (mode, hosts, tls) = match self.listen {
            Some(_) => {
                let hosts = self.hosts(address.ip());
                let tls = self.tls(&hosts)?;
                let url = format!("https://{}:{}", hosts[0], address.port());
                say(&url);
                note!("create a login link with `twinrail web login {url} [--user NAME]`");
                (Mode::Team, hosts, Some(tls))
            }
            None => (personal(session, address), Vec::new(), None),
        };
        let guard = Guard { hosts, is_tls: tls.is_some() };
        let site = Arc::new(Site { mode, guard, logins: Logins::default(), upstream });
        site.print_link();
        let serving = listen::serve(listener, tls, routes::router(site.clone()));
        tokio::join!(serving, site.upstream.supervise(), self.refresh(session, &site.upstream));
        Ok(())
    }

    async fn identity(&self, session: &Session) -> Result<Identity, Failure> {
        if self.listen.is_none() {
            return Ok(Identity::Own(session.endpoints().credentials().clone()));
        }
        let caller = session.users().get_caller(session.ask(v1::GetCallerRequest {})).await?.into_inner();
        let problem = "--listen requires a secure cluster, because an open cluster cannot authenticate users; see \
            docs/how-to/security.md, or run `twinrail web` without --listen";
        let authority = Fingerprint::of_pem(&caller.ca_certificate);
        authority.map(Identity::Anonymous).map_err(|_| Failure::Stopped(problem.to_owned()))
    }

    async fn endpoints(&self, session: &Session) -> Result<Vec<String>, Failure> {
        let (mut endpoints, directors) = (session.given_endpoints(), session.director_endpoints().await?);
        if self.listen.is_some() {
            endpoints.retain(|it| !it.starts_with("unix:"));
        } else if !session.is_known_elsewhere() {
            return Ok(endpoints);
        }
        Ok([endpoints, directors].concat())
    }

    async fn refresh(&self, session: &Session, upstream: &Upstream) {
        loop {
            tokio::time::sleep(REFRESH_EVERY).await;
            renew_if_due(session).await;
            follow_ca_rotation(session).await;
            if let Ok(identity) = self.identity(session).await {
                upstream.set_identity(identity);
            }
            if let Ok(endpoints) = self.endpoints(session).await {
                upstream.set_endpoints(endpoints);
            }
        }
    }

    /// The names of the UI, beginning with the best one for a link.
    fn hosts(&self, address: IpAddr) -> Vec<String> {
        let literal = if address.is_ipv6() { format!("[{address}]") } else { address.to_string() };
        let machine = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let others = [(!address.is_unspecified()).then_some(literal), guard::parse_host(&machine).ok()];
        self.host.iter().cloned().chain(others.into_iter().flatten()).chain(["localhost".to_owned()]).collect()
    }

    fn tls(&self, hosts: &[String]) -> Result<BrowserTls, Failure> {
        let tls = match self.tls_cert.as_ref().zip(self.tls_key.as_ref()) {
            Some((chain, key)) => BrowserTls::read(chain, key),
            None => {
                BrowserTls::self_signed(hosts.iter().map(|it| it.replace(['[', ']'], "")).collect()).inspect(|it| {
                    let fingerprint = it.fingerprint.0.map(|byte| format!("{byte:02x}")).concat();
                    note!("using a self-signed certificate with the SHA-256 fingerprint {fingerprint}");
                })
            }
        };
        tls.map_err(|error| Failure::Stopped(error.to_string()))
    }
}

fn personal(session: &Session, address: SocketAddr) -> Mode {
    if !session.is_known_elsewhere() {
        note!("note: without a user certificate, the UI cannot switch to another director if this one stops");
    }
    note!("open this link in a browser; it works once, and a new link is printed after each login");
    Mode::Personal { url: format!("http://{address}"), actor: session.actor().replacen("cli:", "web:", 1) }
}

async fn print_login(session: &Session, url: &str, user: Option<&str>) -> Result<(), Failure> {
    let user = full_or_nothing(ResourceKind::User, user);
    let response = send!(session, tokens.create_login_token(CreateLoginTokenRequest { user }));
    match response.token.as_ref().filter(|_| session.format() == Format::Table) {
        Some(token) => {
            say(link(url, &token.secret));
            note!("this link works once, and expires at {}", time(token.expire_time.as_ref()));
        }
        None => session.print_done(&response, response.outcome.as_ref(), "created"),
    }
    Ok(())
}

fn parse_address(text: &str) -> Result<SocketAddr, &'static str> {
    let text = text.trim();
    let without_port = |_| text.trim_matches(['[', ']']).parse().map(|it| SocketAddr::new(it, PORT));
    text.parse().or_else(without_port).map_err(|_| "expected an IP address with an optional port, such as 0.0.0.0:7480")
}

/// Accepts any address of a page of the UI. A bare host name gets the default port.
fn parse_url(text: &str) -> Result<String, &'static str> {
    let uri = text.trim().trim_end_matches('/').parse::<http::Uri>().unwrap_or_default();
    match (uri.scheme_str(), uri.authority()) {
        (None, Some(host)) if host.port().is_none() => Ok(format!("https://{host}:{PORT}")),
        (None | Some("https"), Some(authority)) => Ok(format!("https://{authority}")),
        _ => Err("expected the https address that `twinrail web --listen` printed"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_as_people_type_them() {
        for text in ["ui.example", " ui.example:7480/", "https://ui.example:7480/#/profiles"] {
            assert_eq!(parse_url(text).as_deref(), Ok("https://ui.example:7480"), "{text}");
        }
        assert!(parse_url("http://ui.example").is_err() && parse_url("").is_err());
        for text in ["::", "[::]", "[::]:7480 "] {
            assert_eq!(parse_address(text).unwrap().to_string(), "[::]:7480");
        }
    }
}
