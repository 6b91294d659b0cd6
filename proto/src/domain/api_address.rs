//! The address of a director's public API, as people write it: `d1.example`, `192.0.2.1:7400`, `2001:db8::1`.

use std::net::{IpAddr, SocketAddr};

/// The TCP port of the public API where none is named.
pub const API_PORT: u16 = 7400;

/// Where a secure director serves the public API to root on its own machine.
pub const API_SOCKET: &str = "/run/twinrail/api.sock";

/// A name in `grpc.health.v1` with the same status as the empty one. Releases that the web UI cannot use do not know it.
pub const HEALTH_WEB: &str = "twinrail.web";

/// The address as `host:port`. Accepts a URL and surrounding blanks. None: the text is not an address.
pub fn with_port(text: &str) -> Option<String> {
    let text = text.trim();
    let text = text.strip_prefix("http://").map_or(text, |rest| rest.trim_end_matches('/'));
    if !text.chars().all(|it| it.is_ascii_graphic()) {
        return None;
    }
    if let Ok(address) = text.trim_matches(['[', ']']).parse::<IpAddr>() {
        return Some(SocketAddr::new(address, API_PORT).to_string());
    }
    match text.rsplit_once(':') {
        Some((host, port)) => (!host.is_empty() && port.parse().is_ok_and(|it: u16| it > 0)).then(|| text.to_owned()),
        None => (!text.is_empty()).then(|| format!("{text}:{API_PORT}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_port_may_be_left_out() {
        for (text, whole) in [
            ("d1.example", Some("d1.example:7400")),
            ("d1.example:80", Some("d1.example:80")),
            ("10.71.1.1", Some("10.71.1.1:7400")),
            ("10.71.1.1:7500", Some("10.71.1.1:7500")),
            ("fd71::1", Some("[fd71::1]:7400")),
            ("[fd71::1]", Some("[fd71::1]:7400")),
            ("[fd71::1]:7500", Some("[fd71::1]:7500")),
            ("http://10.71.1.1", Some("10.71.1.1:7400")),
            ("http://[fd71::1]:7500/", Some("[fd71::1]:7500")),
            (" 10.71.1.1:7500\t", Some("10.71.1.1:7500")),
            ("", None),
            ("d1 .example:7400", None),
            ("dürer.example:7400", None),
            (":7400", None),
            ("d1:", None),
            ("d1:0", None),
            ("d1:70000", None),
            ("d1 example", None),
        ] {
            assert_eq!(with_port(text).as_deref(), whole, "{text:?}");
        }
    }
}
