use std::io;
use std::net::IpAddr;
use std::path::PathBuf;

use twinrail_proto::domain::{AdapterId, Name, Rail};

use crate::config::Role;

/// Why a datapath did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("cannot open the rail at {address}, UDP port {port}")]
    OpenRail { address: IpAddr, port: u16, source: io::Error },
    #[error("cannot open the rail at {address} over RDMA verbs")]
    OpenVerbs { address: IpAddr, source: io::Error },
    #[error("cannot set up event polling for a datapath thread")]
    Wait { source: io::Error },
    #[error("cannot start a datapath thread")]
    Thread { source: io::Error },
    #[error("cannot map the flight recorder {path:?}")]
    Recorder { path: PathBuf, source: io::Error },
    #[error("{path:?} is not a flight recorder file that this version can read; move it or choose another path")]
    ForeignRecorder { path: PathBuf },
    #[error("`carrier` is \"kernel\", but the kernel datapath is unavailable: {0}")]
    Kernel(#[from] KernelError),
}

/// Why the kernel does not carry a machine's frames.
#[derive(Debug, thiserror::Error)]
pub enum KernelError {
    #[error("`carrier` is \"user\"")]
    Configured,
    #[error("`protect` is \"frames\", but the kernel rejected ESP with AES-GCM: {0}")]
    Protected(io::Error),
    #[error("a rail sends frames by RDMA; `rail = \"rdma-disks\"` allows the kernel datapath")]
    Verbs,
    #[error("a rail is on the loopback device")]
    Loopback,
    #[error("the process is in a time namespace")]
    TimeNamespace,
    #[error("{} is running on this machine", if *.0 == Role::Server { "an agent" } else { "a director" })]
    Claimed(Role),
    #[error("cannot set up the VXLAN device {name}: {source}")]
    Tunnel { name: &'static str, source: io::Error },
    #[error("cannot set up the eBPF programs (they need Linux 6.1, CAP_BPF, CAP_PERFMON and CAP_NET_ADMIN): {0}")]
    Refused(String),
    #[error("the eBPF object does not contain {0:?}")]
    Missing(&'static str),
    #[error("the eBPF map {0:?} is full")]
    Full(&'static str),
    #[error("cannot remove a device: {0}")]
    Remove(io::Error),
}

impl KernelError {
    /// With the deepest cause alone: the verifier's log has thousands of lines.
    pub(crate) fn refused(error: impl std::error::Error) -> Self {
        tracing::debug!(%error, "the kernel rejected an eBPF operation");
        let causes = std::iter::successors(error.source(), |it| it.source());
        Self::Refused(causes.last().map_or_else(|| error.to_string(), ToString::to_string))
    }
}

impl StartError {
    pub(crate) fn wait(source: io::Error) -> Self {
        Self::Wait { source }
    }
}

/// Why an uplink or a device could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum EdgeError {
    #[error("cannot open the LAN port {device:?}")]
    OpenPort { device: String, source: io::Error },
    #[error("the device name {name:?} has {length} characters; the kernel allows 15")]
    LongName { name: String, length: usize },
    #[error("a device named {name:?} already exists and does not belong to this vNIC; remove or rename that device")]
    NameTaken { name: String },
    #[error("cannot create the device {name:?}")]
    MakeDevice { name: String, source: io::Error },
    #[error("cannot set the MAC address, MTU and queue length of the device {name:?}")]
    Configure { name: String, source: io::Error },
    #[error("another program has changed the device {name:?}, and it cannot be restored")]
    Repair { name: String, source: io::Error },
    #[error("cannot poll {what:?} for frames")]
    Watch { what: String, source: io::Error },
}

/// What of a table could not be put in force. The rest of it is.
#[derive(Debug, thiserror::Error)]
pub enum Problem {
    #[error("LAN {lan}: {source}")]
    Port { lan: Name, source: EdgeError },
    #[error("adapter {adapter}: {source}")]
    Device { adapter: AdapterId, source: EdgeError },
    #[error("{first} and {second} have the same address {address} on rail {rail}; only the first can use it")]
    SameAddress { first: Name, second: Name, rail: Rail, address: IpAddr },
    #[error("adapter {adapter} is on LAN {lan}, which is not in the forwarding table")]
    UnknownLan { adapter: AdapterId, lan: Name },
    #[error("adapter {adapter} belongs to {machine}, which is not in the forwarding table")]
    UnknownPeer { adapter: AdapterId, machine: Name },
    #[error("adapters {first} and {second} have the same MAC on the same VLAN; only the first receives frames")]
    SameMac { first: AdapterId, second: AdapterId },
    #[error("adapter {adapter} is in the forwarding table twice; the second entry is ignored")]
    SameAdapter { adapter: AdapterId },
    #[error("the datapath threads did not apply the forwarding table within {0:?}")]
    NotAdopted(std::time::Duration),
}

/// What came of publishing a table.
#[derive(Debug, Default)]
pub struct PublishReport {
    /// What could not be put in force. All the rest is.
    pub problems: Vec<Problem>,
}
