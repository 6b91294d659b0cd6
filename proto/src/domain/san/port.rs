//! The port by which a director reaches a SAN, and its text.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use derive_more::Display;
use serde::{Deserialize, Serialize};

use super::{FcPort, SanError};

/// The TCP port of an array where none is named.
pub(super) const ISCSI_PORT: u16 = 3260;
/// Portals by which one director reaches a target: each is tried in turn.
pub const MAX_PORTALS: usize = 8;
/// The longest iSCSI name (RFC 7143, section 4.2.7.1).
pub(super) const MAX_ISCSI_NAME: usize = 223;
/// Bytes of a folder's path (Linux: PATH_MAX less the final zero would be 4095; a name in the folder has to fit too).
const MAX_FOLDER: usize = 1_024;

/// Text: `iscsi://192.0.2.7:3260/iqn.2026-11.net.example:array`, with more portals after commas, `fc:host3`, or `file:/var/lib/twinrail/san`.
#[derive(Clone, Debug, Display, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum SanPort {
    Iscsi(IscsiPort),
    Fc(FcPort),
    /// Disks that are files in this folder of the director.
    #[display("file:{}", folder.display())]
    File {
        folder: PathBuf,
    },
}

/// A target of an iSCSI array.
#[derive(Clone, Debug, Display, PartialEq, Eq, PartialOrd, Ord)]
#[display("iscsi://{}/{target}", join_portals(portals))]
pub struct IscsiPort {
    /// At least one, the preferred one first.
    pub portals: Vec<SocketAddr>,
    pub target: String,
}

impl FromStr for SanPort {
    type Err = SanError;

    fn from_str(text: &str) -> Result<Self, SanError> {
        if let Some(rest) = text.strip_prefix("fc:") {
            return FcPort::parse(rest).map(Self::Fc).ok_or_else(|| SanError::FcPort(text.to_owned()));
        }
        let port = if let Some(rest) = text.strip_prefix("iscsi://") {
            rest.split_once('/').and_then(|(portals, target)| iscsi(portals, target))
        } else {
            text.strip_prefix("file:").and_then(file)
        };
        port.ok_or_else(|| SanError::Port(text.to_owned()))
    }
}

/// A portal of an array, with the usual port where none is named.
pub fn read_portal(text: &str) -> Option<SocketAddr> {
    // An IPv6 address without brackets may end with what was meant as a port.
    let portal: Option<SocketAddr> = text.parse().ok().or_else(|| format!("{text}:{ISCSI_PORT}").parse().ok());
    portal.filter(|it| it.port() != 0)
}

fn iscsi(portals: &str, target: &str) -> Option<SanPort> {
    let portals: Vec<SocketAddr> = portals.split(',').map(read_portal).collect::<Option<_>>()?;
    let different = portals.iter().collect::<BTreeSet<_>>().len() == portals.len();
    let named = ["iqn.", "eui.", "naa."].iter().any(|it| target.starts_with(it));
    let bad = |c: char| c.is_whitespace() || c.is_control();
    let good = named && target.len() <= MAX_ISCSI_NAME && !target.contains(bad);
    (good && different && portals.len() <= MAX_PORTALS)
        .then(|| SanPort::Iscsi(IscsiPort { portals, target: target.to_owned() }))
}

fn file(folder: &str) -> Option<SanPort> {
    let path = Path::new(folder);
    let good = path.is_absolute() && folder.len() <= MAX_FOLDER && !folder.contains(char::is_control);
    good.then(|| SanPort::File { folder: path.to_owned() })
}

/// As a port has them.
pub fn join_portals(portals: &[SocketAddr]) -> String {
    portals.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

impl TryFrom<String> for SanPort {
    type Error = SanError;
    fn try_from(text: String) -> Result<Self, SanError> {
        text.parse()
    }
}

impl From<SanPort> for String {
    fn from(port: SanPort) -> String {
        port.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn port(text: &str) -> SanPort {
        text.parse().unwrap()
    }

    #[test]
    fn ports_are_read_as_they_are_written() {
        for text in [
            "iscsi://192.0.2.7:3260/iqn.2026-11.net.example:array",
            "iscsi://[2001:db8::7]:3260/naa.5001438000000001",
            "iscsi://192.0.2.7:3260,192.0.3.7:3261/iqn.a",
            "file:/var/lib/twinrail/san",
        ] {
            assert_eq!(port(text).to_string(), text);
        }
        let array = "iscsi://192.0.2.7:3260/iqn.a";
        assert_eq!(port("iscsi://192.0.2.7/iqn.a"), port(array), "the port may be left out");
        assert_eq!(port("iscsi://[2001:db8::7]/iqn.a").to_string(), "iscsi://[2001:db8::7]:3260/iqn.a");
        for bad in [
            "",
            "iscsi://2001:db8::7:3260/iqn.a",
            "fc0",
            "iscsi://array:3260/iqn.a",
            "iscsi://192.0.2.7:3260/",
            "iscsi://192.0.2.7:0/iqn.a",
            "iscsi://192.0.2.7,/iqn.a",
            "iscsi://192.0.2.7,192.0.2.7:3260/iqn.a",
            "file:san",
        ] {
            assert_eq!(bad.parse::<SanPort>(), Err(SanError::Port(bad.to_owned())));
        }
    }
}
