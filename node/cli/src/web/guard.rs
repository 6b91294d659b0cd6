//! Keeps other web sites from using the UI: checks of `Host` and `Origin`, and the headers of every response.

use std::net::IpAddr;

use http::header::{HOST, ORIGIN};
use http::uri::Authority;
use http::{HeaderMap, Method};

pub const RESPONSE_HEADERS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; \
         form-action 'none'; frame-ancestors 'none'",
    ),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
    ("cache-control", "no-store"),
];

pub struct Guard {
    pub hosts: Vec<String>,
    pub is_tls: bool,
}

impl Guard {
    /// Any port is allowed, for SSH tunnels. So is any IP address, since DNS rebinding needs a name.
    pub fn check(&self, method: &Method, headers: &HeaderMap) -> Result<(), &'static str> {
        let authority = authority(headers).ok_or("the Host header is missing or invalid")?;
        let host = authority.host().to_ascii_lowercase();
        if host != "localhost"
            && !self.hosts.contains(&host)
            && host.trim_matches(['[', ']']).parse::<IpAddr>().is_err()
        {
            return Err("this host name is not allowed: add it with `twinrail web --listen ADDRESS --host NAME`");
        }
        let own = format!("{}://{authority}", if self.is_tls { "https" } else { "http" });
        match headers.get(ORIGIN) {
            None if method.is_safe() => Ok(()),
            Some(origin) if *origin == own => Ok(()),
            _ => Err("the Origin header does not match the address of the UI"),
        }
    }
}

pub fn authority(headers: &HeaderMap) -> Option<Authority> {
    headers.get(HOST)?.as_bytes().try_into().ok()
}

/// Reduces a host name, with or without a scheme and port, to the form that [`Guard::hosts`] has.
pub fn parse_host(text: &str) -> Result<String, &'static str> {
    let uri = text.trim().parse::<http::Uri>().unwrap_or_default();
    uri.host().map(str::to_ascii_lowercase).ok_or("expected a DNS name, such as ui.example")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_hosts_and_the_own_origin_pass() {
        let guard = Guard { hosts: vec![parse_host("https://UI.example:7480/").unwrap()], is_tls: true };
        for (method, host, origin, passes) in [
            (Method::GET, "ui.example:7480", None, true),
            (Method::GET, "[::1]:9000", None, true),
            (Method::GET, "localhost.other.example", None, false),
            (Method::GET, "127.0.0.1.other.example", None, false),
            (Method::POST, "ui.example", Some("https://ui.example"), true),
            (Method::POST, "ui.example", None, false),
            (Method::POST, "ui.example", Some("null"), false),
            (Method::POST, "ui.example", Some("http://ui.example"), false),
            (Method::POST, "ui.example", Some("https://ui.example:8443"), false),
            (Method::POST, "other.example", Some("https://other.example"), false),
        ] {
            let headers = [(HOST, host)].into_iter().chain(origin.map(|it| (ORIGIN, it)));
            let headers = headers.map(|(name, value)| (name, value.parse().unwrap())).collect();
            assert_eq!(guard.check(&method, &headers).is_ok(), passes, "{method} {host} {origin:?}");
        }
    }
}
