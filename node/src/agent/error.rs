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
    #[error("the cluster's name cannot be sent in a header")]
    ClusterName,
    #[error("the holder of the disks cannot start: {0}")]
    Holder(std::io::Error),
    #[error("the rails were closed")]
    Closed,
}
