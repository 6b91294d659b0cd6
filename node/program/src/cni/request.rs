//! The runtime's input: the network configuration and the environment. All text that reaches `ip` is checked here.

use std::io::Read;

use serde::Deserialize;
use serde_json::{Map, Value};

use super::VERSIONS;
use super::error::CniError;
use super::result::CniResult;

/// Far more than a configuration with a previous result needs. Longer input is rejected.
const MAX_CONFIG_BYTES: u64 = 1 << 20;

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Config {
    pub cni_version: String,
    pub prev_result: Option<CniResult>,
    name: String,
    vnic: Option<String>,
    ipam: Value,
    /// Only ADD decodes these keys, so that DEL succeeds after ADD has refused them.
    #[serde(flatten)]
    pub options: Map<String, Value>,
}

pub struct Request {
    pub config: Config,
    pub namespace: String,
    pub interface: String,
    /// Marks the device of this attachment, even if the container renames it.
    pub alias: String,
    arguments: String,
}

impl Config {
    pub fn read(input: impl Read) -> Result<Self, CniError> {
        let (mut input, mut text) = (input.take(MAX_CONFIG_BYTES + 1), Vec::new());
        input.read_to_end(&mut text).map_err(|error| CniError::Io("read the network configuration", error))?;
        if input.limit() == 0 {
            return Err(CniError::Config("it is larger than 1 MiB"));
        }
        serde_json::from_slice(&text).map_err(CniError::Decode)
    }
}

impl Request {
    pub fn new(config: Config) -> Result<Self, CniError> {
        let [container, interface, namespace, arguments] =
            ["CNI_CONTAINERID", "CNI_IFNAME", "CNI_NETNS", "CNI_ARGS"].map(variable);
        if !VERSIONS.contains(&config.cni_version.as_str()) {
            return Err(CniError::Version(config.cni_version));
        }
        // The three lengths keep the alias within Linux's 255 bytes.
        if !is_identifier(&config.name, 96) {
            return Err(CniError::Config("`name` must have 1 to 96 letters, digits, '_', '.' or '-'"));
        }
        if !is_identifier(&container, 128) {
            return Err(CniError::Variable("CNI_CONTAINERID", "use 1 to 128 letters, digits, '_', '.' or '-'"));
        }
        if !is_identifier(&interface, 15) {
            return Err(CniError::Variable("CNI_IFNAME", "use 1 to 15 letters, digits, '_', '.' or '-'"));
        }
        let alias = format!("twinrail cni {} {container} {interface}", config.name);
        Ok(Self { config, namespace, interface, alias, arguments })
    }

    /// `PROFILE` or `PROFILE/DEVICE`. A container's arguments cannot override the network's choice.
    pub fn vnic(&self) -> Result<&str, CniError> {
        match (self.config.vnic.as_deref(), self.argument("TWINRAIL_VNIC")) {
            (Some(configured), Some(argument)) if configured != argument => {
                Err(CniError::Variable("CNI_ARGS", "TWINRAIL_VNIC differs from the network's `vnic`"))
            }
            (Some(vnic), _) | (_, Some(vnic)) => Ok(vnic),
            (None, None) => Err(CniError::Config("no vNIC is selected; set `vnic`, or TWINRAIL_VNIC in CNI_ARGS")),
        }
    }

    pub fn check_no_ipam(&self) -> Result<(), CniError> {
        match self.config.ipam["type"].as_str() {
            None | Some("") => Ok(()),
            Some(_) => Err(CniError::Unsupported("`ipam`")),
        }
    }

    /// A value from `CNI_ARGS`.
    pub fn argument(&self, key: &str) -> Option<&str> {
        self.arguments.split(';').find_map(|it| it.strip_prefix(key)?.strip_prefix('='))
    }
}

/// Empty if the variable is not set.
pub fn variable(name: &str) -> String {
    std::env::var(name).unwrap_or_default()
}

fn is_identifier(text: &str, max_length: usize) -> bool {
    text.len() <= max_length
        && text.starts_with(|it: char| it.is_ascii_alphanumeric())
        && text.chars().all(|it| it.is_ascii_alphanumeric() || "_.-".contains(it))
}
