//! The optional settings of ADD, as the CNI conventions define them. Each is applied or refused.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use twinrail_agent::AdapterStatus;

use super::error::CniError;
use super::request::Request;

pub struct Options {
    pub mtu: Option<u32>,
    pub dns: Map<String, Value>,
    /// Each with the name of its source, for the error message.
    identities: [(&'static str, Identity); 3],
}

/// The addresses that the runtime asks for.
#[derive(Default, Deserialize)]
struct Identity {
    mac: Option<String>,
    ips: Option<Vec<String>>,
}

#[derive(Default, Deserialize)]
struct Args {
    cni: Option<Identity>,
}

impl Options {
    pub fn of(request: &Request) -> Result<Self, CniError> {
        // Podman passes `--ip` and `--mac-address` here, and repeats the current values for `network reload`.
        let environment = Identity {
            mac: request.argument("MAC").map(str::to_owned),
            ips: request.argument("IP").map(|list| list.split(',').map(str::to_owned).collect()),
        };
        let args: Args = decode(request, "args")?;
        Ok(Self {
            mtu: Some(decode(request, "mtu")?).filter(|&mtu| mtu != 0),
            dns: decode(request, "dns")?,
            identities: [
                ("a different MAC or IP in CNI_ARGS", environment),
                ("a different MAC or IP in `runtimeConfig`", decode(request, "runtimeConfig")?),
                ("a different MAC or IP in `args`", args.cni.unwrap_or_default()),
            ],
        })
    }

    pub fn check_identity(&self, vnic: &AdapterStatus) -> Result<(), CniError> {
        let different = self.identities.iter().find(|(_, identity)| !identity.matches(vnic));
        different.map_or(Ok(()), |(source, _)| Err(CniError::Unsupported(source)))
    }

    /// The directors drop frames that exceed the vNIC's MTU.
    pub fn check_mtu(&self, limit: u32) -> Result<(), CniError> {
        match self.mtu {
            Some(wanted) if wanted > limit => Err(CniError::Mtu { wanted, limit }),
            _ => Ok(()),
        }
    }
}

impl Identity {
    fn matches(&self, vnic: &AdapterStatus) -> bool {
        let is_own =
            |ip: &String| vnic.addresses.iter().any(|own| ip.parse() == Ok(own.ip()) || ip.parse() == Ok(*own));
        self.mac.iter().all(|mac| mac.eq_ignore_ascii_case(&vnic.mac)) && self.ips.iter().flatten().all(is_own)
    }
}

/// A key that is missing or null has the default value.
fn decode<T: DeserializeOwned + Default>(request: &Request, key: &'static str) -> Result<T, CniError> {
    match request.config.options.get(key) {
        None | Some(Value::Null) => Ok(T::default()),
        Some(value) => T::deserialize(value).map_err(|error| CniError::Key(key, error)),
    }
}
