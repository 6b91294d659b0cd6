//! `[security]`, and `protect` and `cipher` in `[rails]`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::de::Error;
use serde::{Deserialize, Deserializer};
use twinrail_datapath::auth::{Cipher, Demands, Policy};
use twinrail_security::LIFETIME;

use super::{Problem, Rails, problem_if};

/// In `data_dir` or `state_dir`.
const FOLDER: &str = "security";
const LIFETIMES: [Duration; 2] = [Duration::from_secs(3), Duration::from_secs(3_650 * 86_400)];

/// Which rail messages a secure machine authenticates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protect {
    #[default]
    Control,
    Frames,
}

/// The cipher for authentication tags and for disk data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CipherSetting {
    #[default]
    Aegis,
    AesGcm,
}

/// Whether a machine requires authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Only with `insecure = true`.
    Open,
    /// A director that has the CA, but still accepts unauthenticated callers.
    AcceptsOpen,
    Secure,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DirectorSecurity {
    pub insecure: bool,
    pub accept_open: bool,
    /// Where the CA's files are.
    pub dir: Option<PathBuf>,
    #[serde(deserialize_with = "read_lifetime")]
    pub certificate_lifetime: Duration,
    /// Further names and addresses by which clients call this director.
    pub names: Vec<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ServerSecurity {
    pub insecure: bool,
    /// Where the server's keys and certificates are.
    pub dir: Option<PathBuf>,
}

impl Default for DirectorSecurity {
    fn default() -> Self {
        Self { insecure: false, accept_open: false, dir: None, certificate_lifetime: LIFETIME, names: Vec::new() }
    }
}

fn read_lifetime<'de, D: Deserializer<'de>>(text: D) -> Result<Duration, D::Error> {
    let text = String::deserialize(text)?;
    let lifetime = humantime::parse_duration(&text).ok().filter(|it| (LIFETIMES[0]..=LIFETIMES[1]).contains(it));
    lifetime.ok_or_else(|| Error::custom(format!("{text:?} is not a duration from 3s to 3650d, such as \"30d\"")))
}

impl Mode {
    /// Whether the machine has keys.
    pub fn has_keys(self) -> bool {
        matches!(self, Self::AcceptsOpen | Self::Secure)
    }

    pub fn policy(self, rails: &Rails) -> Policy {
        let demands = match (self, rails.protect) {
            (Self::Secure, Protect::Control) => Demands::Control,
            (Self::Secure, Protect::Frames) => Demands::Frames,
            _ => Demands::Nothing,
        };
        let cipher = match rails.cipher {
            CipherSetting::Aegis => Cipher::Aegis,
            CipherSetting::AesGcm => Cipher::AesGcm,
        };
        Policy { demands, cipher }
    }

    /// At each start.
    pub fn warn(self) {
        match self {
            Self::AcceptsOpen => tracing::warn!(
                "INSECURE: this machine trusts anyone who can reach its ports (`accept_open = true`). See \
                 docs/how-to/security.md"
            ),
            Self::Open => tracing::info!("authentication is disabled by `insecure = true`"),
            Self::Secure => {}
        }
    }

    pub(super) fn check(self, rails: &Rails) -> Result<(), Problem> {
        let field = match (rails.protect, rails.cipher) {
            _ if self.has_keys() => return Ok(()),
            (Protect::Frames, _) => "rails.protect",
            (_, CipherSetting::AesGcm) => "rails.cipher",
            (Protect::Control, CipherSetting::Aegis) => return Ok(()),
        };
        Err(Problem::new(field, "requires security: remove `insecure = true`"))
    }
}

/// A file without the section may have lost it, or may be that of an open cluster of 0.5. Only its owner knows which.
pub(super) fn check_section(is_present: bool) -> Option<Problem> {
    let problem = "the section [security] is required. In a secure cluster, add it. In an open cluster, add it with \
                   `insecure = true`, on every director and every server";
    problem_if(!is_present, "security", problem)
}

/// What to append to a configuration so that it has the section.
pub fn missing_security(text: &str) -> &'static str {
    let is_missing = text.parse::<toml::Table>().is_ok_and(|table| !table.contains_key("security"));
    if is_missing { "\n[security]\n" } else { "" }
}

/// `dir`, or the usual directory beside the machine's other files.
pub(super) fn folder(dir: Option<&PathBuf>, beside: &Path) -> PathBuf {
    dir.cloned().unwrap_or_else(|| beside.join(FOLDER))
}
