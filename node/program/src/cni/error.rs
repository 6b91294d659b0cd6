//! The plugin's errors and their codes.

use std::io;

#[derive(Debug, thiserror::Error)]
pub enum CniError {
    #[error("CNI version {0:?} is not supported; set cniVersion to 1.0.0")]
    Version(String),
    #[error("{0} is not supported: the MAC and the addresses come from the profile; see `twinrail vnic update`")]
    Unsupported(&'static str),
    #[error("CNI_NETNS {0:?} is not a network namespace")]
    NoNamespace(String),
    #[error("invalid {0}: {1}")]
    Variable(&'static str, &'static str),
    #[error("cannot {0}: {1}")]
    Io(&'static str, #[source] io::Error),
    #[error("cannot decode the network configuration: {0}")]
    Decode(#[source] serde_json::Error),
    #[error("invalid network configuration: {0}")]
    Config(&'static str),
    #[error("invalid network configuration: `{0}`: {1}")]
    Key(&'static str, #[source] serde_json::Error),
    #[error(
        "invalid network configuration: `mtu` is {wanted}, but the vNIC's MTU is {limit}; lower `mtu`, or see \
         `twinrail vnic update --mtu`"
    )]
    Mtu { wanted: u32, limit: u32 },
    #[error("vNIC {vnic} is not available: {cause}; see `twinrail server status`")]
    Unavailable { vnic: String, cause: String },
    #[error("vNIC {0} is in use: its device is in a container, or its name or MAC was changed")]
    InUse(String),
    #[error("vNIC {0} belongs to a virtual machine; use another profile for the container")]
    VirtualMachine(String),
    #[error("cannot configure the network: {0}")]
    Configure(String),
    #[error("the container has lost {0}; restart the container")]
    Lost(String),
}

impl CniError {
    /// Section 5 of the specification defines the codes below 100.
    pub fn code(&self) -> u32 {
        match self {
            Self::Version(_) => 1,
            Self::Unsupported(_) => 2,
            Self::NoNamespace(_) => 3,
            Self::Variable(..) => 4,
            Self::Io(..) => 5,
            Self::Decode(_) => 6,
            Self::Config(_) | Self::Key(..) | Self::Mtu { .. } => 7,
            Self::Unavailable { .. } => 11,
            Self::InUse(_) => 100,
            Self::VirtualMachine(_) => 101,
            Self::Configure(_) => 102,
            Self::Lost(_) => 103,
        }
    }
}
