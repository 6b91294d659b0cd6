//! An application's health check. Like its service, it is defined only on the server.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;

use http::Uri;
use serde::Deserialize;

/// In a URL or a command, this stands for the profile's first address.
const ADDRESS: &str = "{address}";

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CheckConfig {
    port: Option<u16>,
    url: Option<String>,
    command: Option<Vec<String>>,
    pub interval_s: u64,
    pub timeout_s: u64,
    /// The number of consecutive failures after which the service has failed.
    pub failures: u64,
    /// The exit status or HTTP status with which the service reports that it is still starting or recovering.
    pub starting_status: Option<u16>,
}

/// What a check does for one profile.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CheckTarget {
    Port(IpAddr, u16),
    Url(Uri),
    /// A program and its arguments.
    Command(String, Vec<String>),
}

impl Default for CheckConfig {
    fn default() -> Self {
        Self { port: None, url: None, command: None, interval_s: 5, timeout_s: 5, failures: 3, starting_status: None }
    }
}

impl CheckConfig {
    /// A profile without an address is checked at 127.0.0.1.
    pub fn target(&self, address: Option<IpAddr>) -> Result<CheckTarget, String> {
        let address = address.unwrap_or(Ipv4Addr::LOCALHOST.into());
        self.check_starting_status()?;
        match (self.port, &self.url, self.command.as_deref()) {
            (Some(0), None, None) => Err("`check.port` must be 1 to 65535".to_owned()),
            (Some(port), None, None) => Ok(CheckTarget::Port(address, port)),
            (None, Some(url), None) => parse_url(url, address).map(CheckTarget::Url),
            (None, None, Some([program, arguments @ ..])) if Path::new(program).is_absolute() => {
                let arguments = arguments.iter().map(|argument| argument.replace(ADDRESS, &address.to_string()));
                Ok(CheckTarget::Command(program.clone(), arguments.collect()))
            }
            (None, None, Some(_)) => Err("`check.command` must begin with the absolute path of a program".to_owned()),
            _ => Err("`check` needs exactly one of `port`, `url` and `command`".to_owned()),
        }
    }

    fn check_starting_status(&self) -> Result<(), String> {
        let problem = match self.starting_status {
            Some(_) if self.port.is_some() => "needs `url` or `command`",
            Some(status) if self.url.is_some() && !(400..600).contains(&status) => "must be 400 to 599 for a URL",
            Some(status) if self.command.is_some() && !(1..=125).contains(&status) => "must be 1 to 125 for a command",
            _ => return Ok(()),
        };
        Err(format!("`check.starting_status` {problem}"))
    }

    pub fn program(&self) -> Option<&Path> {
        self.command.as_ref()?.first().map(Path::new)
    }
}

fn parse_url(text: &str, address: IpAddr) -> Result<Uri, String> {
    let host = if address.is_ipv6() { format!("[{address}]") } else { address.to_string() };
    let url: Uri =
        text.trim().replace(ADDRESS, &host).parse().map_err(|error| format!("`check.url` is not a URL: {error}"))?;
    let authority =
        url.authority().filter(|authority| url.scheme_str() == Some("http") && !authority.as_str().contains('@'));
    let authority =
        authority.ok_or("`check.url` must begin with http:// and have no login; otherwise use `command` with curl")?;
    if authority.port().is_none() && authority.as_str() != authority.host() {
        return Err("the port in `check.url` must be 1 to 65535".to_owned());
    }
    Ok(url)
}
