//! What reaches an operator who is not looking: the webhook's events, and the metrics on which the alerts are based.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::Value;
use twinrail_lab::Namespace;

const ADDRESS: &str = "127.0.0.1:8099";
const TIMEOUT: Duration = Duration::from_millis(200);

/// The directors' `[webhook]` section.
pub(super) fn settings() -> toml::Table {
    let url = format!("http://{ADDRESS}");
    toml::toml! {
        [webhook]
        url = url
        min_severity = "critical"
    }
}

/// Runs on one director's machine.
pub(super) struct Pager {
    namespace: Namespace,
    listener: TcpListener,
}

impl Pager {
    pub fn start(namespace: &Namespace) -> Result<Self> {
        let listener = namespace.run(|| Ok(TcpListener::bind(ADDRESS)?))?;
        listener.set_nonblocking(true)?;
        Ok(Self { namespace: namespace.clone(), listener })
    }

    /// Accepts the events that are waiting.
    pub fn events(&self) -> Vec<Value> {
        self.listener.incoming().map_while(Result::ok).flat_map(receive).collect()
    }

    /// The profiles with a critical problem that is not acknowledged. `None`: the director exports no list.
    pub fn alerting_profiles(&self) -> Option<Vec<String>> {
        let metrics = self.namespace.metrics().ok().filter(|text| text.contains("twinrail_problems{"))?;
        let is_alert = |line: &&str| {
            ["twinrail_profile_problems{", r#"severity="critical""#, r#"acknowledged="false""#]
                .iter()
                .all(|part| line.contains(part))
        };
        let names =
            metrics.lines().filter(is_alert).filter_map(|line| line.split_once("profile=\"")?.1.split('"').next());
        Some(names.map(|name| format!("profiles/{name}")).collect())
    }
}

fn receive(mut stream: TcpStream) -> Result<Value> {
    stream.set_read_timeout(Some(TIMEOUT))?;
    let mut reader = BufReader::new(&stream);
    (&mut reader).lines().map_while(Result::ok).find(String::is_empty).context("the request has no end of headers")?;
    let event =
        serde_json::Deserializer::from_reader(reader).into_iter().next().context("the request has no body")??;
    stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n")?;
    Ok(event)
}
