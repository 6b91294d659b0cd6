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
    #[error("cannot set up the waiting of a datapath thread")]
    Wait { source: io::Error },
    #[error("cannot start a datapath thread")]
    Thread { source: io::Error },
    #[error("cannot map the flight recorder {path:?}")]
    Recorder { path: PathBuf, source: io::Error },
    #[error("{path:?} is not a flight recorder of this version")]
    ForeignRecorder { path: PathBuf },
    #[error("`carrier` is \"kernel\", but the kernel cannot carry: {0}")]
    Kernel(#[from] KernelError),
}

/// Why the kernel does not carry a machine's frames.
#[derive(Debug, thiserror::Error)]
pub enum KernelError {
    #[error("`carrier` is \"user\"")]
    Configured,
    #[error("`protect` is \"frames\", and the kernel refuses ESP with AES-GCM: {0}")]
    Protected(io::Error),
    #[error("a rail uses RDMA")]
    Verbs,
    #[error("a rail is on the loopback device")]
    Loopback,
    #[error("the process is in a time namespace")]
    TimeNamespace,
    #[error("{} is running on this machine", if *.0 == Role::Server { "an agent" } else { "a director" })]
    Claimed(Role),
    #[error("cannot set up the VXLAN device {name}: {source}")]
    Tunnel { name: &'static str, source: io::Error },
    #[error("the kernel refuses the programs, which need Linux 6.1, CAP_BPF, CAP_PERFMON and CAP_NET_ADMIN: {0}")]
    Refused(String),
    #[error("the programs lack {0:?}")]
    Missing(&'static str),
    #[error("the kernel's table {0:?} is full")]
    Full(&'static str),
    #[error("cannot remove a device: {0}")]
    Remove(io::Error),
}

impl KernelError {
    /// With the deepest cause alone: the verifier's log has thousands of lines.
    pub(crate) fn refused(error: impl std::error::Error) -> Self {
        tracing::debug!(%error, "the kernel refuses");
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
    #[error("a device named {name:?} exists already and is not ours; remove that one, or rename it")]
    NameTaken { name: String },
    #[error("cannot make the device {name:?}")]
    MakeDevice { name: String, source: io::Error },
    #[error("cannot set address, MTU and queue of the device {name:?}")]
    Configure { name: String, source: io::Error },
    #[error("cannot wait for frames of {what:?}")]
    Watch { what: String, source: io::Error },
}

/// What of a table could not be put in force. The rest of it is.
#[derive(Debug, thiserror::Error)]
pub enum Problem {
    #[error("LAN {lan}: {source}")]
    Port { lan: Name, source: EdgeError },
    #[error("adapter {adapter}: {source}")]
    Device { adapter: AdapterId, source: EdgeError },
    #[error("{first} and {second} have the same address {address} on rail {rail}; the first keeps it")]
    SameAddress { first: Name, second: Name, rail: Rail, address: IpAddr },
    #[error("adapter {adapter} is on LAN {lan}, which is not in the table")]
    UnknownLan { adapter: AdapterId, lan: Name },
    #[error("adapter {adapter} belongs to {machine}, which is not in the table")]
    UnknownPeer { adapter: AdapterId, machine: Name },
    #[error("adapters {first} and {second} have the same MAC on one VLAN; the first gets the frames")]
    SameMac { first: AdapterId, second: AdapterId },
    #[error("adapter {adapter} is in the table twice; the first entry counts")]
    SameAdapter { adapter: AdapterId },
    #[error("the datapath threads did not take the table over within {0:?}")]
    NotAdopted(std::time::Duration),
}

/// What came of publishing a table.
#[derive(Debug, Default)]
pub struct PublishReport {
    /// What could not be put in force. All the rest is.
    pub problems: Vec<Problem>,
}
