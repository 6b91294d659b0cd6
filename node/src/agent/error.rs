//! Why an agent or its holder cannot run.

use super::state_dir::StateError;
use super::vhba::LunMemoryError;

#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    #[error(transparent)]
    State(#[from] StateError),
    #[error(transparent)]
    LunMemory(#[from] LunMemoryError),
    #[error("the datapath cannot start: {0}")]
    Datapath(#[from] twinrail_datapath::StartError),
    #[error(
        "{folder} has no key: this server has not joined. Run `twinrail token create --server {server}` on a director, and `twinrail server join --config FILE` here"
    )]
    NotJoined { folder: std::path::PathBuf, server: twinrail_proto::domain::Name },
    #[error(transparent)]
    Keys(#[from] twinrail_security::SecurityError),
    #[error("the cluster's name cannot be sent in a header")]
    ClusterName,
    #[error("the holder of the disks cannot start: {0}")]
    Holder(std::io::Error),
    #[error("the rails were closed")]
    Closed,
}
