//! Portals as people type them. A host name is looked up once, and its addresses are kept: the name server may live on
//! one of these disks.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;

use super::SanError;
use super::port::{ISCSI_PORT, join_portals, read_portal};

/// A SAN's port with addresses in place of host names. Whatever else is wrong with it stays as it is.
pub fn port_with_addresses<A: Iterator<Item = SocketAddr>>(
    text: &str,
    look_up: impl Fn((&str, u16)) -> io::Result<A>,
) -> Result<String, SanError> {
    if !text.starts_with("file:") {
        refuse_secrets(text)?;
    }
    let Some((portals, target)) = text.strip_prefix("iscsi://").and_then(|it| it.split_once('/')) else {
        return Ok(text.to_owned());
    };
    let portals = portals.split(',').map(|it| portal_with_addresses(it, &look_up));
    Ok(format!("iscsi://{}/{target}", portals.collect::<Result<Vec<_>, _>>()?.join(",")))
}

/// The same of one portal. A name stands for all its addresses, those of IPv4 first.
pub fn portal_with_addresses<A: Iterator<Item = SocketAddr>>(
    text: &str,
    look_up: impl Fn((&str, u16)) -> io::Result<A>,
) -> Result<String, SanError> {
    refuse_secrets(text)?;
    let Some((name, port)) = host_name(text).filter(|_| read_portal(text).is_none()) else {
        return Ok(text.to_owned());
    };
    let unknown = |error: io::Error| SanError::HostName { name: name.to_owned(), reason: error.to_string() };
    let addresses: BTreeSet<SocketAddr> = look_up((name, port)).map_err(unknown)?.collect();
    Ok(join_portals(&Vec::from_iter(addresses)))
}

/// Other initiators take CHAP credentials in their URLs.
fn refuse_secrets(text: &str) -> Result<(), SanError> {
    let (before, query) = text.split_once('?').unwrap_or((text, ""));
    let has_user = before.trim_start_matches("iscsi://").split_once('@').is_some_and(|it| !is_target(it.0));
    if has_user || query.contains('=') { Err(SanError::PortWithSecret) } else { Ok(()) }
}

/// Whether the text has reached the target's name.
fn is_target(text: &str) -> bool {
    ["/iqn.", "/eui.", "/naa."].iter().any(|it| text.contains(it))
}

/// The last label of a name begins with a letter (RFC 1123, 2.1), so a mistyped address is not looked up.
fn host_name(text: &str) -> Option<(&str, u16)> {
    let (name, port) = text.split_once(':').map_or(Some((text, ISCSI_PORT)), |it| Some((it.0, it.1.parse().ok()?)))?;
    let is_plain = name.chars().all(|it| it.is_ascii_alphanumeric() || "-._".contains(it));
    let last = name.trim_end_matches('.').rsplit('.').next()?;
    (is_plain && port != 0 && last.starts_with(|it: char| it.is_ascii_alphabetic())).then_some((name, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<String, SanError> {
        port_with_addresses(text, |(name, port)| match name.to_lowercase().trim_end_matches('.') {
            "array.example" => Ok(["[2001:db8::7]", "192.0.2.7", "192.0.2.7"]
                .map(|it| format!("{it}:{port}").parse().unwrap())
                .into_iter()),
            _ => Err(io::ErrorKind::NotFound.into()),
        })
    }

    #[test]
    fn a_name_stands_for_its_addresses() {
        assert_eq!(read("iscsi://array.example/iqn.a").unwrap(), "iscsi://192.0.2.7:3260,[2001:db8::7]:3260/iqn.a");
        let beside = read("iscsi://192.0.3.7,Array.Example.:99/iqn.a").unwrap();
        assert_eq!(beside, "iscsi://192.0.3.7,192.0.2.7:99,[2001:db8::7]:99/iqn.a");
        assert!(read("iscsi://other/iqn.a").unwrap_err().to_string().contains("\"other\""));
        for same in
            ["iscsi://192.0.2.777/iqn.a", "iscsi://fe80::7/iqn.a", "iscsi://192.0.2.7/iqn.a:b@c", "file:/a@b", ""]
        {
            assert_eq!(read(same).unwrap(), same);
        }
    }

    #[test]
    fn credentials_are_refused_and_not_repeated() {
        for text in ["u%hunter2@192.0.2.7/iqn.a/1", "u:hun/ter2@array/iqn.a", "192.0.2.7/iqn.a?password=hunter2"] {
            assert_eq!(read(&format!("iscsi://{text}")), Err(SanError::PortWithSecret), "{text}");
        }
    }
}
