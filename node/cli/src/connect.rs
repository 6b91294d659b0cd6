//! A connection to one endpoint: `https://` with a user's certificate, `http://` without, or `unix://`. An endpoint
//! without a scheme means TLS if the user has a certificate.

use std::error::Error;
use std::time::Duration;

use tokio::time::timeout;
use tonic::transport::{Channel, Endpoint};
use twinrail_proto::domain::api_address;
use twinrail_security::{Connector, Trust};

use crate::credentials::Login;

/// Idle time on a stream before the client sends a keepalive ping.
const PING_EVERY: Duration = Duration::from_secs(1);
/// Keepalive timeout, chosen so that switching to the next director takes less than five seconds in total.
const PONG_WITHIN: Duration = Duration::from_secs(2);

pub const NO_CREDENTIALS: &str = "https needs a user's certificate; create one with `twinrail user certificate \
    NAME` and pass its directory with --credentials";

/// See [`crate::credentials::find`].
pub type Found = Option<Result<Login, String>>;

pub fn uses_tls(text: &str, credentials: &Found) -> bool {
    text.starts_with("https://") || credentials.is_some() && !text.contains("://") && !text.starts_with("unix:")
}

/// If an `http` endpoint has no port, tries the API's default port and then port 80, where a proxy may listen.
pub async fn connect(text: &str, credentials: &Found, limit: Duration, ping: bool) -> Result<Channel, String> {
    if let Some(Ok(login)) = credentials {
        login.check(text.starts_with("unix:") || uses_tls(text, credentials))?;
    }
    if text.starts_with("unix:") {
        return connect_to(text.to_owned(), None, limit, ping).await;
    }
    if uses_tls(text, credentials) {
        let credentials = credentials.clone().unwrap_or(Err(NO_CREDENTIALS.to_owned()))?;
        return connect_tls(text, credentials.trust()?, limit, ping).await;
    }
    let url = if text.contains("://") { text.to_owned() } else { format!("http://{text}") };
    let whole = api_address::with_port(&url).map_or_else(|| url.clone(), |it| format!("http://{it}"));
    if whole == url.trim_end_matches('/') {
        return connect_to(url, None, limit, ping).await;
    }
    match connect_to(whole.clone(), None, limit, ping).await {
        Ok(channel) => Ok(channel),
        Err(reason) => connect_to(url, None, limit, ping).await.map_err(|_| format!("{reason} ({whole})")),
    }
}

pub async fn connect_tls(text: &str, trust: Trust, limit: Duration, ping: bool) -> Result<Channel, String> {
    let connector = Connector::new(trust).map_err(|error| error.to_string())?;
    let address = api_address::with_port(text.trim_start_matches("https://").trim_end_matches('/'));
    let address = address.ok_or("invalid address: expected https://HOST or https://HOST:PORT")?;
    connect_to(format!("http://{address}"), Some(connector), limit, ping).await
}

async fn connect_to(url: String, tls: Option<Connector>, limit: Duration, ping: bool) -> Result<Channel, String> {
    let mut endpoint = Endpoint::from_shared(url).map_err(|error| deepest(&error))?.connect_timeout(limit);
    if ping {
        endpoint = endpoint.http2_keep_alive_interval(PING_EVERY).keep_alive_timeout(PONG_WITHIN);
    }
    let connected = async {
        match tls {
            Some(connector) => endpoint.connect_with_connector(connector).await,
            None => endpoint.connect().await,
        }
    };
    match timeout(limit, connected).await {
        Ok(channel) => channel.map_err(|error| deepest(&error)),
        Err(_) => Err(no_answer_within(limit)),
    }
}

pub fn no_answer_within(time: Duration) -> String {
    let millis = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    // The time is what remained of a timeout, such as 9,999 ms.
    let millis = if millis > 1000 { millis.saturating_add(50) / 100 * 100 } else { millis };
    format!("no answer within {}", humantime::format_duration(Duration::from_millis(millis)))
}

/// The root cause of an error. tonic's outermost message is only "transport error".
pub fn deepest(error: &dyn Error) -> String {
    let mut deepest = error;
    while let Some(source) = deepest.source() {
        deepest = source;
    }
    deepest.to_string()
}
